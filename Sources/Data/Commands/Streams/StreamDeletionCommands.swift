internal import MartletObjects
internal import MartletRESP

/// `XDELEX` and `XACKDEL`: deletions that take the consumer groups into account.
enum StreamDeletionCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "xdelex", arity: -5, type: StreamCommands.type, since: "8.2.0", flags: [.write, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .delete])], complexity: "O(log N) per ID and group",
            summary: "Remove entries, with a policy for those that groups refer to",
            run: .key { arguments throws(CommandFailure) in try delete(arguments, group: nil) }),
        CommandSpec(
            "xackdel", arity: -6, type: StreamCommands.type, since: "8.2.0",
            flags: [.write, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .update, .delete])],
            complexity: "O(log N) per ID and group",
            summary: "Acknowledge entries in a group, and remove them",
            run: .key { arguments throws(CommandFailure) in
                try delete(arguments, group: arguments.argument(2))
            }),
    ]

    private static let missing = Reply.integer(-1)
    private static let deleted = Reply.integer(1)
    private static let referenced = Reply.integer(2)

    private static func delete(_ arguments: ArgumentList, group name: [UInt8]?)
        throws(CommandFailure) -> KeyOperation
    {
        let (policy, ids) = try options(arguments, from: name == nil ? 2 : 3)
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            let stream = try input.stream() ?? .empty
            let group = name.flatMap(stream.group(named:))
            try group?.checkPending(count: ids.count)
            var removal = try StreamRemoval(from: stream, policy, count: ids.count)
            var acknowledged: Set<StreamID> = []
            let replies = ids.map { id -> Reply in
                if name != nil {
                    guard let group, group.pendingEntry(id) != nil, acknowledged.insert(id).inserted
                    else { return missing }
                    removal.edits.removePending(id, from: group)
                }
                guard removal.mayRemove(id, acknowledger: name) else { return referenced }
                return removal.remove(id) || name != nil ? deleted : missing
            }
            return Outcome(.array(replies), removal.deletion)
        }
    }

    private static func options(_ arguments: ArgumentList, from first: Int) throws(CommandFailure)
        -> (StreamRemoval.Policy, [StreamID])
    {
        var (policy, ids, index): (StreamRemoval.Policy?, [StreamID], Int) = (nil, [], first)
        while index < arguments.argumentCount {
            let option = arguments.keyword(index)
            index += 1
            if policy == nil, let given = StreamRemoval.Policy(option) {
                policy = given
                continue
            }
            guard option == "ids", ids.isEmpty, index < arguments.argumentCount else {
                throw .syntax
            }
            guard let count = arguments.integer(index), count > 0 else {
                throw CommandFailure("ERR Number of IDs must be a positive integer")
            }
            guard count < arguments.argumentCount - index else {
                throw CommandFailure(
                    "ERR The `numids` parameter must match the number of arguments")
            }
            for place in 1...Int(count) { ids.append(try arguments.streamID(index + place)) }
            index += 1 + ids.count
        }
        return (policy ?? .keepReferences, ids)
    }
}
