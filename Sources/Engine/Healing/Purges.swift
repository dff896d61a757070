internal import AntiEntropy
internal import Causality
internal import Essentials
internal import Membership
internal import Objects
internal import PeerProtocol
internal import Placement
internal import Records

/// Deleting tombstones, once nothing is left that could bring back what they stand for.
///
/// A tombstone keeps a value away that was deleted, or has expired: some replica may have missed
/// that, or a hint may wait that is older. So it goes by proof, and never by age. The first replica
/// of a partition sees to it, in rounds:
///
/// 1. It notes which tombstones it holds, and rests for longer than any request is under way.
/// 2. Every other replica is found to hold the same since then.
/// 3. Every member says that it keeps no hint for the partition.
/// 4. Every replica says that it holds these tombstones, on its disk.
/// 5. Every replica deletes them.
///
/// Who does not answer, or has something else, holds the partition back, and is named. A round may
/// break off anywhere: a tombstone that is left at some replica comes back to the others, and goes
/// another time.
///
/// What a living key's context says of a member that is gone keeps replaced values away in the same
/// way, and goes by the same proof. No tree tells where there is any, so the partition is read once
/// after a member has left, and again where a scrub finds that some was passed over.
///
/// Confined to its shard.
struct Purges: Sendable {
    private enum Stage: Sendable {
        /// Own records are looked through for tombstones.
        case gathering(KeyRange, token: UInt64?)
        /// - Parameter sinceNs: replicas have to be compared after that.
        case resting(untilNs: UInt64, sinceNs: UInt64)
        case comparing(sinceNs: UInt64)
        case askingForHints
        /// The same records are read once more, to delete those that are still there.
        case reading(KeyRange, token: UInt64?)
        case confirming([PeerTombstone], refused: Set<UInt16>, next: [UInt8])
        case purging(next: [UInt8])
    }

    private struct Round: Sendable {
        let replicas: ReplicaSet
        var stage: Stage
        /// The number of the question that others were asked, and who has not answered it.
        var question: UInt64 = 0
        var waiting: [NodeNumber] = []
        var deadlineNs = UInt64.max
        /// Of the tombstones that were there when the round began, in the part up to `end`.
        var marks: Set<UInt64> = []
        var end: [UInt8] = []
        var cutMs: UInt64 = 0
        let startNs: UInt64
        /// From which record on all are read, and not only those of segments with tombstones.
        let wholeFrom: [UInt8]?
    }

    /// Who holds a partition back.
    struct Obstacle: Sendable {
        let node: NodeNumber
        let reason: PurgeObstacle
    }

    /// At once. They rest for most of their time.
    private static let roundsMax = 64
    /// Tombstones of a round: 100 KiB of marks.
    private static let marksMax = 8192
    private static let chunkMax = ScanLimits(entriesMax: 256, bytesMax: 256 << 10)
    private static let timeoutNs: UInt64 = 10_000_000_000
    /// Partitions looked at in one tick.
    private static let partitionsPerTick = 16

    private var epoch: UInt64 = 0
    /// Partitions of which this node is the first replica, and when each may have another round.
    private var led: [(partition: PartitionID, dueNs: UInt64)] = []
    private var next = 0
    private var rounds: [Round] = []
    private var lastSerial: UInt32 = 0
    /// By partition. Looked up and never iterated.
    private var obstacles: [PartitionID: Obstacle] = [:]
    /// Since when partitions have had tombstones that no round has seen to. Looked up.
    private var waitingSinceNs: [PartitionID: UInt64] = [:]
    /// From which record on contexts may speak of members that are gone. Looked up.
    private var departedFrom: [PartitionID: [UInt8]] = [:]
    private(set) var wakeNs = UInt64.max

    /// The longest that tombstones have waited.
    func ageNs(nowNs: UInt64) -> UInt64 {
        nowNs - led.reduce(nowNs) { min($0, waitingSinceNs[$1.partition] ?? nowNs) }
    }

