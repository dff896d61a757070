/// Commands that list keys. The session runs them.
enum ScanSpecs {
    static let all: [CommandSpec] = [
        CommandSpec(
            "scan", arity: -2, group: .generic, since: "2.8.0",
            flags: [.readonly],
            categories: [.keyspace, .read, .slow],
            tips: ["nondeterministic_output", "request_policy:special"],
            complexity: """
                O(1) for every call. O(N) for a complete iteration, including enough command \
                calls for the cursor to return back to 0. N is the number of elements inside the\
                 collection.
                """,
            summary: "Incrementally iterate the keys space",
            run: .sessionAlone),
        CommandSpec(
            "keys", arity: 2, group: .generic, since: "1.0.0",
            flags: [.readonly],
            categories: [.keyspace, .read, .slow, .dangerous],
            tips: ["request_policy:all_shards", "nondeterministic_output_order"],
            complexity: """
                O(N) with N being the number of keys in the database, under the assumption that \
                the key names in the database and the given pattern have limited length.
                """,
            summary: "Find all keys matching the given pattern",
            run: .sessionAlone),
        CommandSpec(
            "randomkey", arity: 1, group: .generic, since: "1.0.0",
            flags: [.readonly],
            categories: [.keyspace, .read, .slow],
            tips: ["request_policy:all_shards", "nondeterministic_output"],
            complexity: "O(1)",
            summary: "Return a random key from the keyspace",
            run: .sessionAlone),
    ]
}

extension CommandID {
    public static let scan = CommandID(named: "scan")
    public static let keys = CommandID(named: "keys")
    public static let randomKey = CommandID(named: "randomkey")
}
