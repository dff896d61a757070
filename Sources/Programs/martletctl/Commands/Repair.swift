internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let repair = Subcommand(
        name: "repair", synopsis: "repair [now [NODE]] ...",
        summary: "Show or trigger anti-entropy repair.",
        details: """
            Replicas compare their Merkle trees every 'anti-entropy-period' and exchange the keys
            that differ.

              repair                      for each other member: the partitions it shares with
                                          this node, how many were found equal since startup,
                                          and what blocks the rest
              repair --partitions         also each partition, least recently verified first
              repair now [NODE]           compare now, with one member or with all
                --partition P[-LAST]      … only these partitions, before all others
                --slots FIRST[-LAST]      … only the partitions of these slots
                --key KEY                 … only the partition of this key

            Equal means that both replicas have everything written before the comparison began. Each
            node reports only its own comparisons: query the others with --admin.
            """,
        run: { invocation throws(Failure) in
            guard invocation.words.first == "now" else {
                let listsPartitions = invocation.words == ["--partitions"]
                if !listsPartitions { _ = try invocation.words(0...0) }
                return try invocation.show(
                    "/v1/repair" + (listsPartitions ? "?partitions" : ""),
                    describe: RepairText.describe)
            }
            let order = try RepairWords.order(invocation.words.dropFirst())
            let answer = try invocation.client.send("POST", "/v1/repair", body: order)
            return try invocation.show(answer, describe: RepairText.describe)
        })
}

/// What stands behind `repair now`.
private enum RepairWords {
    static func order(_ words: ArraySlice<String>) throws(Failure) -> JSON {
        var words = words
        var order: [JSON.Member] = []
        var hasPart = false
        while let word = words.popFirst() {
            guard word.hasPrefix("--") else {
                guard let node = Int(word) else { throw .usage("'\(word)' is not a node number") }
                guard order.allSatisfy({ $0.name != "node" }) else {
                    throw .usage("name one member, or none for all")
                }
                order.append(JSON.Member("node", .integer(node)))
                continue
            }
            let sides = word.split(separator: "=", maxSplits: 1).map(String.init)
            guard let value = sides.count > 1 ? sides[1] : words.popFirst() else {
                throw .usage("'\(word)' needs a value")
            }
            guard !hasPart else {
                throw .usage("'--partition', '--slots' and '--key' are mutually exclusive")
            }
            hasPart = true
            switch sides[0] {
            case "--partition": order.append(JSON.Member("partitions", try range(value)))
            case "--slots": order.append(JSON.Member("slots", try range(value)))
            case "--key": order.append(JSON.Member("key", .string(value)))
            default: throw .usage("unknown option '\(sides[0])'")
            }
        }
        return .object(order)
    }

    /// `17`, or `17-20`.
    private static func range(_ text: String) throws(Failure) -> JSON {
        let ends = text.split(separator: "-", omittingEmptySubsequences: false).map { Int($0) }
        guard ends.count < 3, let first = ends.first ?? nil, let last = ends.last ?? nil,
            first <= last
        else { throw .usage("'\(text)' is neither a number nor FIRST-LAST") }
        return [.integer(first), .integer(last)]
    }
}

private enum RepairText {
    static func describe(_ report: JSON) -> String {
        let keys = report["keys_repaired"]?.integer ?? 0
        let bytes = Figures.bytes(Double(report["bytes_repaired"]?.integer ?? 0))
        let period = Figures.span(seconds: report["period_seconds"]?.integer ?? 0)
        let node = report["node"]?.integer ?? 0
        var out = report["begun"]?["nodes"] == nil ? "" : begun(report, by: node)
        out +=
            "Node \(node) runs anti-entropy at least every \(period); it has "
            + "repaired \(Figures.plural(keys, "key")) (\(bytes)) on other nodes since startup\n"
        let peers = report["peers"]?.elements ?? []
        guard !peers.isEmpty else { return out }
        out += "\n" + table(of: peers)
        let obstacles = peers.flatMap(obstacles)
        if !obstacles.isEmpty { out += "\nBlocked:\n" + obstacles.joined() }
        out += tombstones(report["tombstones"])
        let partitions = report["partitions"]?.elements ?? []
        return partitions.isEmpty ? out : out + "\n" + table(ofPartitions: partitions)
    }

    /// What an order has brought about.
    private static func begun(_ report: JSON, by node: Int) -> String {
        let nodes = (report["begun"]?["nodes"]?.elements ?? []).compactMap(\.integer)
        guard !nodes.isEmpty else {
            return "Nothing to compare: node \(node) shares no selected partition with a peer.\n\n"
        }
        let partitions = (report["partitions"]?.elements ?? []).compactMap {
            $0["partition"]?.integer
        }
        let what =
            if let first = partitions.first, let last = partitions.last {
                first == last ? "partition \(first)" : "partitions \(first) to \(last)"
            } else {
                "all shared partitions"
            }
        let names = nodes.map(String.init).joined(separator: ", ")
        let later = report["begun"]?["later"]?.integer ?? 0
        return "Node \(node) is comparing \(what) with node\(nodes.count == 1 ? "" : "s") \(names)"
            + (later > 0 ? "; \(Figures.plural(later, "comparison")) deferred.\n\n" : ".\n\n")
    }

