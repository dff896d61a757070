internal import MartletObjects
internal import MartletRESP

/// Commands that list and acknowledge a consumer group's pending entries.
enum PendingEntryCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "xack", arity: -4, type: StreamCommands.type, since: "5.0.0", flags: [.write, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .update])], complexity: "O(log N) per ID",
            summary: "Acknowledge entries delivered to a consumer group", run: .key(acknowledge)),
        CommandSpec(
            "xpending", arity: -3, type: StreamCommands.type, since: "5.0.0", flags: .readonly,
            keys: [KeySpec(at: 1, [.readOnly, .access])], tips: ["nondeterministic_output"],
            complexity: "O(log N) per consumer or examined entry",
            summary: "List or count the entries that a group has not acknowledged",
            run: .key(pending)),
    ]

    private static func acknowledge(_ arguments: ArgumentList) -> KeyOperation {
        KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            guard let group = try input.stream()?.group(named: arguments.argument(2)) else {
                return Outcome(.integer(0))
            }
            try group.checkPending(count: arguments.argumentCount - 3)
            let ids = try arguments.distinctStreamIDs(from: 3)
                .filter { group.pendingEntry($0) != nil }
            var edits = StreamEdits()
            for id in ids { edits.removePending(id, from: group) }
            return Outcome(.number(ids.count), edits.mutation)
        }
    }

    private static func pending(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        guard arguments.argumentCount > 3 else { return summary(arguments) }
        guard 6...9 ~= arguments.argumentCount else { throw .syntax }
        let start = arguments.keyword(3) == "idle" ? 5 : 3
        let idleMsMin = start == 5 ? try arguments.requiredInteger(4) : 0
        guard start + 3 <= arguments.argumentCount else { throw .syntax }
        let count = max(0, Int(try arguments.requiredInteger(start + 2)))
        let first = try arguments.streamBound(start, isEnd: false)
        let last = try arguments.streamBound(start + 1, isEnd: true)
        let consumer = start + 3 < arguments.argumentCount ? arguments.argument(start + 3) : nil
        return KeyOperation(.read, traits: idleMsMin > 0 ? .searchesCollection : []) {
            input throws(CommandFailure) in
            let group = try input.streamAndGroup(arguments).group
            try input.checkReply(elements: min(count, group.pendingCount(of: consumer)))
            let entries = group.pending(of: consumer, from: first, through: last, countMax: count) {
                input.idleMs(since: $0.deliveredMs) >= idleMsMin
            }
            let replies = entries.map { entry in
                Reply.array([
                    entry.id.reply, .bulk(entry.consumer),
                    .integer(input.idleMs(since: entry.deliveredMs)), .number(entry.deliveryCount),
                ])
            }
            return Outcome(.array(replies))
        }
    }

    private static func summary(_ arguments: ArgumentList) -> KeyOperation {
        KeyOperation(.read) { input throws(CommandFailure) in
            let group = try input.streamAndGroup(arguments).group
            guard let first = group.pending(countMax: 1).first, let lastID = group.lastPendingID
            else { return Outcome(.array([.integer(0), .null, .null, .nullArray])) }
            try input.checkReply(elements: group.consumerCount)
            let consumers = group.consumers().compactMap { consumer -> Reply? in
                let count = group.pendingCount(of: consumer.name)
                return count > 0 ? .array([.bulk(consumer.name), .bulk(String(count))]) : nil
            }
            let total = Reply.number(group.pendingCount())
            return Outcome(.array([total, first.id.reply, lastID.reply, .array(consumers)]))
        }
    }
}
