/// What a client says of its connection. Names, arities, flags and texts are Redis'.
enum ConnectionSpecs {
    static let all: [CommandSpec] = [
        CommandSpec(
            "ping", arity: -1, group: .connection, since: "1.0.0",
            flags: [.fast],
            categories: [.fast, .connection],
            tips: ["request_policy:all_shards", "response_policy:all_succeeded"],
            complexity: "O(1)",
            summary: "Ping the server"),
        CommandSpec(
            "echo", arity: 2, group: .connection, since: "1.0.0",
            flags: [.loading, .stale, .fast],
            categories: [.fast, .connection],
            complexity: "O(1)",
            summary: "Echo the given string"),
        CommandSpec(
            "hello", arity: -1, group: .connection, since: "6.0.0",
            flags: [.noscript, .loading, .stale, .fast, .noAuth, .allowBusy],
            categories: [.fast, .connection],
            complexity: "O(1)",
            summary: "Handshake with Redis",
            run: .sessionAlone),
        CommandSpec(
            "auth", arity: -2, group: .connection, since: "1.0.0",
            flags: [.noscript, .loading, .stale, .fast, .noAuth, .allowBusy],
            categories: [.fast, .connection],
            complexity: "O(N) where N is the number of passwords defined for the user",
            summary: "Authenticate to the server",
            run: .sessionAlone),
        CommandSpec(
            "select", arity: 2, group: .connection, since: "1.0.0",
            flags: [.loading, .stale, .fast],
            categories: [.fast, .connection],
            complexity: "O(1)",
            summary: "Change the selected database for the current connection",
            run: .sessionAlone),
        CommandSpec(
            "client", arity: -2, group: .connection, since: "2.4.0",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for client connection commands",
            subcommands: [
                CommandSpec(
                    "client|id", arity: 2, group: .connection, since: "5.0.0",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: "Returns the client ID for the current connection"),
                CommandSpec(
                    "client|setname", arity: 3, group: .connection, since: "2.6.9",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: "Set the current connection name"),
                CommandSpec(
                    "client|getname", arity: 2, group: .connection, since: "2.6.9",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: "Get the current connection name"),
                CommandSpec(
                    "client|setinfo", arity: 4, group: .connection, since: "7.2.0",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: "Set client or connection specific info"),
                CommandSpec(
                    "client|info", arity: 2, group: .connection, since: "6.2.0",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow, .connection],
                    tips: ["nondeterministic_output"],
                    complexity: "O(1)",
                    summary: "Returns information about the current client connection."),
                CommandSpec(
                    "client|list", arity: -2, group: .connection, since: "2.4.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous, .connection],
                    tips: ["nondeterministic_output"],
                    complexity: "O(N) where N is the number of client connections",
                    summary: "Get the list of client connections",
                    run: .sessionAlone),
                CommandSpec(
                    "client|kill", arity: -3, group: .connection, since: "2.4.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous, .connection],
                    complexity: "O(N) where N is the number of client connections",
                    summary: "Kill the connection of a client"),
                CommandSpec(
                    "client|reply", arity: 3, group: .connection, since: "3.2.0",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: "Instruct the server whether to reply to commands",
                    run: .sessionAlone),
                CommandSpec(
                    "client|pipeline-order", arity: 3, group: .martlet, since: "0.5.0",
                    flags: [.noscript, .loading, .stale], categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary:
                        "Keep the order of all pipelined commands, or only of those on one key",
                    run: .sessionAlone),
                CommandSpec(
                    "client|no-evict", arity: 3, group: .connection, since: "7.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous, .connection],
                    complexity: "O(1)",
                    summary: "Set client eviction mode for the current connection"),
                CommandSpec(
                    "client|no-touch", arity: 3, group: .connection, since: "7.2.0",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: """
                        Controls whether commands sent by the client will alter the LRU/LFU of \
                        the keys they access
                        """),
                CommandSpec(
                    "client|pause", arity: -3, group: .connection, since: "2.9.50",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous, .connection],
                    complexity: "O(1)",
                    summary: "Stop processing commands from the clients of all nodes for some time",
                    run: .sessionAlone),
                CommandSpec(
                    "client|unpause", arity: 2, group: .connection, since: "6.2.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous, .connection],
                    complexity: "O(N) Where N is the number of paused clients",
                    summary: "Resume processing of clients that were paused"),
                CommandSpec(
                    "client|unblock", arity: -3, group: .connection, since: "5.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous, .connection],
                    complexity: "O(1) per client of the node",
                    summary: "Unblock a client that is in a blocking command"),
                CommandSpec(
                    "client|tracking", arity: -3, group: .connection, since: "6.0.0",
                    flags: [.noscript, .loading, .stale], categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: "Turn invalidation messages for this connection on or off",
                    run: .sessionAlone),
                CommandSpec(
                    "client|caching", arity: 3, group: .connection, since: "6.0.0",
                    flags: [.noscript, .loading, .stale], categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: "Choose whether the keys of the next command are tracked"),
                CommandSpec(
                    "client|getredir", arity: 2, group: .connection, since: "6.0.0",
                    flags: [.noscript, .loading, .stale], categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: "Get the ID of the client that receives the invalidations"),
                CommandSpec(
                    "client|trackinginfo", arity: 2, group: .connection,
                    since: "6.2.0",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: """
                        Return information about server assisted client side caching for the \
                        current connection
                        """),
                CommandSpec(
                    "client|help", arity: 2, group: .connection, since: "5.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow, .connection],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("CLIENT", clientHelp)),
            ]),
        CommandSpec(
            "reset", arity: 1, group: .connection, since: "6.2.0",
            flags: [.noscript, .loading, .stale, .fast, .noAuth, .allowBusy],
            categories: [.fast, .connection],
            complexity: "O(1)",
            summary: "Reset the connection",
            run: .sessionAlone),
        CommandSpec(
            "quit", arity: -1, group: .connection, since: "1.0.0",
            flags: [.noscript, .loading, .stale, .fast, .noAuth, .allowBusy],
            categories: [.fast, .connection],
            complexity: "O(1)",
            summary: "Close the connection"),
    ]
}

