internal import MartletEngine
internal import MartletHistories
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// What clients see of plain commands is what the guarantees promise: see `PlainJudge`, which knows
/// nothing of the engine.
final class PlainChecker: Checker {
    let rule = Rule.plainCommands
    private(set) var cases = 0
    private var uncovered = UncoveredSiblings()

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .stored(_, let key, let object) where key.bytes.first == StringKey.sharedLetter:
            uncovered.noteStored(object, of: key, atNs: scene.cluster.timeNs)
        case .healed:
            for key in scene.history.keys where CollectionKey(key) == nil {
                guard RegionKey(key) == nil || key == HotKey.counterKey else { continue }
                judge(key, Self.rules(for: key, scene), scene)
            }
        default: break
        }
    }

    /// A command goes by the time at which its pass began, and a pass may stand still.
    private static let passMs: Int64 = 100

    private func judge(_ key: ObjectKey, _ rules: JudgeRules, _ scene: Scene) {
        var strictUntilNs = Self.strictUntilNs(key, scene)
        if scene.hasSeparateQuorums(key) { scene.excuse(self, .otherRegion) }
        if strictUntilNs != nil {
            scene.excuse(self, scene.mayBePruned(key) ? .contextPruned : .copiesLost)
        }
        if let ns = uncovered.firstNs[key], Self.hasReadingWrites(key, scene) {
            strictUntilNs = min(strictUntilNs ?? .max, Int64(ns))
            scene.excuse(self, .siblingRevealed)
        }
        let judge = PlainJudge(rules, damagedNs: strictUntilNs)
        let judgement = judge.judge(Self.records(of: key, scene))
        for defect in judgement.defects { scene.fail(self, "\(defect)") }
        for (number, measure) in judgement.measures where number < Self.firstFlush {
            switch measure {
            case .ordered, .current, .explained:
                cases += 1
                if measure == .ordered { scene.shares.noteFullCheck(number) }
                scene.shares.noteJudged(number, by: "\(name), \(measure.name)")
            case .excused(.contexts): break
            case .excused(.unknownCommand), .excused(.mixture): scene.excuse(self, .notModeled)
            }
        }
        if judgement.isTooWide { scene.excuse(self, .orderUndecided) }
    }

    /// Plain overwrites supersede what they race with, and so leave nothing to uncover.
    private static func hasReadingWrites(_ key: ObjectKey, _ scene: Scene) -> Bool {
        scene.history.operations(on: key).contains {
            !["GET", "DEL", "SET"].contains($0.name) || $0.words.count > 3
        }
    }

    /// What has happened to a key, flushes included.
    static func records(of key: ObjectKey, _ scene: Scene) -> [CommandRecord] {
        let operations = scene.history.operations(on: key)
        // A later operation's node may still use an earlier topology.
        let oldest = operations.min { $0.epoch < $1.epoch }
        let replicas = scene.cluster.epochs.replicaCounts(of: key, since: oldest)
        let periods = scene.cluster.epochs.unverifiedWritePeriods(operations)
        let areSeparate = scene.hasSeparateQuorums(key)
        return operations.map { operation in
            var record = record(of: operation, replicas, scene)
            // No quorum of one region meets one of another.
            if areSeparate {
                record.numbers = CommandRecord.Numbers(n: 2 * replicas.upperBound, r: 1, w: 1)
            }
            if operation.overlaps(periods) { (record.numbers.r, record.numbers.pr) = (1, 0) }
            return record
        } + scene.flushes.all.map { record(of: $0, key, scene) }
    }

    /// When a lost copy or a pruned context can first have changed what the key shows.
    static func strictUntilNs(_ key: ObjectKey, _ scene: Scene) -> Int64? {
        let prunedNs = scene.pruningPeriodNs(of: key).map { Int64($0.lowerBound) }
        return [damagedNs(key, scene), prunedNs].compactMap(\.self).min()
    }

    private static func damagedNs(_ key: ObjectKey, _ scene: Scene) -> Int64? {
        let replicas = scene.quorumSize(of: key)
        let outlivesDisk = scene.history.operations(on: key).allSatisfy { operation in
            // A region may have been added since.
            let then = scene.cluster.epochs.topologies(since: operation).first
            let count = min(replicas, then?.quorumSize(of: key, at: 1) ?? .max)
            return operation.consistency.bounded(by: count).w > 1
        }
        return scene.damage.firstNs(
            key, durableOnly: scene.cluster.options.acknowledgesDurable, outlivesDisk: outlivesDisk
        ).map { Int64($0) }
    }

    /// What the judge knows flushes by: no command has such a number.
    private static let firstFlush: UInt64 = 1 << 63

    /// A flush as a command on this key, which all replicas have carried out.
    private static func record(
        of flush: Flushes.Flush, _ key: ObjectKey, _ scene: Scene
    ) -> CommandRecord {
        let count = scene.replicas(of: key).count
        return CommandRecord(
            number: firstFlush + flush.stamp >> 16, words: [Array("FLUSHALL".utf8)],
            key: key.bytes, numbers: CommandRecord.Numbers(n: count, r: count, w: count),
            calledNs: Int64(flush.firstNs), answeredNs: Int64(flush.lastNs),
            outcome: .answered(.line("OK")))
    }

    static func rules(for key: ObjectKey, _ scene: Scene) -> JudgeRules {
        var rules = JudgeRules(
            toleranceMs: scene.cluster.clockErrors.spreadMs + passMs,
            wallStartMs: Int64(Cluster.wallStartMs))
        rules.followsWinner = !scene.mayBePruned(key)
        return rules
    }

    /// - Parameter replicas: as many as the key had, which may have been fewer than at other times.
    private static func record(
        of operation: History.Operation, _ replicas: ClosedRange<Int>, _ scene: Scene
    ) -> CommandRecord {
        // Majorities meet, whichever numbers of replicas they are of.
        let asked = operation.consistency.among(replicas.upperBound)
        var numbers = asked.bounded(by: replicas.lowerBound)
        if asked.followsReplicas {
            numbers = Consistency(
                r: asked.r, w: asked.w, pr: numbers.pr, pw: numbers.pw, timeoutMs: 0)
        }
        let request = scene.cluster.clients[operation.number]
        let outcome: CommandRecord.Outcome =
            request.reply.map { CommandRecord.Outcome(CommandRecord.Answer($0)) } ?? .unknown
        return CommandRecord(
            number: operation.number, connection: request.connection, words: operation.words,
            key: operation.key.bytes,
            numbers: CommandRecord.Numbers(
                n: replicas.upperBound, r: numbers.r, w: numbers.w, pr: numbers.pr, pw: numbers.pw),
            calledNs: Int64(operation.startedNs), answeredNs: operation.endedNs.map { Int64($0) },
            clockNs: Int64(operation.clockNs), outcome: outcome,
            mayUseFallbacks: scene.fallbacks.contains(
                operation.key, from: operation.startedNs, to: operation.endedNs ?? .max),
            mayBeStoodIn: scene.standIns.contains(
                operation.key, from: operation.startedNs, to: operation.endedNs ?? .max))
    }
}

extension PlainJudge.Measure {
    /// For the summary.
    fileprivate var name: String {
        switch self {
        case .ordered: "in one order"
        case .current: "not superseded"
        case .explained: "with a known writer"
        case .excused(let excuse): excuse.rawValue
        }
    }
}

extension CommandRecord.Answer {
    init(_ reply: Reply) {
        switch reply {
        case .simple(let text): self = .line(text)
        case .error(let text): self = .error(text)
        case .integer(let value): self = .integer(value)
        case .bulk(let bytes): self = .bytes(bytes)
        case .null, .nullArray: self = .nothing
        case .array(let parts): self = .list(parts.map { CommandRecord.Answer($0) })
        default: self = .line("\(reply)")
        }
    }
}
