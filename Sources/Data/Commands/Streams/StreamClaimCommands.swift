internal import MartletObjects
internal import MartletRESP

/// Commands that move pending entries to another consumer.
///
/// They may take a stream past `collection-max`, since a full one must still be consumed.
enum StreamClaimCommands {
    /// `XAUTOCLAIM` examines at most so many pending entries for each that it may claim.
    private static let attemptsPerEntry = 10
    /// Redis' limit on `COUNT`.
    private static let countMax = Int64.max / 16

    static let all: [CommandSpec] = [
        CommandSpec(
            "xclaim", arity: -6, type: StreamCommands.type, since: "5.0.0", flags: [.write, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .update])], tips: ["nondeterministic_output"],
            complexity: "O(log N) per ID", summary: "Claim pending entries by their IDs",
            run: .key(claim)),
        CommandSpec(
            "xautoclaim", arity: -6, type: StreamCommands.type, since: "6.2.0",
            flags: [.write, .fast], keys: [KeySpec(at: 1, [.readWrite, .delete])],
            tips: ["nondeterministic_output"], complexity: "O(log N) per examined entry",
            summary: "Claim pending entries that have been idle", run: .key(claimIdle)),
    ]

    private struct Options {
        var ids: [StreamID] = []
        var deliveredMs: UInt64
        var deliveryCount: UInt64?
        var isForced = false
        var returnsIDs = false
        var lastID = StreamID.zero

        init(nowMs: UInt64) { deliveredMs = nowMs }

        /// Reads the IDs and options of `XCLAIM`.
        init(_ arguments: ArgumentList, nowMs: UInt64) throws(CommandFailure) {
            self.init(nowMs: nowMs)
            var index = 5
            while index < arguments.argumentCount, let id = try? arguments.streamID(index) {
                ids.append(id)
                index += 1
            }
            func value(of option: String) throws(CommandFailure) -> UInt64? {
                index += 1
                let message = "ERR Invalid \(option) option argument for XCLAIM"
                return UInt64(exactly: try arguments.requiredInteger(index, else: message))
            }
            while index < arguments.argumentCount {
                let hasValue = index + 1 < arguments.argumentCount
                switch arguments.keyword(index) {
                case "force": isForced = true
                case "justid": returnsIDs = true
                case "idle" where hasValue:
                    let idleMs = try value(of: "IDLE") ?? 0
                    deliveredMs = idleMs <= nowMs ? nowMs - idleMs : nowMs
                case "time" where hasValue: deliveredMs = min(try value(of: "TIME") ?? nowMs, nowMs)
                case "retrycount" where hasValue: deliveryCount = try value(of: "RETRYCOUNT")
                case "lastid" where hasValue:
                    index += 1
                    lastID = try arguments.streamID(index)
                default:
                    throw CommandFailure(
                        "ERR Unrecognized XCLAIM option '\(arguments.text(index))'")
                }
                index += 1
            }
        }
    }

    /// Collects the writes and the reply of one command.
    private struct Claims {
        let stream: StreamView
        let group: StreamGroupView
        let consumer: [UInt8]
        let options: Options
        var budget: ReplyBudget
        var edits = StreamEdits()
        var replies: [Reply] = []
        /// An entry that is named many times is copied only once.
        var repliesByID: [StreamID: [Reply]] = [:]

        mutating func take(_ old: PendingEntry) throws(CommandFailure) -> PendingEntry {
            let count = options.deliveryCount ?? old.deliveryCount &+ (options.returnsIDs ? 0 : 1)
            let new = PendingEntry(
                id: old.id, consumer: consumer, deliveredMs: options.deliveredMs,
                deliveryCount: count)
            edits.set(new, in: group)
            let id = old.id
            let shown =
                options.returnsIDs
                ? [id.reply] : repliesByID[id] ?? stream.entries(withID: id).map(\.reply)
            try budget.spend(on: shown)
            repliesByID[id] = shown
            replies += shown
            return new
        }

        mutating func finish(_ input: EvaluationInput) -> Mutation? {
            input.note(consumer: consumer, of: group, isActive: !replies.isEmpty, in: &edits)
            return edits.mutation
        }
    }

    private static func claim(_ arguments: ArgumentList) -> KeyOperation {
        KeyOperation(.readModifyWrite, traits: .undoesRemoval) { input throws(CommandFailure) in
            let (stream, group) = try input.streamAndGroup(arguments)
            let idleMsMin = try arguments.requiredInteger(
                4, else: "ERR Invalid min-idle-time argument for XCLAIM")
            let options = try Options(arguments, nowMs: input.nowMs)
            try input.checkReply(elements: options.ids.count)
            try group.checkPending(count: options.ids.count, consumer: arguments.argument(3))
            var claims = Claims(
                stream: stream, group: group, consumer: arguments.argument(3), options: options,
                budget: input.makeReplyBudget())
            if options.lastID > group.state.lastDeliveredID {
                var state = group.state
                state.lastDeliveredID = options.lastID
                claims.edits.set(state)
            }
            // An ID may be named twice.
            var taken: [StreamID: PendingEntry] = [:]
            for id in options.ids {
                let old = taken[id] ?? group.pendingEntry(id)
                // Each repetition of the ID copies the name of its current consumer.
                if let old {
                    try group.checkPending(count: options.ids.count, consumer: old.consumer)
                }
                if !stream.contains(id) {
                    if old != nil { claims.edits.removePending(id, from: group) }
                } else if let old {
                    guard input.idleMs(since: old.deliveredMs) >= idleMsMin else { continue }
                    taken[id] = try claims.take(old)
                } else if options.isForced {
                    let new = PendingEntry(id: id, consumer: [], deliveredMs: 0, deliveryCount: 1)
                    taken[id] = try claims.take(new)
                }
            }
            return Outcome(.array(claims.replies), claims.finish(input))
        }
    }

    private static func claimIdle(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation
    {
        let idleMsMin = try arguments.requiredInteger(
            4, else: "ERR Invalid min-idle-time argument for XAUTOCLAIM")
        let start = try arguments.streamBound(5, isEnd: false)
        var (count, returnsIDs, index) = (100, false, 6)
        while index < arguments.argumentCount {
            switch arguments.keyword(index) {
            case "justid": returnsIDs = true
            case "count" where index + 1 < arguments.argumentCount:
                index += 1
                count = Int(arguments.integer(index) ?? 0)
                guard count > 0, count <= countMax else {
                    throw CommandFailure("ERR COUNT must be > 0")
                }
            default: throw .syntax
            }
            index += 1
        }
        return KeyOperation(.readModifyWrite, traits: .undoesRemoval) {
            [count, returnsIDs] input throws(CommandFailure) in
            let (stream, group) = try input.streamAndGroup(arguments)
            let claimedMax = min(count, group.pendingCount())
            try input.checkReply(elements: claimedMax)
            try group.checkPending(count: claimedMax, consumer: arguments.argument(3))
            var options = Options(nowMs: input.nowMs)
            options.returnsIDs = returnsIDs
            var claims = Claims(
                stream: stream, group: group, consumer: arguments.argument(3), options: options,
                budget: input.makeReplyBudget())
            let attemptsMax = count * attemptsPerEntry
            var rest = group.pending(from: start, countMax: attemptsMax + 1)[...]
            var (deleted, left) = ([Reply](), count)
            while left > 0, rest.startIndex < attemptsMax, let entry = rest.popFirst() {
                if stream.contains(entry.id) {
                    guard input.idleMs(since: entry.deliveredMs) >= idleMsMin else { continue }
                    _ = try claims.take(entry)
                } else {
                    claims.edits.removePending(entry.id, from: group)
                    deleted.append(entry.id.reply)
                }
                left -= 1
            }
            let cursor = rest.first?.id ?? .zero
            let reply = Reply.array([cursor.reply, .array(claims.replies), .array(deleted)])
            return Outcome(reply, claims.finish(input))
        }
    }
}
