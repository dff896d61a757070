internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Getting the bulk of the partitions that are on their way to this node: `Transfer.Stage.seeding`.
///
/// Nobody writes to them yet, so their records need not be merged with anything: they are fetched
/// in chunks, and a worker makes table files of them, and their tree. What was written meanwhile,
/// what the sender had missed and what could not be taken is found when replicas are compared, as
/// it is after any absence. So this may stop anywhere, and nothing is lost but time.
///
/// Invariant: while a worker may put records into a partition, the disk says that its tree is not
/// known.
/// Confined to its shard.
struct Seeds: Sendable {
    /// A partition that is being fetched.
    private struct Seed: Sendable {
        let partition: PartitionID
        /// The batch that has sealed it.
        let batch: UInt64
        /// The record key to ask for next; nil when nothing more is asked for.
        var next: [UInt8]?
        /// Which of the replicas is asked, counted round and round.
        var turn: Int
        /// How many in a row could not read it.
        var failures = 0
        var question: (id: UInt64, node: NodeNumber)?
        /// Until when the answer is waited for; without a question, when the next may be asked.
        var dueNs: UInt64 = 0
        /// What has come, and is not given to a worker yet.
        var chunks: [PackedRecords] = []
        var load: UInt64?
        /// Of what is stored; nil before anything has come.
        var tally: StreamTally?

        var bytes: Int { chunks.reduce(0) { $0 + $1.bytes.count } }
    }

    /// At once: while one waits for the network, others are stored. Each holds two tables' records
    /// in memory at most.
    private static let countMax = 4
    /// After a refusal.
    private static let pauseNs: UInt64 = 20_000_000

    private var epoch: UInt64 = 0
    /// By which partitions are numbered here.
    private var partitioning = Partitioning(count: Partitioning.countMin)
    /// The epochs at which the partitions' seedings began. Looked up and never iterated.
    private var since: [PartitionID: UInt64] = [:]
    /// The next one last.
    private var waiting: [PartitionID] = []
    private var seeds: [Seed] = []
    /// By which batch each has its tree. Looked up and never iterated.
    private var done: [PartitionID: UInt64] = [:]
    /// Loads of seedings that are over: what they bring has to go again.
    private var strays: [(token: UInt64, positions: ClosedRange<Position>)] = []
    private var lastSerial: UInt32 = 0
    private(set) var wakeNs = UInt64.max

    func isDone(_ partition: PartitionID) -> Bool { done[partition] != nil }

    func isDurable(_ partition: PartitionID, _ context: ShardContext) -> Bool {
        done[partition].map { context.batches.isReached(Hold(batch: $0, isDurable: true)) } ?? false
    }

    // MARK: Which partitions

    /// Another topology holds.
    ///
    /// - Parameter isAnew: nothing that was fetched so far counts.
    mutating func follow(isAnew: Bool, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        epoch = context.routing.epoch
        let own = context.routing.transfers.filter {
            $0.stage == .seeding && $0.newcomer == context.routing.node
                && context.isOfThisShard($0.partition)
        }
        let earlier = since
        since = Dictionary(uniqueKeysWithValues: own.map { ($0.partition, $0.since) })
        func goesOn(_ partition: PartitionID) -> Bool {
            !isAnew && since[partition] == earlier[partition]
        }
        let ended = seeds.filter { !goesOn($0.partition) }
        seeds.removeAll { !goesOn($0.partition) }
        let over = (ended.map(\.partition) + done.keys.sorted().filter { !goesOn($0) })
        for partition in over { done[partition] = nil }
        strays += ended.compactMap { seed in seed.load.map { ($0, positions(of: seed.partition)) } }
        // What this node holds by now is whole, or was dropped when it came to that.
        let parts = over.flatMap { context.routing.partitioning.partitions(of: positions(of: $0)) }
        store.clear(parts.filter { !context.routing.holds($0) }, &context)
        partitioning = context.routing.partitioning
        sealStrays(&store, &context)
        waiting = own.map(\.partition).reversed().filter { partition in
            done[partition] == nil && !seeds.contains { $0.partition == partition }
        }
    }

    private func positions(of partition: PartitionID) -> ClosedRange<Position> {
        partitioning.positions(of: partition)
    }

    private func sealStrays(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for partition in strays.flatMap({ partitioning.partitions(of: $0.positions) }) {
            store.trees.each { $0.seal(partition) }
            context.batches.noteStore()
        }
    }

