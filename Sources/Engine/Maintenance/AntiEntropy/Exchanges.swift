internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Comparing this node's partitions with their other replicas, and sending what those have missed.
///
/// Always on: every pair of replicas compares every partition once a period, and soon after one was
/// away or hints for it were given up. While nothing differs that is one question and one answer.
/// Where the roots differ an `Exchange` finds the keys that do; this is when that happens, and its
/// messages, reads and time-outs. Only keys that one has missed travel, in both directions.
///
/// Confined to its shard.
struct Exchanges: Sendable {
    private enum Stage: Sendable {
        /// The other replica was asked about sums.
        case comparing
        case resting(untilNs: UInt64)
        /// Own records of the segments are read, or wait for it.
        case reading(from: [UInt8], to: [UInt8], token: UInt64?)
        case offering([Record], next: [UInt8], to: [UInt8])
        case sending(next: [UInt8], to: [UInt8])
        /// Keys are seen to of which the lead has something else, or nothing.
        case settling(next: [UInt8], to: [UInt8])
    }

    /// An exchange that is under way.
    private struct Flight: Sendable {
        /// Of its latest question: an answer that comes twice must not pass for that to the next.
        var id: UInt64
        var pair: Int
        var replicas: ReplicaSet
        let startNs: UInt64
        var stage: Stage
        var deadlineNs: UInt64
        var exchange: Exchange
        /// Where this replica is behind a purge: who is not.
        var lead: Lead?
    }

    /// Under way at once: little enough not to be felt.
    private static let countMax = 8
    static let timeoutNs: UInt64 = 10_000_000_000
    /// Longer than a write takes to reach all replicas.
    private static let restNs: UInt64 = 300_000_000
    /// Until a pair that differed, or could not be compared, is looked at again.
    static let againNs: UInt64 = 2_000_000_000
    /// The same for a pair that only waits for its turn, where a move waits for the pair.
    private static let soonNs: UInt64 = 50_000_000
    /// After a node was away, its partitions are compared within this.
    private static let hurryNs: UInt64 = 5_000_000_000
    /// Pairs looked at in one tick; an eighth where the last round has found nothing to do.
    private static let pairsPerTick = 128
    private static let chunkMax = ScanLimits(entriesMax: Exchange.keysMax, bytesMax: 256 << 10)

    /// Those that can be asked, with the number of their loops. Looked up, never iterated.
    var partners: [NodeNumber: Int] = [:]
    /// Ascending by partition.
    var pairs: [ReplicaPair] = []
    /// Questions about roots that were not answered yet.
    var rounds: [RootRound] = []
    /// Indices of pairs that an admin wants to be compared before all that is due.
    var wanted: [Int] = []
    /// Until then after a start the others ask, who know what this node has missed.
    private var othersFirstNs: UInt64 = 0
    private var epoch: UInt64 = 0
    private var next = 0
    /// Pairs looked at since one was due.
    private var quietLooks = 0
    private var flights: [Flight] = []
    private var lastSerial: UInt32 = 0
    /// Partitions in which this replica may hold what was purged. Looked up and never iterated.
    var pasts: [PartitionID: Past] = [:]
    /// Looked up and never iterated.
    var fillings: [PartitionID: Filling] = [:]
    var wakeNs = UInt64.max

    // MARK: When

