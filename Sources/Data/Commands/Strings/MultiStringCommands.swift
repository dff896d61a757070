internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Commands that read or write several strings.
enum MultiStringCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "mget", arity: -2, group: .string, since: "1.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .string, .fast],
            keys: [KeySpec(from: 1, last: -1, step: 1, [.readOnly, .access])],
            tips: ["request_policy:multi_shard"],
            complexity: "O(N) where N is the number of keys to retrieve.",
            summary: "Get the values of all the given keys",
            run: .plan(MultiGet.init)),
        CommandSpec(
            "mset", arity: -3, group: .string, since: "1.0.1",
            flags: [.write, .denyoom],
            categories: [.write, .string, .slow],
            keys: [KeySpec(from: 1, last: -1, step: 2, [.overwrite, .update])],
            tips: ["request_policy:multi_shard", "response_policy:all_succeeded"],
            complexity: "O(N) where N is the number of keys to set.",
            summary: "Set multiple keys to multiple values",
            run: .plan(MultiSet.init)),
        CommandSpec(
            "msetnx", arity: -3, group: .string, since: "1.0.1",
            flags: [.write, .denyoom],
            categories: [.write, .string, .slow],
            keys: [KeySpec(from: 1, last: -1, step: 2, [.overwrite, .insert])],
            tips: ["request_policy:multi_shard", "response_policy:agg_min"],
            complexity: "O(N) where N is the number of keys to set.",
            summary: "Set multiple keys to multiple values, only if none of the keys exist",
            run: .keyOrPlan(StringCommands.setNX) { arguments throws(CommandFailure) in
                arguments.argumentCount == 3 ? nil : try ConditionalMultiSet(ifAbsent: arguments)
            }),
        CommandSpec(
            "msetex", arity: -4, group: .string, since: "8.4.0",
            flags: [.write, .denyoom, .movableKeys], categories: [.write, .string, .slow],
            keys: [KeySpec(countAt: 1, step: 2, [.overwrite, .update])],
            complexity: "O(1) per key",
            summary: "Set several keys with one expiry, optionally if all or none exist",
            run: .plan(ConditionalMultiSet.init(withOptions:))),
    ]
}

private struct MultiGet: MultiKeyCommand {
    private var keys: KeyBatches
    private var values: [Reply] = []
    private var budget: ReplyBudget

    init(_ arguments: any RequestArguments) {
        keys = KeyBatches(arguments, from: 1)
        budget = ReplyBudget(sizeMax: arguments.replySizeMax)
    }

    var runsAlone: Bool { false }
    var wrongTypeReply: Reply? { .null }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        do {
            try budget.spend(on: replies)
        } catch {
            return .finished(.error(error.text))
        }
        values += replies
        if let batch = keys.next() { return .each(batch, .get) }
        defer { values = [] }
        return .finished(.array(values))
    }
}

private struct MultiSet: MultiKeyCommand {
    private var pairs: KeyBatches

    init(_ arguments: any RequestArguments) throws(CommandFailure) {
        pairs = try KeyBatches(pairsOf: "mset", arguments)
    }

    var runsAlone: Bool { false }
    var writesBlindly: Bool { true }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        pairs.nextWrites() ?? .finished(.ok)
    }
}

/// `MSETNX` and `MSETEX`.
struct ConditionalMultiSet: MultiKeyCommand {
    private var unchecked: KeyBatches
    private var unwritten: KeyBatches
    /// The reply of `EXISTS` that fails the condition.
    private var failing = Reply.integer(1)
    /// Of each `SET`.
    private var options: [[UInt8]] = []
    /// True once the condition is known to hold.
    private(set) var writesBlindly = false

    init(ifAbsent arguments: any RequestArguments) throws(CommandFailure) {
        unchecked = try KeyBatches(pairsOf: "msetnx", arguments)
        unwritten = unchecked
    }

    init(withOptions arguments: any RequestArguments) throws(CommandFailure) {
        guard let count = arguments.integer(1), count > 0 else {
            throw CommandFailure("ERR invalid numkeys value")
        }
        guard count <= (arguments.argumentCount - 2) / 2 else {
            throw CommandFailure("ERR wrong number of key-value pairs")
        }
        let words = arguments.arguments(from: 2 + 2 * Int(count))
        let parsed = try StringCommands.parseSetOptions(ArgumentList(words), from: 0)
        guard !parsed.returnsOld else { throw .syntax }
        switch parsed.condition {
        case .always: writesBlindly = true
        case .ifAbsent: break
        case .ifPresent: failing = .integer(0)
        case .ifValue: throw .syntax
        }
        if case .expire(let expiry) = parsed.expiry {
            _ = try expiry.positiveTimeMs(nowMs: 0, command: "msetex")
        }

        // Of a repeated option the last counts.
        options = words.filter { ![.nx, .xx].contains(Keyword($0)) }.suffix(2)
        unchecked = KeyBatches(arguments, from: 2, step: 2, keyCount: Int(count))
        unwritten = unchecked
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        if !writesBlindly {
            if replies.contains(failing) { return .finished(.integer(0)) }
            if let batch = unchecked.next() { return .each(batch, .exists) }
            writesBlindly = true
        }
        return unwritten.nextWrites(options: options) ?? .finished(.integer(1))
    }
}

extension KeyBatches {
    fileprivate init(pairsOf name: String, _ arguments: any RequestArguments) throws(CommandFailure)
    {
        guard arguments.argumentCount % 2 == 1 else {
            throw CommandFailure("ERR wrong number of arguments for '\(name)' command")
        }
        self.init(arguments, from: 1, step: 2)
    }

    /// The writes of the next batch of pairs. If a key is repeated, its last value wins.
    fileprivate mutating func nextWrites(options: [[UInt8]] = []) -> MultiKeyPlan.Step? {
        guard let indices = nextIndices() else { return nil }
        var seen = Set<[UInt8]>(minimumCapacity: indices.underestimatedCount)
        let last = indices.reversed().filter { seen.insert(arguments[$0]).inserted }
        return .requests(
            last.reversed().map {
                let value = arguments[$0 + 1]
                return KeyRequest(
                    key: arguments[$0],
                    operation: options.isEmpty
                        ? .set(value) : Operation("SET", arguments: [value] + options))
            })
    }
}
