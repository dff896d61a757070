internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Keeps a node that has just started from spreading values whose tombstones were purged.
///
/// Not every rollback of a directory can be detected, and after a purge nothing records that a
/// value was deleted. So a shard exchanges no data of a partition with another replica before it
/// has heard that replica's purge watermark (`SumTree.cutMs`), however long after the start they
/// first meet. Replicas that are unreachable do not hold up the others.
///
/// A replica with a later watermark is a lead. The partition then gets a gap, drops what is older
/// than the watermark and unknown to the lead (`PastKeys`), and is compared as usual. A partition
/// that already has a gap waits for all its replicas, since some of them may be as old as this one.
/// A lead speaks only for the keys that it keeps, so leads are followed in turn, widest first.
///
/// Confined to its shard.
struct Freshness: Sendable {
    private struct Doubt: Sendable {
        /// Replicas that have reported their watermark.
        var heard: [NodeNumber] = []
        /// Those whose watermark is later, and that this replica has yet to catch up with.
        var leads: [Lead] = []
        /// Whether client commands wait for it.
        var isBlocking = false
    }

    /// How long after the start commands wait for a first replica to connect.
    private static let graceNs: UInt64 = 1_000_000_000
    /// How long until a reachable replica that has not answered is asked again.
    private static let retryNs: UInt64 = 500_000_000

    /// Looked up, or iterated in sorted order.
    private var doubts: [PartitionID: Doubt] = [:]
    private var blockingCount = 0
    /// .max once the grace period is over.
    private var graceEndNs = UInt64.max
    private var retryNs = UInt64.max
    /// Whether a majority has confirmed the topology. Before that, a partition may turn out to have
    /// other replicas than those that were heard.
    private var isTopologyConfirmed = false
    /// Partitions whose gaps this no longer holds open.
    private var released: [PartitionID] = []

    /// Whether every replica of every partition has been heard.
    @inline(__always)
    var isSettled: Bool { doubts.isEmpty }

    /// The shard has started with these partitions, or has found that they are unverified.
    mutating func begin(
        _ partitions: [PartitionID], _ exchanges: inout Exchanges, _ trees: Trees,
        _ context: inout ShardContext
    ) {
        guard context.settings.confirmsEpoch, !injected(.mergesThePast) else { return }
        for partition in partitions
        where !context.routing.isAlone || context.routing.unverified.contains(partition) {
            doubts[partition] = Doubt(isBlocking: doubts[partition]?.isBlocking ?? false)
        }
        graceEndNs = context.now.monotonicNs + Self.graceNs
        review(&exchanges, trees, &context)
    }

    /// `review` has to follow, once the new topology is adopted.
    mutating func split(_ split: Split) {
        doubts = split.handDown(doubts)
        blockingCount *= split.partCount
        released = split.parts(of: released)
    }

    /// Called every tick.
    mutating func tick(
        isTopologyConfirmed: Bool, _ exchanges: inout Exchanges, _ trees: Trees,
        _ context: inout ShardContext
    ) {
        guard !isSettled else { return }
        let nowNs = context.now.monotonicNs
        let isGraceOver = nowNs >= graceEndNs
        guard isGraceOver || nowNs >= retryNs || isTopologyConfirmed != self.isTopologyConfirmed
        else { return }
        self.isTopologyConfirmed = isTopologyConfirmed
        if isGraceOver {
            graceEndNs = .max
            if injected(.stopsAskingForCuts) { giveUp(context) }
        }
        review(&exchanges, trees, &context)
    }

    /// Takes the partitions that may be compared again, and whose gaps may close.
    mutating func takeReleased() -> [PartitionID] {
        defer { released = [] }
        return released
    }

    // MARK: What replicas report

    /// Whether the partition's data must not be exchanged with `node` yet.
    func awaits(_ node: NodeNumber, _ partition: PartitionID, _ routing: Routing) -> Bool {
        guard let doubt = doubts[partition] else { return false }
        return doubt.isBlocking
            || !doubt.heard.contains(node) && !routing.unverified.contains(partition)
                && routing.others(of: partition).contains(node)
    }

    /// A replica has reported its watermark.
    ///
    /// - Parameter cutMs: nil unless it is later than this replica's.
    mutating func note(
        cutMs: UInt64?, of partition: PartitionID, by node: NodeNumber,
        _ exchanges: inout Exchanges, _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) {
        guard doubts[partition]?.heard.contains(node) == false else { return }
        let isUnverified = context.routing.unverified.contains(partition)
        if let cutMs, cutMs > context.clock.stampLimit(context.now).wallMs {
            // Following a watermark from the future would drop current writes.
            guard context.clock.isSound, !isUnverified else { return }
        } else if let cutMs, mayLead(node, partition, context.routing) {
            if !isUnverified {
                shared.openGaps([partition], source: node, &context)
                UnverifiedRecords.set(partition, isUnverified: true, &context)
            }
            context.routing.unverified.noteCut(cutMs, of: partition)
            doubts[partition]?.leads.append(Lead(peer: node, cutMs: cutMs))
        }
        doubts[partition]?.heard.append(node)
        review(partition, &exchanges, &context)
    }

    /// The partition no longer holds anything that was purged up to `cutMs`.
    mutating func noteCaughtUp(
        _ partition: PartitionID, cutMs: UInt64, _ exchanges: inout Exchanges,
        _ context: inout ShardContext
    ) {
        doubts[partition]?.leads.removeAll { $0.cutMs <= cutMs }
        review(partition, &exchanges, &context)
    }