    /// Called every tick.
    mutating func tick(
        _ offers: Offers, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        wakeNs = .max
        if othersFirstNs == 0 { othersFirstNs = context.now.monotonicNs + Self.hurryNs }
        follow(&context)
        guard !pairs.isEmpty else { return }
        tickFillings(store.trees.whole, &store, &context)
        let nowNs = context.now.monotonicNs
        for flight in flights where flight.deadlineNs <= nowNs { fail(flight.id, &context) }
        for round in rounds where round.deadlineNs <= nowNs { fail(round.id, &context) }
        for index in flights.indices { goOn(index, &shared, &store, &context) }
        while flights.count < Self.countMax, let first = wanted.last {
            guard context.mayWorkInBackground(orWakeAt: &wakeNs) else { break }
            wanted.removeLast()
            if !pairs[first].isUnderWay { begin(first, &shared, &store, &context) }
        }
        let perTick = quietLooks < pairs.count ? Self.pairsPerTick : Self.pairsPerTick / 8
        for _ in 0..<min(perTick, pairs.count)
        where flights.count < Self.countMax && rounds.count < Self.countMax {
            next = next + 1 < pairs.count ? next + 1 : 0
            quietLooks += 1
            guard pairs[next].dueNs <= nowNs, !pairs[next].isUnderWay else { continue }
            quietLooks = 0
            let (partition, isAwaited) = (pairs[next].partition, isAwaited(next, context))
            let goesBelowRoot = pairs[next].isRootUnequal || pasts[partition] != nil
            let isTaken = offers.isTaken(partition, nowNs) || isLooking(partition)
            if isTaken, goesBelowRoot || !isAwaited {
                pairs[next].dueNs = nowNs + (isAwaited ? Self.soonNs : Self.againNs)
            } else if goesBelowRoot {
                begin(next, &shared, &store, &context)
            } else {
                askRoots(from: next, &store, &context)
            }
        }
    }

    /// Another topology may say who is compared with whom. What is compared goes on where both
    /// still hold the partition, and hold what they did: records read before a flush are not to be
    /// sent after it.
    mutating func follow(_ context: inout ShardContext) {
        guard epoch != context.routing.epoch else { return }
        let earlier = epoch
        epoch = context.routing.epoch
        for index in rounds.flatMap(\.pairs) { pairs[index].isUnderWay = false }
        rounds = []
        wanted = []
        // Not from the first again: while partitions move, the last would never have their turn.
        quietLooks = 0
        let known = pairs
        pairs = []
        var places: [Int?] = Array(repeating: nil, count: known.count)
        var first = 0
        for partition in context.routing.partitioning.all where context.isOfThisShard(partition) {
            while first < known.count, known[first].partition < partition { first += 1 }
            let holders = context.routing.holders(of: partition)
            guard holders.contains(context.routing.node) else { continue }
            for peer in holders where peer != context.routing.node {
                let share = context.routing.share(of: partition, with: peer)
                let index = known[first...].prefix { $0.partition == partition }
                    .firstIndex { $0.peer == peer && $0.share == share }
                if let index {
                    places[index] = pairs.count
                    pairs.append(known[index])
                    continue
                }
                let nowNs = context.now.monotonicNs
                pairs.append(
                    ReplicaPair(partition: partition, peer: peer, share: share, sinceNs: nowNs))
                hurry(pairs.count - 1, nowNs)
                let isFilled = context.routing.transfer(of: partition) != nil
                if isFilled || context.routing.unverified.contains(partition) {
                    fill([partition], nowNs)
                }
            }
        }
        flights = flights.compactMap { flight in
            guard let place = places[flight.pair] else { return nil }
            let replicas = context.routing.replicas(of: flight.replicas.partition)
            guard replicas.view.fence <= earlier,
                !context.routing.isHeldBack(replicas.partition, with: pairs[place].peer)
            else {
                pairs[place].isUnderWay = false
                return nil
            }
            var flight = flight
            flight.pair = place
            flight.replicas = replicas
            return flight
        }
        noteTransfers(&context)
    }

    /// Comes before `follow`. Parts are as far as their partitions were, but for what is under way.
    mutating func split(_ split: Split) {
        (flights, rounds, wanted, fillings) = ([], [], [], [:])
        pasts = split.handDown(pasts)
        pairs = pairs.flatMap { $0.split(split) }.sorted { $0.partition < $1.partition }
    }

    mutating func hurry(_ index: Int, _ nowNs: UInt64) {
        // 20 bits, as a part of the time.
        let soonNs =
            max(nowNs, othersFirstNs) + 500_000_000 + (Self.hurryNs * Self.jitter(pairs[index]))
            >> 20
        pairs[index].dueNs = min(pairs[index].dueNs, soonNs)
    }

