internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Fetches the bulk of the partitions that are moving to this node: `Transfer.Stage.seeding`.
///
/// Nobody writes to them here yet, so nothing needs merging: a worker ingests the source's SST
/// files, or builds them from its records. Anti-entropy later brings what was written meanwhile,
/// what the source lacked and what was not accepted. So a stream may stop anywhere, and only time
/// is lost.
///
/// Invariant: while a worker may add records to a partition, the disk says that its tree is
/// unknown.
struct IncomingStreams: Sendable {
    private struct File: Sendable {
        let bytes: [UInt8]
        let range: KeyRange
        let tally: StreamTally
    }

    private struct Stream: Sendable {
        let partition: PartitionID
        /// The batch that marks its tree as unknown.
        let batch: UInt64
        /// The record key to request next; nil when nothing more is requested.
        var next: [UInt8]?
        /// Selects the source, round robin.
        var turn: Int
        /// How many sources in a row could not read it.
        var failures = 0
        /// When the next request may be sent; .max while one is in flight.
        var dueNs: UInt64 = 0
        /// Received, and not given to a worker yet.
        var chunks: [PackedRecords] = []
        /// The same; its keys follow those of `chunks`. Nothing is requested while there is one.
        var file: File?
        /// False once a file had something that this node would not store.
        var acceptsFiles = true
        /// The token of the worker's task.
        var ingest: UInt64?
        /// Of what is stored; nil before the first response.
        var tally: StreamTally?

        var bytes: Int { chunks.reduce(0) { $0 + $1.bytes.count } }

        /// The next replica is asked for the same chunk, after a pause.
        mutating func changeSource(_ nowNs: UInt64) {
            (turn, dueNs) = (turn + 1, nowNs + 20_000_000)
        }
    }

    /// Streams at once: while one waits for the network, others are stored. Each holds at most two
    /// files' worth of records in memory.
    private static let countMax = 4

    private(set) var wakeNs = UInt64.max
    private var epoch: UInt64 = 0
    /// By which partitions are numbered here.
    private var partitioning = Partitioning(count: Partitioning.countMin)
    /// The epoch at which each partition's stage began. Looked up, never iterated.
    private var since: [PartitionID: UInt64] = [:]
    /// The next one last.
    private var waiting: [PartitionID] = []
    private var streams: [Stream] = []
    private var requests = RequestTable<PartitionID>(.stream)
    /// The batch that stores each finished partition's tree.
    private var done: [PartitionID: UInt64] = [:]
    /// Workers' tasks of streams that were cancelled. What they store has to be deleted again.
    private var orphans: [(token: UInt64, positions: ClosedRange<Position>)] = []
    private var lastToken: UInt64 = 0

    func isDone(_ partition: PartitionID) -> Bool { done[partition] != nil }

    func isDurable(_ partition: PartitionID, _ context: ShardContext) -> Bool {
        done[partition].map { context.batches.isReached(Hold(batch: $0, isDurable: true)) } ?? false
    }

    /// - Parameter restarts: whether nothing that was fetched so far counts.
    mutating func follow(restarts: Bool, _ store: inout ReplicaStore, _ context: inout ShardContext)
    {
        epoch = context.routing.epoch
        let own = context.routing.transfers.filter {
            $0.stage == .seeding && $0.newcomer == context.routing.node
                && context.isOfThisShard($0.partition)
        }
        let current = Dictionary(uniqueKeysWithValues: own.map { ($0.partition, $0.since) })
        let former = exchange(&since, with: current)
        func isOver(_ partition: PartitionID) -> Bool {
            restarts || current[partition] != former[partition]
        }
        let ended = streams.filter { isOver($0.partition) }
        streams.removeAll { isOver($0.partition) }
        requests.cancel(where: isOver)
        let over = ended.map(\.partition) + done.keys.sorted().filter(isOver)
        for partition in over { done[partition] = nil }
        for stream in ended {
            guard let token = stream.ingest else { continue }
            orphans.append((token, partitioning.positions(of: stream.partition)))
        }
        // A partition that this node holds by now is complete, or was cleared when it got it.
        let parts = over.flatMap {
            context.routing.partitioning.partitions(of: partitioning.positions(of: $0))
        }
        store.clear(parts.filter { !context.routing.holds($0) }, &context)
        partitioning = context.routing.partitioning
        sealOrphans(&store.trees, &context.batches)
        let left = own.map(\.partition).reversed().filter { partition in
            done[partition] == nil && !streams.contains { $0.partition == partition }
        }
        // Partitions that have lost a replica go first.
        let routing = context.routing
        func isUrgent(_ partition: PartitionID) -> Bool {
            routing.primaries(of: partition).contains(where: routing.isLost)
        }
        waiting = left.filter { !isUrgent($0) } + left.filter(isUrgent)
    }

