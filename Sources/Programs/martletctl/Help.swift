internal import MartletPlatform

/// What `martletctl help` prints.
enum Help {
    static var text: String {
        var out = """
            Usage: martletctl [OPTION]... COMMAND [ARGUMENT]...

            Inspects and administers a Martlet cluster through the admin port of one node.

            Commands:

            """
        for command in Subcommand.all {
            let padding = String(repeating: " ", count: max(2, 28 - command.synopsis.count))
            out += "  \(command.synopsis)\(padding)\(command.summary)\n"
        }
        return out + """

            Options:
              --admin HOST:PORT           The node's admin address; default \(Options.adminDefault).
              --user NAME                 The ACL user. Without this option: MARTLET_USER, or else
                                          the default user.
              --json                      Print the node's response as JSON.
              --watch                     Repeat every two seconds until interrupted.
              --yes                       Make a change that loses data or redundancy without asking.
                                          Without a terminal it is made anyway, with a warning.
              --password-file FILE        Read the password from FILE's first line. Without this
                                          option: MARTLET_PASSWORD or MARTLET_PASSWORD_FILE.
            \(ToolTLSOptions.help(column: 30))
              --help, -h                  Print this help, or the help of a command.
              --version                   Print the version.

            Exit status: 0 success, 1 refused or failed, 2 usage error.

            """
    }
}
