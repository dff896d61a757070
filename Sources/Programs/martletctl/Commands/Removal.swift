internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let forget = Subcommand(
        name: "forget", synopsis: "forget [--plan] NODE...",
        summary: "Remove members that are permanently lost.",
        details: """
            Removes lost members, given by number or id (see 'martletctl status'). Other members
            take over their partitions and copy the data from the remaining replicas. Until then
            they are listed as lost; 'martletctl transfers' shows the progress. With --plan, only
            prints the consequences and any obstacles. If data or redundancy would be lost, it says
            how much, and asks first on a terminal.

            Name all lost members in one command, because partitions wait for any that you leave
            out. It needs a majority of the voters. A running member cannot be forgotten: stop it
            first, or decommission it ('martletctl help leave'). A forgotten node that returns logs
            the reason and exits.

            If a majority of the voters is lost, see 'martletctl help recover'.
            """,
        run: { invocation throws(Failure) in
            try RemovalText.run("/v1/forget", "Forgotten", invocation)
        })

    static let remove = Subcommand(
        name: "remove", synopsis: "remove [--plan] NODE...",
        summary: "Alias for forget.", details: forget.details, run: forget.run)

    static let recover = Subcommand(
        name: "recover", synopsis: "recover [--plan] NODE...",
        summary: "Continue after losing a majority of the voters.",
        details: """
            Restarts Raft without permanently lost members, when they include a majority of the
            voters and the topology therefore cannot change. With --plan, only prints the
            consequences and any obstacles.

            Name all lost members; every other member must be up. Make sure that the lost nodes stay
            off or isolated: nothing else stops them from continuing as a separate cluster. One that
            meets a survivor logs the reason and exits. Topology changes and writes that only they
            stored are lost. If you can bring back enough of them with their data to form a
            majority, do that instead.

            The lost members stay listed as replicas, marked as lost. Afterwards, run 'martletctl
            forget' to reassign their partitions.
            """,
        run: { invocation throws(Failure) in
            try RemovalText.run("/v1/recover", "Recovered without", invocation)
        })
}

enum RemovalText {
    fileprivate static func run(
        _ path: String, _ done: String, _ invocation: CommandInvocation
    ) throws(Failure) -> String {
        let nodes = invocation.words.filter { $0 != "--plan" }
        guard !nodes.isEmpty, nodes.allSatisfy({ !$0.hasPrefix("-") }) else {
            throw .usage("usage: martletctl \(invocation.command.synopsis)")
        }
        return try run(
            path, done, invocation,
            query: "nodes=" + AdminClient.encoded(nodes.joined(separator: ",")),
            body: ["nodes": .array(nodes.map(JSON.string))])
    }

    /// Posts `body`, or with `--plan` only shows what the removal in `query` would mean.
    static func run(
        _ path: String, _ done: String, _ invocation: CommandInvocation, query: String, body: JSON
    ) throws(Failure) -> String {
        let request = ChangeRequest(path: path, body: body, dryRun: "\(path)?\(query)")
        if invocation.isDryRun {
            return try invocation.show(request.dryRun) { report in
                let obstacle = report["obstacle"]?.string.map {
                    "Blocked: \(Table.printable($0)).\n"
                }
                return "Dry run: nothing was changed.\n" + describe(report, "Affected:")
                    + TransferText.describeWarnings(report)
                    + (obstacle ?? LossText(report).verdict
                        ?? "Nothing blocks this change, as far as this node knows.\n")
            }
        }
        let answer = try invocation.confirmation.make(request, with: invocation.client)
        return try invocation.show(answer) { describe($0, "\(done):") }
    }

    private static func describe(_ report: JSON, _ title: String) -> String {
        var text = ""
        for node in report["nodes"]?.elements ?? [] {
            let id = Table.printable(node["id"]?.string ?? "")
            let address = Table.printable(node["peer_address"]?.string ?? "")
            text += "\(title) node \(node["number"]?.integer ?? 0) (\(id), \(address))\n"
        }
        for line in report["consequences"]?.elements ?? [] {
            text += "- \(Table.printable(line.string ?? ""))\n"
        }
        return text
    }
}
