internal import MartletObjects
internal import MartletRESP

/// `XGROUP`: creates and removes consumer groups and their consumers.
enum StreamGroupCommands {
    private static let type = StreamCommands.type
    /// What a pending entry counts towards size limits: it has two cells with short names.
    private static let pendingEntrySize = 2 * (Value.elementOverhead + 64)

    static let all: [CommandSpec] = [
        CommandSpec(
            "xgroup", arity: -2, group: .stream, since: "5.0.0", flags: [], categories: .slow,
            complexity: "Depends on the subcommand", summary: "Manage consumer groups",
            subcommands: subcommands)
    ]

    private static let subcommands: [CommandSpec] = [
        CommandSpec(
            "xgroup|create", arity: -5, type: type, since: "5.0.0", flags: [.write, .denyoom],
            keys: [KeySpec(at: 2, [.readWrite, .insert])], complexity: "O(log N)",
            summary: "Create a consumer group", run: .key(create)),
        CommandSpec(
            "xgroup|setid", arity: -5, type: type, since: "5.0.0", flags: .write,
            keys: [KeySpec(at: 2, [.readWrite, .update])], complexity: "O(log N)",
            summary: "Set the last delivered ID of a consumer group", run: .key(setID)),
        CommandSpec(
            "xgroup|destroy", arity: 4, type: type, since: "5.0.0", flags: .write,
            keys: [KeySpec(at: 2, [.readWrite, .delete])],
            complexity: "O(log N), and O(1) per consumer and pending entry",
            summary: "Remove a consumer group", run: .key(destroy)),
        CommandSpec(
            "xgroup|createconsumer", arity: 5, type: type, since: "6.2.0",
            flags: [.write, .denyoom], keys: [KeySpec(at: 2, [.readWrite, .insert])],
            complexity: "O(log N)", summary: "Add a consumer to a group", run: .key(addConsumer)),
        CommandSpec(
            "xgroup|delconsumer", arity: 5, type: type, since: "5.0.0", flags: .write,
            keys: [KeySpec(at: 2, [.readWrite, .delete])], complexity: "O(log N) per pending entry",
            summary: "Remove a consumer and its pending entries", run: .key(removeConsumer)),
        CommandSpec(
            "xgroup|help", arity: 2, group: .stream, since: "5.0.0", flags: [.loading, .stale],
            categories: [.stream, .slow], complexity: "O(1)", summary: "List the subcommands",
            run: .help("XGROUP", help)),
    ]

    private static let help = """
        CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]
            Create a group that reads after the ID. MKSTREAM also creates a missing stream.
        SETID <key> <group> <id|$> [ENTRIESREAD <count>]
            Set the group's last delivered ID.
        DESTROY <key> <group>
            Remove the group, its consumers and its pending entries.
        CREATECONSUMER <key> <group> <consumer>
            Add a consumer to the group.
        DELCONSUMER <key> <group> <consumer>
            Remove a consumer and its pending entries.
        """

    private struct Options {
        var createsStream = false
        var entriesRead: Int64?

        init(_ arguments: ArgumentList, isCreate: Bool) throws(CommandFailure) {
            var index = 5
            while index < arguments.argumentCount {
                switch arguments.keyword(index) {
                case "mkstream" where isCreate: createsStream = true
                case "entriesread" where index + 1 < arguments.argumentCount:
                    index += 1
                    let count = try arguments.requiredInteger(index)
                    guard count >= -1 else {
                        throw CommandFailure("ERR value for ENTRIESREAD must be positive or -1")
                    }
                    entriesRead = count < 0 ? nil : count
                default: throw arguments.subcommandFailure(of: "XGROUP")
                }
                index += 1
            }
            guard index <= (isCreate ? 8 : 7) else {
                throw arguments.subcommandFailure(of: "XGROUP")
            }
        }
    }

    private static func stream(_ input: EvaluationInput) throws(CommandFailure) -> StreamView {
        guard let stream = try input.stream() else {
            throw CommandFailure(
                "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may "
                    + "want to use the MKSTREAM option to create an empty stream automatically.")
        }
        return stream
    }

    private static func create(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let (options, name) = (try Options(arguments, isCreate: true), arguments.argument(3))
        return KeyOperation(.readModifyWrite, payloadSize: name.count) {
            input throws(CommandFailure) in
            let stream = options.createsStream && !input.exists ? .empty : try stream(input)
            let id =
                arguments.keyword(4) == "$" ? stream.metadata.lastID : try arguments.streamID(4)
            guard stream.group(named: name) == nil else {
                throw CommandFailure("BUSYGROUP Consumer Group name already exists")
            }
            var edits = StreamEdits()
            edits.set(stream.metadata)
            edits.create(
                StreamGroup(name: name, lastDeliveredID: id, entriesRead: options.entriesRead))
            return Outcome(.ok, edits.mutation)
        }
    }

    private static func setID(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let options = try Options(arguments, isCreate: false)
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            let stream = try stream(input)
            var (group, edits) = (try stream.group(ofSubcommand: arguments).state, StreamEdits())
            let isEnd = arguments.keyword(4) == "$"
            group.lastDeliveredID = isEnd ? stream.metadata.lastID : try arguments.streamPosition(4)
            group.entriesRead = options.entriesRead
            edits.set(group)
            return Outcome(.ok, edits.mutation)
        }
    }

    private static func destroy(_ arguments: ArgumentList) -> KeyOperation {
        KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            let name = arguments.argument(3)
            guard try stream(input).group(named: name) != nil else { return Outcome(.integer(0)) }
            var edits = StreamEdits()
            edits.removeGroup(name)
            return Outcome(.integer(1), edits.mutation)
        }.processing { try 2 * stream($0).group(ofSubcommand: arguments).pendingCount() }
    }

    private static func addConsumer(_ arguments: ArgumentList) -> KeyOperation {
        let name = arguments.argument(4)
        return KeyOperation(.readModifyWrite, payloadSize: name.count) {
            input throws(CommandFailure) in
            let group = try stream(input).group(ofSubcommand: arguments)
            guard !group.hasConsumer(name) else { return Outcome(.integer(0)) }
            var edits = StreamEdits()
            input.note(consumer: name, of: group, isActive: false, in: &edits)
            return Outcome(.integer(1), edits.mutation)
        }
    }

    private static func removeConsumer(_ arguments: ArgumentList) -> KeyOperation {
        KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            let group = try stream(input).group(ofSubcommand: arguments)
            guard group.hasConsumer(arguments.argument(4)) else { return Outcome(.integer(0)) }
            // Among those of other consumers, its entries are removed one by one.
            let (own, countMax) = (
                group.pendingCount(of: arguments.argument(4)),
                input.removalSizeMax / pendingEntrySize
            )
            guard own <= countMax || own >= group.pendingCount() else {
                throw CommandFailure(
                    "ERR the consumer has more than \(countMax) pending entries: acknowledge or "
                        + "claim some first")
            }
            var edits = StreamEdits()
            let count = edits.removeConsumer(arguments.argument(4), from: group)
            return Outcome(.number(count), edits.mutation)
        }.processing { input in
            let group = try stream(input).group(ofSubcommand: arguments)
            return 2 * group.pendingCount(of: arguments.argument(4))
        }
    }
}
