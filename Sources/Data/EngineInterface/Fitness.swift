/// How well a node can serve as a replica, best first.
///
/// Everything that chooses among replicas uses it: reads, forwarding, homes, log leaders, `/ready`
/// and Sentinel. It chooses whom to ask, and never shrinks a quorum.
public enum Fitness: UInt8, Comparable, Sendable {
    case serving
    /// It is known to lack writes: it is copying a collection, or has yet to be compared.
    case catchingUp
    /// It is below its disk floor.
    case noSpace
    /// It leaves probes unanswered, or its disk hangs.
    case stalled
    case unreachable

    /// Of a node that can be reached. The worst condition decides.
    @inline(__always)
    public init(isStalled: Bool, lacksSpace: Bool, isCatchingUp: Bool) {
        self = isStalled ? .stalled : lacksSpace ? .noSpace : isCatchingUp ? .catchingUp : .serving
    }

    public static func < (left: Fitness, right: Fitness) -> Bool { left.rawValue < right.rawValue }

    /// As `/v1/status` shows it.
    public var name: String {
        switch self {
        case .serving: "serving"
        case .catchingUp: "catching_up"
        case .noSpace: "no_space"
        case .stalled: "stalled"
        case .unreachable: "unreachable"
        }
    }
}
