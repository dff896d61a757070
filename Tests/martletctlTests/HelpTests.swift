import MartletPlatform
import Testing

@testable import martletctl

@Suite struct HelpTests {
    @Test(arguments: [["help"], ["--help"], ["-h"]])
    func `help lists commands and options`(arguments: [String]) {
        let outcome = Program.run(arguments, password: nil)
        #expect(outcome.status == .done)
        #expect(
            outcome.output == """
                Usage: martletctl [OPTION]... COMMAND [ARGUMENT]...

                Asks a Martlet node about itself and its cluster, and changes its settings.

                Commands:
                  status                      The node, its cluster and the members.
                  ring [--table]              How the partitions are placed on the nodes.
                  hints                       What this node keeps for members that could not be reached.
                  repair [now [NODE]] ...     How far replicas are known to hold the same, and what they were sent.
                  explain KEY                 Where a key lives, and what each replica has of it.
                  keyspace list|set|unset     Policies of keys by their prefixes.
                  plan                        What is to move, and what that costs.
                  commit [PLAN]               Begin the plan that is staged.
                  pause [PLAN]                Stop copying partitions for now.
                  resume [PLAN]               Go on with the plan that is paused.
                  abort [PLAN]                Take back the changes of the plan.
                  transfers                   Partitions on their way to other members.
                  leave NODE...               Have members give up what they hold, and go.
                  weigh NODE WEIGHT           Have a member hold more or less than others.
                  zone NODE ZONE              Put a member into another failure domain.
                  replace DEAD NEW            Have a member take the place of a lost one.
                  partitions Q                Double the number of partitions.
                  replicas N                  Give keys more or fewer replicas.
                  forget [--plan] NODE...     Take out members that are lost for good.
                  remove [--plan] NODE...     The same as forget.
                  recover [--plan] NODE...    Go on after the loss of most voters.
                  backup DIRECTORY ...        Copy the data of all members, while they serve.
                  autoscale THRESHOLD ...     Have nodes come and go with the load.
                  balance [--period SECONDS]  Bytes and requests of each member, and better weights.
                  config get|set|rewrite ...  Show or change the settings of one node, or change them on all.
                  metrics [PATTERN]           What the node measures.
                  placement NODE...           Work out a placement without a cluster.
                  version                     The versions of martletctl and of the node.
                  help [COMMAND]              This text, or how to use a command.

                Options:
                  --admin HOST:PORT           The admin port of the node to ask: 127.0.0.1:7381.
                  --user NAME                 The ACL user. Without this option: MARTLET_USER, or else
                                              the default user.
                  --json                      Print the node's answer as JSON, for programs.
                  --watch                     Ask again every two seconds, until it is interrupted.
                  --password-file FILE        The password is the first line of FILE. Without this
                                              option: MARTLET_PASSWORD or MARTLET_PASSWORD_FILE.
                  --help, -h                  Print this, or with a command, how to use it.
                  --version                   Print the version.

                Exit status: 0 done, 1 refused or failed, 2 wrong usage.

                """)
    }

    @Test(arguments: Command.all.map(\.name))
    func `every command explains itself`(name: String) {
        let help = Program.run(["help", name], password: nil)
        #expect(help.status == .done)
        #expect(help.output.hasPrefix("Usage: martletctl [OPTION]... \(name)"))
        #expect(help == Program.run([name, "--help"], password: nil))
        for line in help.output.split(separator: "\n") { #expect(line.count <= 110, "\(line)") }
    }
}
