/// Judges what clients saw of one string under plain commands: everything but `DPUT` and `DDEL`.
///
/// It knows what the store promises and nothing of how it works. Where reads and writes meet in a
/// majority that is strict: one order explains every answer (`Explanation`), or, where a history is
/// too wide to look for it, no read shows what was replaced before it (`Superseding`). Everything
/// else has to be what somebody wrote, once, before, and not for longer than it was to live
/// (`Provenance`).
public struct PlainJudge {
    /// How much of what was promised a command was held against.
    public enum Measure: Sendable, Equatable {
        /// An order of all commands explains it.
        case ordered
        /// It shows nothing that was replaced before it began.
        case current
        /// It shows what somebody wrote.
        case explained
        case excused(Excuse)
    }

    /// Why an acknowledged command was not judged at all.
    public enum Excuse: String, Sendable, CaseIterable {
        case unknownCommand = "a command that is not modeled"
        case contexts = "commands with contexts on the same key"
        case mixture = "ranges and bits below strict quorums"
    }

    public struct Judgement: Sendable {
        public var defects: [Defect] = []
        /// Of each acknowledged command, in the order of their calls.
        public var measures: [(number: UInt64, measure: Measure)] = []
        /// Whether no search was wide enough.
        public var isTooWide = false
    }

    let rules: JudgeRules
    /// When a disk first lost something of the key that was acknowledged; what comes later is held
    /// only against what always holds.
    let damagedNs: Int64

    public init(_ rules: JudgeRules, damagedNs: Int64? = nil) {
        self.rules = rules
        self.damagedNs = damagedNs ?? .max
    }

    /// - Parameter records: all commands on one key.
    public func judge(_ records: [CommandRecord]) -> Judgement {
        var judgement = Judgement()
        var acts: [Act] = []
        var hasContexts = false
        for record in records.sorted(by: { ($0.calledNs, $0.number) < ($1.calledNs, $1.number) }) {
            if let command = PlainCommand(record.words) {
                acts.append(Act(record: record, command: command))
            } else if ["DPUT", "DDEL"].contains(record.words.first.map(PlainCommand.name)) {
                hasContexts = true
            } else if record.isAcknowledged {
                judgement.measures.append((record.number, .excused(.unknownCommand)))
            }
        }
        guard !hasContexts else {
            judgement.measures += records.filter(\.isAcknowledged).map {
                ($0.number, .excused(.contexts))
            }
            return judgement
        }
        judgeLoosely(acts, &judgement)
        judgeStrictly(acts, &judgement)
        return judgement
    }

    // MARK: What always holds

    private func judgeLoosely(_ acts: [Act], _ judgement: inout Judgement) {
        var provenance = Provenance(rules, acts)
        for act in acts where act.record.isAcknowledged {
            switch provenance.check(act) {
            case .explained: judgement.measures.append((act.record.number, .explained))
            case .unknown: judgement.measures.append((act.record.number, .excused(.mixture)))
            case .unexplained(let kind, let text):
                judgement.measures.append((act.record.number, .explained))
                judgement.defects.append(defect(kind, act, text))
            }
        }
    }

    private func defect(_ kind: Defect.Kind, _ act: Act, _ text: String) -> Defect {
        let answer = act.record.answer.map { " was answered \($0.text)" } ?? ""
        return Defect(
            kind, String(decoding: act.record.key, as: UTF8.self),
            "\(act.record.text)\(answer): \(text)")
    }

    // MARK: What majorities promise

