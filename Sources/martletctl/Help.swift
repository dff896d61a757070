/// What `martletctl help` prints.
enum Help {
    static var text: String {
        var out = """
            Usage: martletctl [OPTION]... COMMAND [ARGUMENT]...

            Asks a Martlet node about itself and its cluster, and changes its settings.

            Commands:

            """
        for command in Command.all {
            let padding = String(repeating: " ", count: max(2, 28 - command.synopsis.count))
            out += "  \(command.synopsis)\(padding)\(command.summary)\n"
        }
        return out + """

            Options:
              --admin HOST:PORT           The admin port of the node to ask: \(Options.adminDefault).
              --user NAME                 The ACL user. Without this option: MARTLET_USER, or else
                                          the default user.
              --json                      Print the node's answer as JSON, for programs.
              --watch                     Ask again every two seconds, until it is interrupted.
              --password-file FILE        The password is the first line of FILE. Without this
                                          option: MARTLET_PASSWORD or MARTLET_PASSWORD_FILE.
              --help, -h                  Print this, or with a command, how to use it.
              --version                   Print the version.

            Exit status: 0 done, 1 refused or failed, 2 wrong usage.

            """
    }
}