    /// Contexts of the partition may speak of members that are gone.
    ///
    /// - Parameter isNews: one has just left, so what was read so far has to be read again.
    mutating func noteDeparted(in partition: PartitionID, isNews: Bool) {
        if isNews || departedFrom[partition] == nil { departedFrom[partition] = [] }
    }

    /// Rounds begin anew at the next tick, as with any other topology.
    mutating func split(_ split: Split) {
        (rounds, led, obstacles) = ([], [], [:])
        waitingSinceNs = split.handDown(waitingSinceNs)
        departedFrom = split.handDown(departedFrom)
    }

    /// What holds back partitions that have tombstones, in their order.
    var heldBack: [(partition: PartitionID, by: Obstacle)] {
        led.compactMap { one in obstacles[one.partition].map { (one.partition, $0) } }
    }

    // MARK: When

    /// Called every tick.
    mutating func tick(
        _ keeper: HintKeeper, _ writes: WriteCoordinator, _ exchanges: inout Exchanges,
        _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        wakeNs = .max
        if epoch != scope.routing.epoch { findPartitions(&scope) }
        for partition in rounds.map(\.replicas.partition) {
            guard let index = index(of: partition) else { continue }
            goOn(index, keeper, writes, &exchanges, &objects, &scope)
        }
        let nowNs = scope.now.monotonicNs
        for _ in 0..<min(Self.partitionsPerTick, led.count) where rounds.count < Self.roundsMax {
            next = next + 1 < led.count ? next + 1 : 0
            let (partition, dueNs) = led[next]
            guard dueNs <= nowNs, index(of: partition) == nil else { continue }
            led[next].dueNs = nowNs + scope.settings.purgeRestNs
            begin(partition, &objects, &scope)
        }
    }

    private mutating func findPartitions(_ scope: inout Scope) {
        epoch = scope.routing.epoch
        rounds = []
        obstacles = [:]
        next = 0
        let settings = scope.settings
        // Spread over the time that a round takes at least.
        let stepNs = settings.purgeRestNs / UInt64(scope.routing.partitioning.count)
        led = scope.routing.partitioning.all.compactMap { partition in
            guard scope.isOfThisShard(partition),
                scope.routing.primaries(of: partition).first == scope.routing.node,
                // Who copies it now may have a value whose tombstone it would never see.
                scope.routing.transfer(of: partition)?.stage != .seeding
                    || scope.bug == .purgesWhileSeeding
            else { return nil }
            return (partition, scope.now.monotonicNs + UInt64(partition.index) * stepNs)
        }
    }

    private func index(of partition: PartitionID) -> Int? {
        rounds.firstIndex { $0.replicas.partition == partition }
    }

    private mutating func begin(
        _ partition: PartitionID, _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        guard let tree = objects.trees.whole[partition] else { return }
        let (nowNs, hasTombstones) = (scope.now.monotonicNs, tree.total.tombstones > 0)
        waitingSinceNs[partition] = hasTombstones ? waitingSinceNs[partition] ?? nowNs : nil
        if tree.total.count == 0 { departedFrom[partition] = nil }
        guard hasTombstones || departedFrom[partition] != nil else {
            obstacles[partition] = nil
            return
        }
        let start = RecordKey.first(
            at: scope.routing.partitioning.positions(of: partition).lowerBound)
        rounds.append(
            Round(
                replicas: scope.routing.replicas(of: partition),
                stage: .gathering(KeyRange(from: start, to: start), token: nil), startNs: nowNs,
                wholeFrom: departedFrom[partition]))
        read(rounds.count - 1, from: start, &objects, &scope)
    }

    /// The round has seen to all that it had noted.
    private mutating func finish(_ index: Int, _ scope: Scope) {
        let (round, partition) = (rounds[index], rounds[index].replicas.partition)
        if round.end.isEmpty { waitingSinceNs[partition]? = round.startNs }
        // By another topology somebody else may have left since.
        if let whole = round.wholeFrom, epoch == scope.routing.epoch {
            if round.end.isEmpty {
                departedFrom[partition] = nil
            } else if whole.lexicographicallyPrecedes(round.end) {
                departedFrom[partition] = round.end
            }
        }
        end(index)
    }

