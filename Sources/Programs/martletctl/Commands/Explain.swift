internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let explain = Subcommand(
        name: "explain", synopsis: "explain KEY [DATABASE]",
        summary: "Show a key's replicas and what each one stores.",
        details: """
            Prints the key's slot, position, partition, keyspace and default quorums. Then, for each
            replica: the state of its copy, the number of siblings, the size, timestamp and expiry
            of the value that GET returns, and the causal context (actor:counter) with its digest.
            Replicas with different contexts will be repaired. 'never seen' means that the replica
            has no record of the key, 'deleted' that it has a tombstone. Hints are writes that other
            nodes hold for a replica that was unreachable.

            For a linearizable key it also prints the leader of its log. Only replicas know the last
            leader, and only the leader knows how many entries its followers lag behind.

            DATABASE is 0 by default.

            Put a lone -- before a key that begins with --: martletctl explain -- --json
            """,
        run: { invocation throws(Failure) in
            let words = try invocation.words(1...2)
            guard words.count == 1 || UInt8(words[1]) != nil else {
                throw .usage("DATABASE must be a number, not '\(words[1])'")
            }
            let database = words.count == 2 ? "&db=" + words[1] : ""
            return try invocation.show(
                "/v1/explain?key=" + AdminClient.encoded(words[0]) + database,
                describe: ExplainText.describe)
        })
}

private enum ExplainText {
    static func describe(_ report: JSON) -> String {
        var out = "Key '\(Table.printable(report["key"]?.string ?? ""))': "
        out += "slot \(report["slot"]?.integer ?? 0), "
        out += "position \(report["position"]?.string ?? "?"), "
        out += "partition \(report["partition"]?.integer ?? 0)\n"
        out += keyspaceLine(report) + logLine(report["log"] ?? .null)
        out +=
            report["agree"]?.bool ?? false
            ? "All replicas agree.\n"
            : "The replicas differ, or some did not respond.\n"
        out += "\n" + table(report["replicas"]?.elements ?? [])
        let fallbacks = report["fallbacks"]?.elements.compactMap(\.integer) ?? []
        let list = fallbacks.map(String.init).joined(separator: ", ")
        out += "\nFallbacks, in order: \(list.isEmpty ? "none" : list)\n"
        let hints = report["hints"]?.elements ?? []
        return hints.isEmpty ? out : out + "\nPending hints:\n" + table(ofHints: hints)
    }

    private static func keyspaceLine(_ report: JSON) -> String {
        guard let quorums = report["quorums"]?.members else { return "" }
        let numbers = quorums.map { "\($0.name) = \($0.value.integer ?? 0)" }
        let origin =
            report["keyspace"]?.string.map { "Keyspace '\(Table.printable($0))'" }
            ?? "No keyspace"
        let mode = report["mode"]?.string.map { ", mode = \($0)" } ?? ""
        let scope = report["scope"]?.string.map { ", scope = \(Table.printable($0))" } ?? ""
        let each = report["w_each"] == true ? "; writes need a majority in each region" : ""
        return "\(origin): \(numbers.joined(separator: ", "))\(mode)\(scope)\(each)\n"
    }

    private static func logLine(_ log: JSON) -> String {
        guard let entries = log["entries"]?.integer else { return "" }
        let facts = [
            log["leader"]?.integer.map { "last led by node \($0)" },
            log["preferred_leader"]?.integer.map { "node \($0) is the first reachable primary" },
            "length \(entries)", log["lag"]?.integer.map { "follower lag \($0)" },
        ]
        return "Log: " + facts.compactMap(\.self).joined(separator: ", ") + "\n"
    }

    private static func table(ofHints hints: [JSON]) -> String {
        var table = Table([
            ("for node", .right), ("held by", .right), ("siblings", .right), ("bytes", .right),
            ("digest", .left), ("context", .left),
        ])
        for hint in hints {
            table.append([
                "\(hint["target"]?.integer ?? 0)", "\(hint["holder"]?.integer ?? 0)",
                "\(hint["siblings"]?.integer ?? 0)", "\(hint["value_bytes"]?.integer ?? 0)",
                hint["digest"]?.string ?? "", hint["context"]?.string ?? "",
            ])
        }
        return table.text
    }

    private static func table(_ replicas: [JSON]) -> String {
        var table = Table([
            ("node", .right), ("clients", .left), (RegionText.placeTitle(among: replicas), .left),
            ("state", .left),
            ("type", .left), ("siblings", .right), ("bytes", .right), ("expires at ms", .right),
            ("timestamp", .left), ("digest", .left), ("context", .left),
        ])
        for replica in replicas {
            table.append([
                "\(replica["number"]?.integer ?? 0)",
                replica["client_address"]?.string ?? "",
                RegionText.place(of: replica, among: replicas),
                state(replica),
                replica["type"]?.string ?? "",
                replica["siblings"]?.integer.map(String.init) ?? "",
                replica["value_bytes"]?.integer.map(String.init) ?? "",
                replica["expires_at_ms"]?.integer.map(String.init) ?? "",
                replica["timestamp"]?.string ?? "",
                replica["digest"]?.string ?? "",
                replica["context"]?.string ?? "",
            ])
        }
        return table.text
    }

    private static func state(_ replica: JSON) -> String {
        switch replica["state"]?.string {
        case "object": "stored"
        case "tombstone": "deleted"
        case "none": "never seen"
        default: replica["error"]?.string ?? "unknown"
        }
    }
}
