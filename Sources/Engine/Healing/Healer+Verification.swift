internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Verifying a directory that may be old: opening and closing `Gaps`, and driving `Freshness`.
extension Healer {
    /// Members redial an absent node once a second.
    private static let listeningNs: UInt64 = 2_000_000_000

    /// The start has found gaps on disk.
    mutating func openGaps(
        _ names: [PartitionName], _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        guard !names.isEmpty else { return }
        scope.renameGaps(names)
        let untilNs = scope.now.monotonicNs + Self.listeningNs
        scope.routing.set(scope.routing.isAlone ? .listening(untilNs: untilNs) : .awaited)
        open(names.flatMap(scope.routing.partitioning.partitions(named:)), &objects, &scope)
    }

    /// Another member has shown that the directory is an earlier state of this node.
    mutating func noteRollback(_ objects: inout ObjectStore, _ scope: inout Scope) {
        if scope.routing.isAlone, scope.bug == .trustsBeingAlone { return }
        let own = scope.routing.partitioning.all.filter(scope.isOfThisShard)
        if scope.routing.isAlone {
            // What it has purged while it took itself for the only replica proves nothing.
            for partition in own { objects.withdrawCut(of: partition, &scope) }
        }
        scope.routing.set(scope.routing.isAlone ? .superseded : .awaited)
        open(own, &objects, &scope)
    }

    private mutating func open(
        _ partitions: [PartitionID], _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        var partitions = partitions
        if scope.bug == .trustsOldPlacement {
            for partition in partitions where scope.routing.others(of: partition).isEmpty {
                scope.storeGap(of: partition, isOpen: false)
            }
            partitions.removeAll { scope.routing.others(of: $0).isEmpty }
        }
        scope.openGaps(partitions)
        objects.mayHoldOthers = true
        exchanges.fill(partitions, scope.now.monotonicNs)
        freshness.begin(partitions, &exchanges, objects.trees.whole, &scope)
    }

    /// Called every tick.
    mutating func verify(_ standing: Standing, _ trees: Forest, _ scope: inout Scope) {
        switch scope.routing.gaps.currency {
        case .awaited where standing.hasCurrentTopology(scope):
            scope.routing.set(.current)
            followTopology(trees, &scope)
        case .listening(let untilNs) where untilNs <= scope.now.monotonicNs:
            let isConfirmed = scope.settings.isDeclaredAlone || scope.bug == .trustsBeingAlone
            scope.routing.set(isConfirmed ? .current : .assumedAlone)
            followTopology(trees, &scope)
        case .current, .awaited, .listening, .assumedAlone, .superseded: break
        }
        freshness.tick(isTopologyConfirmed: standing.isConfirmed, &exchanges, trees.whole, &scope)
        closeReleasedGaps(&scope)
    }

    /// Another topology has been adopted.
    mutating func verify(after change: Routing.Change, _ trees: Forest, _ scope: inout Scope) {
        let gaps = scope.routing.gaps.partitions
        switch scope.routing.gaps.currency {
        case .superseded: scope.routing.set(.awaited)
        case .listening where !scope.routing.isAlone, .assumedAlone where !scope.routing.isAlone:
            // This node has let the member in itself, so its data is the cluster's.
            scope.routing.set(.current)
            for partition in gaps where scope.routing.closeGap(of: partition, others: []) {
                scope.storeGap(of: partition, isOpen: false)
            }
        case .current, .awaited, .listening, .assumedAlone:
            for partition in gaps where change.concerns(partition) {
                scope.routing.gaps.forgetComparisons(of: partition)
                exchanges.doubt(partition, scope.now.monotonicNs)
            }
        }
        followTopology(trees, &scope)
    }

    private mutating func followTopology(_ trees: Forest, _ scope: inout Scope) {
        freshness.review(&exchanges, trees.whole, &scope)
        closeGaps(of: scope.routing.gaps.partitions, &scope)
        closeReleasedGaps(&scope)
    }

    /// Closes the gaps of those of these partitions that are verified by now.
    mutating func closeGaps(of partitions: [PartitionID], _ scope: inout Scope) {
        for partition in partitions
        where scope.routing.gaps.contains(partition) && !exchanges.mayBePast(partition) {
            let others = scope.routing.others(of: partition)
            guard scope.routing.closeGap(of: partition, others: others) else { continue }
            scope.storeGap(of: partition, isOpen: false)
        }
    }

    mutating func closeReleasedGaps(_ scope: inout Scope) {
        let released = freshness.takeReleased()
        exchanges.fill(released, scope.now.monotonicNs)
        closeGaps(of: released, &scope)
    }

    // MARK: Purge watermarks

    /// Another replica asks for this one's watermark, and reports its own by that.
    mutating func answerCut(
        _ cutMs: UInt64, of partition: PartitionID, _ asker: Asker, _ objects: ObjectStore,
        _ scope: inout Scope
    ) {
        // Whoever asks a node without other members has a newer topology.
        guard !scope.routing.isAlone else { return scope.refuse(asker.id, .epoch, asker.link) }
        objects.tellCut(of: partition, cutMs, asker.id, asker.link, &scope)
        // By another topology it may have asked about a part of this partition only.
        guard asker.header.epoch == scope.routing.epoch,
            cutMs <= objects.trees.whole.cutMs(of: partition)
        else { return }
        freshness.note(cutMs: nil, of: partition, by: asker.node, &exchanges, &scope)
    }

    /// - Parameter cutMs: nil unless it is later than this replica's.
    mutating func noteCut(
        _ cutMs: UInt64?, answering id: UInt64, by node: NodeNumber, _ objects: inout ObjectStore,
        _ scope: inout Scope
    ) {
        guard let partition = scope.partition(ofCutQuestion: id) else { return }
        if exchanges.fillings[partition] != nil, !exchanges.mayBePast(partition),
            !freshness.awaits(node, partition, scope.routing)
        {
            exchanges.noteCut(of: partition, cutMs, by: node, &objects, &scope)
        }
        freshness.note(cutMs: cutMs, of: partition, by: node, &exchanges, &scope)
        closeReleasedGaps(&scope)
    }

    /// Why a partition with a gap does not answer a check; nil if it does.
    func refusal(
        ofCheck id: UInt64, _ replicas: ReplicaSet, _ scope: Scope
    ) -> PeerMessage.Refusal? {
        let mayBePast = exchanges.mayBePast(replicas.partition)
        return switch QuestionKind(of: id) {
        case nil: .unreadable
        // What an old directory lacks was not purged, and what it has may have been.
        case .past: scope.routing.gaps.hasOnlyMissedPurge(replicas.partition) ? nil : .late
        // A replica with a damaged copy gets what there is, or each would wait for the other. Until
        // then it must not take this copy for lost.
        case .rescue: mayBePast ? .late : nil
        case .some: mayBePast ? .unreadable : nil
        }
    }

    /// Refuses a request that would exchange data with a replica whose watermark is not known yet.
    /// Returns false for all others.
    func refuses(
        _ message: PeerMessage, from node: NodeNumber, _ link: LinkID, _ scope: inout Scope
    ) -> Bool {
        guard let (id, position) = message.exchangedData else { return false }
        let partition = scope.routing.partitioning.partition(of: Position(rawValue: position))
        guard freshness.awaits(node, partition, scope.routing) else { return false }
        scope.refuse(id, .overloaded, link)
        return true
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
