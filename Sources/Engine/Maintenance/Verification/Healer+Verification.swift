internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Verifying a directory that may be old: opening and closing `UnverifiedPartitions`, and driving `Freshness`.
extension Healer {
    /// Members redial an absent node once a second.
    private static let listeningNs: UInt64 = 2_000_000_000

    /// The start has found gaps on disk.
    mutating func openGaps(
        _ names: [PartitionName], _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard !names.isEmpty else { return }
        UnverifiedRecords.rename(names, &context)
        let untilNs = context.now.monotonicNs + Self.listeningNs
        context.routing.set(context.routing.isAlone ? .listening(untilNs: untilNs) : .awaited)
        open(
            names.flatMap(context.routing.partitioning.partitions(named:)), &shared, &store,
            &context)
    }

    /// Another member has shown that the directory is an earlier state of this node.
    mutating func noteRollback(
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if context.routing.isAlone, injected(.trustsBeingAlone) { return }
        let own = context.routing.partitioning.all.filter(context.isOfThisShard)
        if context.routing.isAlone {
            // What it has purged while it took itself for the only replica proves nothing.
            for partition in own { store.resetWatermark(of: partition, &context) }
        }
        context.routing.set(context.routing.isAlone ? .superseded : .awaited)
        open(own, &shared, &store, &context)
    }

    private mutating func open(
        _ partitions: [PartitionID], _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var partitions = partitions
        if injected(.trustsOldPlacement) {
            for partition in partitions where context.routing.others(of: partition).isEmpty {
                UnverifiedRecords.set(partition, isUnverified: false, &context)
            }
            partitions.removeAll { context.routing.others(of: $0).isEmpty }
        }
        shared.openGaps(partitions, &context)
        store.mayHoldOthers = true
        exchanges.fill(partitions, context.now.monotonicNs)
        freshness.begin(partitions, &exchanges, store.trees.whole, &context)
    }

    /// Called every tick.
    mutating func verify(_ trees: Forest, _ context: inout ShardContext) {
        switch context.routing.unverified.topologyState {
        case .awaited where context.confirmation.hasCurrentTopology(context.routing):
            context.routing.set(.current)
            followTopology(trees, &context)
        case .listening(let untilNs) where untilNs <= context.now.monotonicNs:
            let isConfirmed = context.settings.isDeclaredAlone || injected(.trustsBeingAlone)
            context.routing.set(isConfirmed ? .current : .assumedAlone)
            followTopology(trees, &context)
        case .current, .awaited, .listening, .assumedAlone, .superseded: break
        }
        freshness.tick(
            isTopologyConfirmed: context.confirmation.isConfirmed, &exchanges, trees.whole, &context
        )
        closeReleasedGaps(&context)
    }

    /// Another topology has been adopted.
    mutating func verify(
        after change: Routing.Change, _ trees: Forest, _ context: inout ShardContext
    ) {
        let gaps = context.routing.unverified.partitions
        switch context.routing.unverified.topologyState {
        case .superseded: context.routing.set(.awaited)
        case .listening where !context.routing.isAlone,
            .assumedAlone where !context.routing.isAlone:
            // This node has let the member in itself, so its data is the cluster's.
            context.routing.set(.current)
            for partition in gaps where context.routing.markVerified(of: partition, others: []) {
                UnverifiedRecords.set(partition, isUnverified: false, &context)
            }
        case .current, .awaited, .listening, .assumedAlone:
            for partition in gaps where change.concerns(partition) {
                context.routing.unverified.forgetComparisons(of: partition)
                exchanges.doubt(partition, context.now.monotonicNs)
            }
        }
        followTopology(trees, &context)
    }

    private mutating func followTopology(_ trees: Forest, _ context: inout ShardContext) {
        freshness.review(&exchanges, trees.whole, &context)
        closeGaps(of: context.routing.unverified.partitions, &context)
        closeReleasedGaps(&context)
    }

