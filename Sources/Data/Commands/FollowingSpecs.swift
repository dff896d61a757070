public import MartletRESP

/// The commands with which `martlet-dump follow` replicates a Redis into the cluster.
public enum FollowingSpecs {
    /// It begins like Redis' text, by which clients recognize a replica.
    public static let readOnly = Reply.error(
        "READONLY", .notDone,
        "You can't write against a read only replica: the cluster is following a Redis")

    static let all: [CommandSpec] = [
        CommandSpec(
            "dapply", arity: -4, group: .martlet, since: "0.3.0",
            flags: [.write, .denyoom, .noscript, .noMulti],
            categories: [.keyspace, .write, .slow, .dangerous],
            complexity: "Depends on the commands",
            summary: "Run a follower's commands and advance its checkpoint, in one transaction",
            run: .sessionAlone),
        CommandSpec(
            "dfollow", arity: -2, group: .martlet, since: "0.3.0", flags: [], categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for commands that manage replication from Redis",
            subcommands: [
                control("start", 3, "Make a follower the only writer, and suspend expiry"),
                control("stop", -2, "Accept all writers again, and resume expiry"),
                CommandSpec(
                    "dfollow|function", arity: -4, group: .martlet, since: "0.3.0",
                    flags: [.noscript, .noMulti], categories: [.slow, .dangerous],
                    complexity: "Depends on the command",
                    summary: "Run a follower's FUNCTION command", run: .sessionAlone),
                CommandSpec(
                    "dfollow|exclude", arity: 4, group: .martlet, since: "0.3.0",
                    flags: [.noscript, .noMulti], categories: [.slow, .dangerous],
                    complexity: "O(1)", summary: "Record which keys the follower leaves out",
                    run: .sessionAlone),
                CommandSpec(
                    "dfollow|exclusions", arity: 2, group: .martlet, since: "0.3.0",
                    flags: [.noscript, .noMulti], categories: [.slow, .connection],
                    complexity: "O(1)", summary: "Show which keys the last follower has left out",
                    run: .sessionAlone),
                CommandSpec(
                    "dfollow|help", arity: 2, group: .martlet, since: "0.3.0",
                    flags: [.loading, .stale], categories: [.slow], complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("DFOLLOW", help)),
            ]),
    ]

    private static func control(_ name: String, _ arity: Int, _ summary: String) -> CommandSpec {
        CommandSpec(
            "dfollow|" + name, arity: arity, group: .martlet, since: "0.3.0",
            flags: [.admin, .noscript, .noMulti], categories: [.admin, .slow, .dangerous],
            complexity: "O(N) in the number of nodes", summary: summary, run: .sessionAlone)
    }

    private static let help = """
        START <id>
            Make the follower with this ID the only writer, and suspend expiry.
        STOP [<id>]
            Accept all writers again, and resume expiry.
        FUNCTION <id> <subcommand> [<arg> ...]
            Run a FUNCTION command on behalf of the follower.
        EXCLUDE <id> <patterns>
            Record which keys the follower leaves out.
        EXCLUSIONS
            Show which keys the last follower has left out.
        """
}

extension CommandID {
    public static let dynamoApply = CommandID(named: "dapply")
    public static let followStart = CommandID(named: "dfollow|start")
    public static let followStop = CommandID(named: "dfollow|stop")
    public static let followFunction = CommandID(named: "dfollow|function")
    public static let followExclude = CommandID(named: "dfollow|exclude")
    public static let followExclusions = CommandID(named: "dfollow|exclusions")
}
