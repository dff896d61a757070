internal import MartletEssentials
internal import MartletPlatform

/// One line of what an autoscaler has decided or done, with the figures behind it.
struct ScalingReport {
    /// Programs go by these names.
    enum Kind: String {
        case add, remove, weigh, wait
        /// What was left of a member that has gone was cleaned up.
        case retire
        /// Something was tried, or asked, in vain.
        case fail
    }

    let kind: Kind
    /// A sentence without its end.
    let text: String
    var node: Int?
    /// The new one.
    var weight: Int?
    /// Nil where nothing is known.
    var reading: ClusterReading?

    /// `20261223-042700 adds a node: cpu past 70 %, in 3 readings (3 nodes; cpu 81 %, …)`.
    func line(stamp: String) -> String {
        // It may have words of a server's, which must not command the terminal.
        let start = "\(stamp) \(text)".printable
        guard let reading else { return start + "\n" }
        let figures = Measure.allCases.map { measure in
            measure.rawValue + " " + (reading.figures[measure].map(measure.text) ?? "unknown")
        }
        let nodes = Figures.plural(reading.members.count, "node")
        return "\(start) (\(nodes); \(figures.joined(separator: ", ")))\n"
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"time", "decision", "text", "dry_run", "node", "weight", "nodes",
    ///      "figures": {"cpu_percent", "disk_percent", "p99_ms", "keys", "requests_per_second"},
    ///      "thresholds": …}
    ///
    /// `time` is in milliseconds since 1970. What is unknown is null; a measure without a threshold
    /// is null there.
    func json(timeMs: UInt64, isDry: Bool, _ thresholds: [Measure: Double]) -> JSON {
        func object(_ figures: [Measure: Double]?) -> JSON {
            .object(
                Measure.allCases.map { measure in
                    JSON.Member(measure.field, figures?[measure].map(JSON.number) ?? .null)
                })
        }
        return [
            "time": .exact(timeMs), "decision": .string(kind.rawValue), "text": .string(text),
            "dry_run": .bool(isDry), "node": node.map(JSON.integer) ?? .null,
            "weight": weight.map(JSON.integer) ?? .null,
            "nodes": reading.map { .integer($0.members.count) } ?? .null,
            "figures": object(reading?.figures), "thresholds": object(thresholds),
        ]
    }
}
