public import MartletEssentials
public import MartletMembership
internal import MartletPlacement
internal import Synchronization

/// The recent events that one node has seen since its start. May be used from any thread.
public final class EventLog: Sendable {
    /// Of each kind, so that a member that comes and goes cannot push out a flush.
    static let keptMax = 20
    /// Of each kind. Every status request collects these from all members.
    static let sharedMax = 4

    public let node: NodeNumber
    private let nowMs: @Sendable () -> UInt64
    private let events = Mutex<[ClusterEvent]>([])

    public init(of node: NodeNumber, nowMs: @escaping @Sendable () -> UInt64) {
        self.node = node
        self.nowMs = nowMs
    }

    /// Oldest first.
    public var all: [ClusterEvent] { events.withLock { $0 } }

    /// For the other members. They see for themselves who is down.
    public var shared: [ClusterEvent] {
        all.filter { $0.kind != .down && $0.kind != .back }.grouped(by: \.kind)
            .flatMap { $0.suffix(Self.sharedMax) }
    }

    /// - Parameter message: names this node, unless every member records the same event.
    public func record(_ kind: ClusterEvent.Kind, _ message: String) {
        let event = ClusterEvent(kind, message, by: node, atMs: nowMs())
        events.withLock { events in
            let alike = events.indices.filter { events[$0].kind == kind }
            if alike.count == Self.keptMax { events.remove(at: alike[0]) }
            events.append(event)
        }
    }

    /// Records what the step from one topology to the next means.
    public func record(from before: Topology, to after: Topology) {
        for member in after.members where before.member(member.number) == nil {
            record(.membership, "node \(member.number) has joined")
        }
        for member in before.activeMembers where after.standing(of: member.number) != .member {
            let isForgotten = after.standing(of: member.number) == .lost
            record(
                .membership,
                "node \(member.number) " + (isForgotten ? "was given up as lost" : "was removed"))
        }
        func step(_ plan: MovePlan?) -> String? {
            plan.map { "plan \($0.number) " + ($0.isAborted ? "was aborted" : "is \($0.state)") }
        }
        if let text = step(after.plan), text != step(before.plan) {
            let changes = PlanReport(after, .init(isManual: false))?.changes ?? []
            record(.plan, text + (changes.isEmpty ? "" : ": " + changes.joined(separator: ", ")))
        } else if let plan = before.plan, after.plan == nil {
            record(.plan, "plan \(plan.number) has ended")
        }
        if after.flushStamp > before.flushStamp { record(.flush, "FLUSHALL deleted all keys") }
    }
}
