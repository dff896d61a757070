internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// One partition on its way into SST files of this node: chunks arrive, a worker appends them to a
/// file, and a full file is ingested.
///
/// Anti-entropy later brings what was written meanwhile, what the source lacked and what was left
/// out. So a stream may stop anywhere, and only time is lost.
struct PartitionStream: Sendable {
    enum Purpose: Sendable, Equatable {
        /// The partition is moving to this node, and nobody writes to it here yet.
        case move
        /// This node is a replica, and lacks most of it.
        case refill
    }

    private enum Stage: Sendable { case collecting, appending, ingesting }

    /// Bounds the time that a file of very compressible records is fenced.
    private static let compressionMax = 4

    let id: UInt64
    let purpose: Purpose
    let partition: PartitionID
    /// The partition's, which a split does not change.
    let positions: ClosedRange<Position>
    /// The batch that has sealed its trees.
    private let batch: UInt64
    private var stage = Stage.collecting
    /// The record key to request next; nil when nothing more is requested.
    private var next: [UInt8]?
    /// Selects the source, round robin.
    private var turn: Int
    /// How many sources in a row could not read it.
    private var failures = 0
    /// When the next request may be sent; .max while one is in flight.
    private var dueNs: UInt64 = 0
    /// When the first request since the last chunk was sent.
    private var waitingSinceNs: UInt64?
    /// Received, and not given to a worker yet.
    private var chunks: [PackedRecords] = []
    /// Of the file that is being written, and the size of its records; nil without one.
    private var file: (tally: StreamTally, bytes: Int)?
    private var lastKey: [UInt8] = []
    /// Whether it only waits for its worker, and the topology may have another partition of its ID.
    private(set) var isCancelled = false
    /// Whether it has ended for a reason that says nothing against another try.
    private(set) var wasInterrupted = false
    /// Whether the tree of all keys has every record that was ingested.
    private(set) var isCounted = true

    /// - Parameter start: nil to fetch nothing.
    init(
        id: UInt64, _ purpose: Purpose, of partition: PartitionID, from start: [UInt8]?, turn: Int,
        _ context: ShardContext
    ) {
        (self.id, self.purpose, self.partition, next, self.turn) = (
            id, purpose, partition, start, turn
        )
        positions = context.routing.partitioning.positions(of: partition)
        batch = context.batches.last
    }

    private var bytes: Int { chunks.reduce(0) { $0 + $1.bytes.count } }

    var isOver: Bool { stage == .collecting && next == nil && chunks.isEmpty && file == nil }

    /// Only replicas that have all the keys that this node is to get.
    static func sources(of partition: PartitionID, _ routing: Routing) -> [NodeNumber] {
        let depth = routing.depth(of: partition, with: routing.node)
        return routing.primaries(of: partition).filter {
            $0 != routing.node && !routing.isLost($0)
                && routing.depth(of: partition, with: $0) == depth
        }
    }

    /// Drops what is not ingested yet. A worker's task still has to end.
    mutating func cancel(_ context: inout ShardContext) {
        (isCancelled, wasInterrupted) = (true, true)
        abandon(&context)
    }

    private mutating func abandon(_ context: inout ShardContext) {
        (next, chunks) = (nil, [])
        if stage == .collecting, file.take() != nil {
            context.effects.append(.bulk(.discard(stream: id), after: .none))
        }
    }

    // MARK: Fetching

    /// The next request and whom to send it, if one is due and there is room for its chunk.
    mutating func request(_ wakeNs: inout UInt64, _ context: ShardContext) -> (
        NodeNumber, from: [UInt8]
    )? {
        let (routing, nowNs) = (context.routing, context.now.monotonicNs)
        guard let start = next, dueNs <= nowNs, bytes < 2 * context.settings.streamBytes else {
            return nil
        }
        let sources = Self.sources(of: partition, routing)
        var reachable = sources.filter(routing.canReach)
        // A move waits for its sources. A refill would keep the partition from being compared.
        let isStuck =
            purpose == .refill
            && (reachable.isEmpty || nowNs > (waitingSinceNs ?? nowNs) + AntiEntropy.timeoutNs / 2)
        guard failures < sources.count, !isStuck else {
            (next, wasInterrupted) = (nil, reachable.isEmpty)
            return nil
        }
        // The WAN is used once each source in this region has failed.
        let near = reachable.filter { !routing.regions.isRemote($0) }
        if failures < near.count { reachable = near }
        guard !reachable.isEmpty, context.mayStream(orWakeAt: &wakeNs) else { return nil }
        (dueNs, waitingSinceNs) = (.max, waitingSinceNs ?? nowNs)
        return (reachable[turn % reachable.count], start)
    }