    /// This replica may lack something of the partitions, and answers for none of them before they
    /// were compared.
    mutating func fill(_ partitions: [PartitionID], _ nowNs: UInt64) {
        for partition in partitions {
            for index in pairs.indices[firstIndex(of: partition)...] {
                guard pairs[index].partition == partition else { break }
                pairs[index].dueNs = min(pairs[index].dueNs, nowNs + Self.restNs)
            }
        }
    }

    /// Whether this node compares the partition with another replica already. What one of them has
    /// missed the others have, as a rule.
    private func isLooking(_ partition: PartitionID) -> Bool {
        flights.contains { $0.replicas.partition == partition }
    }

    /// Whether the pair's partition is on its way: others wait for it.
    private func isAwaited(_ pair: Int, _ context: ShardContext) -> Bool {
        context.routing.transfer(of: pairs[pair].partition) != nil
    }

    // MARK: Comparing

    private mutating func begin(
        _ index: Int, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let pair = pairs[index]
        let nowNs = context.now.monotonicNs
        var lead: Lead?
        if case .behind(let one) = pasts[pair.partition], one.peer == pair.peer { lead = one }
        guard obstacle(pair, store, context).map({ lead != nil && $0 == .hints }) ?? true
        else {
            pairs[index].dueNs = nowNs + Self.againNs
            return
        }
        guard context.mayWorkInBackground(orWakeAt: &wakeNs) else { return }
        let exchange = Exchange(
            segmentCount: Segments.count(of: context.routing.partitioning),
            isRootUnequal: pair.isRootUnequal, isBehind: lead != nil)
        pairs[index].begin()
        flights.append(
            Flight(
                id: newID(), pair: index, replicas: context.routing.replicas(of: pair.partition),
                startNs: nowNs, stage: .comparing, deadlineNs: 0, exchange: exchange, lead: lead))
        context.counters.exchanges += 1
        carryOutStep(flights.count - 1, &shared, &store, &context)
    }

    mutating func newID() -> UInt64 {
        lastSerial &+= 1
        return BackgroundRequestKind.exchange.id(lastSerial)
    }

    private mutating func carryOutStep(
        _ index: Int, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let flight = flights[index]
        switch flight.exchange.step {
        case .compareSums(let runs): compare(index, runs, store.trees, &context)
        case .rest:
            flights[index].stage = .resting(untilNs: context.now.monotonicNs + Self.restNs)
            flights[index].deadlineNs = .max
        case .compareKeys(let run):
            let end = start(of: run[run.count - 1] + 1, flight, context)
            read(
                index, from: start(of: run[0], flight, context), to: end, &shared, &store, &context)
        case .end(let outcome):
            noteCaughtUp(index, &shared, &context)
            finish(flight, outcome, &shared, &context)
        }
    }

    private mutating func finish(
        _ flight: Flight, _ outcome: Exchange.Outcome, _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) {
        switch outcome {
        case .same:
            noteEqual(flight.pair, asOf: flight.startNs, &shared, &context)
            end(flight.id, inNs: nil, &context)
        case .nothingToDrop: end(flight.id, inNs: Self.restNs, &context)
        case .repaired:
            let partition = flight.replicas.partition
            pairs[flight.pair].noteTry()
            if flight.lead == nil, context.routing.unverified.contains(partition) {
                shared.notices.post(
                    .healing(.repaired(pairs[flight.pair].peer, partition)), &context)
            }
            if pairs[flight.pair].suspectsTree {
                shared.notices.post(.healing(.suspectTree(partition)), &context)
            }
            let pauseNs = pairs[flight.pair].pauseNs(
                from: Self.restNs,
                to: isAwaited(flight.pair, context)
                    ? Self.againNs : context.settings.antiEntropyPeriodNs)
            end(flight.id, inNs: pauseNs, &context)
        }
    }

