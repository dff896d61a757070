internal import MartletObjects
internal import MartletRESP

/// What tools ask of every Redis, whether they use it or not. Names, arities, flags and texts are
/// Redis'.
enum ToolSpecs {
    static let all: [CommandSpec] = [
        CommandSpec(
            "memory", arity: -2, group: .server, since: "4.0.0",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for memory diagnostics commands",
            subcommands: [
                CommandSpec(
                    "memory|usage", arity: -3, group: .server, since: "4.0.0",
                    flags: [.readonly],
                    categories: [.read, .slow],
                    keys: [KeySpec(from: 2, last: 0, step: 1, [.readOnly])],
                    complexity: "O(N) where N is the number of samples.",
                    summary: "Estimate the memory usage of a key",
                    run: .key(memoryUsage)),
                CommandSpec(
                    "memory|stats", arity: 2, group: .server, since: "4.0.0",
                    flags: [],
                    categories: [.slow],
                    tips: [
                        "nondeterministic_output", "request_policy:all_shards",
                        "response_policy:special",
                    ],
                    complexity: "O(1)",
                    summary: "Show memory usage details"),
                CommandSpec(
                    "memory|doctor", arity: 2, group: .server, since: "4.0.0",
                    flags: [],
                    categories: [.slow],
                    tips: [
                        "nondeterministic_output", "request_policy:all_shards",
                        "response_policy:special",
                    ],
                    complexity: "O(1)",
                    summary: "Outputs memory problems report"),
                CommandSpec(
                    "memory|purge", arity: 2, group: .server, since: "4.0.0",
                    flags: [],
                    categories: [.slow],
                    tips: ["request_policy:all_shards", "response_policy:all_succeeded"],
                    complexity: "Depends on how much memory is allocated, could be slow",
                    summary: "Ask the allocator to release memory"),
                CommandSpec(
                    "memory|help", arity: 2, group: .server, since: "4.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("MEMORY", memoryHelp)),
            ]),
        CommandSpec(
            "module", arity: -2, group: .server, since: "4.0.0",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for module commands",
            subcommands: [
                CommandSpec(
                    "module|list", arity: 2, group: .server, since: "4.0.0",
                    flags: [.admin, .noscript],
                    categories: [.admin, .slow, .dangerous],
                    tips: ["nondeterministic_output_order"],
                    complexity: "O(N) where N is the number of loaded modules.",
                    summary: "List all modules loaded by the server"),
                CommandSpec(
                    "module|help", arity: 2, group: .server, since: "5.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("MODULE", moduleHelp)),
            ]),
        CommandSpec(
            "role", arity: 1, group: .server, since: "2.8.12",
            flags: [.noscript, .loading, .stale, .fast],
            categories: [.admin, .fast, .dangerous],
            complexity: "O(1)",
            summary: "Return the role of the instance in the context of replication"),
        CommandSpec(
            "wait", arity: 3, group: .generic, since: "3.0.0", flags: [],
            categories: [.slow, .connection],
            tips: ["request_policy:all_shards", "response_policy:agg_min"],
            complexity: "O(1)",
            summary: """
                Wait for the synchronous replication of all the write commands sent in \
                the context of the current connection
                """,
            run: .sessionAlone),
        CommandSpec(
            "waitaof", arity: 4, group: .generic, since: "7.2.0", flags: [],
            categories: [.slow, .connection],
            tips: ["request_policy:all_shards", "response_policy:agg_min"],
            complexity: "O(1)", summary: "Make the connection's writes durable on their replicas",
            run: .sessionAlone),
        CommandSpec(
            "save", arity: 1, group: .server, since: "1.0.0", flags: [.admin, .noscript, .noMulti],
            categories: [.admin, .slow, .dangerous],
            complexity: "O(1)", summary: "Make this node's writes durable", run: .sessionAlone),
        CommandSpec(
            "bgsave", arity: -1, group: .server, since: "1.0.0", flags: [.admin, .noscript],
            categories: [.admin, .slow, .dangerous],
            complexity: "O(1)", summary: "Make this node's writes durable", run: .sessionAlone),
        CommandSpec(
            "sentinel", arity: -2, group: .server, since: "2.8.4",
            flags: [.noscript, .loading, .stale],
            categories: [.slow, .connection], tips: ["nondeterministic_output"],
            complexity: "O(1) per node", summary: "Direct a Sentinel client to a node"),
        CommandSpec(
            "lastsave", arity: 1, group: .server, since: "1.0.0",
            flags: [.loading, .stale, .fast],
            categories: [.admin, .fast, .dangerous],
            tips: ["nondeterministic_output"],
            complexity: "O(1)",
            summary: "Get the UNIX time stamp of the last successful save to disk"),
    ]

    /// `SAMPLES` is accepted and ignored: the size is known without sampling.
    private static func memoryUsage(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        if arguments.argumentCount > 3 {
            guard arguments.argumentCount == 5, arguments.keyword(3) == "samples",
                try arguments.requiredInteger(4) >= 0
            else { throw .syntax }
        }
        return ObjectCommands.inspection { input in
            Outcome(.integer(Int64(input.size + KeyFacts.overhead)))
        }
    }
}

private let memoryHelp =
    """
    DOCTOR
        Return memory problems reports.
    PURGE
        Attempt to purge dirty pages for reclamation by the allocator.
    STATS
        Return information about the memory usage of the server.
    USAGE <key> [SAMPLES <count>]
        Return memory in bytes used by <key> and its value. Nested values are
        sampled up to <count> times (default: 5, 0 means sample all).
    """

private let moduleHelp =
    """
    LIST
        Return a list of loaded modules.
    """

extension CommandID {
    public static let memory = CommandID(named: "memory")
    public static let memoryStats = CommandID(named: "memory|stats")
    public static let memoryDoctor = CommandID(named: "memory|doctor")
    public static let memoryPurge = CommandID(named: "memory|purge")
    public static let moduleList = CommandID(named: "module|list")
    public static let role = CommandID(named: "role")
    public static let wait = CommandID(named: "wait")
    public static let waitAOF = CommandID(named: "waitaof")
    public static let save = CommandID(named: "save")
    public static let backgroundSave = CommandID(named: "bgsave")
    public static let sentinel = CommandID(named: "sentinel")
    public static let lastSave = CommandID(named: "lastsave")
}