    private func sealOrphans(_ trees: inout Forest, _ batches: inout Batches) {
        for partition in orphans.flatMap({ partitioning.partitions(of: $0.positions) }) {
            trees.each { $0.seal(partition) }
            batches.noteStore()
        }
    }

    mutating func tick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        if epoch != context.routing.epoch { follow(restarts: false, &store, &context) }
        let nowNs = context.now.monotonicNs
        for entry in requests.expire(nowNs) {
            streams[index(of: entry.pending)].changeSource(nowNs)
        }
        advance(&store, &context)
    }

    private mutating func advance(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for index in streams.indices.reversed() { ingest(index, &store, &context) }
        guard !context.routing.isPaused, context.space.allows(.bulkCopy) else { return }
        while streams.count < Self.countMax, orphans.isEmpty, let partition = waiting.popLast() {
            store.clear([partition], &context)
            store.trees.each { $0.seal(partition) }
            context.syncSoon()
            let start = RecordKey.first(at: partitioning.positions(of: partition).lowerBound)
            streams.append(
                Stream(
                    partition: partition, batch: context.batches.open,
                    next: context.settings.streamBytes > 0 ? start : nil, turn: partition.index))
        }
        for index in streams.indices { request(index, &context) }
    }

    // MARK: Fetching

    private func index(of partition: PartitionID) -> Int {
        guard let index = streams.firstIndex(where: { $0.partition == partition }) else {
            fatalError("a request has outlived its stream")
        }
        return index
    }

    /// Requests the next chunk, if one is due and there is room for it.
    private mutating func request(_ index: Int, _ context: inout ShardContext) {
        let (stream, nowNs) = (streams[index], context.now.monotonicNs)
        guard let next = stream.next, stream.dueNs <= nowNs,
            stream.file == nil, stream.bytes < context.settings.streamBytes
        else { return }
        // Only replicas that have all the keys that this node is to get.
        let (partition, routing) = (stream.partition, context.routing)
        let depth = routing.depth(of: partition, with: routing.node)
        let sources = routing.primaries(of: partition).filter {
            !routing.isLost($0) && routing.depth(of: partition, with: $0) == depth
        }
        guard stream.failures < sources.count else { return streams[index].next = nil }
        var reachable = sources.filter(routing.canReach)
        // The WAN is used once each source in this region has failed.
        let near = reachable.filter { !routing.regions.isRemote($0) }
        if stream.failures < near.count { reachable = near }
        guard !reachable.isEmpty, context.mayWorkInBackground(orWakeAt: &wakeNs) else { return }
        let node = reachable[stream.turn % reachable.count]
        let id = requests.issue(partition, to: [node], deadlineNs: nowNs + AntiEntropy.timeoutNs)
        streams[index].dueNs = .max
        let message = MaintenanceRequest.stream(from: next, acceptsFile: stream.acceptsFiles)
            .message(id: id, position: partitioning.positions(of: partition).lowerBound.rawValue)
        context.effects.append(
            .send(node, message, by: routing.repairView(of: partition), after: .none))
    }

    mutating func noteLost(_ node: NodeNumber, _ nowNs: UInt64) {
        for entry in requests.fail(node) { streams[index(of: entry.pending)].changeSource(nowNs) }
    }

    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // Late or duplicate.
        guard let entry = requests.accept(response.id, from: response.node) else { return }
        let index = index(of: entry.pending)
        guard let requested = streams[index].next else { fatalError("no chunk was requested") }
        guard let chunk = StreamResponse(response.message),
            chunk.next.map({ requested.lexicographicallyPrecedes($0) }) ?? true
        else {
            let refusal = response.message.refusal
            if refusal != .epoch, refusal != .overloaded { streams[index].failures += 1 }
            return streams[index].changeSource(context.now.monotonicNs)
        }
        do {
            try keep(chunk, from: requested, index, &context)
        } catch {
            // Of plain records, those that are acceptable can be stored.
            if !exchange(&streams[index].acceptsFiles, with: false) { streams[index].failures += 1 }
            return streams[index].changeSource(context.now.monotonicNs)
        }
        (streams[index].next, streams[index].dueNs, streams[index].failures) = (chunk.next, 0, 0)
        if streams[index].tally == nil {
            let scale = min(
                Int(chunk.scale), context.settings.treeScaleMax, Segments.scaleMax(of: partitioning)
            )
            streams[index].tally = StreamTally(of: entry.pending, scale: scale, context)
        }
        advance(&store, &context)
    }

    private mutating func keep(
        _ chunk: StreamResponse, from start: [UInt8], _ index: Int, _ context: inout ShardContext
    ) throws(DecodingError) {
        switch chunk.contents {
        case .records(let bytes):
            let records = try PackedRecords(bytes)
            context.pacer.noteStreamed(bytes: bytes.count, records: records.count)
            if records.count > 0 { streams[index].chunks.append(records) }
        case .file(let bytes, let summary):
            let partition = streams[index].partition
            let tally = try StreamTally(
                summary: summary, of: partition, scale: Int(chunk.scale), context)
            var end = RecordKey.end(of: partitioning.positions(of: partition).upperBound)
            if let next = chunk.next, next.lexicographicallyPrecedes(end) { end = next }
            context.pacer.noteStreamed(bytes: bytes.count, records: 0)
            streams[index].file = File(
                bytes: bytes, range: KeyRange(from: start, to: end), tally: tally)
        }
    }

    // MARK: Storing

    /// Gives a worker the next file, or the chunks once they fill one, and finishes a stream that
    /// has no more.
    private mutating func ingest(
        _ index: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let stream = streams[index]
        guard stream.ingest == nil,
            stream.next == nil || stream.file != nil || stream.bytes >= context.settings.streamBytes
        else { return }
        let token = lastToken + 1
        let work: BulkWork
        if var tally = stream.tally, !stream.chunks.isEmpty {
            streams[index].chunks = []
            tally.stampLimit = context.clock.stampLimit(context.now)
            work = .load(Loading(token: token, chunks: stream.chunks, tally: tally))
        } else if var tally = stream.tally, let file = streams[index].file.take() {
            tally.add(file.tally)
            work = .loadFile(
                FileLoading(
                    token: token, file: file.bytes, start: file.range.from, end: file.range.to,
                    tally: tally))
        } else {
            return finish(index, &store, &context)
        }
        (lastToken, streams[index].ingest) = (token, token)
        let hold = context.batches.left(of: Hold(batch: stream.batch, isDurable: true))
        context.effects.append(.bulk(work, after: hold))
    }

    /// - Parameter tally: nil if the records were not stored, or not all of them.
    mutating func finishIngest(
        _ token: UInt64, _ tally: StreamTally?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if let index = orphans.firstIndex(where: { $0.token == token }) {
            // If this node gets writes for the partition by now, it has not been compared yet.
            let parts = partitioning.partitions(of: orphans.remove(at: index).positions)
            store.clear(parts, isInUse: true, &context)
            sealOrphans(&store.trees, &context.batches)
        } else if let index = streams.firstIndex(where: { $0.ingest == token }) {
            (streams[index].ingest, streams[index].tally) = (nil, tally)
            if tally == nil {
                // Anti-entropy takes over, and can handle a full disk.
                store.clear([streams[index].partition], &context)
                finish(index, &store, &context)
            }
        } else {
            fatalError("a worker has stored records that no stream gave it")
        }
        advance(&store, &context)
    }

    private mutating func finish(
        _ index: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let stream = streams.remove(at: index)
        requests.cancel { $0 == stream.partition }
        var tree = stream.tally?.tree
        if injected(.seedsWithoutTree) { tree = nil }
        store.trees.set(tree ?? SumTree(isKnown: true), of: stream.partition)
        if let tally = stream.tally {
            _ = context.clock.accepts(tally.latestStamp, context.now)
            for census in [nil, tally.census] { store.recount(stream.partition, census, &context) }
        }
        context.batches.noteStore()
        context.syncSoon()
        done[stream.partition] = context.batches.open
    }
}
