internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let upgrade = Subcommand(
        name: "upgrade", synopsis: "upgrade status|finalize",
        summary: "Show each node's build, or finish a rolling upgrade.",
        details: """
            upgrade status     Prints the cluster's feature level and each member's build.
            upgrade finalize   Raises the feature level to the highest that this release supports.

            The feature level determines which formats the cluster uses. Replacing the program on
            a node does not change it, so old and new nodes can run together, and any node can be
            downgraded. Features that need a new format are refused until you finalize.

            'finalize' cannot be undone: afterwards the previous release can neither open the data
            directories nor join the cluster. Every member must be upgraded and running.

            The columns of 'status':
              supports    the highest feature level of the node's build
              directory   the level that a build must support to open the node's data directory

            For an unreachable member, 'status' shows what it ran when it was last connected.
            """,
        run: { invocation throws(Failure) in
            let word = try invocation.words(1...1)[0]
            guard word == "status" || word == "finalize" else {
                throw .usage("usage: martletctl \(invocation.command.synopsis)")
            }
            let before = try UpgradeText.fetch(invocation.client)
            guard word == "finalize" else {
                return try invocation.show(before, describe: UpgradeText.describe)
            }
            let former = try AdminClient.parse(before)["level"]?.integer ?? 0
            let body = try invocation.client.send("POST", "/v1/upgrade/finalize", body: [:])
            return try invocation.show(body) { report in
                let level = report["level"]?.integer ?? 0
                return level > former
                    ? "Finalized: the feature level is now \(level) (it was \(former)).\n"
                    : "Nothing to finalize: the feature level is already \(level).\n"
            }
        })
}

private enum UpgradeText {
    private static let path = "/v1/upgrade"

    static func fetch(_ client: AdminClient) throws(Failure) -> [UInt8] {
        let paths = try AdminClient.parse(try client.get("/v1"))["paths"]?.elements ?? []
        guard paths.contains(.string(path)) else {
            throw .failed(
                "the node at \(client.address) runs a release before 0.2.0, so the cluster is at "
                    + "feature level 1: upgrade it, or use --admin to ask an upgraded node")
        }
        return try client.get(path)
    }

    static func describe(_ report: JSON) -> String {
        var table = Table([
            ("node", .right), ("address", .left), ("state", .left), ("version", .left),
            ("commit", .left), ("supports", .right), ("directory", .right),
        ])
        for member in report["members"]?.elements ?? [] {
            let state = member["reachable"]?.bool == true ? "up" : "unreachable"
            let build = ["version", "commit", "highest_level", "directory_level"]
            table.append(
                [text(member["number"]), text(member["peer_address"]), state]
                    + build.map { text(member[$0]) })
        }
        let highest = text(report["highest_level"])
        let advice =
            if let obstacle = report["obstacle"]?.string {
                "Not ready for level \(highest): \(Table.printable(obstacle))."
            } else if report["can_finalize"]?.bool == true {
                "Ready for level \(highest): run 'martletctl upgrade finalize'. It cannot be undone."
            } else {
                "Nothing to finalize: this is the highest level that this node supports."
            }
        return "Feature level: \(text(report["level"]))\n\n\(table.text)\n\(advice)\n"
    }

    private static func text(_ value: JSON?) -> String {
        value?.integer.map(String.init) ?? value?.string ?? "-"
    }
}
