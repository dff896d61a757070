internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Verifies a directory that may be old: it marks partitions as unverified, and as verified again
/// (see `UnverifiedPartitions`), and checks their purge watermarks against the other replicas'.
struct Verification: MaintenanceJob {
    enum Notice: Sendable {
        case foundEqual(NodeNumber, PartitionID)
        /// An exchange with the node has sent each side what it seemed to lack.
        case repaired(by: NodeNumber, PartitionID)
        /// An exchange with a source has found these keys in segments that differ.
        case catchUp(PartitionID, PurgeCatchUp.Batch)
        /// What the source had purged of the partition is gone here, too.
        case caughtUp(PartitionID, with: WatermarkSource)
    }

    /// Members redial an absent node once a second.
    private static let listeningNs: UInt64 = 2_000_000_000

    /// By then a node that has started alone has replayed its Raft log.
    private static let replayNs: UInt64 = 5_000_000_000

    var outbox = Outbox<MaintenanceNotice>()
    /// Looked up, or iterated in sorted order.
    var checks: [PartitionID: WatermarkCheck] = [:]
    /// How many of them client commands wait for.
    var blockingCount = 0
    /// Until then commands wait for a first replica to connect; .max once that is over.
    var graceEndNs = UInt64.max
    /// When reachable replicas that have not reported are asked again.
    var retryNs = UInt64.max
    /// Whether a majority has confirmed the topology. Before that, a partition may turn out to have
    /// other replicas than those that were heard.
    var isTopologyConfirmed = false
    /// Unverified partitions that have ceased to lag, and may be compared again.
    var released: [PartitionID] = []

    /// The partitions of a node that has started alone. If its log then brings other members, the
    /// directory may be from the moment of their join, so each is checked when it gains a replica.
    private var unshared: [PartitionID] = []
    private var replayEndNs: UInt64 = 0

    /// Whether this node may lack writes of the partition, or hold purged ones. It then takes no
    /// part in a purge, not even as the only replica that its stored topology knows.
    static func isUnverified(_ partition: PartitionID, _ context: borrowing ShardContext) -> Bool {
        context.routing.unverified.contains(partition)
            || context.confirmation.mayBeBehindPurge(partition)
    }

    // MARK: Becoming unverified

    mutating func start(_ store: ReplicaStore, _ context: inout ShardContext) {
        let (all, trees) = (context.routing.partitioning.all, store.trees.whole)
        for partition in all { store.passWatermark(of: partition, &context) }
        let purged = all.filter { context.isOfThisShard($0) && trees.watermarkMs(of: $0) > 0 }
        let used = Set(trees.inUse + purged)
        let empty = all.filter {
            context.isOfThisShard($0) && !used.contains($0)
                && context.routing.holders(of: $0).contains(context.routing.node)
        }
        beginChecks(trees.inUse + purged, empty: empty, store.trees, &context)
        if injected(.trustsOldPlacement) { return }
        guard context.routing.isAlone else { return }
        (unshared, replayEndNs) = (used.sorted(), context.now.monotonicNs + Self.replayNs)
    }

    /// The disk marks these partitions as unverified.
    mutating func noteUnverified(
        _ names: [PartitionName], _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard !names.isEmpty else { return }
        UnverifiedRecords.rename(names, &context)
        let untilNs = context.now.monotonicNs + Self.listeningNs
        context.routing.set(context.routing.isAlone ? .listening(untilNs: untilNs) : .awaited)
        distrust(names.flatMap(context.routing.partitioning.partitions(named:)), &store, &context)
    }

    /// Another member has shown that the directory is an earlier state of this node.
    mutating func noteRollback(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        if injected(.trustsBeingAlone), context.routing.isAlone { return }
        let own = context.routing.partitioning.all.filter(context.isOfThisShard)
        if context.routing.isAlone {
            // What it has purged while it took itself for the only replica proves nothing.
            for partition in own { store.resetWatermark(of: partition, &context) }
        }
        context.routing.set(context.routing.isAlone ? .superseded : .awaited)
        distrust(own, &store, &context)
    }

    private mutating func distrust(
        _ partitions: [PartitionID], _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var partitions = partitions
        if injected(.trustsOldPlacement) { trustSoleReplicas(of: &partitions, &context) }
        context.routing.open(partitions)
        outbox.post(.partitionsUnverified(partitions), &context)
        outbox.post(.antiEntropy(.expedite(partitions)), &context)
        store.mayHoldUnownedPartitions = true
        beginChecks(partitions, store.trees, &context)
    }

    // MARK: Becoming verified

