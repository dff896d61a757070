internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Schedules the streams into this shard: of partitions that are moving to this node
/// (`Transfer.Stage.seeding`), and of those in which anti-entropy has found most keys missing.
struct IncomingStreams: Sendable {
    private struct Refill: Sendable {
        let partition: PartitionID
        let start: [UInt8]
        /// The replica that is known to have the keys.
        let source: NodeNumber
    }

    /// Streams at once: while one waits for the network, others are stored.
    private static let countMax = 4

    private(set) var wakeNs = UInt64.max
    /// For anti-entropy, whose notices `Rebalance` posts.
    var endedRefills: [(partition: PartitionID, wasInterrupted: Bool)] = []
    private var epoch: UInt64 = 0
    /// By which partitions are numbered here.
    private var partitioning = Partitioning(count: Partitioning.countMin)
    /// The epoch at which each partition's stage began. Looked up, never iterated.
    private var since: [PartitionID: UInt64] = [:]
    /// The next one last.
    private var moves: [PartitionID] = []
    /// Their trees are sealed already, which keeps anti-entropy from sending them key by key.
    private var refills: [Refill] = []
    private var streams: [PartitionStream] = []
    /// By the ID of their stream.
    private var requests = RequestTable<UInt64>(.stream)
    /// The batch that stores the tree of each partition that has arrived.
    private var done: [PartitionID: UInt64] = [:]
    private var lastID: UInt64 = 0

    func isDone(_ partition: PartitionID) -> Bool { done[partition] != nil }

    func isDurable(_ partition: PartitionID, _ context: ShardContext) -> Bool {
        done[partition].map { context.batches.isReached(Hold(batch: $0, isDurable: true)) } ?? false
    }

    mutating func refill(
        _ partition: PartitionID, from start: [UInt8], source: NodeNumber,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if epoch != context.routing.epoch { follow(restarts: false, &store, &context) }
        store.seal(partition, &context)
        refills.append(Refill(partition: partition, start: start, source: source))
    }

    /// - Parameter restarts: whether nothing that was fetched so far counts.
    mutating func follow(restarts: Bool, _ store: inout ReplicaStore, _ context: inout ShardContext)
    {
        let routing = context.routing
        let own = routing.transfers.filter {
            $0.stage == .seeding && $0.newcomer == routing.node
                && context.isOfThisShard($0.partition)
        }
        let current = Dictionary(uniqueKeysWithValues: own.map { ($0.partition, $0.since) })
        let (former, earlier) = (exchange(&since, with: current), partitioning)
        (epoch, partitioning) = (routing.epoch, routing.partitioning)
        func isOver(_ purpose: PartitionStream.Purpose, _ partition: PartitionID) -> Bool {
            guard !restarts else { return true }
            return purpose == .move
                ? current[partition] != former[partition]
                : routing.transfer(of: partition) != nil || !routing.holds(partition)
        }
        var over = done.keys.sorted().filter { isOver(.move, $0) }
        for partition in over { done[partition] = nil }
        for (index, stream) in streams.enumerated()
        where !stream.isCancelled && isOver(stream.purpose, stream.partition) {
            streams[index].cancel(&context)
            requests.cancel { $0 == stream.id }
            if stream.purpose == .move { over.append(stream.partition) }
        }
        // A partition that this node holds by now is complete, or was cleared when it got it.
        let parts = over.flatMap { routing.partitioning.parts(of: $0, in: earlier) }
        store.clear(parts.filter { !routing.holds($0) }, &context)
        for refill in refills where isOver(.refill, refill.partition) {
            let parts = partitioning.parts(of: refill.partition, in: earlier)
            store.unseal(parts, isCounted: true, &context)
            endedRefills += parts.map { ($0, true) }
        }
        refills.removeAll { isOver(.refill, $0.partition) }
        removeEnded(&store, &context)
        let left = own.map(\.partition).reversed().filter { partition in
            done[partition] == nil
                && !streams.contains { !$0.isCancelled && $0.partition == partition }
        }
        // Partitions that have lost a replica go first.
        func isUrgent(_ partition: PartitionID) -> Bool {
            routing.primaries(of: partition).contains(where: routing.isLost)
        }
        moves = left.filter { !isUrgent($0) } + left.filter(isUrgent)
    }

