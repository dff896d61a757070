internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Streams a partition to a new replica, or to one that lacks most of it, one chunk a request.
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
        let isReceiver =
            routing.transfer(of: partition).map {
                $0.stage == .seeding && $0.newcomer == requester.node
            }
            ?? routing.primaries(of: partition).contains(requester.node)
        guard routing.acceptsRepair(requester.header, of: partition),
            context.isOfThisShard(partition), isReceiver, routing.holds(partition)
        else { return requester.refuse(.epoch, &context) }
        if routing.unverified.contains(partition) { return requester.refuse(.unreadable, &context) }
        guard chunks.count < Self.countMax, !context.confirmation.mayBeBehindPurge(partition) else {
            return requester.refuse(.overloaded, &context)
        }
        let end = RecordKey.end(of: routing.partitioning.positions(of: partition).upperBound)
        let scale = trees.estimate(of: partition, nil).scale
        chunks.append(
            Chunk(
                requester: requester, range: KeyRange(from: start, to: end),

                share: routing.share(of: partition, with: requester.node), scale: scale,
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
            context.mayStream(orWakeAt: &wakeNs)
        {
            lastToken += 1
            chunks[index].token = lastToken
            let chunk = chunks[index]
            let bytesMax = min(context.pacer.chunkBytes, context.settings.streamBytes)
            var packing = Packing(
                token: lastToken, start: chunk.range.from, end: chunk.range.to,
                bytesMax: max(1, bytesMax), share: chunk.share)
            packing.pages = context.settings.pageStorage.map {
                PageCache($0, sizeMax: 0, limits: context.settings.pageLimits)
            }
            context.effects.append(.bulk(.pack(packing), after: context.batches.holdForStores))
        }
    }

    /// - Parameter packed: nil if the records could not be read.
    mutating func finish(
        _ token: UInt64, _ packed: PackedRecords?, next: [UInt8]?, _ context: inout ShardContext
    ) {
        guard let index = chunks.firstIndex(where: { $0.token == token }) else {
            fatalError("a worker has packed a chunk that nobody asked for")
        }
        let chunk = chunks.remove(at: index)
        defer { pack(&context) }
        guard let packed else { return chunk.requester.refuse(.unreadable, &context) }
        context.pacer.noteStreamed(bytes: packed.payloadSize, nowNs: context.now.monotonicNs)
        context.counters.keysStreamed += UInt64(packed.count)
        context.counters.bytesStreamed += UInt64(packed.payloadSize)

        chunk.requester.respond(
            StreamResponse(packed.bytes, next: next, scale: UInt8(chunk.scale)), &context)
    }
}