    private mutating func compare(
        _ index: Int, _ runs: [Range<Int>], _ trees: Forest, _ context: inout ShardContext
    ) {
        flights[index].id = newID()
        let (flight, scale) = (flights[index], flights[index].exchange.scale)
        guard let tree = pairs[flight.pair].tree(in: trees) else {
            return end(flight.id, inNs: Self.againNs, &context)
        }
        let nodes = runs.map { run in
            TreeNode(
                first: UInt16(run.lowerBound),
                mark: tree.mark(of: run, scale: scale, salt: flight.id))
        }
        flights[index].stage = .comparing
        let question = TreeQuestion.sums(
            position: position(flight, context), scale: UInt8(scale), span: UInt16(runs[0].count),
            nodes)
        ask(index, .tree(id: flight.id, question), &context)
    }

    private func position(_ flight: Flight, _ context: ShardContext) -> UInt64 {
        context.routing.partitioning.positions(of: flight.replicas.partition).lowerBound.rawValue
    }

    private mutating func ask(_ index: Int, _ message: PeerMessage, _ context: inout ShardContext) {
        flights[index].deadlineNs = context.now.monotonicNs + Self.timeoutNs
        context.counters.treeRequests += 1
        context.pacer.spend(Pacer.recordCost)
        let view = context.routing.repairView(of: flights[index].replicas.partition)
        context.effects.append(
            .send(pairs[flights[index].pair].peer, message, by: view, after: .none))
    }

    /// The other replica says which of the nodes differ from its own.
    mutating func noteCompared(
        _ id: UInt64, _ differing: [UInt16], _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if let round = takeRound(id) { return finish(round, differing, &shared, &context) }
        guard let index = flights.firstIndex(where: { $0.id == id }),
            case .comparing = flights[index].stage
        else { return }
        guard let tree = pairs[flights[index].pair].tree(in: store.trees) else {
            return end(id, inNs: Self.restNs, &context)
        }
        let known = flights[index].exchange.differingCount
        flights[index].exchange.noteSums(differing: differing, tree)
        let found = flights[index].exchange.differingCount - known
        if found > 0 {
            context.counters.segmentsDiffering += UInt64(found)
            pairs[flights[index].pair].noteDifference(segments: found, context.now.monotonicNs)
        }
        carryOutStep(index, &shared, &store, &context)
    }

    /// - Parameter inNs: until the pair is compared again; nil where that is decided.
    private mutating func end(_ id: UInt64, inNs: UInt64?, _ context: inout ShardContext) {
        guard let index = flights.firstIndex(where: { $0.id == id }) else { return }
        let pair = flights[index].pair
        flights.remove(at: index)
        pairs[pair].isUnderWay = false
        if let inNs { pairs[pair].dueNs = context.now.monotonicNs + inNs }
    }

    /// The other replica cannot say, or not take what it was sent.
    mutating func fail(
        _ id: UInt64, for refusal: PeerMessage.Refusal? = nil, _ context: inout ShardContext
    ) {
        var concerned = takeRound(id)?.pairs ?? []
        if let flight = flights.first(where: { $0.id == id }) {
            concerned = [flight.pair]
            end(id, inNs: nil, &context)
        }
        for index in concerned {
            let isLag = refusal == .epoch || refusal == .overloaded && isAwaited(index, context)
            pairs[index].noteFailure(isLag: isLag, context.now.monotonicNs)
        }
    }

    mutating func noteLost(_ node: NodeNumber, _ context: inout ShardContext) {
        // What it has written alone it may not have told anybody.
        hurry(to: node, nil, context.now.monotonicNs)
        for round in rounds where round.peer == node { fail(round.id, &context) }
        for flight in flights where pairs[flight.pair].peer == node {
            end(flight.id, inNs: Self.againNs, &context)
        }
    }

    // MARK: Keys

    /// Goes on with what has rested, or waited for background work to be allowed.
    private mutating func goOn(
        _ index: Int, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard index < flights.count else { return }
        switch flights[index].stage {
        case .resting(let untilNs):
            guard untilNs <= context.now.monotonicNs else { return }
            flights[index].exchange.noteRest()
            carryOutStep(index, &shared, &store, &context)
        case .reading(let from, let to, nil):
            read(index, from: from, to: to, &shared, &store, &context)
        case .comparing, .reading, .offering, .sending, .settling: break
        }
    }

