internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Streams a partition to the node that is receiving it, one chunk for each request.
///
/// Nothing is kept between requests. Each says where to continue, so any replica can serve it.
struct StreamSource: Sendable {
    private struct Chunk: Sendable {
        let requester: PeerRequester
        let range: KeyRange
        let share: KeyShare?
        let scale: Int
        /// When the requester stops waiting.
        let deadlineNs: UInt64
        /// Of the worker's task; nil while it waits for the pacer.
        var token: UInt64?
    }

    /// More are refused, and retried.
    private static let countMax = 64
    /// Few, because a chunk is paid for only when its size is known.
    private static let packingsMax = 2

    private(set) var wakeNs = UInt64.max
    /// In the order of arrival.
    private var chunks: [Chunk] = []
    private var lastToken: UInt64 = 0

    /// Sends the next records from `start` on, if this replica can vouch for them.
    mutating func serve(
        from start: [UInt8], _ requester: PeerRequester, _ trees: Forest,
        _ context: inout ShardContext
    ) {
        let routing = context.routing
        let partition = routing.partitioning.partition(of: RecordKey.position(of: start))
        let transfer = routing.transfer(of: partition)
        guard routing.acceptsRepair(requester.header, of: partition),
            context.isOfThisShard(partition), transfer?.stage == .seeding,
            transfer?.newcomer == requester.node, routing.holds(partition)
        else { return requester.refuse(.epoch, &context) }
        if routing.unverified.contains(partition) { return requester.refuse(.unreadable, &context) }
        guard chunks.count < Self.countMax, !context.confirmation.mayBeBehindPurge(partition) else {
            return requester.refuse(.overloaded, &context)
        }
        let end = RecordKey.end(of: routing.partitioning.positions(of: partition).upperBound)
        chunks.append(
            Chunk(
                requester: requester, range: KeyRange(from: start, to: end),
                share: routing.share(of: partition, with: requester.node),
                scale: trees.estimate(of: partition, nil).scale,
                deadlineNs: context.now.monotonicNs + AntiEntropy.timeoutNs))
        pack(&context)
    }

    mutating func tick(_ context: inout ShardContext) {
        wakeNs = .max
        let nowNs = context.now.monotonicNs
        chunks.removeAll { $0.token == nil && $0.deadlineNs <= nowNs }
        pack(&context)
    }

    private mutating func pack(_ context: inout ShardContext) {
        while let index = chunks.firstIndex(where: { $0.token == nil }),
            chunks.count(where: { $0.token != nil }) < Self.packingsMax,
            context.mayWorkInBackground(orWakeAt: &wakeNs)
        {
            lastToken += 1
            chunks[index].token = lastToken
            let packing = Packing(
                token: lastToken, start: chunks[index].range.from, end: chunks[index].range.to,
                bytesMax: max(1, min(context.pacer.chunkBytes, context.settings.streamBytes)),
                share: chunks[index].share)
            context.effects.append(.bulk(.pack(packing), after: context.batches.holdForStores))
        }
    }

    /// - Parameter records: nil if they could not be read.
    mutating func finish(
        _ token: UInt64, _ records: PackedRecords?, next: [UInt8]?, _ context: inout ShardContext
    ) {
        guard let index = chunks.firstIndex(where: { $0.token == token }) else {
            fatalError("a worker has packed a chunk that nobody asked for")
        }
        let chunk = chunks.remove(at: index)
        defer { pack(&context) }
        guard let records else { return chunk.requester.refuse(.unreadable, &context) }
        context.pacer.noteStreamed(bytes: records.bytes.count, records: records.count)
        context.counters.keysStreamed += UInt64(records.count)
        context.counters.bytesStreamed += UInt64(records.payloadSize)
        chunk.requester.respond(
            StreamResponse(records: records.bytes, next: next, scale: UInt8(chunk.scale)), &context)
    }
}