    /// - Parameter obstacle: who has ended the round; nil for nobody.
    private mutating func end(_ index: Int, _ obstacle: Obstacle? = nil) {
        obstacles[rounds[index].replicas.partition] = obstacle
        rounds.remove(at: index)
    }

    private mutating func goOn(
        _ index: Int, _ keeper: HintKeeper, _ writes: WriteCoordinator,
        _ exchanges: inout Exchanges, _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        let nowNs = scope.now.monotonicNs
        let round = rounds[index]
        if round.deadlineNs <= nowNs, let silent = round.waiting.first {
            return end(index, Obstacle(node: silent, reason: .unanswered))
        }
        switch round.stage {
        case .gathering(let run, nil), .reading(let run, nil):
            read(index, from: run.from, &objects, &scope)
        case .resting(let untilNs, let sinceNs):
            guard untilNs <= nowNs else { return }
            rounds[index].stage = .comparing(sinceNs: sinceNs)
            exchanges.compareSoon(round.replicas.partition, sinceNs: sinceNs, nowNs)
        case .comparing(let sinceNs):
            let behind = exchanges.unequal(round.replicas.partition, sinceNs: sinceNs)
            guard let behind, scope.bug != .purgesByMajority else {
                let restNs = min(scope.settings.purgeRestNs, nowNs)
                let isWriting = writes.isWriting(
                    in: round.replicas.positions, startedNs: nowNs - restNs)
                return askForHints(index, keeper, isWriting: isWriting, exchanges, &scope)
            }
            if sinceNs + 2 * scope.settings.purgeRestNs + Self.timeoutNs < nowNs {
                end(index, Obstacle(node: behind, reason: .differs))
            }
        case .gathering, .reading, .askingForHints, .confirming, .purging: break
        }
    }

    // MARK: Own records

    /// The next records of which something may have to go, from one on; nil where there are none.
    private func nextRun(
        of round: Round, from: [UInt8], _ trees: Trees, _ scope: Scope
    ) -> KeyRange? {
        let partition = round.replicas.partition
        let tombstones = trees.tombstones(of: partition, from: from)
        guard let whole = round.wholeFrom else { return tombstones }
        if let tombstones, tombstones.from.lexicographicallyPrecedes(whole) { return tombstones }
        let start = from.lexicographicallyPrecedes(whole) ? whole : from
        let end = RecordKey.end(of: scope.routing.partitioning.positions(of: partition).upperBound)
        return start.lexicographicallyPrecedes(end) ? KeyRange(from: start, to: end) : nil
    }

    /// Reads the next of these.
    private mutating func read(
        _ index: Int, from: [UInt8], _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        let round = rounds[index]
        let run = nextRun(of: round, from: from, objects.trees.whole, scope)
        guard let run, round.end.isEmpty || run.from.lexicographicallyPrecedes(round.end) else {
            return finishReading(index, &scope)
        }
        var token: UInt64?
        if scope.mayWorkInBackground(orWakeAt: &wakeNs) {
            token = scope.beginScan(from: run.from, to: run.to, Self.chunkMax)
        }
        if case .gathering = round.stage {
            rounds[index].stage = .gathering(run, token: token)
        } else {
            rounds[index].stage = .reading(run, token: token)
        }
    }

    private mutating func finishReading(_ index: Int, _ scope: inout Scope) {
        guard case .gathering = rounds[index].stage, !rounds[index].marks.isEmpty else {
            return finish(index, scope)
        }
        // What the tombstones stand for is older, by every clock; and what is older is the same at
        // all replicas once they are compared: see `goOn`.
        rounds[index].cutMs = scope.now.wallMs + scope.settings.purgeRestNs / 4_000_000
        let restNs = scope.bug == .purgesAtOnce ? 0 : scope.settings.purgeRestNs
        let untilNs = scope.now.monotonicNs + restNs
        // As the setting is now: it may be another one when the rest is over.
        let sinceNs = untilNs - min(untilNs, scope.settings.purgeRestNs / 2)
        rounds[index].stage = .resting(untilNs: untilNs, sinceNs: sinceNs)
    }