    /// The first record key of a partition's segment; of the one after its last, the end.
    private func start(of segment: Int, _ flight: Flight, _ context: ShardContext) -> [UInt8] {
        let (partition, partitioning) = (flight.replicas.partition, context.routing.partitioning)
        let scale = flight.exchange.scale
        guard segment < Segments.count(of: partitioning, scale: scale) else {
            return RecordKey.end(of: partitioning.positions(of: partition).upperBound)
        }
        return RecordKey.first(
            at: Segments.start(of: segment, partition, partitioning, scale: scale))
    }

    private mutating func read(
        _ index: Int, from: [UInt8], to: [UInt8], _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard from.lexicographicallyPrecedes(to) else {
            // A damaged record that was given back leaves the tree in doubt, and is seldom alone.
            let pair = pairs[flights[index].pair]
            let tree = store.trees.estimate(of: pair.partition, pair.share)
            flights[index].exchange.noteKeys(tree)
            return carryOutStep(index, &shared, &store, &context)
        }
        flights[index].deadlineNs = context.now.monotonicNs + Self.timeoutNs
        guard context.mayWorkInBackground(orWakeAt: &wakeNs) else {
            flights[index].stage = .reading(from: from, to: to, token: nil)
            return
        }
        let token = shared.beginScan(from: from, to: to, Self.chunkMax, &store, &context)
        flights[index].stage = .reading(from: from, to: to, token: token)
    }

