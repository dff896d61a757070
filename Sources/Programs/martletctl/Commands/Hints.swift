internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let hints = Subcommand(
        name: "hints", synopsis: "hints",
        summary: "Show the hints that this node holds for other members.",
        details: """
            Prints, for each member, the number and age of its hints and the delivery rate. Every
            node holds its own hints: query the others with --admin. 'waiting' means that the member
            is unreachable, 'pausing' that it refused some hints and delivery will be retried. Dirty
            partitions lost hints to hint-bytes-max or hint-age-max, and are stale on that member
            until anti-entropy repairs them. A node that does not share the partition stops listing it
            when the member is back: 'repair' on the partition's replicas shows the rest.
            """,
        run: { invocation throws(Failure) in
            _ = try invocation.words(0...0)
            return try invocation.show("/v1/hints", describe: HintsText.describe)
        })
}

private enum HintsText {
    static func describe(_ report: JSON) -> String {
        let node = report["node"]?.integer ?? 0
        let targets = report["targets"]?.elements ?? []
        let records = targets.reduce(0) { $0 + ($1["records"]?.integer ?? 0) }
        let bytes = targets.reduce(0) { $0 + ($1["bytes"]?.integer ?? 0) }
        let bound = Figures.bytes(Double(report["bytes_max"]?.integer ?? 0))
        let age = Figures.span(seconds: report["age_seconds_max"]?.integer ?? 0)
        var out =
            "Node \(node) holds \(Figures.plural(records, "hint")), "
            + "\(Figures.bytes(Double(bytes))) (size limit \(bound), age limit \(age))\n"
        if !targets.isEmpty { out += "\n" + table(targets) }
        for target in targets {
            let dirty = target["dirty_partitions"]?.elements.compactMap(\.integer) ?? []
            guard !dirty.isEmpty else { continue }
            let list = dirty.prefix(20).map(String.init).joined(separator: ", ")
            out +=
                "\nNode \(target["number"]?.integer ?? 0) needs repair after dropped hints in "
                + "\(Figures.plural(dirty.count, "partition")): \(list)"
                + (dirty.count > 20 ? ", …\n" : "\n")
        }
        return out
    }

    private static func table(_ targets: [JSON]) -> String {
        var table = Table([
            ("for node", .right), ("clients", .left), ("state", .left), ("hints", .right),
            ("size", .right), ("oldest", .right), ("per second", .right), ("ETA", .right),
            ("delivered", .right),
        ])
        for target in targets {
            table.append([
                "\(target["number"]?.integer ?? 0)",
                target["client_address"]?.string ?? "",
                target["state"]?.string ?? "?",
                "\(target["records"]?.integer ?? 0)",
                Figures.bytes(Double(target["bytes"]?.integer ?? 0)),
                target["oldest_seconds"]?.integer.map { Figures.span(seconds: $0) } ?? "",
                "\(target["records_per_second"]?.integer ?? 0)",
                target["remaining_seconds"]?.integer.map { Figures.span(seconds: $0) } ?? "",
                "\(target["delivered"]?.integer ?? 0)",
            ])
        }
        return table.text
    }
}
