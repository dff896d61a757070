internal import MartletEssentials

/// The change policies in a report of the keyspaces.
enum ChangePolicyText {
    static func table(_ report: JSON) -> String {
        guard let policies = report["changes"]?.elements, !policies.isEmpty else { return "" }
        var table = Table([("change stream", .left), ("changes", .right)])
        for policy in policies {
            let database = policy["database"]?.integer.map { "database \($0)" }
            table.append([policy["prefix"]?.string ?? database ?? "all keys", retention(policy)])
        }
        return "\n" + table.text
    }

    /// Nil if that scope has no policy. With neither argument, the scope is all keys.
    static func value(prefix: JSON = .null, database: JSON = .null, in report: JSON) -> String? {
        report["changes"]?.elements
            .first { $0["prefix"] ?? .null == prefix && $0["database"] ?? .null == database }
            .map { "changes = " + retention($0) }
    }

    private static func retention(_ policy: JSON) -> String {
        let seconds = policy["retention_seconds"]?.integer ?? 0
        if seconds > 86_400, seconds % 86_400 == 0 { return "\(seconds / 86_400)d" }
        if seconds % 3600 == 0 { return "\(seconds / 3600)h" }
        return seconds % 60 == 0 ? "\(seconds / 60)m" : "\(seconds)s"
    }
}
