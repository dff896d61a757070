internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let transfers = Subcommand(
        name: "transfers", synopsis: "transfers",
        summary: "Show the progress of rebalancing.",
        details: """
            Prints, for each member, its current and target number of vnodes (partitions that it
            replicates) and how many it has yet to receive and release. Then lists the partitions
            being moved and what each waits for; the others are queued. The stages are

              streaming     the new replica receives the data in bulk
              announced     all members learn of the move; writes go to both replicas
              catching up   the new replica catches up by anti-entropy with all others
              switching     reads go to the new replica; then the old one drops its copy
              withdrawn     the plan changed, so the new replica drops its copy instead
              dropping      a node that gives up only some keyspaces deletes their keys

            Clients are served throughout. With --watch, it repeats until nothing is moving.
            """,
        run: { invocation throws(Failure) in
            _ = try invocation.words(0...0)
            return try invocation.show("/v1/transfers", describe: TransferText.describe)
        },
        isLast: { TransferText.isLast($0) })

    static let leave = Subcommand(
        name: "leave", synopsis: "leave [--plan] NODE...",
        summary: "Decommission nodes: move their data, then remove them.",
        details: """
            The members, given by number or id (see 'martletctl status'), move all their partitions
            to others, leave the cluster and exit. Clients are served throughout. The command
            returns once the change is planned; 'martletctl transfers --watch' shows the progress.
            Moves that involve an unreachable member wait for it.

            It is refused if a quorum would be lost, given the members that are down. If keys would
            have fewer copies, or span fewer zones, it says so and asks first on a terminal.
            With --plan, only shows what would move, and whether it would be refused.

            For lost members see 'martletctl help forget'.
            """,
        run: { invocation throws(Failure) in
            let nodes = invocation.changeWords
            guard !nodes.isEmpty, nodes.allSatisfy({ !$0.hasPrefix("-") }) else {
                throw .usage("usage: martletctl \(invocation.command.synopsis)")
            }
            let body: JSON = ["nodes": .array(nodes.map(JSON.string))]
            return try invocation.change(
                "/v1/leave", body: body, query: ["leave": nodes.joined(separator: ",")])
        })

    static let weigh = Subcommand(
        name: "weigh", synopsis: "weigh [--plan] NODE WEIGHT",
        summary: "Change a member's share of the data.",
        details: """
            Sets the weight of a member, given by number or id: 200 stores twice as much as 100.
            Partitions move while clients are served. The command returns once the change is
            planned; 'martletctl transfers --watch' shows the progress.

            With --plan, only shows what would move, and whether it would be refused.
            The setting 'weight' applies only when a node joins.
            """,
        run: { invocation throws(Failure) in
            let words = try invocation.changeWords(2)
            guard let weight = Int(words[1]) else {
                throw .usage("the weight must be a number, not '\(words[1])'")
            }
            let body: JSON = ["node": .string(words[0]), "weight": .integer(weight)]
            return try invocation.change(
                "/v1/weigh", body: body, query: ["node": words[0], "weight": words[1]])
        })

    static let zone = Subcommand(
        name: "zone", synopsis: "zone [--plan] NODE ZONE",
        summary: "Move a member to another failure domain.",
        details: """
            Sets the zone of a member, given by number or id. Partitions move so that the replicas
            of each are in different zones again. The command returns once the change is planned.

            With --plan, only shows what would move, and whether it would be refused.
            The setting 'zone' applies only when a node joins.
            """,
        run: { invocation throws(Failure) in
            let words = try invocation.changeWords(2)
            let body: JSON = ["node": .string(words[0]), "zone": .string(words[1])]
            return try invocation.change(
                "/v1/zone", body: body, query: ["node": words[0], "zone": words[1]])
        })

    static let replace = Subcommand(
        name: "replace", synopsis: "replace [--plan] DEAD NEW",
        summary: "Replace a lost member with a new one.",
        details: """
            Start the new node with --join first, then name both by number or id. DEAD is removed
            permanently, as by 'martletctl forget', and NEW copies its partitions from the other
            replicas. If both have the same weight and zone and NEW holds no data yet, nothing else
            moves; it warns if their zones differ. The command returns once the change is planned.

            With --plan, only shows what would move and be lost, and whether it would be refused.
            """,
        run: { invocation throws(Failure) in
            let words = try invocation.changeWords(2)
            let body: JSON = ["node": .string(words[0]), "by": .string(words[1])]
            return try invocation.change(
                "/v1/replace", body: body, query: ["replace": words[0], "by": words[1]])
        })
}

enum TransferText {
    private static let stillness = "No transfers: all partitions are on their target nodes.\n"

