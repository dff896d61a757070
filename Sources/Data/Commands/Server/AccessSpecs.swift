/// `ACL` and `MONITOR`. Names, arities, flags and texts are Redis'.
enum AccessSpecs {
    static let all: [CommandSpec] = [
        CommandSpec(
            "acl", arity: -2, group: .server, since: "6.0.0",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for Access List Control commands ",
            subcommands: [
                CommandSpec(
                    "acl|whoami", arity: 2, group: .server, since: "6.0.0",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Return the name of the user associated to the current connection"),
                CommandSpec(
                    "acl|list", arity: 2, group: .server, since: "6.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(N). Where N is the number of configured users.",
                    summary: "List the current ACL rules in ACL config file format"),
                CommandSpec(
                    "acl|users", arity: 2, group: .server, since: "6.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(N). Where N is the number of configured users.",
                    summary: "List the username of all the configured ACL rules"),
                CommandSpec(
                    "acl|help", arity: 2, group: .server, since: "6.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("ACL", aclHelp)),
                CommandSpec(
                    "acl|setuser", arity: -3, group: .server, since: "6.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(N). Where N is the number of rules provided.",
                    summary: "Modify or create the rules for a specific ACL user",
                    run: .sessionAlone),
                CommandSpec(
                    "acl|deluser", arity: -3, group: .server, since: "6.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(1) amortized time considering the typical user.",
                    summary: "Remove the specified ACL users and the associated rules",
                    run: .sessionAlone),
                CommandSpec(
                    "acl|getuser", arity: 3, group: .server, since: "6.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: """
                        O(N). Where N is the number of password, command and pattern rules that \
                        the user has.
                        """,
                    summary: "Get the rules for a specific ACL user"),
                CommandSpec(
                    "acl|cat", arity: -2, group: .server, since: "6.0.0",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow],
                    complexity: "O(1) since the categories and commands are a fixed set.",
                    summary: "List the ACL categories or the commands inside a category"),
                CommandSpec(
                    "acl|log", arity: -2, group: .server, since: "6.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(N) with N being the number of entries shown.",
                    summary: "List latest events denied because of ACLs in place"),
                CommandSpec(
                    "acl|dryrun", arity: -4, group: .server, since: "7.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(1).",
                    summary: """
                        Returns whether the user can execute the given command without executing \
                        the command.
                        """),
                CommandSpec(
                    "acl|genpass", arity: -2, group: .server, since: "6.0.0",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Generate a pseudorandom secure password to use for ACL users"),
            ]),
        CommandSpec(
            "monitor", arity: 1, group: .server, since: "1.0.0",
            flags: [.admin, .noscript, .loading, .stale],
            categories: [.admin, .slow, .dangerous],
            summary: "Listen for all requests received by the server in real time",
            run: .sessionAlone),
    ]
}

private let aclHelp =
    """
    CAT [<category>]
        List the command categories, or the commands in <category>.
    DELUSER <username> [<username> ...]
        Delete users on all nodes and close their connections.
    DRYRUN <username> <command> [<arg> ...]
        Check whether the user may run the command, without running it.
    GETUSER <username>
        Show the rules of a user.
    GENPASS [<bits>]
        Generate a random password, of 256 bits by default.
    LIST
        Show users details in config file format.
    LOG [<count> | RESET]
        Show or clear this node's log of denied commands and failed logins.
    SETUSER <username> [<rule> ...]
        Create or change a user on all nodes.
    USERS
        List all the registered usernames.
    WHOAMI
        Return the current connection username.
    """

extension CommandID {
    public static let aclWhoAmI = CommandID(named: "acl|whoami")
    public static let aclList = CommandID(named: "acl|list")
    public static let aclUsers = CommandID(named: "acl|users")
    public static let aclSetUser = CommandID(named: "acl|setuser")
    public static let aclDeleteUser = CommandID(named: "acl|deluser")
    public static let aclGetUser = CommandID(named: "acl|getuser")
    public static let aclCategories = CommandID(named: "acl|cat")
    public static let aclLog = CommandID(named: "acl|log")
    public static let aclDryRun = CommandID(named: "acl|dryrun")
    public static let aclGeneratePassword = CommandID(named: "acl|genpass")
    public static let monitor = CommandID(named: "monitor")
}