    /// Takes in own records; false where they were not read for this.
    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ participant: inout PurgeParticipant,
        _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> Bool {
        for index in rounds.indices {
            switch rounds[index].stage {
            case .gathering(let run, token):
                gather(index, run, outcome, &objects, &scope)
                return true
            case .reading(let run, token):
                confirm(index, run, outcome, &participant, &objects, &scope)
                return true
            case .gathering, .reading, .resting, .comparing, .askingForHints, .confirming, .purging:
                continue
            }
        }
        return false
    }

    private mutating func gather(
        _ index: Int, _ run: KeyRange, _ outcome: ScanOutcome, _ objects: inout ObjectStore,
        _ scope: inout Scope
    ) {
        guard case .chunk(let records, let next) = outcome else { return end(index) }
        scope.pay(for: records)
        for record in records {
            if let found = scope.tombstone(in: record) { rounds[index].marks.insert(found.mark) }
        }
        guard rounds[index].marks.count < Self.marksMax else {
            rounds[index].end = next ?? run.to
            return finishReading(index, &scope)
        }
        read(index, from: next ?? run.to, &objects, &scope)
    }

    /// Asks all replicas for those that were there when the round began, and still are.
    private mutating func confirm(
        _ index: Int, _ run: KeyRange, _ outcome: ScanOutcome,
        _ participant: inout PurgeParticipant, _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        guard case .chunk(let records, let next) = outcome else { return end(index) }
        scope.pay(for: records)
        let marks = rounds[index].marks
        let tombstones = records.compactMap(scope.tombstone).filter { marks.contains($0.mark) }
        guard !tombstones.isEmpty else {
            return read(index, from: next ?? run.to, &objects, &scope)
        }
        rounds[index].stage = .confirming(tombstones, refused: [], next: next ?? run.to)
        let question = TreeQuestion.tombstones(position: position(index, scope), tombstones)
        let replicas = rounds[index].replicas
        ask(replicas.nodes[..<replicas.holders], index, question, &scope)
        participant.begin(
            tombstones, cutMs: nil, rounds[index].question, for: .own, &objects, &scope)
    }

    // MARK: Others

    private func position(_ index: Int, _ scope: Scope) -> UInt64 {
        let partition = rounds[index].replicas.partition
        return scope.routing.partitioning.positions(of: partition).lowerBound.rawValue
    }

    /// Asks `nodes`; this one answers, too, where it is one of them.
    private mutating func ask(
        _ nodes: some Sequence<NodeNumber>, _ index: Int, _ question: TreeQuestion,
        _ scope: inout Scope
    ) {
        lastSerial &+= 1
        let id = QuestionKind.purge.id(lastSerial)
        rounds[index].question = id
        rounds[index].waiting = Array(nodes)
        rounds[index].deadlineNs = scope.now.monotonicNs + Self.timeoutNs
        for node in nodes where node != scope.routing.node {
            scope.send(.tree(id: id, question), to: node, about: rounds[index].replicas)
        }
    }

    /// Hints may wait with any member, and those of one that is away are not known.
    private mutating func askForHints(
        _ index: Int, _ keeper: HintKeeper, isWriting: Bool, _ exchanges: Exchanges,
        _ scope: inout Scope
    ) {
        let (partition, own) = (rounds[index].replicas.partition, scope.routing.node)
        guard scope.bug != .purgesBeforeHints else { return readAgain(index, &scope) }
        guard keeper.keepsNothing(of: partition), !isWriting else {
            return end(index, Obstacle(node: own, reason: .keepsHints))
        }
        let others = scope.routing.members.filter { $0 != own }
        let silent = others.first {
            !scope.routing.canReach($0) || exchanges.partners[$0] == nil
        }
        if let silent {
            return end(index, Obstacle(node: silent, reason: .unreachable))
        }
        guard !others.isEmpty else { return readAgain(index, &scope) }
        rounds[index].stage = .askingForHints
        ask(others, index, .hints(position: position(index, scope)), &scope)
    }

