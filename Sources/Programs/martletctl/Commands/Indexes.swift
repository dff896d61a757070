internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let indexes = Subcommand(
        name: "indexes", synopsis: "indexes",
        summary: "Show the secondary indexes, and their build progress.",
        details: """
            Prints each index of FT.CREATE with the share of this node's partitions that it covers,
            and the queries of this node's clients since its start. Every node builds its own part:
            query the others with --admin. Queries are correct while an index is being built, but
            slower.
            """,
        run: { invocation throws(Failure) in
            _ = try invocation.words(0...0)
            return try invocation.show("/v1/indexes", describe: IndexesText.describe)
        })
}

private enum IndexesText {
    static func describe(_ report: JSON) -> String {
        guard let indexes = report["indexes"]?.elements, !indexes.isEmpty else {
            return "There are no indexes.\n"
        }
        var table = Table(
            ["index", "on", "prefixes"].map { ($0, .left) }
                + ["fields", "built", "queries", "failed"].map { ($0, .right) })
        for index in indexes {
            func count(_ name: String) -> Int { index[name]?.integer ?? 0 }
            let prefixes = (index["prefixes"]?.elements ?? []).map { ($0.string ?? "") + "*" }
            let (held, indexed) = (count("partitions"), count("partitions_indexed"))
            table.append([
                index["name"]?.string ?? "", index["on"]?.string ?? "",
                prefixes.joined(separator: " "), "\(index["fields"]?.elements.count ?? 0)",
                Figures.percent(held == 0 ? 1 : Double(indexed) / Double(held)),
                Figures.grouped(count("queries")), Figures.grouped(count("queries_failed")),
            ])
        }
        return table.text
    }
}
