internal import MartletRESP

/// One request of a session's client, and its result.
final class Call {
    enum Form: String {
        case plain
        /// Under `DCALL ONCE`.
        case once
        /// Under `DCALL`, with quorums of primaries.
        case onPrimaries
        case multi
        /// The first command reads a watched key, and the others follow in `MULTI`.
        case watch
        /// By `EVAL`, or by `SCRIPT LOAD` and `EVALSHA`.
        case script, stored
    }

    /// Commands that take several requests, even if they name one key only.
    private static let compounds = [
        "MSET", "MGET", "MSETNX", "RENAME", "LMOVE", "BLMOVE", "BLPOP", "SMOVE", "SUNIONSTORE",
        "ZRANGESTORE",
    ]

    let form: Form
    let commands: [[String]]
    /// The unique string that it writes, if it has one.
    let token: String?
    let startNs: UInt64
    /// Nil while it is in flight, and if its connection broke.
    var end: (ns: UInt64, reply: Reply)?
    /// Its start and end among those of its group's calls. Times would leave a call that follows a
    /// reply at once unordered.
    var ticks: (start: UInt64, end: UInt64) = (0, 0)
    /// Whether all nodes knew from its start to its end that too few had disk space.
    var lackedSpace = false
    /// Whether a subscriber has received the message that it publishes.
    var wasDelivered = false
    /// The node that its client was connected to.
    var node = 1
    /// The calls that were sent before it in one pipeline.
    var predecessors: [Call] = []
    /// Its number in the `History`, if it is there.
    var number: UInt64?
    /// Whether it is one of the reads after the recovery.
    var isFinal = false
    /// Whether it got the full check of its mode, without an excuse.
    var isChecked = false

    init(_ form: Form, _ commands: [[String]], token: String? = nil, startNs: UInt64) {
        (self.form, self.commands, self.token, self.startNs) = (form, commands, token, startNs)
    }

    /// Whether it needs no reply before its last command, and does not block.
    var mayBePipelined: Bool {
        [.plain, .multi, .script].contains(form) && commands[0][0].first != "B"
    }

    /// Whether it is one request on one key, which is atomic in every mode.
    var isOneStep: Bool {
        commands.count == 1 && form != .watch && !Self.compounds.contains(commands[0][0])
            && (commands[0][0] != "DEL" || commands[0].count == 2)
    }

    /// Whether it is a plain `GET` or `SET`, which keep their sloppy quorums.
    var ignoresValue: Bool {
        form == .plain && ["GET", "SET"].contains(commands[0][0])
            && !["NX", "XX", "GET"].contains(where: commands[0].dropFirst().contains)
    }

    /// Whether it writes the key whatever it finds.
    func alwaysWrites(_ key: String) -> Bool {
        commands.contains {
            ["SET", "MSET", "INCRBY", "DECRBY", "SADD"].contains($0[0]) && $0.contains(key)
        }
    }

    /// The reply of each command; nil if it has none, or an error instead.
    var replies: [Reply]? {
        guard let reply = end?.reply, !reply.isError else { return nil }
        if [.plain, .once, .onPrimaries].contains(form) { return [reply] }
        guard case .array(let parts) = reply, parts.count == commands.count else { return nil }
        return parts
    }

    /// Whether its reply is an array, as that of a block which has run.
    var hasParts: Bool { if case .array = end?.reply { true } else { false } }

    /// Whether the models know its commands. Jobs and queries have checks of their own.
    var isModeled: Bool {
        !["DUMP", "FT.SEARCH", "FT.AGGREGATE", Queries.command].contains(commands[0][0])
    }

    /// Whether the client may conclude that it has had no effect.
    var isNotDone: Bool { end?.reply == .nullArray || end?.reply.errorLine?.outcome == .notDone }

    /// Whether it may take effect at any time, or never.
    var isUnknown: Bool {
        guard let reply = end?.reply else { return true }
        // A block that has run key by key has its failures among its replies.
        if case .array(let parts) = reply { return parts.contains(where: \.isError) }
        return reply.errorLine.map { $0.outcome != .notDone && $0.outcome != .done } ?? false
    }

    var isAcknowledged: Bool { !isNotDone && !isUnknown }

    func isAcknowledged(beforeNs ns: UInt64) -> Bool { isAcknowledged && end?.ns ?? .max < ns }

    /// Whether it had certainly ended before the other began.
    func precedes(_ other: Call) -> Bool { !isUnknown && ticks.end < other.ticks.start }

    /// The timeout of a blocking command; 0 for others.
    var blockingNs: UInt64 {
        commands[0][0].first == "B" ? UInt64(1e9 * (commands[0].last.flatMap(Double.init) ?? 0)) : 0
    }

    var text: String {
        let result = end.map { "\($0.reply.summary) at \($0.ns / 1_000_000) ms" } ?? "no reply"
        return "\(form) \(Text.show(commands)) at \(startNs / 1_000_000) ms → \(result)"
    }
}

extension Reply {
    /// Its bulk strings, at any depth.
    var strings: [String] {
        if case .array(let parts) = self { return parts.flatMap(\.strings) }
        if case .bulk = self { return [summary] }
        return []
    }
}
