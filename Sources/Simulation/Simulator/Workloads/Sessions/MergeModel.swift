internal import MartletRESP

/// What calls may show when concurrent writes merge. It is written independently of the engine.
///
/// A reply shows each element that was added before its call, unless a removal may have seen the
/// add. It shows no element that nobody added, or whose add was superseded before the call.
/// Increments count once.
struct MergeModel {
    /// One command of a call.
    private struct Step {
        let call: Call
        let index: Int

        func mayPrecede(_ other: Step) -> Bool {
            guard call !== other.call else { return index < other.index }
            return other.call.isUnknown || call.ticks.start <= other.call.ticks.end
        }
    }

    private typealias Write = (step: Step, change: CommandMeaning.Change, isCertain: Bool)

    /// By key. Looked up and never iterated.
    private var writes: [String: [Write]] = [:]
    /// Moves that have failed. Each may have popped an element and reinserted it.
    private let undoneMoves: [Call]
    private let evictable: [String]
    private let usesMajority: (Call) -> Bool

    /// - Parameters:
    ///   - evictable: keys that may be deleted at any time.
    ///   - usesMajority: whether the call's quorums were majorities of its keys' primaries.
    init(_ calls: [Call], evictable: [String] = [], usesMajority: @escaping (Call) -> Bool) {
        (self.evictable, self.usesMajority) = (evictable, usesMajority)
        undoneMoves = calls.filter {
            $0.isNotDone && $0.end?.reply.isError == true && $0.commands[0][0].hasSuffix("LMOVE")
        }
        let all = calls.filter { !$0.isNotDone }.flatMap(Self.steps).flatMap { step, meaning in
            meaning.writes.map { (step: step, write: $0) }
        }
        for (step, write) in all {
            let maySkip =
                write.isConditional
                && all.contains {
                    $0.write.key == write.key && mayInterrupt($0.step.call, step.call)
                }
            writes[write.key, default: []].append((step, write.change, write.isCertain && !maySkip))
        }
    }

    /// Whether a write can reach the other call's replicas between that call's read and its write.
    private func mayInterrupt(_ write: Call, _ other: Call) -> Bool {
        let isSeen = write.precedes(other) && usesMajority(write) && usesMajority(other)
        return write !== other && !isSeen && !other.precedes(write)
    }

    private static func steps(of call: Call) -> [(Step, CommandMeaning)] {
        let replies = call.isAcknowledged ? call.replies : nil
        return call.commands.enumerated().map { index, words in
            let words =
                replies.map { all in words.map { CommandScripts.resolve($0, all) } } ?? words
            return (Step(call: call, index: index), CommandMeaning(words, reply: replies?[index]))
        }
    }

    /// What is wrong with the reply of an acknowledged call; nil if nothing is.
    func defect(of call: Call) -> String? {
        for (step, meaning) in Self.steps(of: call) {
            for (key, claim) in meaning.claims {
                let bounds = bounds(of: key, at: step)
                if !bounds.allow(claim) { return "\(key) has \(bounds)" }
            }
        }
        return nil
    }

    /// The final reads are made when the replicas are equal.
    private func sees(_ later: Step, _ write: Write) -> Bool {
        write.isCertain && write.step.call.precedes(later.call)
            && (later.call.isFinal || usesMajority(write.step.call) && usesMajority(later.call))
    }

    /// Whether the step may see the pop of a failed move without the reinsertion.
    private func maySeeUndoneMove(_ step: Step, from key: String) -> Bool {
        undoneMoves.contains { move in
            let isOver = move.precedes(step.call) && (step.call.isFinal || usesMajority(move))
            return move.commands[0][1] == key && move.ticks.start <= step.call.ticks.end && !isOver
        }
    }

    private func bounds(of key: String, at step: Step) -> Bounds {
        let all = writes[key, default: []].filter { $0.step.mayPrecede(step) }
        let (removals, adds) = (all.filter(\.change.isRemoval), all.filter { !$0.change.isRemoval })
        let seen = all.filter { sees(step, $0) }
        let mayLackAny = evictable.contains(key) || maySeeUndoneMove(step, from: key)
        var bounds = Bounds()
        for add in adds {
            let name = add.change.name
            // A pop takes only one of several equal elements.
            let isOnly = adds.count { $0.change.concerns(name) } == 1
            let isSuperseded = seen.contains { later in
                guard sees(later.step, add) else { return false }
                return switch later.change {
                case .remove(let removed): removed == nil || removed == name && isOnly
                case .add(let other, let value): other == name && value != nil
                case .increment: false
                }
            }
            if !isSuperseded { bounds.possible.append(add.change) }
            let rivals = removals.filter { $0.change.concerns(name) }
            if let name, !mayLackAny, sees(step, add),
                rivals.allSatisfy({ $0.step.call.precedes(add.step.call) })
            {
                bounds.certain.insert(name)
            }
            guard case .increment(let name, let amount) = add.change else { continue }
            let isPure = all.allSatisfy { $0.change.isIncrement || !$0.change.concerns(name) }
            bounds.increments.append((name, amount, isPure && sees(step, add)))
        }
        return bounds
    }
}

/// What one key holds at least and at most.
private struct Bounds: CustomStringConvertible {
    var certain: Set<String> = []
    var possible: [CommandMeaning.Change] = []
    var increments: [(name: String, amount: Int, isCertain: Bool)] = []

    var description: String { "at least \(certain.sorted()) and at most \(possible)" }

    func allow(_ claim: CommandMeaning.Claim) -> Bool {
        switch claim {
        case .has(let name, true): possible.contains { $0.concerns(name) }
        case .has(let name, false): name.map { !certain.contains($0) } ?? certain.isEmpty
        case .count(let count):
            count >= certain.count
                && (count <= possible.count || possible.contains { $0.name == nil })
        case .lists(let names):
            certain.isSubset(of: names) && allow(.count(names.count))
                && names.allSatisfy { allow(.has($0, true)) }
        case .value(let name, let value): allow(.has(name, true)) && allow(value, of: name)
        }
    }

    private func allow(_ shown: String, of name: String) -> Bool {
        var values: [String?] = []
        for change in possible where change.concerns(name) {
            if case .add(_, let value) = change { values.append(value) }
        }
        if values.contains(nil) || values.contains(shown) { return true }
        let own = increments.filter { $0.name == name }
        guard let number = Int(shown), !own.isEmpty else { return false }
        let least = own.filter { $0.isCertain || $0.amount < 0 }.map(\.amount).reduce(0, +)
        let most = own.filter { $0.isCertain || $0.amount > 0 }.map(\.amount).reduce(0, +)
        return (values.compactMap { $0.flatMap { Int($0) } } + [0]).contains {
            (least...most).contains(number - $0)
        }
    }
}

extension CommandMeaning.Change {
    fileprivate var name: String? {
        switch self {
        case .add(let name, _), .remove(let name): name
        case .increment(let name, _): name
        }
    }

    fileprivate var isRemoval: Bool { if case .remove = self { true } else { false } }
    fileprivate var isIncrement: Bool { if case .increment = self { true } else { false } }

    fileprivate func concerns(_ other: String?) -> Bool {
        name == nil || other == nil || name == other
    }
}