    private static func table(of peers: [JSON]) -> String {
        var table = Table([
            ("with node", .right), ("clients", .left), ("partitions", .right),
            ("verified", .right), ("in progress", .right), ("oldest", .right),
            ("differed", .right), ("sent", .left),
        ])
        for peer in peers {
            table.append([
                "\(peer["number"]?.integer ?? 0)", peer["client_address"]?.string ?? "",
                "\(peer["partitions"]?.integer ?? 0)", "\(peer["verified"]?.integer ?? 0)",
                "\(peer["under_way"]?.integer ?? 0)", span(peer["oldest_seconds"]), differed(peer),
                sent(peer),
            ])
        }
        return table.text
    }

    private static func span(_ seconds: JSON?) -> String {
        seconds?.integer.map { Figures.span(seconds: $0) } ?? ""
    }

    private static func differed(_ work: JSON) -> String {
        Figures.plural(work["segments_differed"]?.integer ?? 0, "segment")
    }

    private static func sent(_ work: JSON) -> String {
        let keys = work["keys_repaired"]?.integer ?? 0
        let bytes = Figures.bytes(Double(work["bytes_repaired"]?.integer ?? 0))
        return keys == 0 ? "nothing" : "\(Figures.plural(keys, "key")), \(bytes)"
    }

    /// Who holds partitions back, and why: a line each.
    private static func obstacles(_ peer: JSON) -> [String] {
        (peer["held_back"]?.elements ?? []).map { held in
            let count = Figures.plural(held["partitions"]?.integer ?? 0, "partition")
            let reason = reason(held["by"]?.string ?? "")
            return "  \(count) with node \(peer["number"]?.integer ?? 0): \(reason)\n"
        }
    }

    /// What is left of deleted keys, and who keeps it from going.
    private static func tombstones(_ report: JSON?) -> String {
        let count = report?["count"]?.integer ?? 0
        guard count > 0 else { return "" }
        var out =
            "\nTombstones of \(Figures.plural(count, "deleted key")) are waiting to be purged\n"
        for held in report?["held_back"]?.elements ?? [] {
            let reason =
                switch held["by"]?.string ?? "" {
                case "unreachable": "the node is unreachable"
                case "unanswered": "the node did not respond, or was busy"
                case "differs": "its replica has not been verified since the deletes"
                case "hints": "it holds hints that may predate the deletes, or a long transaction"
                case "missing": "it does not have the tombstones yet"
                case "unverified": "its data has not been verified against the other replicas"
                case "clock":
                    "its clock is off or not yet compared, or its timestamps are ahead, as after FLUSHALL"
                case let name: name
                }
            out +=
                "  \(Figures.plural(held["partitions"]?.integer ?? 0, "partition")) blocked by "
                + "node \(held["node"]?.integer ?? 0): \(reason)\n"
        }
        return out
    }

    private static func reason(_ name: String) -> String {
        switch name {
        case "unreachable": "the node is unreachable"
        case "release": "the node's release does not support anti-entropy"
        case "past": "this node's directory was restored: all replicas must be reachable first"
        case "hints": "pending hints must be delivered first"
        case "counting": "this node is still building its Merkle trees"
        case "unanswered": "the node did not respond, or was busy"
        case "differs": "the replicas differ"
        case "paused": "their transfer is paused until 'martletctl resume'"
        case "due": "a comparison is scheduled"
        default: name
        }
    }

    private static func table(ofPartitions pairs: [JSON]) -> String {
        var table = Table([
            ("partition", .right), ("with node", .right), ("last verified", .left),
            ("differed", .right), ("sent", .left), ("blocked by", .left),
        ])
        // Those that were not found to be the same for longest come first.
        let sorted = pairs.enumerated().sorted { one, other in
            let ages = [one, other].map { $0.element["verified_seconds"]?.integer ?? .max }
            return ages[0] != ages[1] ? ages[0] > ages[1] : one.offset < other.offset
        }
        for (_, pair) in sorted {
            let age = span(pair["verified_seconds"])
            var reason = pair["held_back_by"]?.string.map(reason) ?? ""
            if pair["held_back_by"] == "differs", let seconds = pair["differs_seconds"]?.integer {
                reason += ", for \(Figures.span(seconds: seconds))"
            }
            table.append([
                "\(pair["partition"]?.integer ?? 0)", "\(pair["node"]?.integer ?? 0)",
                age.isEmpty ? "not yet" : "\(age) ago", differed(pair), sent(pair), reason,
            ])
        }
        return table.text
    }
}