    /// Closes the gaps of those of these partitions that are verified by now.
    mutating func closeGaps(of partitions: [PartitionID], _ context: inout ShardContext) {
        for partition in partitions
        where context.routing.unverified.contains(partition)
            && !context.confirmation.mayBeBehindPurge(partition)
        {
            let others = context.routing.others(of: partition)
            guard context.routing.markVerified(of: partition, others: others) else { continue }
            UnverifiedRecords.set(partition, isUnverified: false, &context)
        }
    }

    mutating func closeReleasedGaps(_ context: inout ShardContext) {
        let released = freshness.takeReleased()
        exchanges.fill(released, context.now.monotonicNs)
        closeGaps(of: released, &context)
    }

    // MARK: Purge watermarks

    /// Another replica asks for this one's watermark, and reports its own by that.
    mutating func answerCut(
        _ cutMs: UInt64, of partition: PartitionID, _ asker: Asker,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // Whoever asks a node without other members has a newer topology.
        guard !context.routing.isAlone else { return context.refuse(asker.id, .epoch, asker.link) }
        tellCut(of: partition, cutMs, asker.id, asker.link, &store, &context)
        // By another topology it may have asked about a part of this partition only.
        guard asker.header.epoch == context.routing.epoch,
            cutMs <= store.trees.whole.watermarkMs(of: partition)
        else { return }
        freshness.note(cutMs: nil, of: partition, by: asker.node, &exchanges, &shared, &context)
    }

    /// - Parameter cutMs: nil unless it is later than this replica's.
    mutating func noteCut(
        _ cutMs: UInt64?, answering id: UInt64, by node: NodeNumber,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let partition = Freshness.partition(ofCutQuestion: id, context) else { return }
        if exchanges.fillings[partition] != nil, !context.confirmation.mayBeBehindPurge(partition),
            !freshness.awaits(node, partition, context.routing)
        {
            exchanges.noteCut(of: partition, cutMs, by: node, &store, &context)
        }
        freshness.note(cutMs: cutMs, of: partition, by: node, &exchanges, &shared, &context)
        closeReleasedGaps(&context)
    }

    /// Refuses a request that would exchange data with a replica whose watermark is not known yet.
    /// Returns false for all others.
    func refuses(
        _ message: PeerMessage, from node: NodeNumber, _ link: LinkID, _ context: inout ShardContext
    ) -> Bool {
        guard let (id, position) = message.exchangedData else { return false }
        let partition = context.routing.partitioning.partition(of: Position(rawValue: position))
        guard freshness.awaits(node, partition, context.routing) else { return false }
        context.refuse(id, .overloaded, link)
        return true
    }

    /// Answers another replica, which has purged up to `cutMs`, whether it was further here.
    func tellCut(
        of partition: PartitionID, _ cutMs: UInt64, _ id: UInt64, _ link: LinkID,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // Who lacks something must not be followed: what is missing there was not purged.
        let ownMs =
            context.routing.unverified.contains(partition)
            ? 0 : store.trees.whole.watermarkMs(of: partition)
        let told = ownMs > cutMs ? TreeAnswer.behind(cutMs: ownMs) : .differing([])
        context.effects.append(.answer(link, .treeTold(id: id, told), after: .none))
    }

}

extension PeerMessage {
    /// The ID and ring position of a request that reads or changes a replica's data.
    fileprivate var exchangedData: (id: UInt64, position: UInt64)? {
        switch self {
        case .write(let id, let key, _, _, _, _), .check(let id, let key, _, _): (id, key.position)
        // They are all of one partition.
        case .handoff(let id, let entries): (id, entries.first?.key.position ?? 0)
        case .tree(let id, .tombstones(let position, _)), .tree(let id, .purge(let position, _, _)),
            .tree(let id, .keys(let position, _, _, _, _, _)):
            (id, position)
        // A forwarded command is refused later, once it is known whether it is a duplicate.
        case .forward, .tree, .hint, .hintsWanted, .epochWanted, .control, .execute, .executed,
            .wrote, .wroteBeside, .handedOver, .hintsKept, .treeTold, .epochTold, .same, .differs,
            .forwarded, .refused:
            nil
        }
    }
}
