public import MartletEssentials

/// `GET /v1/statistics`: the build, disk, traffic and repair backlog of every member, collected by
/// the node that was asked.
public struct StatisticsReport: Sendable {
    /// By number. A member's statistics are passed on as it sent them, so that a later release can
    /// add fields; they are nil if it did not respond.
    public var nodes: [(number: Int, statistics: JSON?)]

    public init(nodes: [(number: Int, statistics: JSON?)]) { self.nodes = nodes }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"nodes": [{"number", "statistics": null, or
    ///        {"version", "commit", "started_at_ms", "uptime_ms", "unreadiness",
    ///         "warnings": [text], "clients", "keys", "memory_bytes", "shedding_load",
    ///         "partitions_unavailable", "consistency_mode", "clock_defect",
    ///         "disk": {"state", "size_bytes", "free_bytes", "floor_bytes", "data_bytes",
    ///                  "corrupt"},
    ///         "recent": {"atomicity_fallbacks": [reason], "errors": [code]},
    ///         "certificate_seconds_left": {"node", "ca"}, "events": [`ClusterEvent`],
    ///         "commands", "writes", "errors": {code: count}, "latency_us": [[from, to, count]],
    ///         "hints": {"records", "bytes", "oldest_seconds", "dirty_partitions",
    ///                   "targets": [node]},
    ///         "repair": {"age_seconds", "period_seconds", "keys_repaired"},
    ///         "tombstones": {"count", "age_seconds", "purged", "waits_for": [node]},
    ///         "logs": `LogsReport`, "regions": {name: `RegionFlow`}, "same_password"}}]}
    ///
    /// `commands`, `writes`, `errors`, `latency_us`, `keys_repaired` and `purged` count from the
    /// member's start. `latency_us` has the histogram's buckets that are not empty. What is not
    /// known or does not apply is null. `same_password` compares another member with the node that
    /// was asked.
    public var json: JSON {
        [
            "nodes": .array(
                nodes.map { ["number": .integer($0.number), "statistics": $0.statistics ?? .null] })
        ]
    }
}