    /// Decides which partitions may be served during this tick.
    mutating func beginTick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        switch context.routing.unverified.topologyState {
        case .awaited where context.confirmation.hasCurrentTopology(context.routing):
            context.routing.set(.current)
            reviewAll(store.trees, &context)
        case .listening(let untilNs) where untilNs <= context.now.monotonicNs:
            var isAlone = context.settings.isDeclaredAlone
            if injected(.trustsBeingAlone) { isAlone = true }
            context.routing.set(isAlone ? .current : .assumedAlone)
            reviewAll(store.trees, &context)
        case .current, .awaited, .listening, .assumedAlone, .superseded: break
        }
        if exchange(&context.routing.unverified.hasRecoveredLogs, with: false) {
            verify(context.routing.unverified.partitions, &context)
        }
        if !unshared.isEmpty, context.routing.isAlone, context.now.monotonicNs >= replayEndNs {
            unshared = []
        }
        if !isSettled { tickChecks(store.trees, &context) }
        verifyReleased(&context)
    }

    mutating func split(_ split: Split, _: inout ReplicaStore, _ context: inout ShardContext) {
        checks = split.copyToParts(checks)
        blockingCount *= split.partCount
        released = split.parts(of: released)
        unshared = split.parts(of: unshared)
        context.confirmation.maybeBehindPurge = Set(
            split.parts(of: Array(context.confirmation.maybeBehindPurge)))
    }

    mutating func follow(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let unverified = context.routing.unverified.partitions
        switch context.routing.unverified.topologyState {
        case .superseded: context.routing.set(.awaited)
        case .listening where !context.routing.isAlone,
            .assumedAlone where !context.routing.isAlone:
            // This node has admitted the member itself, so its data is the cluster's.
            context.routing.set(.current)
            for partition in unverified
            where context.routing.markVerified(of: partition, others: []) {
                UnverifiedRecords.set(partition, isUnverified: false, &context)
            }
        case .current, .awaited, .listening, .assumedAlone:
            for partition in unverified where change.concerns(partition) {
                context.routing.unverified.forgetComparisons(of: partition)
                outbox.post(.antiEntropy(.invalidate(partition)), &context)
            }
        }
        let shared = unshared.filter { !context.routing.others(of: $0).isEmpty }
        if !shared.isEmpty {
            unshared.removeAll(where: Set(shared).contains)
            beginChecks(shared, store.trees, &context)
        }
        reviewAll(store.trees, &context)
    }

    mutating func receive(
        _ notice: Notice, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch notice {
        case .foundEqual(let node, let partition):
            context.routing.unverified.noteEqual(node, partition)
            verify([partition], &context)
        case .repaired(let node, let partition):
            context.routing.unverified.noteRepaired(by: node, partition)
            verify([partition], &context)
        case .catchUp(let partition, var batch):
            // The other sources are asked for keys that the first cannot read.
            let first = batch.sources[0].peer
            batch.sources += checks[partition]?.sources.filter { $0.peer != first } ?? []
            outbox.post(.purgeCatchUp(batch), &context)
        case .caughtUp(let partition, let source):
            context.routing.unverified.setUndecided(false, partition)
            store.advanceWatermark(of: partition, to: source.watermarkMs, &context)
            checks[partition]?.sources.removeAll { $0.watermarkMs <= source.watermarkMs }
            review(partition, &context)
            verifyReleased(&context)
        }
    }

    private mutating func reviewAll(_ trees: Forest, _ context: inout ShardContext) {
        reviewChecks(trees, &context)
        verify(context.routing.unverified.partitions, &context)
        verifyReleased(&context)
    }

    mutating func verifyReleased(_ context: inout ShardContext) {
        guard !released.isEmpty else { return }
        outbox.post(.antiEntropy(.expedite(released)), &context)
        verify(released, &context)
        released = []
    }

    /// Marks those partitions as verified that have been compared and do not lag.
    private func verify(_ partitions: [PartitionID], _ context: inout ShardContext) {
        for partition in partitions
        where context.routing.unverified.contains(partition)
            && !context.confirmation.mayBeBehindPurge(partition)
        {
            let others = context.routing.others(of: partition)
            if context.routing.markVerified(of: partition, others: others) {
                UnverifiedRecords.set(partition, isUnverified: false, &context)
            }
        }
    }
}

// MARK: Injected bugs

extension Verification {
    private func trustSoleReplicas(
        of partitions: inout [PartitionID], _ context: inout ShardContext
    ) {
        for partition in partitions where context.routing.others(of: partition).isEmpty {
            UnverifiedRecords.set(partition, isUnverified: false, &context)
        }
        partitions.removeAll { context.routing.others(of: $0).isEmpty }
    }
}
