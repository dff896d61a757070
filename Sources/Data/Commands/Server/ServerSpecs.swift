internal import MartletRESP

/// What concerns the whole server. Names, arities, flags and texts are Redis'.
enum ServerSpecs {
    static let all: [CommandSpec] = [
        CommandSpec(
            "info", arity: -1, group: .server, since: "1.0.0",
            flags: [.loading, .stale],
            categories: [.slow, .dangerous],
            tips: [
                "nondeterministic_output", "request_policy:all_shards", "response_policy:special",
            ],
            complexity: "O(1)",
            summary: "Get information and statistics about the server",
            run: .sessionAlone),
        CommandSpec(
            "command", arity: -1, group: .server, since: "2.8.13",
            flags: [.loading, .stale],
            categories: [.slow, .connection],
            tips: ["nondeterministic_output_order"],
            complexity: "O(N) where N is the total number of Redis commands",
            summary: "Get array of Redis command details",
            subcommands: [
                CommandSpec(
                    "command|count", arity: 2, group: .server, since: "2.8.13",
                    flags: [.loading, .stale],
                    categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: "Get total number of Redis commands",
                    run: .reply { _ in .integer(Int64(CommandTable.all.count)) }),
                CommandSpec(
                    "command|docs", arity: -2, group: .server, since: "7.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow, .connection],
                    tips: ["nondeterministic_output_order"],
                    complexity: "O(N) where N is the number of commands to look up",
                    summary: "Get array of specific Redis command documentation",
                    run: .reply(CommandTable.docsReply)),
                CommandSpec(
                    "command|info", arity: -2, group: .server, since: "2.8.13",
                    flags: [.loading, .stale],
                    categories: [.slow, .connection],
                    tips: ["nondeterministic_output_order"],
                    complexity: "O(N) where N is the number of commands to look up",
                    summary: """
                        Get array of specific Redis command details, or all when no argument is \
                        given.
                        """,
                    run: .reply(CommandTable.infoReply)),
                CommandSpec(
                    "command|getkeys", arity: -3, group: .server, since: "2.8.13",
                    flags: [.loading, .stale],
                    categories: [.slow, .connection],
                    complexity: "O(N) where N is the number of arguments to the command",
                    summary: "Extract keys given a full Redis command",
                    run: .reply { CommandTable.keysReply($0, withAccess: false) }),
                CommandSpec(
                    "command|getkeysandflags", arity: -3, group: .server,
                    since: "7.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow, .connection],
                    complexity: "O(N) where N is the number of arguments to the command",
                    summary: "Extract keys and access flags given a full Redis command",
                    run: .reply { CommandTable.keysReply($0, withAccess: true) }),
                CommandSpec(
                    "command|list", arity: -2, group: .server, since: "7.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow, .connection],
                    tips: ["nondeterministic_output_order"],
                    complexity: "O(N) where N is the total number of Redis commands",
                    summary: "Get an array of Redis command names",
                    run: .reply(CommandTable.listReply)),
                CommandSpec(
                    "command|help", arity: 2, group: .server, since: "5.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("COMMAND", commandHelp)),
            ],
            run: .reply(CommandTable.infoReply)),
        CommandSpec(
            "config", arity: -2, group: .server, since: "2.0.0",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for server configuration commands",
            subcommands: [
                CommandSpec(
                    "config|get", arity: -3, group: .server, since: "2.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(N) when N is the number of configuration parameters provided",
                    summary: "Get the values of configuration parameters"),
                CommandSpec(
                    "config|set", arity: -4, group: .server, since: "2.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    tips: ["request_policy:all_nodes", "response_policy:all_succeeded"],
                    complexity: "O(N) when N is the number of configuration parameters provided",
                    summary: "Set configuration parameters to the given values"),
                CommandSpec(
                    "config|resetstat", arity: 2, group: .server, since: "2.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(1)",
                    summary: "Reset the stats returned by INFO"),
                CommandSpec(
                    "config|rewrite", arity: 2, group: .server, since: "2.8.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(1)",
                    summary: "Rewrite the configuration file with the in memory configuration"),
                CommandSpec(
                    "config|help", arity: 2, group: .server, since: "5.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("CONFIG", configHelp)),
            ]),
        CommandSpec(
            "dbsize", arity: 1, group: .server, since: "1.0.0",
            flags: [.readonly, .fast],
            categories: [.keyspace, .read, .fast],
            tips: ["request_policy:all_shards", "response_policy:agg_sum"],
            complexity: "O(1)",
            summary: "Return the number of keys in the selected database",
            run: .sessionAlone),
        CommandSpec(
            "time", arity: 1, group: .server, since: "2.6.0",
            flags: [.loading, .stale, .fast],
            categories: [.fast],
            tips: ["nondeterministic_output"],
            complexity: "O(1)",
            summary: "Return the current server time"),
        CommandSpec(
            "slowlog", arity: -2, group: .server, since: "2.2.12",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for slow log commands",
            subcommands: [
                CommandSpec(
                    "slowlog|get", arity: -2, group: .server, since: "2.2.12",
                    flags: [.admin, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    tips: ["request_policy:all_nodes", "nondeterministic_output"],
                    complexity: "O(N) where N is the number of entries returned",
                    summary: "Get the slow log's entries"),
                CommandSpec(
                    "slowlog|len", arity: 2, group: .server, since: "2.2.12",
                    flags: [.admin, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    tips: [
                        "request_policy:all_nodes", "response_policy:agg_sum",
                        "nondeterministic_output",
                    ],
                    complexity: "O(1)",
                    summary: "Get the slow log's length"),
                CommandSpec(
                    "slowlog|reset", arity: 2, group: .server, since: "2.2.12",
                    flags: [.admin, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    tips: ["request_policy:all_nodes", "response_policy:all_succeeded"],
                    complexity: "O(N) where N is the number of entries in the slowlog",
                    summary: "Clear all entries from the slow log"),
                CommandSpec(
                    "slowlog|help", arity: 2, group: .server, since: "6.2.0",
                    flags: [.loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("SLOWLOG", slowlogHelp)),
            ]),
        CommandSpec(
            "latency", arity: -2, group: .server, since: "2.8.13",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for latency diagnostics commands",
            subcommands: [
                CommandSpec(
                    "latency|latest", arity: 2, group: .server, since: "2.8.13",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    tips: [
                        "nondeterministic_output", "request_policy:all_nodes",
                        "response_policy:special",
                    ],
                    complexity: "O(1)",
                    summary: "Return the latest latency samples for all events."),
                CommandSpec(
                    "latency|history", arity: 3, group: .server, since: "2.8.13",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    tips: [
                        "nondeterministic_output", "request_policy:all_nodes",
                        "response_policy:special",
                    ],
                    complexity: "O(1)",
                    summary: "Return timestamp-latency samples for the event."),
                CommandSpec(
                    "latency|reset", arity: -2, group: .server, since: "2.8.13",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    tips: ["request_policy:all_nodes", "response_policy:all_succeeded"],
                    complexity: "O(1)",
                    summary: "Reset latency data for one or more events."),
                CommandSpec(
                    "latency|doctor", arity: 2, group: .server, since: "2.8.13",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    tips: [
                        "nondeterministic_output", "request_policy:all_nodes",
                        "response_policy:special",
                    ],
                    complexity: "O(1)",
                    summary: "Return a human readable latency analysis report."),
                CommandSpec(
                    "latency|graph", arity: 3, group: .server, since: "2.8.13",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    tips: [
                        "nondeterministic_output", "request_policy:all_nodes",
                        "response_policy:special",
                    ],
                    complexity: "O(1)",
                    summary: "Return a latency graph for the event."),
                CommandSpec(
                    "latency|histogram", arity: -2, group: .server,
                    since: "7.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    tips: [
                        "nondeterministic_output", "request_policy:all_nodes",
                        "response_policy:special",
                    ],
                    complexity: """
                        O(N) where N is the number of commands with latency information being \
                        retrieved.
                        """,
                    summary: """
                        Return the cumulative distribution of latencies of a subset of commands \
                        or all.
                        """),
                CommandSpec(
                    "latency|help", arity: 2, group: .server, since: "2.8.13",
                    flags: [.loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands.",
                    run: .help("LATENCY", latencyHelp)),
            ]),
        CommandSpec(
            "shutdown", arity: -1, group: .server, since: "1.0.0",
            flags: [.admin, .noscript, .loading, .stale, .noMulti, .allowBusy],
            categories: [.admin, .slow, .dangerous],
            complexity: """
                O(N) when saving, where N is the total number of keys in all databases when \
                saving data, otherwise O(1)
                """,
            summary: "Synchronously save the dataset to disk and then shut down the server",
            run: .sessionAlone),
        CommandSpec(
            "flushall", arity: -1, group: .server, since: "1.0.0",
            flags: [.write],
            categories: [.keyspace, .write, .slow, .dangerous],
            tips: ["request_policy:all_shards", "response_policy:all_succeeded"],
            complexity: "O(N) where N is the total number of keys in all databases",
            summary: "Remove all keys from all databases",
            run: .sessionAlone),
        CommandSpec(
            "flushdb", arity: -1, group: .server, since: "1.0.0",
            flags: [.write],
            categories: [.keyspace, .write, .slow, .dangerous],
            tips: ["request_policy:all_shards", "response_policy:all_succeeded"],
            complexity: "O(N) where N is the number of keys in the selected database",
            summary: "Remove all keys from the current database",
            run: .sessionAlone),
    ]
}

private let commandHelp =
    """
    (no subcommand)
        Return details about all Redis commands.
    COUNT
        Return the total number of commands in this Redis server.
    LIST
        Return a list of all commands in this Redis server.
    INFO [<command-name> ...]
        Return details about multiple Redis commands.
        If no command names are given, documentation details for all
        commands are returned.
    DOCS [<command-name> ...]
        Return documentation details about multiple Redis commands.
        If no command names are given, documentation details for all
        commands are returned.
    GETKEYS <full-command>
        Return the keys from a full Redis command.
    GETKEYSANDFLAGS <full-command>
        Return the keys and the access flags from a full Redis command.
    """

private let configHelp =
    """
    GET <pattern>
        Return parameters matching the glob-like <pattern> and their values.
    SET <directive> <value>
        Set the configuration <directive> to <value>.
    RESETSTAT
        Reset statistics reported by the INFO command.
    REWRITE
        Rewrite the configuration file.
    """

private let slowlogHelp =
    """
    GET [<count>]
        Return top <count> entries from the slowlog (default: 10, -1 mean all).
        Entries are made of:
        id, timestamp, time in microseconds, arguments array, client IP and port,
        client name
    LEN
        Return the length of the slowlog.
    RESET
        Reset the slowlog.
    """

private let latencyHelp =
    """
    DOCTOR
        Return a human readable latency analysis report.
    GRAPH <event>
        Return an ASCII latency graph for the <event> class.
    HISTORY <event>
        Return time-latency samples for the <event> class.
    LATEST
        Return the latest latency samples for all events.
    RESET [<event> ...]
        Reset latency data of one or more <event> classes.
        (default: reset all data for all event classes)
    HISTOGRAM [COMMAND ...]
        Return a cumulative distribution of latencies in the format of a histogram for \
    the specified command names.
        If no commands are specified then all histograms are replied.
    """

extension CommandID {
    public static let info = CommandID(named: "info")
    public static let command = CommandID(named: "command")
    public static let commandGetKeys = CommandID(named: "command|getkeys")
    public static let commandGetKeysAndFlags = CommandID(named: "command|getkeysandflags")
    public static let configGet = CommandID(named: "config|get")
    public static let configSet = CommandID(named: "config|set")
    public static let configResetStat = CommandID(named: "config|resetstat")
    public static let configRewrite = CommandID(named: "config|rewrite")
    public static let configHelp = CommandID(named: "config|help")
    public static let dbSize = CommandID(named: "dbsize")
    public static let time = CommandID(named: "time")
    public static let slowlog = CommandID(named: "slowlog")
    public static let slowlogGet = CommandID(named: "slowlog|get")
    public static let slowlogLen = CommandID(named: "slowlog|len")
    public static let slowlogReset = CommandID(named: "slowlog|reset")
    public static let latencyLatest = CommandID(named: "latency|latest")
    public static let latencyHistory = CommandID(named: "latency|history")
    public static let latencyReset = CommandID(named: "latency|reset")
    public static let latencyDoctor = CommandID(named: "latency|doctor")
    public static let latencyGraph = CommandID(named: "latency|graph")
    public static let latencyHistogram = CommandID(named: "latency|histogram")
    public static let shutdown = CommandID(named: "shutdown")
    public static let flushAll = CommandID(named: "flushall")
    public static let flushDB = CommandID(named: "flushdb")
}