    /// Takes in own records; false where they were not read for this.
    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let index = flights.firstIndex { flight in
            guard case .reading(_, _, let read) = flight.stage else { return false }
            return read == token
        }
        guard let index, case .reading(let from, let to, _) = flights[index].stage else {
            return false
        }
        let id = newID()
        flights[index].id = id
        guard case .chunk(let records, let next) = outcome,
            case .compareKeys(let run) = flights[index].exchange.step
        else {
            end(id, inNs: Self.againNs, &context)
            return true
        }
        shared.pay(for: records, &store, &context)
        let (flight, end) = (flights[index], next ?? to)
        let segments = segments(of: run, from: from, to: end, flight, context)
        let (digests, offered) = shared.digest(
            records.filter(by: pairs[flight.pair].share), in: segments,
            scale: flight.exchange.scale, salt: id, &context)
        flights[index].stage = .offering(offered, next: end, to: to)
        let comparison: KeyComparison =
            flight.lead != nil ? .behind : insists(flight, context) ? .insisting : .usual
        let question = TreeQuestion.keys(
            position: RecordKey.position(of: from).rawValue, from: from, to: end, comparison,
            scale: UInt8(flight.exchange.scale), digests: digests.encoded)
        ask(index, .tree(id: id, question), &context)
        return true
    }

    /// Those of the segments that have any of these record keys. They may be thousands.
    private func segments(
        of run: [Int], from: [UInt8], to end: [UInt8], _ flight: Flight, _ context: ShardContext
    ) -> [Int] {
        let (partitioning, scale) = (context.routing.partitioning, flight.exchange.scale)
        let first = Segments.index(of: RecordKey.position(of: from), partitioning, scale: scale)
        let isToTheEnd = !end.lexicographicallyPrecedes(start(of: .max, flight, context))
        guard !isToTheEnd else { return run.filter { $0 >= first } }
        let last = Segments.index(of: RecordKey.position(of: end), partitioning, scale: scale)
        let hasLast = start(of: last, flight, context).lexicographicallyPrecedes(end)
        return run.filter { $0 >= first && ($0 < last || $0 == last && hasLast) }
    }

    private func insists(_ flight: Flight, _ context: ShardContext) -> Bool {
        !injected(.trustsGuesses) && pairs[flight.pair].insists
    }

    /// The other replica says which of the keys it has missed.
    mutating func noteWanted(
        _ id: UInt64, until: [UInt8], _ wanted: [UInt16], _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let index = flights.firstIndex(where: { $0.id == id }),
            case .offering(let records, let next, let to) = flights[index].stage
        else { return }
        let end = until.isEmpty ? next : until
        let missing = wanted.compactMap { Int($0) < records.count ? records[Int($0)] : nil }
            .filter { $0.key.lexicographicallyPrecedes(end) }
        if let lead = flights[index].lead {
            // All keys of the segments that differ: two states of a key may have the same digest.
            let keys = records.prefix { $0.key.lexicographicallyPrecedes(end) }
                .compactMap { record -> ObjectKey? in
                    switch RecordKind(of: record.key) {
                    case .head(let key): key
                    case .unknown: nil
                    }
                }
            guard !keys.isEmpty else {
                return read(index, from: end, to: to, &shared, &store, &context)
            }
            flights[index].stage = .settling(next: end, to: to)
            flights[index].deadlineNs = context.now.monotonicNs + Self.timeoutNs
            return shared.notices.post(
                .healing(.catchUpWithPurge(keys, lead, exchange: id)), &context)
        }
        context.pacer.noteCompared(keys: records.count - missing.count)
        let entries = missing.entries
        guard !entries.isEmpty else {
            return read(index, from: end, to: to, &shared, &store, &context)
        }
        let flight = flights[index]
        noteSent(
            entries, of: flight.replicas.partition, to: pairs[flight.pair].peer, &context)
        flights[index].stage = .sending(next: end, to: to)
        ask(index, .handoff(id: id, entries: entries), &context)
    }

    /// The other replica is sent what it has missed.
    mutating func noteSent(
        _ entries: [HandoffEntry], of partition: PartitionID, to node: NodeNumber,
        _ context: inout ShardContext
    ) {
        let bytes = entries.reduce(0) { $0 + $1.size }
        context.counters.keysRepaired += UInt64(entries.count)
        context.counters.bytesRepaired += UInt64(bytes)
        context.pacer.spend(bytes)
        if context.routing.canWait(partition, for: node) {
            context.pacer.noteMoved(records: entries.count)
        }
        guard let pair = index(of: partition, node) else { return }
        pairs[pair].work.keys += UInt64(entries.count)
        pairs[pair].work.bytes += UInt64(bytes)
    }

    mutating func noteHandedOver(
        _ id: UInt64, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let index = flights.firstIndex(where: { $0.id == id }),
            case .sending(let next, let to) = flights[index].stage
        else { return }
        read(index, from: next, to: to, &shared, &store, &context)
    }

    // MARK: Catching up

    private mutating func noteCaughtUp(
        _ index: Int, _ shared: inout MaintenanceContext, _ context: inout ShardContext
    ) {
        guard let lead = flights[index].lead else { return }
        shared.notices.post(
            .healing(.caughtUp(flights[index].replicas.partition, cutMs: lead.cutMs)), &context)
    }

    /// What was found of the past is as it should be, or could not be looked at in part.
    mutating func noteSettled(
        _ id: UInt64, isWhole: Bool, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let index = flights.firstIndex(where: { $0.id == id }),
            case .settling(let next, let to) = flights[index].stage
        else { return }
        guard isWhole else { return end(id, inNs: Self.againNs, &context) }
        read(index, from: next, to: to, &shared, &store, &context)
    }

    /// Whether another replica may look for what differs in the partition: not while this one does,
    /// unless it comes first. Who comes later gives way, so that one of two ends it.
    mutating func yields(
        _ partition: PartitionID, to node: NodeNumber, _ context: inout ShardContext
    ) -> Bool {
        // What is not to be here goes first, and only this one can see to that.
        if case .behind = pasts[partition] { return false }
        let own = flights.first { $0.replicas.partition == partition && $0.exchange.isBelowRoot }
        guard let own else { return true }
        guard node < context.routing.node else { return false }
        end(own.id, inNs: Self.againNs, &context)
        return true
    }
}