    /// Called every tick.
    mutating func tick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        if epoch != context.routing.epoch { follow(isAnew: false, &store, &context) }
        goOn(&store, &context)
    }

    private mutating func goOn(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for index in seeds.indices.reversed() { ingest(index, &store, &context) }
        guard !context.routing.isPaused, !context.isSpaceLow else { return }
        while seeds.count < Self.countMax, strays.isEmpty, let partition = waiting.popLast() {
            store.clear([partition], &context)
            store.trees.each { $0.seal(partition) }
            context.syncSoon()
            let start = RecordKey.first(at: positions(of: partition).lowerBound)
            seeds.append(
                Seed(
                    partition: partition, batch: context.batches.open,
                    next: context.settings.streamBytes > 0 ? start : nil, turn: partition.index))
        }
        for index in seeds.indices { ask(index, &context) }
    }

    // MARK: Fetching

    /// Who has all the keys that this node is to get.
    private func senders(of partition: PartitionID, _ routing: Routing) -> [NodeNumber] {
        let depth = routing.depth(of: partition, with: routing.node)
        return routing.primaries(of: partition).filter {
            !routing.isLost($0) && routing.depth(of: partition, with: $0) == depth
        }
    }

    private mutating func ask(_ index: Int, _ context: inout ShardContext) {
        let (seed, nowNs) = (seeds[index], context.now.monotonicNs)
        guard let next = seed.next, seed.dueNs <= nowNs, seed.bytes < context.settings.streamBytes
        else { return }
        guard seed.question == nil else { return turn(index, context) }
        let all = senders(of: seed.partition, context.routing)
        guard seed.failures < all.count else { return seeds[index].next = nil }
        let reachable = all.filter(context.routing.canReach)
        guard !reachable.isEmpty, context.mayWorkInBackground(orWakeAt: &wakeNs) else { return }
        lastSerial &+= 1
        let (id, node) = (
            BackgroundRequestKind.seed.id(lastSerial), reachable[seed.turn % reachable.count]
        )
        seeds[index].question = (id, node)
        seeds[index].dueNs = nowNs + Exchanges.timeoutNs
        let question = TreeQuestion.records(
            position: positions(of: seed.partition).lowerBound.rawValue, from: next)
        let view = context.routing.repairView(of: seed.partition)
        context.effects.append(.send(node, .tree(id: id, question), by: view, after: .none))
    }

    /// The next replica is asked for the same.
    private mutating func turn(_ index: Int, _ context: ShardContext) {
        seeds[index].question = nil
        seeds[index].turn += 1
        seeds[index].dueNs = context.now.monotonicNs + Self.pauseNs
    }

    mutating func noteLost(_ node: NodeNumber, _ context: ShardContext) {
        for index in seeds.indices where seeds[index].question?.node == node {
            turn(index, context)
        }
    }

    mutating func noteAnswer(
        _ answer: PeerMessage, _ id: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let index = seeds.firstIndex(where: { $0.question?.id == id }) else { return }
        guard case .treeTold(_, .records(let bytes, let next, let scale)) = answer,
            next.isEmpty || seeds[index].next?.lexicographicallyPrecedes(next) ?? false,
            let chunk = try? PackedRecords(bytes)
        else {
            let mayPass = [.epoch, .overloaded].contains { answer == .refused(id: id, $0) }
            if !mayPass { seeds[index].failures += 1 }
            return turn(index, context)
        }
        context.pacer.noteStreamed(bytes: bytes.count, records: chunk.count)
        (seeds[index].question, seeds[index].dueNs, seeds[index].failures) = (nil, 0, 0)
        seeds[index].next = next.isEmpty ? nil : next
        if chunk.count > 0 { seeds[index].chunks.append(chunk) }
        if seeds[index].tally == nil {
            let scale = min(
                Int(scale), context.settings.treeScaleMax, Segments.scaleMax(of: partitioning))
            seeds[index].tally = StreamTally(of: seeds[index].partition, scale: scale, context)
        }
        goOn(&store, &context)
    }

    // MARK: Storing

    /// Gives a worker what has come, where that is enough for a table; ends where that was all.
    private mutating func ingest(
        _ index: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let seed = seeds[index]
        guard seed.load == nil, seed.next == nil || seed.bytes >= context.settings.streamBytes
        else {
            return
        }
        guard var tally = seed.tally, !seed.chunks.isEmpty else {
            return finish(index, &store, &context)
        }
        lastSerial &+= 1
        (seeds[index].load, seeds[index].chunks) = (UInt64(lastSerial), [])
        tally.stampLimit = context.clock.stampLimit(context.now)
        let loading = Loading(token: UInt64(lastSerial), chunks: seed.chunks, tally: tally)
        let hold = context.batches.left(of: Hold(batch: seed.batch, isDurable: true))
        context.effects.append(.bulk(.load(loading), after: hold))
    }

    mutating func finishLoad(
        _ token: UInt64, _ tally: StreamTally?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if let index = strays.firstIndex(where: { $0.token == token }) {
            // Where this node is written to by now, it has not been compared with anybody yet.
            let parts = partitioning.partitions(of: strays.remove(at: index).positions)
            store.clear(parts, isInUse: true, &context)
            sealStrays(&store, &context)
        } else if let index = seeds.firstIndex(where: { $0.load == token }) {
            (seeds[index].load, seeds[index].tally) = (nil, tally)
            if tally == nil {
                // Comparing knows what to do with a disk that is full.
                store.clear([seeds[index].partition], &context)
                finish(index, &store, &context)
            }
        }
        goOn(&store, &context)
    }

    private mutating func finish(
        _ index: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let seed = seeds.remove(at: index)
        let tree = injected(.seedsWithoutTree) ? nil : seed.tally?.tree
        store.trees.set(tree ?? SumTree(isKnown: true), of: seed.partition)
        if let tally = seed.tally {
            _ = context.clock.accepts(tally.latestStamp, context.now)
            for census in [nil, tally.census] { store.recount(seed.partition, census, &context) }
        }
        context.batches.noteStore()
        context.syncSoon()
        done[seed.partition] = context.batches.open
    }
}
