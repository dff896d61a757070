internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Martlet's own commands: siblings, causal contexts and quorums.
enum DynamoCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "dget", arity: -2, group: .martlet, since: "0.1.0",
            flags: [.readonly, .fast],
            categories: [.read, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(N) where N is the number of siblings",
            summary: "Get all concurrent values of a key and their causal context",
            run: .key(get)),
        CommandSpec(
            "dput", arity: -4, group: .martlet, since: "0.1.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(N) where N is the number of siblings",
            summary: "Set a value that supersedes those in a causal context",
            run: .key(put)),
        CommandSpec(
            "ddel", arity: -3, group: .martlet, since: "0.1.0",
            flags: [.write, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .delete])],
            complexity: "O(N) where N is the number of siblings",
            summary: "Delete the values that are in a causal context",
            run: .key(delete)),
        CommandSpec(
            "dexport", arity: 2, group: .martlet, since: "0.1.0",
            flags: [.readonly],
            categories: [.read, .keyspace, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(N) where N is the size of all siblings",
            summary: "Get a key's record: its values, expiry and causal context",
            run: .key(export)),
        CommandSpec(
            "dimport", arity: 3, group: .martlet, since: "0.1.0",
            flags: [.write, .denyoom],
            categories: [.write, .keyspace, .slow, .dangerous],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(N) where N is the size of all siblings",
            summary: "Replace a key with an exported record, keeping its contexts valid",
            run: .key(importRecord)),
        CommandSpec(
            "fence", arity: -2, group: .martlet, since: "0.2.0", flags: [.readonly, .fast],
            categories: [.read, .keyspace, .fast], keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(1)", summary: "Get the fencing token of a linearizable key",
            run: .key(fence)),
        CommandSpec(
            "consistency", arity: -1, group: .martlet, since: "0.1.0",
            flags: [.noscript, .loading, .stale, .fast],
            categories: [.fast, .connection],
            complexity: "O(1)",
            summary: "Set and show the quorums of the current connection"),
        CommandSpec(
            "dcall", arity: -4, group: .martlet, since: "0.1.0",
            flags: [.write, .noMulti],
            categories: [.read, .write, .slow],
            complexity: "Depends on the command",
            summary: "Run a command with its own quorums, at most once, or after a context",
            run: .wrapper(CallCommand.parse)),
        CommandSpec(
            "ringwatch", arity: 1, group: .martlet, since: "0.1.0",
            flags: [.noscript, .loading, .stale, .fast],
            categories: [.fast],
            complexity: "O(N) where N is the number of members",
            summary: "Receive a push message when CLUSTER SLOTS may have changed"),
        CommandSpec(
            "dglobal", arity: -2, group: .martlet, since: "0.1.0",
            flags: [.readonly],
            categories: [.keyspace, .read, .slow, .dangerous],
            complexity: "Depends on the command",
            summary: "Run SCAN, KEYS, RANDOMKEY or DBSIZE over all slots, also in cluster mode",
            run: .sessionAlone),
        ChangesRequest.spec, ValueListing.spec,
    ]

    private static let writeOptions: [Keyword] = [.w, .pw, .dw, .timeout]

    private static func get(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        var operation = KeyOperation(engine: .dynamoGet, .read, traits: .showsContext)
        operation.consistency = try consistency(arguments, from: 2, allowed: [.r, .pr, .timeout])
        return operation
    }

    private static func put(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let value = arguments.argument(3)
        var operation = KeyOperation(
            engine: .dynamoPut(context: arguments.argument(2), value), .readModifyWrite,
            payloadSize: value.count, traits: .suppliesContext)
        operation.consistency = try consistency(arguments, from: 4, allowed: writeOptions)
        return operation
    }

    private static func delete(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        var operation = KeyOperation(
            engine: .dynamoDelete(context: arguments.argument(2)), .readModifyWrite,
            traits: .suppliesContext)
        operation.consistency = try consistency(arguments, from: 3, allowed: writeOptions)
        return operation
    }

    private static func export(_: ArgumentList) -> KeyOperation {
        KeyOperation(engine: .dynamoExport, .read, traits: [.noAccess, .showsContext])
    }

    /// `FENCE key [IFEQ value]`
    private static func fence(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let options = arguments.arguments(from: 2)
        let isConditional =
            options.count == 2 && String(decoding: options[0], as: UTF8.self).uppercased() == "IFEQ"
        guard options.isEmpty || isConditional else { throw .syntax }
        return KeyOperation(engine: .fencingToken(ifEqual: options.last), .read, traits: .noAccess)
    }

    private static func importRecord(_ arguments: ArgumentList) -> KeyOperation {
        let record = arguments.argument(2)
        return KeyOperation(
            engine: .dynamoImport(record), .readModifyWrite, payloadSize: record.count,
            traits: .showsContext)
    }

    private static func consistency(
        _ arguments: ArgumentList, from first: Int, allowed: [Keyword]
    ) throws(CommandFailure) -> ConsistencyOverride? {
        guard arguments.argumentCount > first else { return nil }
        var consistency = ConsistencyOverride()
        try consistency.read(arguments, from: first, allowed: allowed)
        return consistency
    }
}

extension CommandID {
    public static let consistency = CommandID(named: "consistency")
    public static let dynamoCall = CommandID(named: "dcall")
    public static let ringWatch = CommandID(named: "ringwatch")
    public static let dynamoGlobal = CommandID(named: "dglobal")
}
