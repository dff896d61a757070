internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Streams a partition to the node that is receiving it, one chunk for each request.
///
/// Nothing is kept between requests. Each says where to continue, so any replica can serve it.
///
/// A shard without clients sends SST files, which the receiver ingests as they are. So the sources
/// share the work on each record, and one receiver can keep up with many. A shard with clients
/// sends small chunks of plain records, and leaves that work to the receiver.
struct StreamSource: Sendable {
    private struct Chunk: Sendable {
        let requester: PeerRequester
        let range: KeyRange
        /// An empty tally if the requester accepts a file; otherwise nil.
        let fileTally: StreamTally?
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
        from start: [UInt8], acceptsFile: Bool, _ requester: PeerRequester, _ trees: Forest,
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
        let scale = trees.estimate(of: partition, nil).scale
        chunks.append(
            Chunk(
                requester: requester, range: KeyRange(from: start, to: end),
                fileTally: acceptsFile ? StreamTally(of: partition, scale: scale, context) : nil,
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
            context.mayWorkInBackground(orWakeAt: &wakeNs)
        {
            lastToken += 1
            chunks[index].token = lastToken
            let (chunk, fileBytes) = (chunks[index], context.settings.streamBytes)
            let fileTally = context.pacer.allowsFile(of: fileBytes) ? chunk.fileTally : nil
            let bytesMax = fileTally == nil ? min(context.pacer.chunkBytes, fileBytes) : fileBytes
            var packing = Packing(
                token: lastToken, start: chunk.range.from, end: chunk.range.to,
                bytesMax: max(1, bytesMax), share: chunk.share, fileTally: fileTally)
            packing.pages = context.settings.pageStorage.map {
                PageCache($0, sizeMax: 0, limits: context.settings.pageLimits)
            }
            context.effects.append(.bulk(.pack(packing), after: context.batches.holdForStores))
        }
    }

    /// - Parameter packed: nil if the records could not be read.
    mutating func finish(
        _ token: UInt64, _ packed: PackedChunk?, next: [UInt8]?, _ context: inout ShardContext
    ) {
        guard let index = chunks.firstIndex(where: { $0.token == token }) else {
            fatalError("a worker has packed a chunk that nobody asked for")
        }
        let chunk = chunks.remove(at: index)
        defer { pack(&context) }
        guard let packed else { return chunk.requester.refuse(.unreadable, &context) }
        context.pacer.noteStreamed(bytes: packed.payloadSize, records: packed.recordCount)
        context.counters.keysStreamed += UInt64(packed.recordCount)
        context.counters.bytesStreamed += UInt64(packed.payloadSize)
        if case .file = packed.contents { context.counters.filesStreamed += 1 }
        chunk.requester.respond(
            StreamResponse(packed.contents, next: next, scale: UInt8(chunk.scale)), &context)
    }
}