    /// The next replica is asked for the same chunk, after a pause.
    mutating func changeSource(_ nowNs: UInt64) { (turn, dueNs) = (turn + 1, nowNs + 20_000_000) }

    mutating func receive(
        _ message: PeerMessage, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // It has been abandoned.
        guard let requested = next else { return }
        guard let chunk = StreamResponse(message),
            chunk.next.map({ requested.lexicographicallyPrecedes($0) }) ?? true,
            let records = try? PackedRecords(chunk.records)
        else {
            if message.refusal != .epoch, message.refusal != .overloaded { failures += 1 }
            return changeSource(context.now.monotonicNs)
        }
        context.pacer.noteStreamed(bytes: chunk.records.count, nowNs: context.now.monotonicNs)
        (next, dueNs, failures, waitingSinceNs) = (chunk.next, 0, 0, nil)
        guard records.count > 0 else { return }
        if lastKey.isEmpty, file == nil, chunks.isEmpty, store.trees.whole.isSealed(partition) {
            store.trees.whole.adopt(scale: Int(chunk.scale), for: partition, context.settings)
        }
        if purpose == .refill { store.watch(records, of: id, &context) }
        chunks.append(records)
    }

    // MARK: Storing

    /// Gives a worker the chunks once there are enough, or no more.
    mutating func append(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard stage == .collecting, !isOver, !store.ingestions.isFenced(id) else { return }
        guard isWanted(store, context) else { return abandon(&context) }
        guard next == nil || bytes >= context.settings.streamBytes else { return }
        let scale = store.trees.whole.estimate(of: partition).scale
        var (tally, size) =
            file ?? (StreamTally(of: partition, scale: scale, after: lastKey, context.routing), 0)
        tally.prepare(trustHorizonMs: purpose == .refill ? store.dots.trustHorizonMs : nil, context)
        size += bytes
        let fileBytes = context.settings.streamFileBytes
        let isLast = next == nil || size >= Self.compressionMax * fileBytes
        let work = Appending(
            stream: id, chunks: exchange(&chunks, with: []), tally: tally,
            fileBytes: isLast ? 0 : fileBytes)
        (stage, file) = (.appending, (tally, size))
        context.effects.append(
            .bulk(
                .append(work), after: context.batches.left(of: Hold(batch: batch, isDurable: true)))
        )
    }

    /// False once the partition was deleted, or a refill is in the way.
    private func isWanted(_ store: ReplicaStore, _ context: ShardContext) -> Bool {
        !isCancelled && store.trees.whole.isSealed(partition) && !store.ingestions.isOverrun(id)
            && (purpose == .move || context.space.allows(.bulkCopy))
    }

    mutating func finishAppending(
        _ tally: StreamTally?, isFinished: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        invariant(stage == .appending, "a worker has appended records that it was not given")
        stage = .collecting
        // Anti-entropy takes over, and can handle a full disk.
        guard let tally, isWanted(store, context) else { return abandon(&context) }
        file?.tally = tally
        lastKey = tally.lastKey
        if tally.dueMs < .max {
            let arc = ExpiryEntry.arc(of: positions.lowerBound, context.routing.partitioning)
            store.expiryIndex.rewind(arc, toMs: tally.dueMs)
        }
        guard isFinished else { return }
        file = nil
        guard let range = tally.positions else {
            return context.effects.append(.bulk(.discard(stream: id), after: .none))
        }
        let excluded = store.fence(range, for: id, &context)
        let work = Ingesting(stream: id, positions: range, excluded: excluded, tally: tally)
        stage = .ingesting
        // The file is durable at once, and must not be ahead of the journal or of an index's reset.
        let isDurable = store.journals.isOn || store.hasIndexes
        if isDurable { context.syncSoon() }
        context.effects.append(
            .bulk(.ingest(work), after: Hold(batch: context.batches.open, isDurable: isDurable)))
    }

    mutating func finishIngesting(
        _ tally: StreamTally?, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        invariant(stage == .ingesting, "a worker has ingested a file that it was not given")
        stage = .collecting
        guard store.finishIngestion(of: id, isCancelled ? nil : tally, &context) else {
            isCounted = false
            return abandon(&context)
        }
        context.counters.filesStreamed += 1
    }
}
