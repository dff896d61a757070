internal import MartletEssentials
internal import MartletRESP

/// `DKEYS`: cluster-wide jobs and hot keys. The server's sessions run them.
enum JobSpecs {
    static let all: [CommandSpec] = [
        CommandSpec(
            "dkeys", arity: -2, group: .martlet, since: "0.2.0", flags: [], categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for commands on all keys of the cluster",
            subcommands: [
                job("aggregate", -2, [.read], "Count, measure, rank and group the matching keys"),
                job(
                    "mapreduce", -4, [.read, .scripting],
                    "Run a Lua map function on the matching keys, and reduce its results"),
                job("delete", -3, [.write], "Delete the keys that match a pattern"),
                job("expire", -4, [.write], "Set a TTL on the keys that match a pattern"),
                control("jobs", 2, "List the cluster's running and recent jobs"),
                control("status", 3, "Show a job's progress, and its result"),
                control("cancel", 3, "Cancel a job"),
                control("hot", -2, "List the cluster's most read and most written keys"),
                CommandSpec(
                    "dkeys|help", arity: 2, group: .martlet, since: "0.2.0",
                    flags: [.loading, .stale], categories: [.slow], complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("DKEYS", help)),
            ]),
        CommandSpec(
            "martlet.facts", arity: 2, group: .martlet, since: "0.2.0", flags: [.readonly],
            categories: [.read], keys: [KeySpec(at: 1, [.readOnly])],
            summary: "Get what a job measures of a key", isInternal: true,
            run: .key { _ in ObjectCommands.inspection { Outcome(KeyFacts.reply($0)) } }),
        CommandSpec(
            "martlet.ifset", arity: 3, group: .martlet, since: "0.2.0", flags: [.readonly],
            categories: [.read], keys: [KeySpec(at: 1, [.readOnly])],
            summary: "Reply a number if the key exists", isInternal: true,
            run: .key { arguments throws(CommandFailure) in
                let number = try arguments.requiredInteger(2)
                return ObjectCommands.inspection { _ in Outcome(.integer(number)) }
            }),
    ]

    private static func job(
        _ name: String, _ arity: Int, _ categories: CommandCategories, _ summary: String
    ) -> CommandSpec {
        CommandSpec(
            "dkeys|" + name, arity: arity, group: .martlet, since: "0.2.0",
            flags: [categories.contains(.write) ? .write : .readonly, .noscript, .noMulti],
            categories: categories.union([.keyspace, .slow, .dangerous]),
            complexity: "O(N) in the number of keys, divided among the nodes", summary: summary,
            run: .sessionAlone)
    }

    private static func control(_ name: String, _ arity: Int, _ summary: String) -> CommandSpec {
        CommandSpec(
            "dkeys|" + name, arity: arity, group: .martlet, since: "0.2.0",
            flags: [.readonly, .noscript, .noMulti], categories: [.keyspace, .read, .slow],
            complexity: "O(N) in the number of nodes", summary: summary,
            run: .sessionAlone)
    }

    private static let help = """
        AGGREGATE [OF SIZE|TTL|VALUE] [TOP <n>] [GROUP <delimiter>] [DEPTH <n>] [<option> ...]
            Count the keys and their bytes, and sum and rank one measure of them.
        MAPREDUCE <map> <reduce> [<option> ...]
            Call the Lua function <map> for each key, and combine the results with <reduce>.
        DELETE <pattern> [DRYRUN] [<option> ...]
            Delete the matching keys.
        EXPIRE <pattern> <seconds> [DRYRUN] [<option> ...]
            Set a TTL on the matching keys.
            The options of these four are MATCH <pattern>, TYPE <type>, DB <number>|ALL,
            MINSIZE <bytes>, MAXSIZE <bytes>, MINTTL <seconds>, MAXTTL <seconds>,
            PERSISTENT, VOLATILE, FAST and ASYNC.
        JOBS
            List the running and recent jobs.
        STATUS <id>
            Show a job's progress, and its result.
        CANCEL <id>
            Cancel a job.
        HOT [<count>]
            List the most read and the most written keys.
        """
}

extension Operation {
    /// Replies `number` if the key exists, and null otherwise. It does not count as an access.
    public static func ifExists(_ number: Int) -> Operation {
        Operation("martlet.ifset", "\(number)")
    }
}

extension CommandID {
    public static let keysAggregate = CommandID(named: "dkeys|aggregate")
    public static let keysMapReduce = CommandID(named: "dkeys|mapreduce")
    public static let keysDelete = CommandID(named: "dkeys|delete")
    public static let keysExpire = CommandID(named: "dkeys|expire")
    public static let keysJobs = CommandID(named: "dkeys|jobs")
    public static let keysStatus = CommandID(named: "dkeys|status")
    public static let keysCancel = CommandID(named: "dkeys|cancel")
    public static let keysHot = CommandID(named: "dkeys|hot")
    public static let objectFrequency = CommandID(named: "object|freq")
}