    private func judgeStrictly(_ acts: [Act], _ judgement: inout Judgement) {
        let repeatable = repeatable(acts)
        let superseding = Superseding(rules, acts, repeatable: repeatable, damagedNs: damagedNs)
        var places: [UInt64: Int] = [:]
        for (place, measure) in judgement.measures.enumerated() { places[measure.number] = place }
        func raise(_ act: Act, to measure: Measure) {
            guard let place = places[act.record.number] else { return }
            judgement.measures[place].measure = measure
        }
        for act in acts where superseding.judges(act) {
            raise(act, to: .current)
            guard let text = superseding.fault(in: act) else { continue }
            judgement.defects.append(defect(.stale, act, text))
        }
        if judgement.defects.isEmpty, superseding.isLiteral,
            let (act, text) = Zones(acts + repeatable, damagedNs: damagedNs).fault
        {
            judgement.defects.append(defect(.stale, act, text))
        }
        // One fault is enough, and says more.
        guard judgement.defects.isEmpty else { return }
        var (steps, options) = (roles(acts, .required), roles(acts, .possible))
        options += repeatable.map { step($0, endNs: $0.record.endNs) }
        if rules.keepsOrder { order(&steps) }
        options.sort { $0.call.calledNs < $1.call.calledNs }
        let hinted = acts.filter { $0.touchesDeadline && $0.record.mayUseFallbacks && !$0.isStrict }
        let model = PlainModel(rules: rules, hintedDeadlineNs: hinted.map(\.record.calledNs).min())
        var search = Explanation(model, steps: steps, options: options)
        var verdict = search.run()
        if case .none = verdict, options.contains(where: \.call.command.addsOnly) {
            search = Explanation(model, steps: steps, options: options, seesApart: true)
            verdict = search.run()
        }
        switch verdict {
        case .tooWide: judgement.isTooWide = true
        case .found:
            for act in acts where role(of: act) == .required { raise(act, to: .ordered) }
        case .none(let step, let state):
            for act in acts where role(of: act) == .required { raise(act, to: .ordered) }
            guard let act = acts.first(where: { $0.record.number == steps[step].number }) else {
                return
            }
            let shown = state.value.map {
                CommandRecord.Answer.bytes(search.model.values[$0]).text
            }
            judgement.defects.append(
                defect(.stale, act, "not linearizable, the last value was \(shown ?? "nil")"))
        }
    }

    private enum Role { case required, possible, none }

    private func roles(_ acts: [Act], _ wanted: Role) -> [Explanation.Step] {
        acts.filter { role(of: $0) == wanted }.map { act in
            wanted == .required
                ? step(act, endNs: act.record.endNs, act.record.answer) : step(act, endNs: .max)
        }
    }

    private func step(
        _ act: Act, endNs: Int64, _ answer: CommandRecord.Answer? = nil
    ) -> Explanation.Step {
        Explanation.Step(
            call: PlainModel.Call(
                command: act.command, calledNs: act.record.calledNs, clockNs: act.record.clockNs,
                endNs: endNs, answer: answer),
            number: act.record.number, connection: act.record.connection)
    }

    /// Commands that a flush met: it drops what they had written, which others may have seen, and
    /// they write once more. A deletion may find nothing the second time.
    private func repeatable(_ acts: [Act]) -> [Act] {
        let flushes = acts.filter { $0.command == .flush }.map(\.record)
        return acts.filter { act in
            (act.mayHaveWritten || act.isDeletion && !act.record.isRefused) && act.command != .flush
                && act.record.calledNs < damagedNs
                && flushes.contains {
                    act.record.calledNs <= $0.endNs && $0.calledNs <= act.record.endNs
                }
        }
    }

    private func role(of act: Act) -> Role {
        let record = act.record
        guard !record.isRefused, record.calledNs < damagedNs else { return .none }
        let isKnown = record.isAcknowledged && record.endNs < damagedNs
        if isKnown, act.isStrict { return .required }
        return act.mayHaveWritten ? .possible : .none
    }

    /// Each waits for the one before it on its connection.
    private func order(_ steps: inout [Explanation.Step]) {
        // By connection. Looked up and never iterated.
        var latest: [Int: Int] = [:]
        for index in steps.indices {
            guard let connection = steps[index].connection else { continue }
            steps[index].predecessor = latest[connection]
            latest[connection] = index
        }
    }
}
