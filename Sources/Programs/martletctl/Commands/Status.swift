internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let status = Subcommand(
        name: "status", synopsis: "status",
        summary: "Show the node, the cluster and its members.",
        details: """
            Prints the cluster as the queried node (marked *) sees it. 'share' is a member's part of
            the data, 'first' the partitions of which it is the first replica, and 'state' whether
            it is reachable. If any member cannot see another, a matrix follows: + alive, ? suspect,
            - dead. A member without a row did not respond. With several regions, it also prints
            the table of 'martletctl region list'.
            """,
        run: { invocation throws(Failure) in
            _ = try invocation.words(0...0)
            return try invocation.show("/v1/status", describe: StatusText.describe)
        })
}

private enum StatusText {
    /// All members may get some when one is forgotten: 'martletctl transfers' has them all.
    private static let movesShownMax = 5
    private static let stuckShownMax = 8

    static func describe(_ status: JSON) -> String {
        let node = status["node"] ?? .null
        let cluster = status["cluster"] ?? .null
        let members = status["members"]?.elements ?? []
        let summary =
            clusterLine(cluster) + doubtLines(cluster["doubts"]) + atomicityLine(cluster)
            + consensusLine(status["consensus"]) + moveLine(cluster, members)
            + TransferText.describeWaits(status) + fitnessLines(members)
        return summary + nodeLine(node) + logsLine(status["logs"] ?? .null)
            + loadLines(status["load"] ?? .null) + "\n"
            + regionLines(status["regions"] ?? .null) + table(members)
            + ViewText.describe(status["views"]?.elements ?? [])
    }

    /// Quorums depend on all other replicas while one cannot take every write.
    private static func fitnessLines(_ members: [JSON]) -> String {
        let conditions = [
            ("catching_up", "catching up"), ("no_space", "below 'disk-floor'"),
            ("stalled", "stalled"),
        ]
        return conditions.map { fitness, text in
            let nodes = members.filter { $0["fitness"]?.string == fitness }
                .compactMap { $0["number"] }
            guard !nodes.isEmpty else { return "" }
            return "Do not stop another node: \(list(nodes)) \(nodes.count == 1 ? "is" : "are") "
                + "\(text).\n"
        }.joined()
    }

    private static func regionLines(_ regions: JSON) -> String {
        regions == .null ? "" : RegionText.describe(regions) + "\n"
    }

    private static func clusterLine(_ cluster: JSON) -> String {
        guard let id = cluster["id"]?.string else { return "No cluster yet.\n" }
        let number = { (name: String) in "\(cluster[name]?.integer ?? 0)" }
        let w = cluster["w_each"] == true ? "EACH" : number("w")
        return "Cluster \(Table.printable(id)): epoch \(number("epoch")), "
            + "\(number("partitions")) partitions, n = \(number("n")), r = \(number("r")), "
            + "w = \(w)\(keyspaces(cluster["keyspaces"]?.integer ?? 0))\n"
    }

    /// What the settings may not have been meant to say.
    private static func doubtLines(_ doubts: JSON?) -> String {
        (doubts?.elements ?? []).map { "Note: \(Table.printable($0.string ?? "")).\n" }.joined()
    }

    private static func atomicityLine(_ cluster: JSON) -> String {
        guard cluster["atomicity"]?.string == "available" else { return "" }
        let first = cluster["feature_level"]?.integer == 5 ? "finalize the upgrade, and " : ""
        return
            "Note: without a majority, transactions and conditional writes go on, and can conflict. To refuse them, "
            + "\(first)run: martletctl keyspace set '' atomicity=majority\n"
    }

    private static func keyspaces(_ count: Int) -> String {
        count > 0 ? ", overridden in \(Figures.plural(count, "keyspace"))" : ""
    }

    /// Who decides about members.
    private static func consensusLine(_ consensus: JSON?) -> String {
        guard let consensus, let voters = consensus["voters"]?.elements else { return "" }
        let term = consensus["term"]?.integer ?? 0
        let heard = consensus["voters_heard"]?.integer ?? 0
        let leader = consensus["leader"]?.integer
        let state =
            leader.map { "leader: node \($0)" }
            ?? "no leader, \(heard) of \(voters.count) voters can be reached: "
            + "the topology cannot change"
        let learners = consensus["learners"]?.elements ?? []
        return "Raft voters: " + list(voters) + " (term \(term), \(state))"
            + (learners.isEmpty ? "" : "; " + list(learners) + " not voting") + "\n"
    }

    /// Who gets partitions, and who gives up all that it has.
    private static func moveLine(_ cluster: JSON, _ members: [JSON]) -> String {
        guard cluster["moving"]?.bool ?? false else { return "" }
        if let state = cluster["plan"]?.string, state != "running" {
            return "A plan is \(Table.printable(state)): see 'martletctl plan'\n"
        }
        let parts = members.compactMap { member -> String? in
            let node = member["number"]?.integer ?? 0
            let vnodes = member["vnodes"]?.integer ?? 0
            let wanted = member["vnodes_wanted"]?.integer ?? 0
            if member["leaving"]?.bool ?? false { return "node \(node) leaving, \(vnodes) left" }
            return vnodes < wanted ? "node \(node) has \(vnodes) of \(wanted)" : nil
        }
        let shown = parts.prefix(movesShownMax).joined(separator: "; ")
        let rest = parts.count > movesShownMax ? "; …" : ""
        return parts.isEmpty ? "Rebalancing\n" : "Rebalancing: \(shown)\(rest)\n"
    }

