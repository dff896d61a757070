internal import MartletObjects
internal import MartletRESP

/// Commands on the entries of a stream.
enum StreamCommands {
    static let type = (group: CommandGroup.stream, category: CommandCategories.stream)

    static let all =
        own + StreamReadCommands.all + StreamGroupCommands.all + PendingEntryCommands.all
        + StreamClaimCommands.all + StreamDeletionCommands.all + StreamInfoCommands.all

    private static let own: [CommandSpec] = [
        CommandSpec(
            "xadd", arity: -5, type: type, since: "5.0.0", flags: [.write, .denyoom, .fast],
            keys: [
                KeySpec(
                    from: 1, last: 0, step: 1, [.readWrite, .update],
                    notes: "UPDATE because it may also trim the stream")
            ],
            tips: ["nondeterministic_output"], complexity: "O(log N), and O(1) per trimmed entry",
            summary: "Append an entry to a stream", run: .key(StreamAddition.parse)),
        CommandSpec(
            "xlen", arity: 2, type: type, since: "5.0.0", flags: [.readonly, .fast],
            keys: [KeySpec(at: 1, .readOnly)], complexity: "O(log N)",
            summary: "Count the entries of a stream", run: .key(length)),
        CommandSpec(
            "xrange", arity: -4, type: type, since: "5.0.0", flags: .readonly,
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N), and O(1) per returned entry",
            summary: "Get the entries in a range of IDs",
            run: .key { arguments throws(CommandFailure) in
                try range(arguments, reversed: false)
            }),
        CommandSpec(
            "xrevrange", arity: -4, type: type, since: "5.0.0", flags: .readonly,
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N), and O(1) per returned entry",
            summary: "Get the entries in a range of IDs, the newest first",
            run: .key { arguments throws(CommandFailure) in try range(arguments, reversed: true) }),
        CommandSpec(
            "xdel", arity: -3, type: type, since: "5.0.0", flags: [.write, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .delete])], complexity: "O(log N) per ID",
            summary: "Remove entries by their IDs", run: .key(delete)),
        CommandSpec(
            "xtrim", arity: -4, type: type, since: "5.0.0", flags: .write,
            keys: [KeySpec(at: 1, [.readWrite, .delete])], tips: ["nondeterministic_output"],
            complexity: "O(log N), and O(1) per trimmed entry",
            summary: "Remove the oldest entries of a stream", run: .key(trim)),
        CommandSpec(
            "xsetid", arity: -3, type: type, since: "5.0.0", flags: [.write, .denyoom, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .update])], complexity: "O(log N)",
            summary: "Set a stream's last ID and counters", run: .key(setID)),
    ]

    private static func length(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            Outcome(.number(try input.stream()?.count ?? 0))
        }
    }

    private static func range(_ arguments: ArgumentList, reversed: Bool) throws(CommandFailure)
        -> KeyOperation
    {
        let first = try arguments.streamBound(reversed ? 3 : 2, isEnd: false)
        let last = try arguments.streamBound(reversed ? 2 : 3, isEnd: true)
        var count = Int.max
        for index in stride(from: 4, to: arguments.argumentCount, by: 2) {
            guard arguments.keyword(index) == "count", index + 1 < arguments.argumentCount else {
                throw .syntax
            }
            count = Int(try arguments.requiredInteger(index + 1))
        }
        return KeyOperation(.read) { [count] input throws(CommandFailure) in
            guard let stream = try input.stream() else { return Outcome(.array([])) }
            guard count > 0 else { return Outcome(.nullArray) }
            let all = stream.indices(from: first, through: last)
            let indices = reversed ? all.suffix(count) : all.prefix(count)
            let replies = try input.entries(of: stream, in: indices).map(\.reply)
            return Outcome(.array(reversed ? replies.reversed() : replies))
        }.streaming { [count] input in
            guard count > 0, let stream = try input.stream() else { return nil }
            let all = stream.indices(from: first, through: last)
            // Entries that were added concurrently can share an ID, and so an index.
            return ReplyElements(
                reversed ? all.suffix(count) : all.prefix(count), isReversed: reversed,
                isCountExact: false, size: { stream.extent(of: $0).bytes },
                reply: {
                    let replies = stream.entries(in: $0).map(\.reply)
                    return .array(reversed ? replies.reversed() : replies)
                })
        }
    }

    private static func delete(_ arguments: ArgumentList) -> KeyOperation {
        KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            guard let stream = try input.stream() else { return Outcome(.integer(0)) }
            let ids = try arguments.distinctStreamIDs(from: 2)
            var removal = try StreamRemoval(from: stream, .keepReferences, count: ids.count)
            for id in ids { removal.remove(id) }
            return Outcome(.number(removal.count), removal.deletion)
        }
    }

    private static func trim(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let trim = try StreamTrim(arguments, isAdd: false)
        return KeyOperation(.readModifyWrite, traits: trim.traits) { input throws(CommandFailure) in
            let stream = try input.stream() ?? .empty
            var metadata = stream.metadata
            var (edits, count) = try trim.edits(of: stream, &metadata)
            // Otherwise it is not rewritten, so that a trim does not undo a concurrent `DEL`.
            if metadata != stream.metadata { edits.set(metadata) }
            return Outcome(.number(count), edits.mutation)
        }.processing { try trim.removedCount(in: $0.stream() ?? .empty) }
    }

    private static func setID(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        @Sendable func tooSmall(_ subject: String, _ bound: String) -> CommandFailure {
            CommandFailure("ERR The \(subject) specified in XSETID is smaller than the \(bound)")
        }
        let id = try arguments.streamID(2)
        var (added, deletedID): (Int64?, StreamID) = (nil, .zero)
        for index in stride(from: 3, to: arguments.argumentCount, by: 2) {
            guard index + 1 < arguments.argumentCount else { throw .syntax }
            switch arguments.keyword(index) {
            case "entriesadded":
                added = try arguments.requiredInteger(index + 1)
                if added ?? 0 < 0 { throw CommandFailure("ERR entries_added must be positive") }
            case "maxdeletedid":
                deletedID = try arguments.streamID(index + 1)
                if id < deletedID { throw tooSmall("ID", "provided max_deleted_entry_id") }
            default: throw .syntax
            }
        }
        return KeyOperation(.readModifyWrite) { [added, deletedID] input throws(CommandFailure) in
            guard let stream = try input.stream() else { throw .noSuchStream }
            guard id >= stream.metadata.maxDeletedID else {
                throw CommandFailure(
                    "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
            }
            if id < stream.lastEntryID ?? .zero { throw tooSmall("ID", "target stream top item") }
            if added ?? .max < stream.count {
                throw tooSmall("entries_added", "target stream length")
            }
            var (metadata, edits) = (stream.metadata, StreamEdits())
            metadata.lastID = id
            metadata.entriesAdded = added ?? metadata.entriesAdded
            if deletedID != .zero { metadata.maxDeletedID = deletedID }
            edits.set(metadata)
            return Outcome(.ok, edits.mutation)
        }
    }
}
