/// What Redis does not have: siblings and quorums, and what nodes say among themselves.
enum MartletSpecs {
    static let all: [CommandSpec] = [
        CommandSpec(
            .dynamoGet, "dget", arity: -2, group: .martlet, since: "0.1.0",
            flags: [.readonly, .fast],
            categories: [.read, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(N) where N is the number of siblings",
            summary: "Get all concurrent values of a key and their causal context"),
        CommandSpec(
            .dynamoPut, "dput", arity: -4, group: .martlet, since: "0.1.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(N) where N is the number of siblings",
            summary: "Set a value that supersedes those in a causal context"),
        CommandSpec(
            .dynamoDelete, "ddel", arity: -3, group: .martlet, since: "0.1.0",
            flags: [.write, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .delete])],
            complexity: "O(N) where N is the number of siblings",
            summary: "Delete the values that are in a causal context"),
        CommandSpec(
            .dynamoExport, "dexport", arity: 2, group: .martlet, since: "0.1.0",
            flags: [.readonly],
            categories: [.read, .keyspace, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(N) where N is the size of all siblings",
            summary: "Get a key's record: its values, its deadline and its causal context"),
        CommandSpec(
            .dynamoImport, "dimport", arity: 3, group: .martlet, since: "0.1.0",
            flags: [.write, .denyoom],
            categories: [.write, .keyspace, .slow, .dangerous],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(N) where N is the size of all siblings",
            summary: "Replace a key by an exported record, so that its contexts stay good"),
        CommandSpec(
            .consistency, "consistency", arity: -1, group: .martlet, since: "0.1.0",
            flags: [.noscript, .loading, .stale, .fast],
            categories: [.fast, .connection],
            complexity: "O(1)",
            summary: "Set and show the quorums of the current connection"),
        CommandSpec(
            .dynamoCall, "dcall", arity: -4, group: .martlet, since: "0.1.0",
            flags: [.write, .noMulti],
            categories: [.read, .write, .slow],
            complexity: "That of the command",
            summary: "Run a command under quorums of its own, at most once, or after a context"),
        CommandSpec(
            .ringWatch, "ringwatch", arity: 1, group: .martlet, since: "0.1.0",
            flags: [.noscript, .loading, .stale, .fast],
            categories: [.fast],
            complexity: "O(N) where N is the number of members",
            summary: "Be told by a push message when CLUSTER SLOTS may have changed"),
        CommandSpec(
            .dynamoGlobal, "dglobal", arity: -2, group: .martlet, since: "0.1.0",
            flags: [.readonly],
            categories: [.keyspace, .read, .slow, .dangerous],
            complexity: "That of the command",
            summary: "Run SCAN, KEYS, RANDOMKEY or DBSIZE over all slots, also in cluster mode"),
    ]

    /// Sent by nodes only, never listed: the steps of plans that no client command stands for.
    static let betweenNodes: [CommandSpec] = [
        CommandSpec(
            .readEntry, "martlet.read", arity: 2, group: .martlet, since: "0.1.0",
            flags: [.readonly, .fast], categories: [.read],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            summary: "Get a key's value and its deadline"),
        CommandSpec(
            .deleteUnchanged, "martlet.del", arity: 4, group: .martlet, since: "0.1.0",
            flags: [.write, .fast], categories: [.write],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .delete])],
            summary: "Delete a key if its value and deadline still are those given"),
        CommandSpec(
            .version, "martlet.version", arity: 2, group: .martlet, since: "0.1.0",
            flags: [.readonly, .fast], categories: [.read],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            summary: "Get what changes whenever a key is written to"),
        CommandSpec(
            .transact, "martlet.exec", arity: -3, group: .martlet, since: "0.1.0",
            flags: [.write], categories: [.write],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            summary: "Carry out commands on keys of one slot with none of others between them"),
    ]
}
