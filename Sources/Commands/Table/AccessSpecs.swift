/// `ACL` and `MONITOR`. Names, arities, flags and texts are Redis'.
enum AccessSpecs {
    static let all: [CommandSpec] = [
        CommandSpec(
            .acl, "acl", arity: -2, group: .server, since: "6.0.0",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for Access List Control commands ",
            subcommands: [
                CommandSpec(
                    .aclWhoAmI, "acl|whoami", arity: 2, group: .server, since: "6.0.0",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Return the name of the user associated to the current connection"),
                CommandSpec(
                    .aclList, "acl|list", arity: 2, group: .server, since: "6.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(N). Where N is the number of configured users.",
                    summary: "List the current ACL rules in ACL config file format"),
                CommandSpec(
                    .aclUsers, "acl|users", arity: 2, group: .server, since: "6.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(N). Where N is the number of configured users.",
                    summary: "List the username of all the configured ACL rules"),
                CommandSpec(
                    .aclHelp, "acl|help", arity: 2, group: .server, since: "6.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands"),
                CommandSpec(
                    .aclSetUser, "acl|setuser", arity: -3, group: .server, since: "6.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(N). Where N is the number of rules provided.",
                    summary: "Modify or create the rules for a specific ACL user"),
                CommandSpec(
                    .aclDeleteUser, "acl|deluser", arity: -3, group: .server, since: "6.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(1) amortized time considering the typical user.",
                    summary: "Remove the specified ACL users and the associated rules"),
                CommandSpec(
                    .aclGetUser, "acl|getuser", arity: 3, group: .server, since: "6.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: """
                        O(N). Where N is the number of password, command and pattern rules that \
                        the user has.
                        """,
                    summary: "Get the rules for a specific ACL user"),
                CommandSpec(
                    .aclCategories, "acl|cat", arity: -2, group: .server, since: "6.0.0",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow],
                    complexity: "O(1) since the categories and commands are a fixed set.",
                    summary: "List the ACL categories or the commands inside a category"),
                CommandSpec(
                    .aclLog, "acl|log", arity: -2, group: .server, since: "6.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(N) with N being the number of entries shown.",
                    summary: "List latest events denied because of ACLs in place"),
                CommandSpec(
                    .aclDryRun, "acl|dryrun", arity: -4, group: .server, since: "7.0.0",
                    flags: [.admin, .noscript, .loading, .stale],
                    categories: [.admin, .slow, .dangerous],
                    complexity: "O(1).",
                    summary: """
                        Returns whether the user can execute the given command without executing \
                        the command.
                        """),
                CommandSpec(
                    .aclGeneratePassword, "acl|genpass", arity: -2, group: .server, since: "6.0.0",
                    flags: [.noscript, .loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Generate a pseudorandom secure password to use for ACL users"),
            ]),
        CommandSpec(
            .monitor, "monitor", arity: 1, group: .server, since: "1.0.0",
            flags: [.admin, .noscript, .loading, .stale],
            categories: [.admin, .slow, .dangerous],
            summary: "Listen for all requests received by the server in real time"),
    ]
}
