internal import MartletEssentials
internal import MartletPlatform

extension Command {
    static let transfers = Command(
        name: "transfers", synopsis: "transfers",
        summary: "Partitions on their way to other members.",
        details: """
            Prints for each member how many vnodes (partitions that it replicates) it has now, how
            many it is to have, and how many it has yet to get and to give up. Then the partitions
            that are on their way at this moment, and what holds them back; the others wait for
            their turn. A partition is first

              copied        the new one gets what a replica has, in bulk
              announced     all members learn of it; writes go to both nodes from then on
              filled        the new one gets what it has missed, from all other replicas
              handed over   reads go to the new one; when they do everywhere, the old one drops it
              withdrawn     instead of that, where the plan has changed: the new one drops it
              dropping      where a node gives up only some keyspaces: it deletes their keys

            No command fails for that. With --watch it is shown until nothing moves any more.
            """,
        run: { invocation throws(Failure) in
            _ = try invocation.words(0...0)
            return try invocation.show("/v1/transfers", describe: TransferText.describe)
        },
        isLast: { TransferText.isLast($0) })

    static let leave = Command(
        name: "leave", synopsis: "leave [--plan] NODE...",
        summary: "Have members give up what they hold, and go.",
        details: """
            Members, named by their numbers or ids (see 'martletctl status'), give up all partitions
            to others and leave the cluster then: their processes end by themselves. Clients go on
            reading and writing. It returns once that is planned: 'martletctl transfers --watch'
            shows how far it is. What a member has a part in waits while that is away.

            It is refused if it would cost a quorum, given the members that are down. With --plan,
            only shows what would move, and whether it would be refused.

            For members that are lost see 'martletctl help forget'.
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

    static let weigh = Command(
        name: "weigh", synopsis: "weigh [--plan] NODE WEIGHT",
        summary: "Have a member hold more or less than others.",
        details: """
            Gives a member, named by its number or id, another weight: one of 200 holds twice what
            one of 100 does. Partitions move while clients go on reading and writing. It returns
            once that is planned: 'martletctl transfers --watch' shows how far it is.

            With --plan, only shows what would move, and whether it would be refused.
            The setting 'weight' is what a node joins with, and changes nothing later.
            """,
        run: { invocation throws(Failure) in
            let words = try invocation.changeWords(2)
            guard let weight = Int(words[1]) else {
                throw .usage("a weight is a number, not '\(words[1])'")
            }
            let body: JSON = ["node": .string(words[0]), "weight": .integer(weight)]
            return try invocation.change(
                "/v1/weigh", body: body, query: ["node": words[0], "weight": words[1]])
        })

    static let zone = Command(
        name: "zone", synopsis: "zone [--plan] NODE ZONE",
        summary: "Put a member into another failure domain.",
        details: """
            Gives a member, named by its number or id, another zone. Partitions move so that the
            replicas of each are in different zones again. It returns once that is planned.

            With --plan, only shows what would move, and whether it would be refused.
            The setting 'zone' is what a node joins with, and changes nothing later.
            """,
        run: { invocation throws(Failure) in
            let words = try invocation.changeWords(2)
            let body: JSON = ["node": .string(words[0]), "zone": .string(words[1])]
            return try invocation.change(
                "/v1/zone", body: body, query: ["node": words[0], "zone": words[1]])
        })

    static let replace = Command(
        name: "replace", synopsis: "replace DEAD NEW",
        summary: "Have a member take the place of a lost one.",
        details: """
            Start a new node with --join first; then name both by their numbers or ids. DEAD is
            given up for good ('martletctl remove --plan DEAD' says what that costs), and NEW copies
            what it held from the other replicas. Where both have the same weight and zone, and
            nothing was moved to NEW before, nothing else moves. It returns once that is planned.
            """,
        run: { invocation throws(Failure) in
            let words = try invocation.words(2...2)
            let body: JSON = ["node": .string(words[0]), "by": .string(words[1])]
            let answer = try invocation.client.send("POST", "/v1/replace", body: body)
            return try invocation.show(answer, describe: TransferText.describePlan)
        })
}

enum TransferText {
    private static let stillness = "Nothing moves: all members hold what they are to hold.\n"

    /// Whether there is nothing more to wait for.
    static func isLast(_ output: String) -> Bool {
        if output.hasPrefix(stillness) { return true }
        guard let report = try? JSON(parsing: Array(output.utf8)) else { return false }
        return report["moving"]?.bool == false
    }

    /// What a change has brought about.
    static func describePlan(_ report: JSON) -> String {
        let isMoving = report["moving"]?.bool ?? false
        return isMoving ? "Planned.\n\n" + describe(report) : "Done: nothing had to be moved.\n"
    }

    static func describe(_ report: JSON) -> String {
        guard report["moving"]?.bool ?? false else {
            return stillness + describeWaits(report)
        }
        let left = report["left"]?.integer ?? 0
        let partitions = report["under_way"]?.elements ?? []
        let head =
            report["plan"].flatMap(PlanText.describe)
            ?? "Partitions move: \(Figures.plural(left, "vnode")) left to copy\n"
        return head + describeWaits(report) + "\n"
            + table(ofNodes: report["nodes"]?.elements ?? [])
            + (partitions.isEmpty ? "" : "\nUnder way:\n" + table(ofPartitions: partitions))
    }

    /// What a change is waiting for, and what ends each wait.
    static func describeWaits(_ report: JSON) -> String {
        (report["waits"]?.elements ?? []).map { wait in
            let title = wait["blocking"]?.bool == false ? "In progress" : "Waiting"
            let message = Table.printable(wait["message"]?.string ?? "")
            let remedy = Table.printable(wait["remedy"]?.string ?? "")
            return "\(title): \(message).\n  What to do: \(remedy).\n"
        }.joined()
    }

    private static func table(ofNodes nodes: [JSON]) -> String {
        var table = Table([
            ("node", .right), ("clients", .left), ("vnodes", .right), ("to be", .right),
            ("to get", .right), ("to give", .right), ("", .left),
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
                    ? "leaves" + (isAway ? ", and cannot be reached: start or remove it" : "") : "",
            ])
        }
        return table.text
    }

    private static func table(ofPartitions partitions: [JSON]) -> String {
        var table = Table([
            ("from", .right), ("to", .right), ("partitions", .right), ("stage", .left),
            ("held back", .left),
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
        case "seeding": "copied"
        case "filling": "filled"
        case "serving": "handed over"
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
