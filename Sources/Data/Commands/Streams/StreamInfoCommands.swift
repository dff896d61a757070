internal import MartletObjects
internal import MartletRESP

/// `XINFO`: the state of a stream, its groups and their consumers.
enum StreamInfoCommands {
    private typealias Fields = [(name: String, value: Reply)]

    private static let type = StreamCommands.type
    private static let keys = [KeySpec(at: 2, [.readOnly, .access])]
    /// The default of `COUNT`.
    private static let shownCount = 10

    static let all: [CommandSpec] = [
        CommandSpec(
            "xinfo", arity: -2, group: .stream, since: "5.0.0", flags: [], categories: .slow,
            complexity: "Depends on the subcommand", summary: "Inspect a stream",
            subcommands: subcommands)
    ]

    private static let subcommands: [CommandSpec] = [
        CommandSpec(
            "xinfo|stream", arity: -3, type: type, since: "5.0.0", flags: .readonly, keys: keys,
            complexity: "O(log N) per returned item", summary: "Describe a stream",
            run: .key { arguments in inspection(arguments, stream) }),
        CommandSpec(
            "xinfo|groups", arity: 3, type: type, since: "5.0.0", flags: .readonly, keys: keys,
            complexity: "O(log N) per group", summary: "List the consumer groups of a stream",
            run: .key { arguments in inspection(arguments, groups) }),
        CommandSpec(
            "xinfo|consumers", arity: 4, type: type, since: "5.0.0", flags: .readonly, keys: keys,
            tips: ["nondeterministic_output"], complexity: "O(log N) per consumer",
            summary: "List the consumers of a group",
            run: .key { arguments in inspection(arguments, consumers) }),
        CommandSpec(
            "xinfo|help", arity: 2, group: .stream, since: "5.0.0", flags: [.loading, .stale],
            categories: [.stream, .slow], complexity: "O(1)", summary: "List the subcommands",
            run: .help("XINFO", help)),
    ]

    private static let help = """
        STREAM <key> [FULL [COUNT <count>]]
            Describe the stream. FULL adds entries, groups and consumers.
        GROUPS <key>
            List the stream's consumer groups.
        CONSUMERS <key> <group>
            List the group's consumers.
        """

    private typealias Describe =
        @Sendable (StreamView, ArgumentList, EvaluationInput) throws(CommandFailure) -> Reply

    private static func inspection(_ arguments: ArgumentList, _ describe: @escaping Describe)
        -> KeyOperation
    {
        KeyOperation(.read) { input throws(CommandFailure) in
            guard let stream = try input.stream() else { throw .noSuchStream }
            return Outcome(try describe(stream, arguments, input))
        }
    }

    private static func stream(
        _ stream: StreamView, _ arguments: ArgumentList, _ input: EvaluationInput
    ) throws(CommandFailure) -> Reply {
        let counters = stream.counters
        var fields: Fields = [
            ("length", .number(stream.count)),
            ("radix-tree-keys", .number(stream.nodeCount)),
            ("radix-tree-nodes", .number(stream.nodeCount + 1)),
            ("last-generated-id", counters.metadata.lastID.reply),
            ("max-deleted-entry-id", counters.metadata.maxDeletedID.reply),
            ("entries-added", .integer(counters.metadata.entriesAdded)),
            ("recorded-first-entry-id", counters.firstID.reply),
        ]
        let all = 0..<stream.count
        guard let count = try fullCount(arguments) else {
            fields += [
                ("groups", .number(stream.groupCount)),
                ("first-entry", stream.entries(in: all.prefix(1)).first?.reply ?? .null),
                ("last-entry", stream.entries(in: all.suffix(1)).last?.reply ?? .null),
            ]
            return .fields(fields)
        }
        try input.checkReply(elements: stream.groupCount)
        let (groups, indices) = (stream.groups(), all.prefix(count))
        try input.checkReply(
            elements: groups.reduce(indices.count) {
                let (pending, consumers) = ($1.pendingCount(), $1.consumerCount)
                return $0 + consumers + min(2 * pending, min(count, pending) * (1 + consumers))
            })
        fields += [
            ("entries", .array(try input.entries(of: stream, in: indices).map(\.reply))),
            ("groups", .array(groups.map { details(of: $0, counters, countMax: count) })),
        ]
        return .fields(fields)
    }

    /// How many items of each list `FULL` shows; nil without that option.
    private static func fullCount(_ arguments: ArgumentList) throws(CommandFailure) -> Int? {
        guard arguments.argumentCount > 3 else { return nil }
        let hasCount = arguments.argumentCount == 6 && arguments.keyword(4) == "count"
        guard arguments.keyword(3) == "full", hasCount || arguments.argumentCount == 4 else {
            throw arguments.subcommandFailure(of: "XINFO")
        }
        let count = hasCount ? Int(try arguments.requiredInteger(5)) : -1
        return count < 0 ? shownCount : count == 0 ? .max : count
    }

    private static func details(
        of group: StreamGroupView, _ counters: StreamCounters, countMax: Int
    ) -> Reply {
        func pending(of consumer: [UInt8]?) -> Fields {
            let entries = group.pending(of: consumer, countMax: countMax).map { entry in
                let owner: [Reply] = consumer == nil ? [.bulk(entry.consumer)] : []
                let delivery: [Reply] = [.number(entry.deliveredMs), .number(entry.deliveryCount)]
                return Reply.array([entry.id.reply] + owner + delivery)
            }
            let count = group.pendingCount(of: consumer)
            return [("pel-count", .number(count)), ("pending", .array(entries))]
        }
        let consumers = group.consumers().map { consumer in
            let own: Fields = [
                ("name", .bulk(consumer.name)), ("seen-time", .number(consumer.seenMs)),
                ("active-time", consumer.activeMs.map { .number($0) } ?? .integer(-1)),
            ]
            return Reply.fields(own + pending(of: consumer.name))
        }
        var fields: Fields = [("name", .bulk(group.state.name))]
        fields += position(of: group.state, counters) + pending(of: nil)
        return .fields(fields + [("consumers", .array(consumers))])
    }

    private static func position(of group: StreamGroup, _ counters: StreamCounters) -> Fields {
        [
            ("last-delivered-id", group.lastDeliveredID.reply),
            ("entries-read", group.entriesRead.map(Reply.integer) ?? .null),
            ("lag", counters.lag(of: group).map(Reply.integer) ?? .null),
        ]
    }

    private static func groups(_ stream: StreamView, _: ArgumentList, _ input: EvaluationInput)
        throws(CommandFailure) -> Reply
    {
        try input.checkReply(elements: stream.groupCount)
        let counters = stream.counters
        return .array(
            stream.groups().map { group in
                let fields: Fields = [
                    ("name", .bulk(group.state.name)), ("consumers", .number(group.consumerCount)),
                    ("pending", .number(group.pendingCount())),
                ]
                return .fields(fields + position(of: group.state, counters))
            })
    }

    private static func consumers(
        _ stream: StreamView, _ arguments: ArgumentList, _ input: EvaluationInput
    ) throws(CommandFailure) -> Reply {
        let group = try stream.group(ofSubcommand: arguments)
        try input.checkReply(elements: group.consumerCount)
        return .array(
            group.consumers().map { consumer in
                .fields([
                    ("name", .bulk(consumer.name)),
                    ("pending", .number(group.pendingCount(of: consumer.name))),
                    ("idle", .integer(input.idleMs(since: consumer.seenMs))),
                    ("inactive", .integer(consumer.activeMs.map(input.idleMs(since:)) ?? -1)),
                ])
            })
    }
}
