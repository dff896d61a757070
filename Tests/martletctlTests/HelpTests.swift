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

                Inspects and administers a Martlet cluster through the admin port of one node.

                Commands:
                  status                      Show the node, the cluster and its members.
                  ring [--table]              Show the placement of partitions on nodes.
                  hints                       Show the hints that this node holds for other members.
                  repair [now [NODE]] ...     Show or trigger anti-entropy repair.
                  explain KEY                 Show a key's replicas and what each one stores.
                  keyspace list|set|unset     Set replication and quorums by key prefix.
                  plan                        Show the rebalancing plan and its cost.
                  commit [PLAN]               Start the staged plan.
                  pause [PLAN]                Pause the running plan.
                  resume [PLAN]               Resume the paused plan.
                  abort [PLAN]                Take back the changes of the plan.
                  transfers                   Show the progress of rebalancing.
                  leave NODE...               Decommission nodes: move their data, then remove them.
                  weigh NODE WEIGHT           Change a member's share of the data.
                  zone NODE ZONE              Move a member to another failure domain.
                  replace DEAD NEW            Replace a lost member with a new one.
                  partitions Q                Double the number of partitions.
                  replicas N                  Change the replication factor.
                  forget [--plan] NODE...     Remove members that are permanently lost.
                  remove [--plan] NODE...     The same as forget.
                  recover [--plan] NODE...    Continue after losing a majority of the voters.
                  backup DIRECTORY ...        Back up all members while they serve.
                  autoscale THRESHOLD ...     Add and remove nodes as load changes.
                  balance [--period SECONDS]  Show each member's load and suggest weights.
                  config get|set|rewrite ...  Show or change settings of the node.
                  metrics [PATTERN]           Show the node's metrics.
                  placement NODE...           Compute a placement without a cluster.
                  version                     Show the versions of martletctl and of the node.
                  help [COMMAND]              Show this text, or the help of a command.

                Options:
                  --admin HOST:PORT           The admin port of the node to ask: 127.0.0.1:7381.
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