    /// The node is unreachable. It may come back on another directory, so it leads no more.
    mutating func noteLost(
        _ node: NodeNumber, _ exchanges: inout Exchanges, _ context: inout ShardContext
    ) {
        for partition in doubts.keys.sorted() {
            if doubts[partition]?.leads.contains(where: { $0.peer == node }) == true {
                doubts[partition]?.leads.removeAll { $0.peer == node }
                doubts[partition]?.heard.removeAll { $0 == node }
            }
            review(partition, &exchanges, &context)
        }
    }

    /// The partition's leads other than `lead`, for keys that this one cannot read.
    func alternatives(to lead: Lead, of partition: PartitionID) -> [Lead] {
        doubts[partition]?.leads.filter { $0.peer != lead.peer } ?? []
    }

    // MARK: Deciding

    /// Decides anew about every partition, and asks the reachable replicas that are not heard yet.
    ///
    /// - Parameter node: the only one to ask; nil for all.
    mutating func review(
        asking node: NodeNumber? = nil, _ exchanges: inout Exchanges, _ trees: Trees,
        _ context: inout ShardContext
    ) {
        if node == nil { retryNs = .max }
        for partition in doubts.keys.sorted() {
            for other in review(partition, &exchanges, &context) where other == node ?? other {
                Freshness.askForCut(of: partition, other, trees, &context)
                retryNs = min(retryNs, context.now.monotonicNs + Self.retryNs)
            }
        }
    }

    /// Derives the partition's entry in `Exchanges.pasts`. Returns the replicas to ask.
    @discardableResult
    private mutating func review(
        _ partition: PartitionID, _ exchanges: inout Exchanges, _ context: inout ShardContext
    ) -> [NodeNumber] {
        guard var doubt = doubts[partition] else { return [] }
        let routing = context.routing
        let others = routing.others(of: partition)
        for lead in doubt.leads
        where !others.contains(lead.peer) || !mayLead(lead.peer, partition, routing) {
            doubt.leads.removeAll { $0.peer == lead.peer }
            doubt.heard.removeAll { $0 == lead.peer }
        }
        let unheard = others.filter { !doubt.heard.contains($0) }
        let past = past(of: partition, doubt, unheard: unheard, among: others, routing)
        let isUnverified = routing.unverified.contains(partition)
        if exchanges.set(past, of: partition, &context), past == nil, isUnverified {
            released.append(partition)
        }

        let isBlocking = past != nil && !isUnverified
        blockingCount += (isBlocking ? 1 : 0) - (doubt.isBlocking ? 1 : 0)
        invariant(blockingCount >= 0, "more partitions were unblocked than blocked")
        doubt.isBlocking = isBlocking
        context.confirmation.isFresh = blockingCount == 0
        let isOver = past == nil && unheard.isEmpty && isTopologyConfirmed
        doubts[partition] = isOver ? nil : doubt
        return unheard.filter(routing.canReach)
    }

    private func past(
        of partition: PartitionID, _ doubt: Doubt, unheard: [NodeNumber],
        among others: [NodeNumber], _ routing: Routing
    ) -> Past? {
        if routing.unverified.contains(partition), routing.unverified.topologyState != .current {
            return .unknown
        }
        func rank(_ lead: Lead) -> (Int, UInt64) {
            (routing.depth(of: partition, with: lead.peer), ~lead.cutMs)
        }
        if let lead = doubt.leads.min(by: { rank($0) < rank($1) }) {
            // Taking over its watermark would hide that this one is behind a wider replica, too.
            let isWidest = unheard.allSatisfy {
                routing.depth(of: partition, with: $0) >= rank(lead).0
            }
            return isWidest ? .behind(lead) : .unknown
        }
        let awaited = routing.unverified.awaited(partition, among: others)
        let isWaiting =
            unheard.contains { routing.canReach($0) || awaited.contains($0) }
            || graceEndNs < .max && !others.isEmpty && unheard.count == others.count
        return isWaiting ? .unknown : nil
    }

    /// The injected bug: replicas that have not answered in time are never asked again.
    private mutating func giveUp(_ context: ShardContext) {
        for partition in doubts.keys.sorted() where !context.routing.unverified.contains(partition)
        {
            doubts[partition]?.heard = context.routing.members
        }
    }
}

extension Freshness {
    /// Whether what the node lacks of its keys was deleted: not so while it gets more of them.
    private func mayLead(_ node: NodeNumber, _ partition: PartitionID, _ routing: Routing) -> Bool {
        routing.transfer(of: partition).map { $0.newcomer != node || $0.stage == .serving } ?? true
    }
}

extension Freshness {
    /// Asks another replica for its purge watermark of the partition.
    static func askForCut(
        of partition: PartitionID, _ node: NodeNumber, _ trees: Trees, _ context: inout ShardContext
    ) {
        let position = context.routing.partitioning.positions(of: partition).lowerBound
        let question = TreeQuestion.cut(
            position: position.rawValue, cutMs: trees.watermarkMs(of: partition))
        let id = BackgroundRequestKind.freshness.id(
            UInt32(context.routing.partitioning.name(of: partition).rawValue))
        // A move needs the watermark as of its fence. Otherwise a replica whose topology lags can
        // answer too, and must, since commands wait for it.
        let isMoving = context.routing.transfer(of: partition)?.verifier == context.routing.node
        let view =
            isMoving
            ? context.routing.replicas(of: partition).view
            : PlacementView(epoch: context.routing.epoch, fence: 0)
        context.effects.append(.send(node, .tree(id: id, question), by: view, after: .none))
    }

    /// The partition that `askForCut` has asked about; nil if partitions were split since.
    static func partition(ofCutQuestion id: UInt64, _ context: ShardContext) -> PartitionID? {
        let name = PartitionName(rawValue: UInt16(truncatingIfNeeded: id >> 32))
        guard let (partition, partitioning) = context.routing.partitioning.meaning(of: name),
            partitioning == context.routing.partitioning
        else { return nil }
        return partition
    }
}