private let clientHelp =
    """
    GETNAME
        Return the name of the current connection.
    ID
        Return the ID of the current connection.
    INFO
        Return information about the current client connection.
    KILL <ip:port>
        Kill connection made from <ip:port>.
    KILL <option> <value> [<option> <value> [...]]
        Kill connections. Options are:
        * ADDR (<ip:port>|<unixsocket>:0)
          Kill connections made from the specified address
        * LADDR (<ip:port>|<unixsocket>:0)
          Kill connections made to specified local address
        * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)
          Kill connections by type.
        * USER <username>
          Kill connections authenticated by <username>.
        * SKIPME (YES|NO)
          Skip killing current connection (default: yes).
    LIST [options ...]
        Return information about client connections. Options:
        * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)
          Return clients of specified type.
    REPLY (ON|OFF|SKIP)
        Control the replies sent to the current connection.
    SETNAME <name>
        Assign the name <name> to the current connection.
    UNBLOCK <id> [TIMEOUT|ERROR]
        Unblock a blocked client of this node.
    NO-EVICT (ON|OFF)
        Protect current client connection from eviction.
    SETINFO <option> <value>
        Set client meta attr. Options are:
        * LIB-NAME: the client lib name.
        * LIB-VER: the client lib version.
    TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN] [OPTOUT] [NOLOOP]
        Get invalidation messages for client-side caching.
    CACHING (YES|NO)
        Track the keys of the next command in OPTIN mode, or skip them in OPTOUT mode.
    GETREDIR
        Return the ID of the client that receives this connection's invalidations.
    NO-TOUCH (ON|OFF)
        Will not touch LRU/LFU stats when this mode is on.
    """

extension CommandID {
    public static let ping = CommandID(named: "ping")
    public static let echo = CommandID(named: "echo")
    public static let hello = CommandID(named: "hello")
    public static let auth = CommandID(named: "auth")
    public static let select = CommandID(named: "select")
    public static let client = CommandID(named: "client")
    public static let clientID = CommandID(named: "client|id")
    public static let clientSetName = CommandID(named: "client|setname")
    public static let clientGetName = CommandID(named: "client|getname")
    public static let clientSetInfo = CommandID(named: "client|setinfo")
    public static let clientInfo = CommandID(named: "client|info")
    public static let clientList = CommandID(named: "client|list")
    public static let clientKill = CommandID(named: "client|kill")
    public static let clientReply = CommandID(named: "client|reply")
    public static let clientPipelineOrder = CommandID(named: "client|pipeline-order")
    public static let clientNoEvict = CommandID(named: "client|no-evict")
    public static let clientNoTouch = CommandID(named: "client|no-touch")
    public static let clientPause = CommandID(named: "client|pause")
    public static let clientUnpause = CommandID(named: "client|unpause")
    public static let clientUnblock = CommandID(named: "client|unblock")
    public static let clientTracking = CommandID(named: "client|tracking")
    public static let clientCaching = CommandID(named: "client|caching")
    public static let clientGetRedirect = CommandID(named: "client|getredir")
    public static let clientTrackingInfo = CommandID(named: "client|trackinginfo")
    public static let reset = CommandID(named: "reset")
    public static let quit = CommandID(named: "quit")
}
