/// `EVAL`, `FCALL`, `SCRIPT` and `FUNCTION`. The server's sessions run them.
enum ScriptSpecs {
    static let all: [CommandSpec] = [
        call("eval", "2.6.0", "Run a Lua script", notes: writeNotes),
        call("evalsha", "2.6.0", "Run a loaded Lua script by its SHA-1"),
        call("eval_ro", "7.0.0", "Run a Lua script that cannot write", notes: readNotes),
        call("evalsha_ro", "7.0.0", "Run a loaded Lua script that cannot write, by its SHA-1"),
        call("fcall", "7.0.0", "Call a function", notes: writeNotes),
        call("fcall_ro", "7.0.0", "Call a function that cannot write", notes: readNotes),
        CommandSpec(
            "script", arity: -2, group: .scripting, since: "2.6.0", flags: [], categories: [.slow],
            complexity: "Depends on subcommand.", summary: "A container for script commands",
            subcommands: [
                subcommand(
                    "script|load", 3, "2.6.0", [.stale], onAllNodes,
                    "Store a script on all nodes, and return its SHA-1"),
                subcommand(
                    "script|exists", -3, "2.6.0", [],
                    [allShards, "response_policy:agg_logical_and"],
                    "Check whether scripts exist on any node"),
                subcommand("script|flush", -2, "2.6.0", [], onAllNodes, "Delete all scripts"),
                subcommand(
                    "script|kill", 2, "2.6.0", [.allowBusy], onAnyShard,
                    "Abort the long-running scripts of all nodes"),
                subcommand("script|debug", 3, "3.2.0", [], [], "Set the debug mode (NO only)"),
                help("script", "5.0.0", scriptHelp),
            ]),
        CommandSpec(
            "function", arity: -2, group: .scripting, since: "7.0.0", flags: [],
            categories: [.slow], complexity: "Depends on subcommand.",
            summary: "A container for function commands",
            subcommands: [
                subcommand(
                    "function|load", -3, "7.0.0", [.write, .denyoom], onAllShards,
                    "Store a library of functions on all nodes"),
                subcommand(
                    "function|delete", 3, "7.0.0", [.write], onAllShards, "Delete a library"),

                subcommand(
                    "function|flush", -2, "7.0.0", [.write], onAllShards, "Delete all libraries"),
                subcommand(
                    "function|list", -2, "7.0.0", [], ["nondeterministic_output_order"],
                    "List the libraries and their functions"),
                subcommand("function|dump", 2, "7.0.0", [], [], "Serialize all libraries"),
                subcommand(
                    "function|restore", -3, "7.0.0", [.write, .denyoom], onAllShards,
                    "Load the libraries of a FUNCTION DUMP"),
                subcommand(
                    "function|kill", 2, "7.0.0", [.allowBusy], onAnyShard,
                    "Abort the long-running functions of all nodes"),
                subcommand(
                    "function|stats", 2, "7.0.0", [.allowBusy],
                    ["nondeterministic_output", allShards, "response_policy:special"],
                    "Count the libraries, and show this node's longest-running function"),
                help("function", "7.0.0", functionHelp),
            ]),
    ]

    private static let allShards = "request_policy:all_shards"
    private static let onAllNodes = ["request_policy:all_nodes", "response_policy:all_succeeded"]
    private static let onAllShards = [allShards, "response_policy:all_succeeded"]
    private static let onAnyShard = [allShards, "response_policy:one_succeeded"]

    private static let writeNotes = "The script may read and update any of its keys"
    private static let readNotes = "The script may read any of its keys"

    private static func call(
        _ name: String, _ since: String, _ summary: String, notes: String? = nil
    ) -> CommandSpec {
        let isReadOnly = name.hasSuffix("_ro")
        let access: KeyAccess = isReadOnly ? [.readOnly, .access] : [.readWrite, .access, .update]
        let flags: CommandFlags = [.noscript, .stale, .skipMonitor, .noMandatoryKeys, .movableKeys]
        return CommandSpec(
            name, arity: -3, group: .scripting, since: since,
            flags: isReadOnly ? flags.union(.readonly) : flags,
            categories: [.slow, .scripting], keys: [KeySpec(countAt: 2, access, notes: notes)],
            complexity: "Depends on the script.", summary: summary,
            run: .sessionAlone)
    }

    private static func subcommand(
        _ name: String, _ arity: Int, _ since: String, _ flags: CommandFlags, _ tips: [String],
        _ summary: String
    ) -> CommandSpec {
        CommandSpec(
            name, arity: arity, group: .scripting, since: since, flags: flags.union(.noscript),
            categories: [flags.contains(.write) ? .write : [], .slow, .scripting], tips: tips,
            complexity: "O(N) in the size of the code", summary: summary, run: .sessionAlone)
    }

    private static func help(_ container: String, _ since: String, _ text: String) -> CommandSpec {
        CommandSpec(
            container + "|help", arity: 2, group: .scripting, since: since,
            flags: [.loading, .stale], categories: [.slow, .scripting], complexity: "O(1)",
            summary: "Show helpful text about the different subcommands",
            run: .help(container.uppercased(), text))
    }

    private static let scriptHelp = """
        LOAD <script>
            Store a script on all nodes without running it.
        EXISTS <sha1> [<sha1> ...]
            Check whether any node has each script.
        FLUSH [ASYNC|SYNC]
            Delete all scripts.
        KILL
            Abort the long-running scripts of all nodes, and discard their writes.
        """

    private static let functionHelp = """
        LOAD [REPLACE] <code>
            Store a library on all nodes.
        DELETE <library>
            Delete a library.
        LIST [LIBRARYNAME <pattern>] [WITHCODE]
            List the libraries and their functions.
        STATS
            Count the libraries, and show this node's longest-running function.
        KILL
            Abort the long-running functions of all nodes, and discard their writes.
        FLUSH [ASYNC|SYNC]
            Delete all libraries.
        DUMP
            Serialize all libraries.
        RESTORE <payload> [FLUSH|APPEND|REPLACE]
            Load the libraries of a DUMP. The default, APPEND, fails if one exists.
        """
}

extension CommandID {
    public static let eval = CommandID(named: "eval")
    public static let evalReadOnly = CommandID(named: "eval_ro")
    public static let evalSHA = CommandID(named: "evalsha")
    public static let evalSHAReadOnly = CommandID(named: "evalsha_ro")
    public static let functionCall = CommandID(named: "fcall")
    public static let functionCallReadOnly = CommandID(named: "fcall_ro")
    public static let scriptLoad = CommandID(named: "script|load")
    public static let scriptExists = CommandID(named: "script|exists")
    public static let scriptFlush = CommandID(named: "script|flush")
    public static let scriptKill = CommandID(named: "script|kill")
    public static let scriptDebug = CommandID(named: "script|debug")
    public static let functionLoad = CommandID(named: "function|load")
    public static let functionDelete = CommandID(named: "function|delete")
    public static let functionFlush = CommandID(named: "function|flush")
    public static let functionList = CommandID(named: "function|list")
    public static let functionDump = CommandID(named: "function|dump")
    public static let functionRestore = CommandID(named: "function|restore")
    public static let functionKill = CommandID(named: "function|kill")
    public static let functionStats = CommandID(named: "function|stats")

    private static let scriptCalls: [CommandID] = [
        .eval, .evalReadOnly, .evalSHA, .evalSHAReadOnly, .functionCall, .functionCallReadOnly,
    ]

    /// Whether it runs a script or a function.
    public var runsScript: Bool { Self.scriptCalls.contains(self) }
}