    /// Whether there is nothing more to wait for.
    static func isLast(_ output: String) -> Bool {
        if output.hasPrefix(stillness) { return true }
        guard let report = try? JSON(parsing: Array(output.utf8)) else { return false }
        return report["moving"]?.bool == false
    }

    /// What a change has brought about.
    static func describePlan(_ report: JSON) -> String {
        let isMoving = report["moving"]?.bool ?? false
        return isMoving
            ? "Planned.\n\n" + describe(report)
            : "Done: nothing had to be moved.\n" + describeWarnings(report)
    }

    static func describeWarnings(_ report: JSON) -> String {
        (report["warnings"]?.elements ?? []).map { "Note: \(Table.printable($0.string ?? "")).\n" }
            .joined()
    }

    static func describe(_ report: JSON) -> String {
        guard report["moving"]?.bool ?? false else {
            return stillness + describeWaits(report) + describeWarnings(report)
        }
        let left = report["left"]?.integer ?? 0
        let partitions = report["under_way"]?.elements ?? []
        let head =
            report["plan"].flatMap(PlanText.describe)
            ?? "Rebalancing: \(Figures.plural(left, "vnode")) left to copy\n"
        return head + describeWaits(report) + describeWarnings(report) + "\n"
            + table(ofNodes: report["nodes"]?.elements ?? [])
            + (partitions.isEmpty ? "" : "\nActive transfers:\n" + table(ofPartitions: partitions))
    }

    /// What a change is waiting for, and what ends each wait.
    static func describeWaits(_ report: JSON) -> String {
        (report["waits"]?.elements ?? []).map { wait in
            advice(wait["blocking"]?.bool == false ? "In progress" : "Waiting", wait)
        }.joined()
    }

    /// The message and the remedy of a wait or a problem.
    static func advice(_ title: String, _ report: JSON) -> String {
        let message = Table.printable(report["message"]?.string ?? "")
        let remedy = Table.printable(report["remedy"]?.string ?? "")
        return "\(title): \(message).\n  What to do: \(remedy).\n"
    }

    private static func table(ofNodes nodes: [JSON]) -> String {
        var table = Table([
            ("node", .right), ("clients", .left), ("vnodes", .right), ("target", .right),
            ("incoming", .right), ("outgoing", .right), ("", .left),
        ])
        for node in nodes {
            let isLeaving = node["leaving"]?.bool ?? false
            let isAway = node["reachable"]?.bool == false
            table.append([
                "\(node["number"]?.integer ?? 0)",
                node["client_address"]?.string ?? "",
                "\(node["vnodes"]?.integer ?? 0)",
                "\(node["vnodes_wanted"]?.integer ?? 0)",
                "\(node["vnodes_to_get"]?.integer ?? 0)",
                "\(node["vnodes_to_give"]?.integer ?? 0)",
                isLeaving
                    ? "leaving" + (isAway ? ", but unreachable" : "") : "",
            ])
        }
        return table.text
    }

    private static func table(ofPartitions partitions: [JSON]) -> String {
        var table = Table([
            ("from", .right), ("to", .right), ("partitions", .right), ("stage", .left),
            ("blocked by", .left),
        ])
        let ways = Dictionary(grouping: partitions) { Way($0) }
        for (way, partitions) in ways.sorted(by: { $0.key < $1.key }) {
            let awaited = partitions.flatMap { $0["waits_for"]?.elements ?? [] }
            table.append([
                way.from > 0 ? "\(way.from)" : "-", way.to > 0 ? "\(way.to)" : "-",
                "\(partitions.count)", stage(way.stage), obstacle(awaited.compactMap(\.integer)),
            ])
        }
        return table.text
    }

    private static func stage(_ name: String) -> String {
        switch name {
        case "seeding": "streaming"
        case "filling": "catching up"
        case "serving": "switching"
        default: name
        }
    }

    private static func obstacle(_ awaited: [Int]) -> String {
        let nodes = Set(awaited).sorted()
        guard !nodes.isEmpty else { return "" }
        let list = nodes.map(String.init).joined(separator: ", ")
        return "node\(nodes.count == 1 ? "" : "s") \(list) cannot be reached"
    }
}

/// From where to where a partition goes, and how far it is.
private struct Way: Hashable, Comparable {
    /// 0 where there is nobody.
    let from: Int
    let to: Int
    let stage: String

    init(_ partition: JSON) {
        from = partition["from"]?.integer ?? 0
        to = partition["to"]?.integer ?? 0
        stage = partition["stage"]?.string ?? ""
    }

    static func < (left: Way, right: Way) -> Bool {
        (left.from, left.to, left.stage) < (right.from, right.to, right.stage)
    }
}
