public import MartletEssentials
internal import MartletMembership

/// A member that the reporting node cannot reach, and what it knows about the cause.
public struct Absentee: Hashable, Sendable {
    /// A reboot or a rescheduled pod usually takes less.
    private static let restartSecondsMax = 900

    public let node: NodeNumber
    /// Whether the failure detector has given it up.
    public var isDead = false
    /// Since it was last reachable; nil if it has not been since the reporting node's start.
    public var seconds: Int?
    /// Why connections fail although it answers, as with another cluster secret.
    public var refusal: String?

    public init(_ node: NodeNumber) { self.node = node }

    /// Why it may not be lost at all, for an operator who is about to remove it.
    public var doubt: String? {
        if let refusal { return "node \(node) is running, but connections to it fail: \(refusal)" }
        guard let seconds, seconds <= Self.restartSecondsMax else { return nil }
        return "node \(node) was still reachable \(Figures.span(seconds: seconds)) ago: if it can "
            + "be started again, do that instead"
    }
}

extension [Absentee] {
    /// What brings them back. It never suggests removing a member that is running.
    public var remedy: String {
        let silent = filter { $0.refusal == nil }.map(\.node)
        guard let refusal = compactMap(\.refusal).first else { return silent.startOrForget }
        let running = filter { $0.refusal != nil }.map(\.node)
        return "\(running.are) running, so correct what prevents the connection (\(refusal))"
            + (silent.isEmpty ? "" : ", and start \(silent.named)")
    }
}
