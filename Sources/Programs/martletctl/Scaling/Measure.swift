internal import MartletEssentials

/// What a cluster can have too much of. Each may have a threshold.
enum Measure: String, CaseIterable, Sendable {
    /// Percent of the CPUs available to them that the members use, all together.
    case cpu
    /// Percent that the data takes of the room there is for it, at the member with the least left.
    case disk
    /// Milliseconds within which 99 of 100 commands were answered, of all members together.
    case p99
    /// Keys that a member holds, other members' replicas included, on average.
    case keys
    /// Reads and writes a second that a member coordinates or is asked as a replica, on average.
    case requests

    /// The part of its threshold that a smaller cluster has to stay within.
    ///
    /// Between both no node comes or goes, so that one that has just gone is not called back. What
    /// commands wait grows faster than the load: hence more room there.
    var calmShare: Double {
        switch self {
        case .cpu, .disk, .keys, .requests: 0.75
        case .p99: 0.5
        }
    }

    /// The name that programs read.
    var field: String {
        switch self {
        case .cpu, .disk: rawValue + "_percent"
        case .p99: "p99_ms"
        case .keys: rawValue
        case .requests: "requests_per_second"
        }
    }

    func text(_ value: Double) -> String {
        switch self {
        case .cpu, .disk: Figures.decimal(value, digits: value < 10 ? 1 : 0) + " %"
        case .p99: Figures.decimal(value, digits: value < 10 ? 1 : 0) + " ms"
        case .keys: Figures.decimal(value, digits: 0)
        case .requests: Figures.decimal(value, digits: 0) + "/s"
        }
    }
}
