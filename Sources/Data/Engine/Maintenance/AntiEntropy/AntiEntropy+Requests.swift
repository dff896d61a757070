internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement

/// Serving another replica that compares its Merkle trees with this one's.
extension AntiEntropy {
    /// A partition that cannot be compared now counts as different. Its exchange will tell why.
    mutating func serve(
        roots: [PartitionRoot], _ requester: PeerRequester, _ trees: Forest,
        _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        var differing: [UInt16] = []
        for (place, root) in roots.prefix(Int(UInt16.max)).enumerated() {
            let partition = PartitionID(rawValue: root.partition)
            turns.release(requester.node, from: partition, nowNs)
            if let index = pairs.index(of: partition, requester.node),
                context.routing.acceptsRepair(requester.header, of: partition),
                let total = pairs.all[index].tree(in: trees)?.total,
                !Self.differs(total.mark(salt: requester.id, isLeaf: false) != root.digest, total)
            {
                noteEqual(index, asOf: nowNs, &context)
            } else {
                differing.append(UInt16(place))
            }
        }
        requester.respond(AntiEntropyResponse.differing(differing), &context)
    }

    mutating func serve(
        sums nodes: [TreeNode], span: Int, in grid: SegmentGrid, _ requester: PeerRequester,
        _ trees: Forest, _ context: inout ShardContext
    ) {
        let (partition, partitioning, scale) = (grid.partition, grid.partitioning, grid.scale)
        let nowNs = context.now.monotonicNs
        // Below the root there are differences to send, so replicas take turns.
        let isRoot = scale == 0 && span == Segments.count(of: partitioning)
        guard isRoot || admit(requester, to: partition, context) else {
            return requester.refuse(.overloaded, &context)
        }
        var endsTurn = isRoot
        defer {
            if endsTurn, !requester.isPurge {
                turns.release(requester.node, from: partition, nowNs)
            }
        }
        guard
            let tree = trees[partition, context.routing.share(of: partition, with: requester.node)]
        else { return requester.refuse(.overloaded, &context) }
        guard grid.contains(nodes, span: span) else { return requester.refuse(.corrupt, &context) }
        let differing = nodes.indices.filter { index in
            let (node, first) = (nodes[index], Int(nodes[index].first))
            let run = first..<first + span
            let differs = tree.differs(from: node.digest, in: run, scale: scale, salt: requester.id)
            return Self.differs(differs, tree.sum(of: run, scale: scale))
        }
        if differing.isEmpty {
            endsTurn = true
            if isRoot, let index = pairs.index(of: partition, requester.node) {
                noteEqual(index, asOf: nowNs, &context)
            }
        }
        requester.respond(AntiEntropyResponse.differing(differing.map { UInt16($0) }), &context)
    }

    /// - Parameter nodes: with the requester's counts of keys.
    mutating func serve(
        counts nodes: [TreeNode], span: Int, in grid: SegmentGrid, _ requester: PeerRequester,
        _ trees: Forest, _ context: inout ShardContext
    ) {
        let partition = grid.partition
        guard admit(requester, to: partition, context),
            let tree = trees[partition, context.routing.share(of: partition, with: requester.node)]
        else { return requester.refuse(.overloaded, &context) }
        guard grid.contains(nodes, span: span) else { return requester.refuse(.corrupt, &context) }
        let runs = nodes.map { Int($0.first)..<Int($0.first) + span }
        let theirs = nodes.map { Int(UInt32(clamping: $0.digest)) }
        if !requester.isPurge,
            beginRefill(grid, runs, theirs: theirs, from: requester.node, tree, &context)
        {
            turns.release(requester.node, from: partition, context.now.monotonicNs)
            return requester.refuse(.overloaded, &context)
        }
        let sums = runs.map { tree.sum(of: $0, scale: grid.scale) }
            .map { RunSum(marks: $0.marks, locator: $0.locator, count: $0.count) }
        requester.respond(AntiEntropyResponse.sums(sums), &context)
    }

    /// Whether the requester may search the partition for differences. One replica does so at a
    /// time; of two that begin at once, the higher node gives way so that one of them finishes.
    mutating func admit(
        _ requester: PeerRequester, to partition: PartitionID, _ context: ShardContext
    ) -> Bool {
        // A purge does not wait for its turn: the exchanges of a hot partition hardly ever end.
        if requester.isPurge { return true }
        // Purged values must be dropped first, and only this replica can do that.
        if lags[partition]?.source != nil { return false }
        // Only this node's own backlog counts: the requester may be unverified.
        if awaitsHints(partition, context.routing.node, context) { return false }
        let nowNs = context.now.monotonicNs
        let own = running.firstIndex { $0.partition == partition && $0.exchange.isBelowRoot }
        if let own {
            guard requester.node < context.routing.node else { return false }
            end(own, dueNs: nowNs + Self.retryNs)
        }
        return turns.admit(requester.node, to: partition, nowNs)
    }

    private static func differs(_ differs: Bool, _ own: @autoclosure () -> KeySum) -> Bool {
        if injected(.repairsTheSame), own().count > 0 { return true }
        if injected(.comparesNothing) { return false }
        return differs
    }
}
