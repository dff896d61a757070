internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement

/// What another replica asks this one, and which pair it is.
extension Exchanges {
    /// Another replica of the partition compares its tree with this one. Returns whether nothing
    /// differs.
    ///
    /// - Parameter scale: of the segments that the nodes count by.
    mutating func answer(
        _ id: UInt64, _ nodes: [TreeNode], span: Int, scale: Int, about partition: PartitionID,
        from peer: NodeNumber, link: LinkID, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let share = context.routing.share(of: partition, with: peer)
        guard let tree = store.trees[partition, share] else {
            context.refuse(id, .overloaded, link)
            return false
        }
        let partitioning = context.routing.partitioning
        guard scale <= Segments.scaleMax(of: partitioning) else {
            context.refuse(id, .corrupt, link)
            return false
        }
        let count = Segments.count(of: partitioning, scale: scale)
        var differing: [UInt16] = []
        for (index, node) in nodes.enumerated() {
            let end = Int(node.first) + span
            guard span > 0, end <= count, index <= Int(UInt16.max) else {
                context.refuse(id, .corrupt, link)
                return false
            }
            let run = Int(node.first)..<end
            let differs = tree.differs(from: node.mark, in: run, scale: scale, salt: id)
            if Self.differs(differs, tree.sum(of: run, scale: scale)) {
                differing.append(UInt16(index))
            }
        }
        if scale == 0, span == count, differing.isEmpty, let pair = index(of: partition, peer) {
            noteEqual(pair, asOf: context.now.monotonicNs, &shared, &context)
        }
        context.effects.append(
            .answer(link, .treeTold(id: id, .differing(differing)), after: .none))
        return differing.isEmpty
    }

    /// Both hold the same, as they did at `startNs`.
    mutating func noteEqual(
        _ index: Int, asOf startNs: UInt64, _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        context.counters.exchangesEqual += 1
        pairs[index].noteEqual(asOf: startNs)
        let pair = pairs[index]
        if case .behind(let lead) = pasts[pair.partition], lead.peer == pair.peer {
            // Nothing is here that was purged there.
            shared.notices.post(.healing(.caughtUp(pair.partition, cutMs: lead.cutMs)), &context)
        }
        guard pair.isVerified else {
            // The other one may have missed something since the exchange began.
            pairs[index].dueNs = nowNs + Self.againNs
            return
        }
        shared.notices.post(.healing(.foundEqual(pair.peer, pair.partition)), &context)
        if let filling = fillings[pair.partition], !pair.isVerified(sinceNs: filling.sinceNs) {
            // They were the same before that began.
            pairs[index].dueNs = nowNs
            return
        }
        // One of both asks; the other only when that has failed to.
        let periodNs = context.settings.antiEntropyPeriodNs
        let isTwice = context.routing.node < pair.peer ? 0 : periodNs / 2
        pairs[index].dueNs = nowNs + periodNs + isTwice - (periodNs >> 22) * Self.jitter(pair)
    }

    func index(of partition: PartitionID, _ peer: NodeNumber) -> Int? {
        pairs[firstIndex(of: partition)...].prefix { $0.partition == partition }
            .firstIndex { $0.peer == peer }
    }

    /// Pairs ascend by partition.
    func firstIndex(of partition: PartitionID) -> Int {
        var (low, high) = (0, pairs.count)
        while low < high {
            let middle = (low + high) / 2
            if pairs[middle].partition < partition { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Whether a part of a tree, whose sum here is `own`, counts as differing.
    static func differs(_ differs: Bool, _ own: @autoclosure () -> KeySum) -> Bool {
        if injected(.repairsTheSame), own().count > 0 { return true }
        if injected(.comparesNothing) { return false }
        return differs
    }
}
