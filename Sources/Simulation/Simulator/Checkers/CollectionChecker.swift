internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// The collections of one type keep their conflict rules: see `KeyClients`.
///
/// - No read shows, and no replica ends up with, an element that nobody added.
/// - An acknowledged add is there in the end, unless a removal may have seen it.
/// - An element that was added once stays away after an acknowledged removal that has seen it.
/// - Of concurrent types the later is shown. An add after every deadline stays, and an element
///   that has expired stays away.
/// - Increments add up, and a push goes beyond every element that it has seen.
///
/// A write is not judged if a flush may have covered it, or if as many disks have lost its key
/// as had to acknowledge it.
final class CollectionChecker: Checker {
    let rule: Rule
    private(set) var cases = 0
    private let type: CollectionType

    /// What clients have asked of one key, without refused commands.
    private struct Commands {
        var adds: [(element: [UInt8], operation: History.Operation)] = []
        /// Both looked up and never iterated.
        var addCounts: [[UInt8]: Int] = [:]
        var removals: [[UInt8]: [History.Operation]] = [:]
        var deletions: [History.Operation] = []
        /// Pops without a reply: each may have taken any one element.
        var unknownPops = 0
        /// Those that may have set or removed a TTL.
        var expiries: [History.Operation] = []
        var persists: [History.Operation] = []
        /// Those that may have written an element, of any type.
        var edits: [History.Operation] = []
        var reads: [History.Operation] = []
    }

