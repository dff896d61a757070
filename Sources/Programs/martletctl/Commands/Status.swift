internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let status = Subcommand(
        name: "status", synopsis: "status",
        summary: "Show the cluster, its problems and its members.",
        details: """
            Prints the cluster as the queried node (marked *) sees it. 'share' is a member's part of
            the data, 'first' the partitions of which it is the first replica, and 'state' whether
            it is reachable. If any member cannot see another, a matrix follows: + alive, ? suspect,
            - dead. A member without a row did not respond. With several regions, it also prints
            the table of 'martletctl region list'.

            Problems of the whole cluster are listed with what to do, the most severe first. They are
            the same as on the dashboard, and do not change the exit status. The latest events follow.
            """,
        run: { invocation throws(Failure) in
            _ = try invocation.words(0...0)
            return try invocation.show("/v1/status", describe: StatusText.describe)
        })

    static let events = Subcommand(
        name: "events", synopsis: "events", summary: "Show what has happened recently.",
        details: """
            Prints members that went down and came back, crashes, changes of membership, plans,
            flushes and restores, oldest first. Each node keeps the last 20 of each kind in memory,
            and the queried node adds the latest ones of the others.
            """,
        run: { invocation throws(Failure) in
            _ = try invocation.words(0...0)
            let status = try AdminClient.parse(invocation.client.get("/v1/status"))
            guard let events = status["events"] else {
                throw .failed("this node's release keeps no events")
            }
            guard !invocation.wantsJSON else {
                return JSON.object([.init("events", events)]).text + "\n"
            }
            return events.elements.isEmpty
                ? "No events since the nodes started.\n" : HealthText.events(status, last: .max)
        })
}

private enum StatusText {
    /// All members may get some when one is forgotten: 'martletctl transfers' has them all.
    private static let movesShownMax = 5
    private static let eventsShownMax = 5

    static func describe(_ status: JSON) -> String {
        let node = status["node"] ?? .null
        let cluster = status["cluster"] ?? .null
        let members = status["members"]?.elements ?? []
        let summary =
            clusterLine(cluster) + consensusLine(status["consensus"]) + moveLine(cluster, members)
            + nodeLine(node, isDegraded: HealthText.isCritical(status))
            + logsLine(status["logs"] ?? .null)
        let sections = [
            summary, HealthText.problems(status), HealthText.events(status, last: eventsShownMax),
        ]
        return sections.filter { !$0.isEmpty }.map { $0 + "\n" }.joined()
            + regionLines(status["regions"] ?? .null) + table(members)
            + ViewText.describe(status["views"]?.elements ?? [])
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
    }

    private static func nodeLine(_ node: JSON, isDegraded: Bool) -> String {
        let isReady = node["ready"]?.bool ?? false
        let state =
            isReady
            ? (isDegraded ? "is up, but the cluster has critical problems" : "is ready")
            : "is not ready: " + Table.printable(node["unreadiness"]?.string ?? "")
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
