internal import MartletEssentials

/// The admin API's `RegionReport`, for a terminal.
enum RegionText {
    static func describe(_ report: JSON) -> String {
        let regions = report["regions"]?.elements ?? []
        var table = Table([
            ("", .left), ("region", .left), ("state", .left), ("reachable", .right),
            ("lag", .right), ("backlog", .right), ("in", .right), ("out", .right),
        ])
        for region in regions {
            let count = region["members"]?.elements.count ?? 0
            table.append([
                region["self"] == true ? "*" : "", region["name"]?.string ?? "",
                region["state"] == "not_added" ? "not added" : region["state"]?.string ?? "",
                "\(region["reachable"]?.integer ?? 0) of \(count)",
                storesData(region) ? lag(region) : "-", storesData(region) ? backlog(region) : "-",
                rate(region["sent_bytes_per_second"]), rate(region["received_bytes_per_second"]),
            ])
        }
        let scope = Table.printable(report["default_scope"]?.string ?? "")
        let isPartial = regions.contains { storesData($0) && $0["complete"] == false }
        return table.text
            + (regions.count(where: storesData) > 1 ? "The default scope is \(scope).\n" : "")
            + (isPartial ? "Some members did not respond: their backlogs are not included.\n" : "")
            + scopeChange(report)
    }

    /// Also for a `KeyspaceReport`.
    static func scopeChange(_ report: JSON) -> String {
        guard let stage = report["scope_change"]?.string else { return "" }
        return "Keys are changing their scope (\(Table.printable(stage))), and their writes need "
            + "every region meanwhile. This needs every member, and is complete when 'martletctl "
            + "keyspace list' no longer shows it.\n"
    }

    /// A member's zone, after its region if `all` are in several.
    static func place(of member: JSON, among all: [JSON]) -> String {
        let zone = member["zone"]?.string ?? ""
        guard areSeveral(all), let region = member["region"]?.string else { return zone }
        return "\(region)/\(zone)"
    }

    /// The title of a column of `place`.
    static func placeTitle(among all: [JSON]) -> String { areSeveral(all) ? "region/zone" : "zone" }

    private static func areSeveral(_ members: [JSON]) -> Bool {
        members.contains { $0["region"] != members[0]["region"] }
    }

    private static func storesData(_ region: JSON) -> Bool {
        region["state"] != "witness" && region["state"] != "not_added"
    }

    private static func lag(_ region: JSON) -> String {
        guard let seconds = region["lag_seconds"]?.number else { return "?" }
        return Figures.decimal(seconds, digits: seconds < 10 ? 2 : 0) + " s"
    }

    private static func backlog(_ region: JSON) -> String {
        guard let records = region["backlog_records"]?.integer else { return "?" }
        let bytes = Figures.bytes(region["backlog_bytes"]?.number ?? 0)
        return "\(Figures.plural(records, "write")), \(bytes)"
    }

    private static func rate(_ bytes: JSON?) -> String {
        bytes?.number.map { Figures.bytes($0) + "/s" } ?? "?"
    }
}