    init(_ type: CollectionType) {
        self.type = type
        rule =
            switch type {
            case .hash: .hashesMerge
            case .set: .setsMerge
            case .sortedSet: .sortedSetsMerge
            case .list: .listsMerge
            case .hyperLogLog: .hyperLogLogsMerge
            case .string: .pagesMerge
            case .stream, .document: fatalError("streams and documents are not drawn")
            }
    }

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .healed = observation else { return }
        for key in scene.history.keys where CollectionKey(key)?.type == type { check(key, scene) }
    }

    private func check(_ key: ObjectKey, _ scene: Scene) {
        let commands = Self.sort(scene.history.operations(on: key))
        let object = scene.cluster.settled(key) ?? Object()
        let value = object.view(nowMs: 0)?.value
        let elements = Self.elements(of: value)
        let present = Set(elements)
        checkAdds(commands, scene) { element in
            type == .hyperLogLog ? Self.counts(element, in: object) : present.contains(element)
        }
        guard type != .hyperLogLog else { return }
        checkOrigins(elements, "the end state of \(Text.show(key.bytes))", commands, scene)
        for read in commands.reads {
            cases += 1
            scene.shares.noteJudged(read.number, by: name)
            checkOrigins(read.elementsShown, read.text, commands, scene)
        }
        checkRemovals(present, commands, scene)
        checkExpiries(object, commands, scene)
        if type == .list { checkOrder(elements, commands, scene) }
        checkCounter(key, value, scene)
    }

    // MARK: Rules

    private func checkOrigins(
        _ elements: [[UInt8]], _ source: @autoclosure () -> String, _ commands: Commands,
        _ scene: Scene
    ) {
        for element in elements where commands.addCounts[element] == nil {
            guard !element.elementsEqual(CollectionKey.counter.utf8) else { continue }
            scene.fail(self, "\(source()) has \(Text.show(element)), which was never added")
        }
        var seen: Set<[UInt8]> = []
        for element in elements where !seen.insert(element).inserted {
            // A flush has commands that are in flight start again.
            let mayBeRepeated = commands.adds.contains {
                $0.element == element && scene.flushes.fate(of: $0.operation) != .kept
            }
            if scene.excuses(self, .flushed, if: mayBeRepeated) { continue }
            scene.fail(self, "\(source()) has an element twice")
        }
    }

    private func checkAdds(_ commands: Commands, _ scene: Scene, isPresent: ([UInt8]) -> Bool) {
        var lost: [History.Operation] = []
        for (element, add) in commands.adds where add.isAcknowledged {
            // A `PFADD` that changes no register writes nothing.
            guard type != .hyperLogLog || add.hasChanged, isJudged(add, scene) else { continue }
            let mayBeRemoved = ((commands.removals[element] ?? []) + commands.deletions).contains {
                !$0.isAcknowledged || $0.endedNs ?? .max >= add.startedNs
            }
            if scene.excuses(self, .possiblyRemoved, if: mayBeRemoved) { continue }
            let meetsConflict =
                CollectionKey(add.key)?.use == .mixed && mayBeHidden(add, commands, scene)
            if scene.excuses(self, .typeOrTTLConflict, if: meetsConflict) { continue }
            cases += 1
            scene.shares.noteJudged(add.number, by: name)
            if !isPresent(element) { lost.append(add) }
        }
        scene.excuse(self, .unknownOutcome, count: min(lost.count, commands.unknownPops))
        guard lost.count > commands.unknownPops, let add = lost.last else { return }
        scene.fail(self, "\(add.text) was acknowledged and is lost; \(lost.count) in all")
    }

    /// Whether another type may have won over an add, or a TTL may have applied to it.
    private func mayBeHidden(_ add: History.Operation, _ commands: Commands, _ scene: Scene) -> Bool
    {
        let rivals = commands.edits.filter { $0.collectionType != add.collectionType }
        return (rivals + commands.expiries).contains { other in
            let isDeleted = commands.deletions.contains {
                $0.hasChanged && hasSeen($0, other, scene) && hasSeen(add, $0, scene)
            }
            return !isDeleted && !isOver(other, before: add.startedNs, scene)
        }
    }

    /// Whether a write, and the TTL that it has set, are older than that time by every node's
    /// clock and timestamps.
    private func isOver(_ write: History.Operation, before ns: UInt64, _ scene: Scene) -> Bool {
        guard !scene.cluster.ledger.hasFlushes,
            write.isAcknowledged, let endedNs = write.endedNs
        else { return false }
        let ttlMs = write.name == "PEXPIRE" ? UInt64(CommandGenerator.ttlMsMax) : 0
        return endedNs + (ttlMs + 2 * UInt64(scene.cluster.clockErrors.spreadMs) + 2) * 1_000_000
            < ns
    }

    /// An element is gone after a TTL that has seen it, unless a write may have outlasted the TTL:
    /// a `PERSIST`, or an add that has created the key without knowing of it.
    private func checkExpiries(_ object: Object, _ commands: Commands, _ scene: Scene) {
        guard commands.expiries.allSatisfy({ isOver($0, before: scene.cluster.timeNs, scene) })
        else { return }
        let nowMs = scene.cluster.members.map { scene.cluster.now($0.index).wallMs }.max() ?? 0
        let present = Set(Self.elements(of: object.view(nowMs: nowMs)?.value))
        for expiry in commands.expiries where isJudged(expiry, scene) {
            guard commands.persists.allSatisfy({ hasSeen(expiry, $0, scene) }),
                commands.adds.allSatisfy({
                    hasSeen(expiry, $0.operation, scene) || hasSeen($0.operation, expiry, scene)
                })
            else { continue }
            for (element, add) in commands.adds
            where commands.addCounts[element] == 1 && hasSeen(expiry, add, scene) {
                cases += 1
                scene.shares.noteJudged(expiry.number, by: name)
                guard present.contains(element) else { continue }
                scene.fail(self, "\(add.text) is there after \(expiry.text) has expired")
            }
        }
    }

    private func checkRemovals(_ present: Set<[UInt8]>, _ commands: Commands, _ scene: Scene) {
        for (element, add) in commands.adds where commands.addCounts[element] == 1 {
            if add.isAcknowledged, scene.flushes.fate(of: add) == .flushed {
                if present.contains(element) { scene.fail(self, "\(add.text) outlived a flush") }
                continue
            }
            let removal =
                commands.removals[element]?.first(where: \.hasChanged)
                ?? commands.deletions.first { $0.hasChanged && hasSeen($0, add, scene) }
            guard let removal, isJudged(add, scene), isJudged(removal, scene) else { continue }
            cases += 1
            scene.shares.noteJudged(removal.number, by: name)
            guard present.contains(element) else { continue }
            scene.fail(self, "\(removal.text) removed \(Text.show(element)), which is back")
        }
    }

    private func checkOrder(_ elements: [[UInt8]], _ commands: Commands, _ scene: Scene) {
        let pushes = commands.adds.compactMap { element, push in
            elements.firstIndex(of: element).map { (index: $0, push: push) }
        }.filter { $0.push.isAcknowledged && isJudged($0.push, scene) }
        for (earlier, later) in zip(pushes, pushes.dropFirst())
        where hasSeen(later.push, earlier.push, scene) {
            cases += 1
            guard (later.index > earlier.index) != (later.push.name == "RPUSH") else { continue }
            scene.fail(self, "\(later.push.text) is on the wrong side of \(earlier.push.text)")
        }
    }

    private func checkCounter(_ key: ObjectKey, _ value: Value?, _ scene: Scene) {
        var increments = CounterLedger()
        for operation in scene.history.operations(on: key) {
            guard let place = ["HINCRBY": 3, "ZINCRBY": 2][operation.name] else { continue }
            increments.note(operation, amountAt: place, for: self, scene)
        }
        guard !increments.isEmpty else { return }
        cases += 1
        if !increments.isExact { scene.excuse(self, .tooManyWrites) }
        let counter = Array(CollectionKey.counter.utf8)
        var sum: Int? = 0
        if case .hash(let fields) = value, let field = fields.first(where: { $0.name == counter }) {
            sum = Int(String(decoding: field.value, as: UTF8.self))
        } else if case .sortedSet(let members) = value {
            sum = Int(exactly: members.first { $0.member == counter }?.score ?? 0)
        }
        guard !increments.mayAddUp(to: sum ?? -1) else { return }
        scene.fail(self, "the counter of \(Text.show(key.bytes)) is \(sum ?? -1): \(increments)")
    }

    // MARK: What may be assumed

    private func isJudged(_ write: History.Operation, _ scene: Scene) -> Bool {
        guard scene.flushes.fate(of: write) == .kept else {
            scene.excuse(self, .flushed)
            return false
        }
        return !scene.excuses(self, .copiesLost, if: scene.hasLostQuorum(of: write))
    }

    /// Whether `later` has read one of the primaries that had acknowledged `earlier`.
    private func hasSeen(_ later: History.Operation, _ earlier: History.Operation, _ scene: Scene)
        -> Bool
    {
        guard earlier.isAcknowledged, earlier.endedNs ?? .max < later.startedNs,
            scene.sharesQuorums(earlier), scene.sharesQuorums(later),
            scene.damage.nodeCount(
                earlier.key, sinceNs: earlier.startedNs,
                durableOnly: scene.cluster.options.acknowledgesDurable) == 0
        else {
            return false
        }
        let counts = scene.cluster.epochs.replicaCounts(of: later.key, since: earlier)
        let n = counts.lowerBound
        return counts.count == 1
            && earlier.consistency.bounded(by: n).pw + later.consistency.bounded(by: n).pr > n
    }

    // MARK: Reading histories and values

    private static func sort(_ operations: [History.Operation]) -> Commands {
        var commands = Commands()
        for operation in operations where !operation.isRefused {
            let last = operation.words[operation.words.count - 1]
            if operation.collectionType != nil { commands.edits.append(operation) }
            switch operation.name {
            case "HSET", "SADD", "ZADD", "LPUSH", "RPUSH", "PFADD", "SETRANGE":
                let element = operation.name == "HSET" ? operation.words[2] : last
                commands.adds.append((element, operation))
                commands.addCounts[element, default: 0] += 1
            case "HDEL", "SREM", "ZREM", "LREM":
                commands.removals[last, default: []].append(operation)
            case "LPOP":
                if !operation.isAcknowledged { commands.unknownPops += 1 }
                for element in operation.elementsShown {
                    commands.removals[element, default: []].append(operation)
                    commands.reads.append(operation)
                }
            case "PEXPIRE":
                if operation.hasChanged || !operation.isAcknowledged {
                    commands.expiries.append(operation)
                }
            case "PERSIST":
                if operation.hasChanged || !operation.isAcknowledged {
                    commands.persists.append(operation)
                }
            case "DEL": commands.deletions.append(operation)
            case "HKEYS", "SMEMBERS", "ZRANGE", "LRANGE":
                if operation.isAcknowledged { commands.reads.append(operation) }
            default: break
            }
        }
        return commands
    }

    private static func elements(of value: Value?) -> [[UInt8]] {
        switch value {
        case nil, .stream, .document: []
        case .string, .sparseString: value?.sparse?.pages.map { $0.bytes.filter { $0 != 0 } } ?? []
        case .hash(let fields): fields.map(\.name)
        case .set(let members), .list(let members): members
        case .sortedSet(let members): members.map(\.member)
        }
    }

    /// Whether adding the element to the HyperLogLog would change nothing.
    private static func counts(_ element: [UInt8], in object: Object) -> Bool {
        let input = EvaluationInput(string: object.visible(nowMs: 0), nowMs: 0)
        return Operation("PFADD", arguments: [element]).evaluate(input).reply == .integer(0)
    }
}

extension History.Operation {
    /// Whether its reply says that it has added or removed something.
    var hasChanged: Bool {
        switch outcome {
        case .acknowledged(.integer(let count)): count > 0
        case .acknowledged(.bulk): true
        case .acknowledged, .unknown, .refused: false
        }
    }

    /// Of an element write to a key that changes its type.
    fileprivate var collectionType: CollectionType? {
        switch name {
        case "HSET", "HDEL": .hash
        case "SADD", "SREM": .set
        case "LPUSH", "RPUSH", "LPOP", "LREM": .list
        default: nil
        }
    }

    fileprivate var elementsShown: [[UInt8]] {
        switch outcome {
        case .acknowledged(.bulk(let element)): [element]
        case .acknowledged(.array(let items)), .acknowledged(.set(let items)):
            items.compactMap { if case .bulk(let element) = $0 { element } else { nil } }
        case .acknowledged, .unknown, .refused: []
        }
    }
}