    mutating func tick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        store.liftFences(&context)
        if context.mayStoreStreams, epoch != context.routing.epoch {
            follow(restarts: false, &store, &context)
        }
        let nowNs = context.now.monotonicNs
        for entry in requests.expire(nowNs) {
            streams[index(of: entry.pending)].changeSource(nowNs)
        }
        advance(&store, &context)
    }

    private mutating func advance(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for index in streams.indices { streams[index].append(&store, &context) }
        removeEnded(&store, &context)
        guard context.mayStoreStreams else { return }
        let mayMove = !context.routing.isPaused && context.space.allows(.bulkCopy)
        // The worker of a cancelled stream may still add records to a partition that is due again.
        while streams.count < Self.countMax, !streams.contains(where: \.isCancelled),
            let stream = begin(mayMove: mayMove, &store, &context)
        {
            context.syncSoon()
            streams.append(stream)
        }
        for index in streams.indices where mayMove || streams[index].purpose == .refill {
            guard let (node, start) = streams[index].request(&wakeNs, context) else { continue }
            let stream = streams[index]
            let deadlineNs = context.now.monotonicNs + AntiEntropy.timeoutNs
            let message = MaintenanceRequest.stream(from: start).message(
                id: requests.issue(stream.id, to: [node], deadlineNs: deadlineNs),
                position: stream.positions.lowerBound.rawValue)
            let view = context.routing.repairView(of: stream.partition)
            context.effects.append(.send(node, message, by: view, after: .none))
        }
    }

    /// Refills go first: their partitions lack a replica already.
    private mutating func begin(
        mayMove: Bool, _ store: inout ReplicaStore, _ context: inout ShardContext
    )
        -> PartitionStream?
    {
        if !refills.isEmpty {
            let refill = refills.removeFirst()
            let sources = PartitionStream.sources(of: refill.partition, context.routing)
            lastID += 1
            return PartitionStream(
                id: lastID, .refill, of: refill.partition, from: refill.start,
                turn: sources.firstIndex(of: refill.source) ?? 0, context)
        }
        guard mayMove, let partition = moves.popLast() else { return nil }
        store.clear([partition], &context)
        store.seal(partition, &context)
        let start = RecordKey.first(at: partitioning.positions(of: partition).lowerBound)
        lastID += 1
        return PartitionStream(
            id: lastID, .move, of: partition, from: context.settings.streamBytes > 0 ? start : nil,
            turn: partition.index, context)
    }

    private mutating func removeEnded(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for (index, stream) in streams.enumerated().reversed()
        where stream.isOver && !store.ingestions.isFenced(stream.id) {
            streams.remove(at: index)
            requests.cancel { $0 == stream.id }
            store.ingestions.end(stream.id)
            // After a deletion, anti-entropy may have sealed a part anew.
            let parts = context.routing.partitioning.partitions(of: stream.positions).filter {
                part in
                !refills.contains { $0.partition == part }
            }
            store.unseal(parts, isCounted: stream.isCounted, &context)
            if stream.purpose == .refill {
                endedRefills += parts.map { ($0, stream.wasInterrupted) }
            } else if !stream.isCancelled {
                context.batches.noteStore()
                context.syncSoon()
                done[stream.partition] = context.batches.open
            }
        }
    }

    // MARK: Events

    private func index(of id: UInt64) -> Int {
        guard let index = streams.firstIndex(where: { $0.id == id }) else {
            fatalError("a request or a task has outlived its stream")
        }
        return index
    }

    mutating func noteLost(_ node: NodeNumber, _ nowNs: UInt64) {
        for entry in requests.fail(node) { streams[index(of: entry.pending)].changeSource(nowNs) }
    }

    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // Late or duplicate.
        guard let entry = requests.accept(response.id, from: response.node) else { return }
        streams[index(of: entry.pending)].receive(response.message, &store, &context)
        advance(&store, &context)
    }

    mutating func finishAppending(
        to id: UInt64, _ tally: StreamTally?, isFinished: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        streams[index(of: id)].finishAppending(tally, isFinished: isFinished, &store, &context)
        advance(&store, &context)
    }

    mutating func finishIngesting(
        of id: UInt64, _ tally: StreamTally?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        streams[index(of: id)].finishIngesting(tally, &store, &context)
        advance(&store, &context)
    }
}
