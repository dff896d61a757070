/// How fast a plan goes, by the topologies that one node sees. Pauses do not count.
public struct MoveMeter: Sendable {
    /// When the plan was first seen to run as it is, and what was left of it then.
    private var start: (plan: MovePlan, atNs: UInt64, left: Int)?

    public init() {}

    public mutating func note(_ topology: Topology, nowNs: UInt64) {
        guard let plan = topology.plan, plan.state == .running else { return start = nil }
        if start?.plan != plan { start = (plan, nowNs, topology.movesLeft) }
    }

    /// Vnodes a second; nil before the first has arrived.
    public func rate(_ topology: Topology, nowNs: UInt64) -> Double? {
        guard let start, nowNs > start.atNs else { return nil }
        let done = start.left - topology.movesLeft
        return done > 0 ? Double(done) * 1e9 / Double(nowNs - start.atNs) : nil
    }
}