    /// From the beginning, at the next tick.
    private mutating func readAgain(_ index: Int, _ scope: inout Scope) {
        let partition = rounds[index].replicas.partition
        let start = RecordKey.first(
            at: scope.routing.partitioning.positions(of: partition).lowerBound)
        rounds[index].deadlineNs = .max
        rounds[index].stage = .reading(KeyRange(from: start, to: start), token: nil)
    }

    /// A member has answered; `places` are of what it has otherwise, nil where it could not say.
    mutating func note(
        _ question: UInt64, _ places: [UInt16]?, by node: NodeNumber,
        _ participant: inout PurgeParticipant, _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        guard let index = rounds.firstIndex(where: { $0.question == question }),
            let place = rounds[index].waiting.firstIndex(of: node)
        else { return }
        guard let places else {
            return end(index, Obstacle(node: node, reason: .unanswered))
        }
        rounds[index].waiting.remove(at: place)
        switch rounds[index].stage {
        case .askingForHints:
            guard places.isEmpty else {
                return end(index, Obstacle(node: node, reason: .keepsHints))
            }
            if rounds[index].waiting.isEmpty { readAgain(index, &scope) }
        case .confirming(let tombstones, var refused, let next):
            refused.formUnion(places)
            if !places.isEmpty {
                obstacles[rounds[index].replicas.partition] = Obstacle(
                    node: node, reason: .holdsOthers)
            }
            rounds[index].stage = .confirming(tombstones, refused: refused, next: next)
            if rounds[index].waiting.isEmpty { purge(index, &participant, &objects, &scope) }
        case .purging(let next):
            guard rounds[index].waiting.isEmpty else { return }
            rounds[index].deadlineNs = .max
            rounds[index].stage = .reading(KeyRange(from: next, to: next), token: nil)
            read(index, from: next, &objects, &scope)
        case .gathering, .resting, .comparing, .reading: break
        }
    }

    /// All replicas hold these, and delete them now.
    private mutating func purge(
        _ index: Int, _ participant: inout PurgeParticipant, _ objects: inout ObjectStore,
        _ scope: inout Scope
    ) {
        guard case .confirming(let all, let refused, let next) = rounds[index].stage else { return }
        let agreed = all.indices.filter {
            !refused.contains(UInt16($0)) || scope.bug == .purgesByMajority
        }.map { all[$0] }
        let cutMs = rounds[index].cutMs
        rounds[index].stage = .purging(next: next)
        let question = TreeQuestion.purge(
            position: position(index, scope), cutMs: cutMs, agreed)
        let replicas = rounds[index].replicas
        ask(replicas.nodes[..<replicas.holders], index, question, &scope)
        participant.begin(agreed, cutMs: cutMs, rounds[index].question, for: .own, &objects, &scope)
    }

    /// The node cannot be reached any more.
    mutating func noteLost(_ node: NodeNumber) {
        for index in rounds.indices.reversed() where rounds[index].waiting.contains(node) {
            end(index, Obstacle(node: node, reason: .unreachable))
        }
    }
}

extension Scope {
    /// What is to go of a record; nil for nothing.
    fileprivate func tombstone(in record: Record) -> PeerTombstone? {
        guard let object = try? Object(decoding: record.value),
            object.lifetime == .over || !retirable(in: object).isEmpty,
            let key = (try? RecordKey.parseHead(record.key)) ?? nil
        else { return nil }
        let mark = object.mark(at: key.position)
        return mark.isTombstone
            ? PeerTombstone(key: PeerKey(key), mark: mark.value)
            : PeerTombstone(living: PeerKey(key), mark: mark.value)
    }

    /// The actors of members that are gone which an object can do without.
    func retirable(in object: Object) -> [Actor] {
        guard bug == .retiresLiveActors else { return object.idleActors(of: routing.departed) }
        return object.context.entries.map(\.actor).filter { routing.departed.contains($0.node) }
    }
}

/// Record keys from one on, up to another.
struct KeyRange: Sendable, Equatable {
    let from: [UInt8]
    let to: [UInt8]
}
