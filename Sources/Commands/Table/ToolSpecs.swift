/// What tools ask of every Redis, whether they use it or not. Names, arities, flags and texts are
/// Redis'.
enum ToolSpecs {
    static let all: [CommandSpec] = [
        CommandSpec(
            .memory, "memory", arity: -2, group: .server, since: "4.0.0",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for memory diagnostics commands",
            subcommands: [
                CommandSpec(
                    .memoryUsage, "memory|usage", arity: -3, group: .server, since: "4.0.0",
                    flags: [.readonly],
                    categories: [.read, .slow],
                    keys: [KeySpec(from: 2, last: 0, step: 1, [.readOnly])],
                    complexity: "O(N) where N is the number of samples.",
                    summary: "Estimate the memory usage of a key"),
                CommandSpec(
                    .memoryStats, "memory|stats", arity: 2, group: .server, since: "4.0.0",
                    flags: [],
                    categories: [.slow],
                    tips: [
                        "nondeterministic_output", "request_policy:all_shards",
                        "response_policy:special",
                    ],
                    complexity: "O(1)",
                    summary: "Show memory usage details"),
                CommandSpec(
                    .memoryDoctor, "memory|doctor", arity: 2, group: .server, since: "4.0.0",
                    flags: [],
                    categories: [.slow],
                    tips: [
                        "nondeterministic_output", "request_policy:all_shards",
                        "response_policy:special",
                    ],
                    complexity: "O(1)",
                    summary: "Outputs memory problems report"),
                CommandSpec(
                    .memoryPurge, "memory|purge", arity: 2, group: .server, since: "4.0.0",
                    flags: [],
                    categories: [.slow],
                    tips: ["request_policy:all_shards", "response_policy:all_succeeded"],
                    complexity: "Depends on how much memory is allocated, could be slow",
                    summary: "Ask the allocator to release memory"),
                CommandSpec(
                    .memoryHelp, "memory|help", arity: 2, group: .server, since: "4.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands"),
            ]),
        CommandSpec(
            .module, "module", arity: -2, group: .server, since: "4.0.0",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for module commands",
            subcommands: [
                CommandSpec(
                    .moduleList, "module|list", arity: 2, group: .server, since: "4.0.0",
                    flags: [.admin, .noscript],
                    categories: [.admin, .slow, .dangerous],
                    tips: ["nondeterministic_output_order"],
                    complexity: "O(N) where N is the number of loaded modules.",
                    summary: "List all modules loaded by the server"),
                CommandSpec(
                    .moduleHelp, "module|help", arity: 2, group: .server, since: "5.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands"),
            ]),
        CommandSpec(
            .role, "role", arity: 1, group: .server, since: "2.8.12",
            flags: [.noscript, .loading, .stale, .fast],
            categories: [.admin, .fast, .dangerous],
            complexity: "O(1)",
            summary: "Return the role of the instance in the context of replication"),
        CommandSpec(
            .wait, "wait", arity: 3, group: .generic, since: "3.0.0",
            flags: [.noscript],
            categories: [.slow, .connection],
            tips: ["request_policy:all_shards", "response_policy:agg_min"],
            complexity: "O(1)",
            summary: """
                Wait for the synchronous replication of all the write commands sent in \
                the context of the current connection
                """),
        CommandSpec(
            .lastSave, "lastsave", arity: 1, group: .server, since: "1.0.0",
            flags: [.loading, .stale, .fast],
            categories: [.admin, .fast, .dangerous],
            tips: ["nondeterministic_output"],
            complexity: "O(1)",
            summary: "Get the UNIX time stamp of the last successful save to disk"),
        CommandSpec(
            .function, "function", arity: -2, group: .scripting, since: "7.0.0",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for function commands",
            subcommands: [
                CommandSpec(
                    .functionFlush, "function|flush", arity: -2, group: .scripting, since: "7.0.0",
                    flags: [.write, .noscript],
                    categories: [.write, .slow, .scripting],
                    tips: ["request_policy:all_shards", "response_policy:all_succeeded"],
                    complexity: "O(N) where N is the number of functions deleted",
                    summary: "Deleting all functions"),
                CommandSpec(
                    .functionList, "function|list", arity: -2, group: .scripting, since: "7.0.0",
                    flags: [.noscript],
                    categories: [.slow, .scripting],
                    tips: ["nondeterministic_output_order"],
                    complexity: "O(N) where N is the number of functions",
                    summary: "List information about all the functions"),
                CommandSpec(
                    .functionHelp, "function|help", arity: 2, group: .scripting, since: "7.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow, .scripting],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands"),
            ]),
        CommandSpec(
            .pubsub, "pubsub", arity: -2, group: .pubsub, since: "2.8.0",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for Pub/Sub commands",
            subcommands: [
                CommandSpec(
                    .pubsubChannels, "pubsub|channels", arity: -2, group: .pubsub, since: "2.8.0",
                    flags: [.pubsub, .loading, .stale],
                    categories: [.pubsub, .slow],
                    complexity: """
                        O(N) where N is the number of active channels, and assuming constant time \
                        pattern matching (relatively short channels and patterns)
                        """,
                    summary: "List active channels"),
                CommandSpec(
                    .pubsubNumSub, "pubsub|numsub", arity: -2, group: .pubsub, since: "2.8.0",
                    flags: [.pubsub, .loading, .stale],
                    categories: [.pubsub, .slow],
                    complexity: """
                        O(N) for the NUMSUB subcommand, where N is the number of requested channels
                        """,
                    summary: "Get the count of subscribers for channels"),
                CommandSpec(
                    .pubsubNumPat, "pubsub|numpat", arity: 2, group: .pubsub, since: "2.8.0",
                    flags: [.pubsub, .loading, .stale],
                    categories: [.pubsub, .slow],
                    complexity: "O(1)",
                    summary: "Get the count of unique patterns pattern subscriptions"),
                CommandSpec(
                    .pubsubHelp, "pubsub|help", arity: 2, group: .pubsub, since: "6.2.0",
                    flags: [.loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands"),
            ]),
    ]
}
