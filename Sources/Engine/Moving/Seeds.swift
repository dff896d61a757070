internal import MartletAntiEntropy
internal import MartletEssentials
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
        var tally: SeedTally?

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

    func isDurable(_ partition: PartitionID, _ scope: Scope) -> Bool {
        done[partition].map { scope.batches.isReached(Hold(batch: $0, isDurable: true)) } ?? false
    }

    // MARK: Which partitions

    /// Another topology holds.
    ///
    /// - Parameter isAnew: nothing that was fetched so far counts.
    mutating func follow(isAnew: Bool, _ objects: inout ObjectStore, _ scope: inout Scope) {
        epoch = scope.routing.epoch
        let own = scope.routing.transfers.filter {
            $0.stage == .seeding && $0.newcomer == scope.routing.node
                && scope.isOfThisShard($0.partition)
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
        let parts = over.flatMap { scope.routing.partitioning.partitions(of: positions(of: $0)) }
        objects.clear(parts.filter { !scope.routing.holds($0) }, &scope)
        partitioning = scope.routing.partitioning
        sealStrays(&objects, &scope)
        waiting = own.map(\.partition).reversed().filter { partition in
            done[partition] == nil && !seeds.contains { $0.partition == partition }
        }
    }

    private func positions(of partition: PartitionID) -> ClosedRange<Position> {
        partitioning.positions(of: partition)
    }

    private func sealStrays(_ objects: inout ObjectStore, _ scope: inout Scope) {
        for partition in strays.flatMap({ partitioning.partitions(of: $0.positions) }) {
            objects.trees.each { $0.seal(partition) }
            scope.batches.noteStore()
        }
    }

    /// Called every tick.
    mutating func tick(_ objects: inout ObjectStore, _ scope: inout Scope) {
        wakeNs = .max
        if epoch != scope.routing.epoch { follow(isAnew: false, &objects, &scope) }
        goOn(&objects, &scope)
    }

    private mutating func goOn(_ objects: inout ObjectStore, _ scope: inout Scope) {
        for index in seeds.indices.reversed() { store(index, &objects, &scope) }
        guard !scope.routing.isPaused, !scope.isSpaceLow else { return }
        while seeds.count < Self.countMax, strays.isEmpty, let partition = waiting.popLast() {
            objects.clear([partition], &scope)
            objects.trees.each { $0.seal(partition) }
            scope.syncSoon()
            let start = RecordKey.first(at: positions(of: partition).lowerBound)
            seeds.append(
                Seed(
                    partition: partition, batch: scope.batches.open,
                    next: scope.settings.seedBytes > 0 ? start : nil, turn: partition.index))
        }
        for index in seeds.indices { ask(index, &scope) }
    }

    // MARK: Fetching

    /// Who has all the keys that this node is to get.
    private func senders(of partition: PartitionID, _ routing: Routing) -> [NodeNumber] {
        let depth = routing.depth(of: partition, with: routing.node)
        return routing.primaries(of: partition).filter {
            !routing.isLost($0) && routing.depth(of: partition, with: $0) == depth
        }
    }

    private mutating func ask(_ index: Int, _ scope: inout Scope) {
        let (seed, nowNs) = (seeds[index], scope.now.monotonicNs)
        guard let next = seed.next, seed.dueNs <= nowNs, seed.bytes < scope.settings.seedBytes
        else { return }
        guard seed.question == nil else { return turn(index, scope) }
        let all = senders(of: seed.partition, scope.routing)
        guard seed.failures < all.count else { return seeds[index].next = nil }
        let reachable = all.filter(scope.routing.canReach)
        guard !reachable.isEmpty, scope.mayWorkInBackground(orWakeAt: &wakeNs) else { return }
        lastSerial &+= 1
        let (id, node) = (QuestionKind.seed.id(lastSerial), reachable[seed.turn % reachable.count])
        seeds[index].question = (id, node)
        seeds[index].dueNs = nowNs + Exchanges.timeoutNs
        let question = TreeQuestion.records(
            position: positions(of: seed.partition).lowerBound.rawValue, from: next)
        let view = scope.routing.healingView(of: seed.partition)
        scope.effects.append(.send(node, .tree(id: id, question), by: view, after: .none))
    }

    /// The next replica is asked for the same.
    private mutating func turn(_ index: Int, _ scope: Scope) {
        seeds[index].question = nil
        seeds[index].turn += 1
        seeds[index].dueNs = scope.now.monotonicNs + Self.pauseNs
    }

    mutating func noteLost(_ node: NodeNumber, _ scope: Scope) {
        for index in seeds.indices where seeds[index].question?.node == node { turn(index, scope) }
    }

    mutating func noteAnswer(
        _ answer: PeerMessage, _ id: UInt64, _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        guard let index = seeds.firstIndex(where: { $0.question?.id == id }) else { return }
        guard case .treeTold(_, .records(let bytes, let next, let scale)) = answer,
            next.isEmpty || seeds[index].next?.lexicographicallyPrecedes(next) ?? false,
            let chunk = try? PackedRecords(bytes)
        else {
            let mayPass = [.epoch, .overloaded].contains { answer == .refused(id: id, $0) }
            if !mayPass { seeds[index].failures += 1 }
            return turn(index, scope)
        }
        scope.pacer.noteStreamed(bytes: bytes.count, records: chunk.count)
        (seeds[index].question, seeds[index].dueNs, seeds[index].failures) = (nil, 0, 0)
        seeds[index].next = next.isEmpty ? nil : next
        if chunk.count > 0 { seeds[index].chunks.append(chunk) }
        if seeds[index].tally == nil {
            let scale = min(
                Int(scale), scope.settings.treeScaleMax, Segments.scaleMax(of: partitioning))
            seeds[index].tally = SeedTally(of: seeds[index].partition, scale: scale, scope)
        }
        goOn(&objects, &scope)
    }

    // MARK: Storing

    /// Gives a worker what has come, where that is enough for a table; ends where that was all.
    private mutating func store(_ index: Int, _ objects: inout ObjectStore, _ scope: inout Scope) {
        let seed = seeds[index]
        guard seed.load == nil, seed.next == nil || seed.bytes >= scope.settings.seedBytes else {
            return
        }
        guard var tally = seed.tally, !seed.chunks.isEmpty else {
            return finish(index, &objects, &scope)
        }
        lastSerial &+= 1
        (seeds[index].load, seeds[index].chunks) = (UInt64(lastSerial), [])
        tally.stampLimit = scope.dots.stampLimit(scope.now)
        let loading = Loading(token: UInt64(lastSerial), chunks: seed.chunks, tally: tally)
        let hold = scope.batches.left(of: Hold(batch: seed.batch, isDurable: true))
        scope.effects.append(.bulk(.load(loading), after: hold))
    }

    mutating func finishLoad(
        _ token: UInt64, _ tally: SeedTally?, _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        if let index = strays.firstIndex(where: { $0.token == token }) {
            // Where this node is written to by now, it has not been compared with anybody yet.
            let parts = partitioning.partitions(of: strays.remove(at: index).positions)
            objects.clear(parts, isInUse: true, &scope)
            sealStrays(&objects, &scope)
        } else if let index = seeds.firstIndex(where: { $0.load == token }) {
            (seeds[index].load, seeds[index].tally) = (nil, tally)
            if tally == nil {
                // Comparing knows what to do with a disk that is full.
                objects.clear([seeds[index].partition], &scope)
                finish(index, &objects, &scope)
            }
        }
        goOn(&objects, &scope)
    }

    private mutating func finish(_ index: Int, _ objects: inout ObjectStore, _ scope: inout Scope) {
        let seed = seeds.remove(at: index)
        let tree = scope.bug == .seedsWithoutTree ? nil : seed.tally?.tree
        objects.trees.set(tree ?? SumTree(isKnown: true), of: seed.partition)
        if let tally = seed.tally {
            _ = scope.dots.accepts(tally.latestStamp, scope.now)
            for census in [nil, tally.census] { objects.recount(seed.partition, census, &scope) }
        }
        scope.batches.noteStore()
        scope.syncSoon()
        done[seed.partition] = scope.batches.open
    }
}