    private static func list(_ nodes: [JSON]) -> String {
        (nodes.count == 1 ? "node " : "nodes ")
            + nodes.map { "\($0.integer ?? 0)" }.joined(separator: ", ")
    }

    private static func logsLine(_ logs: JSON) -> String {
        guard let led = logs["led"]?.integer else { return "" }
        return "It leads \(Figures.plural(led, "partition log")); "
            + "follower lag \(logs["lag"]?.integer ?? 0), "
            + "entries not yet applied by a majority \(logs["entries"]?.integer ?? 0)\n"
            + stuckLine(logs["stuck"]?.elements ?? [])
    }

    private static func stuckLine(_ partitions: [JSON]) -> String {
        guard !partitions.isEmpty else { return "" }
        let shown = partitions.prefix(stuckShownMax).map { "\($0.integer ?? 0)" }
        let rest = partitions.count > shown.count ? ", …" : ""
        return "\(Figures.plural(partitions.count, "partition log")) stuck "
            + "(\(shown.joined(separator: ", "))\(rest)): linearizable keys there may fail. "
            + "Check that the replicas are up and have disk space.\n"
    }

    private static func nodeLine(_ node: JSON) -> String {
        let isReady = node["ready"]?.bool ?? false
        let state =
            isReady
            ? "is ready" : "is not ready: " + Table.printable(node["unreadiness"]?.string ?? "")
        let name = node["number"]?.integer.map { "Node \($0)" } ?? "The node"
        let up = Figures.span(seconds: node["uptime_seconds"]?.integer ?? 0)
        let facts = [
            "version " + Table.printable(node["version"]?.string ?? "?"),
            Figures.plural(node["shards"]?.integer ?? 0, "shard"),
            Figures.plural(node["connected_clients"]?.integer ?? 0, "client"),
            "about " + Figures.plural(node["keys"]?.integer ?? 0, "key"),
            Figures.bytes(node["memory_bytes"]?.number ?? 0) + " of memory",
            Figures.bytes(node["disk_free_bytes"]?.number ?? 0) + " of disk free",
        ]
        return "\(name) \(state); up for \(up), " + facts.joined(separator: ", ") + "\n"
            + diskLine(node["disk_state"]?.string)
    }

    private static func diskLine(_ state: String?) -> String {
        switch state {
        case "low": "The disk is nearly full: new values are refused.\n"
        case "exhausted": "The disk is full: writes are refused until space is freed.\n"
        default: ""
        }
    }

    /// Only what asks for attention.
    private static func loadLines(_ load: JSON) -> String {
        let shards = load["shards"]?.elements ?? []
        let behind = shards.indices.filter { shards[$0]["behind"]?.bool ?? false }
        let lagging = (load["peers"]?.elements ?? []).filter { $0["lagging"]?.bool ?? false }
            .compactMap { $0["node"]?.integer }
        var lines = ""
        if !behind.isEmpty {
            lines +=
                "Overloaded: new commands are refused on "
                + "\(behind.count) of \(Figures.plural(shards.count, "shard")).\n"
        }
        for node in lagging { lines += "Node \(node) is not responding to requests in time.\n" }
        return lines
    }

    private static func table(_ members: [JSON]) -> String {
        var table = Table([
            ("", .left), ("node", .right), ("clients", .left),
            ("admin", .left), (RegionText.placeTitle(among: members), .left), ("weight", .right),
            ("share", .right),
            ("first", .right), ("state", .left),
        ])
        for member in members {
            table.append([
                member["self"]?.bool ?? false ? "*" : "",
                "\(member["number"]?.integer ?? 0)",
                member["client_address"]?.string ?? "",
                member["admin_address"]?.string ?? "",
                RegionText.place(of: member, among: members),
                "\(member["weight"]?.integer ?? 0)",
                Figures.percent(member["share"]?.number ?? 0),
                "\(member["first_places"]?.integer ?? 0)",
                state(member),
            ])
        }
        return table.text
    }

    private static func state(_ member: JSON) -> String {
        let liveness = member["liveness"]?.string
        if liveness == "lost" { return "lost" }
        let isReachable = member["reachable"]?.bool ?? false
        let state = isReachable ? liveness == "suspect" ? "suspected" : "reachable" : "unreachable"
        if member["joining"]?.bool ?? false {
            let part =
                (member["vnodes"]?.number ?? 0) / max(1, member["vnodes_wanted"]?.number ?? 0)
            return "\(state), joining, \(Figures.decimal(min(part, 1) * 100, digits: 0)) %"
        }
        return state + (member["witness"] == true ? ", witness" : "")
            + (member["leaving"]?.bool ?? false ? ", leaving" : "")
    }
}
