public import MartletEssentials

/// Something that needs an operator's attention, and what to do about it.
///
/// `martletctl status`, the dashboard and the alert rules show these, and judge nothing themselves.
public struct Problem: Hashable, Sendable {
    /// The most severe first.
    public enum Severity: Comparable, Sendable {
        /// Requests fail, or data is at risk.
        case critical
        case warning
        /// It may be intended, and raises no alert.
        case notice
    }

    /// Scripted against: names may be added, never changed. Problems of one severity are listed in
    /// this order, causes before what follows from them.
    public enum Kind: String, CaseIterable, Sendable {
        case unavailable, region, refused, down
        case lastCopy = "last_copy"
        case clock, disk, corruption, unready, logs
        case certificateExpiry = "certificate_expiry"

        case unreachable, suspect, views, leader, lost, plan, replicas, zones, unfit, atomicity
        case errors, overload, lagging
        case regionLag = "region_lag"
        case diskFilling = "disk_filling"
        case hintsOld = "hints_old"
        case hintsDropped = "hints_dropped"
        case repair, tombstones, backup, certificate, password

        case following, staged, upgrade, builds, silent, settings

        public var severity: Severity {
            switch self {
            case .unavailable, .region, .refused, .down, .lastCopy, .clock, .disk, .corruption,
                .unready, .logs, .certificateExpiry:
                .critical
            case .unreachable, .suspect, .views, .leader, .lost, .plan, .replicas, .zones, .unfit,
                .atomicity, .errors, .overload, .lagging, .regionLag, .diskFilling, .hintsOld,
                .hintsDropped, .repair, .tombstones, .backup, .certificate, .password:
                .warning
            case .following, .staged, .upgrade, .builds, .silent, .settings: .notice
            }
        }
    }

    public let kind: Kind
    /// The members that it is about; empty if it is about the cluster.
    public let nodes: [NodeNumber]
    public let message: String
    /// Has no counts or times: it is a metric's label, and an alert restarts when that changes.
    public let remedy: String

    init(_ kind: Kind, nodes: [NodeNumber] = [], _ message: String, remedy: String) {
        self.kind = kind
        self.nodes = nodes
        self.message = message
        self.remedy = remedy
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"kind", "severity", "nodes": [node], "message", "remedy"}
    var json: JSON {
        [
            "kind": .string(kind.rawValue), "severity": .string("\(kind.severity)"),
            "nodes": .array(nodes.map { .integer(Int($0.rawValue)) }),
            "message": .string(message), "remedy": .string(remedy),
        ]
    }
}

extension Metric {
    /// What the alert rules are made of.
    public static func problems(_ problems: [Problem]) -> Metric {
        let alike = problems.grouped { [$0.kind.rawValue, $0.remedy] }
        return Metric(
            "martlet_problems", .gauge,
            "Problems of this node, and of the cluster as it sees it; absent without any.",
            alike.map { group in
                let (kind, remedy) = (group[0].kind, group[0].remedy)
                return MetricSample(
                    Double(group.count),
                    ["kind": kind.rawValue, "severity": "\(kind.severity)", "remedy": remedy])
            })
    }
}

extension Array {
    /// The elements with equal keys, in the order of their first appearance.
    func grouped(by key: (Element) -> some Hashable) -> [[Element]] {
        var groups = Dictionary(grouping: self, by: key)
        return compactMap { groups.removeValue(forKey: key($0)) }
    }
}
