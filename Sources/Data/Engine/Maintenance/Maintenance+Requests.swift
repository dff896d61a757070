internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Checking peers' requests against the topology, and passing them to the jobs that serve them.
extension Maintenance {
    /// Refuses a request that would exchange data with a replica whose purge watermark is unknown.
    @inline(__always)
    mutating func refuses(
        _ message: PeerMessage, from node: NodeNumber, _ link: LinkID, _ context: inout ShardContext
    ) -> Bool {
        guard !verification.isSettled,
            let id = verification.blockedRequest(message, from: node, context.routing)
        else { return false }
        context.refuse(id, .overloaded, link)
        return true
    }

    mutating func serve(
        handoff entries: [HandoffEntry], _ requester: PeerRequester, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // They are all of one partition.
        guard let first = entries.first,
            context.accepts(requester.header, about: ObjectKey(first.key)),
            !context.routing.isSplit(since: requester.header)
        else { return requester.refuse(.epoch, &context) }
        let handoff = IncomingHandoff(
            link: requester.link, node: requester.node, id: requester.id, entries: entries)
        handoffReceiver.serve(handoff, &store, &context)
    }

    mutating func listHints(
        of key: PeerKey, id: UInt64, link: LinkID, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        explain.listHints(of: ObjectKey(key), id: id, link: link, &store, &context)
    }

    mutating func serve(
        _ wire: TreeRequest, _ requester: PeerRequester, _ inFlight: some InFlightRequests,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let request = MaintenanceRequest(wire, isFromPurge: requester.isPurge)
        let position = Position(rawValue: wire.position)
        let partition = context.routing.partitioning.partition(of: position)
        if let refusal = Self.refusal(of: request, about: partition, requester, &context) {
            return requester.refuse(refusal, &context)
        }
        switch request {
        case .antiEntropy(.roots(let roots)):
            antiEntropy.serve(roots: roots, requester, store.trees, &context)
        case .antiEntropy(.sums(let scale, let span, let nodes)):
            let grid = SegmentGrid(
                partition: partition, partitioning: context.routing.partitioning, scale: Int(scale))
            antiEntropy.serve(
                sums: nodes, span: Int(span), in: grid, requester, store.trees, &context)
        case .antiEntropy(.counts(let scale, let span, let nodes)):
            let grid = SegmentGrid(
                partition: partition, partitioning: context.routing.partitioning, scale: Int(scale))
            antiEntropy.serve(
                counts: nodes, span: Int(span), in: grid, requester, store.trees, &context)
        case .antiEntropy(.keys(let keys)):
            guard antiEntropy.admit(requester, to: partition, context) else {
                return requester.refuse(.overloaded, &context)
            }
            keyComparisons.serve(keys, of: partition, requester, &store, &context)
        case .purge(.confirm(let tombstones)) where isRepairing(tombstones):
            requester.refuse(.overloaded, &context)
        case .purge(let request):
            tombstoneGC.serve(request, of: partition, requester, inFlight, &store, &context)
        case .watermark(let ms):
            verification.serve(watermarkMs: ms, of: partition, requester, store.trees, &context)
        case .stream(let start):
            rebalance.serve(streamFrom: start, requester, store.trees, &context)
        }
    }

    /// Whether anti-entropy may still deliver an older record of one of these keys, which would
    /// outlive the purge. An exchange on a slow disk can outlast a short rest.
    private func isRepairing(_ tombstones: [PeerTombstone]) -> Bool {
        let ranges = antiEntropy.running.compactMap(\.rangeInFlight) + keyComparisons.rangesInFlight
        return !ranges.isEmpty
            && tombstones.contains { tombstone in
                let key = RecordKey.head(of: ObjectKey(tombstone.key))
                return ranges.contains {
                    !key.lexicographicallyPrecedes($0.from) && key.lexicographicallyPrecedes($0.to)
                }
            }
    }

    private static func refusal(
        of request: MaintenanceRequest, about partition: PartitionID, _ requester: PeerRequester,
        _ context: inout ShardContext
    ) -> PeerMessage.Refusal? {
        guard !context.confirmation.isSuspended else { return .epoch }
        let needsReplica: Bool
        switch request {
        // These name their partitions themselves, and their jobs check each.
        case .antiEntropy(.roots), .stream: return nil
        case .watermark, .purge(.latestTimestamp), .purge(.passWatermark), .purge(.hints):
            needsReplica = false
        case .antiEntropy(.sums), .antiEntropy(.counts), .antiEntropy(.keys), .purge(.confirm),
            .purge(.delete):
            needsReplica = true
        }
        guard context.routing.acceptsRepair(requester.header, of: partition) else { return .epoch }
        if requester.isPurge, Verification.isUnverified(partition, context) { return .unreadable }
        let isMisdirected = needsReplica && !context.routing.replicas(of: partition).isStoredHere
        return isMisdirected ? .notReplica : nil
    }
}
