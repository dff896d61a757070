internal import MartletEssentials

/// Asks a member to announce its build, after durably raising its directory to at least `level`.
public struct LevelRequest: Hashable, Sendable {
    /// A request that changes nothing and belongs to no finalization.
    public static let announcementOnly = LevelRequest(round: 0, level: .initial)

    /// Repeated in the response. The member may have been downgraded since an earlier round.
    public let round: UInt64
    public let level: FeatureLevel

    public init(round: UInt64, level: FeatureLevel) {
        self.round = round
        self.level = level
    }
}

/// The leader's two rounds before it appends a higher feature level to the log.
///
/// First every member announces that it supports the level. That changes nothing, so a member that
/// is down or not upgraded leaves all others free to be downgraded. Then every member raises its
/// directory's version, after which the previous release cannot start on it. Only the second round
/// is needed for safety: a member may be downgraded right after it has announced.
struct Finalization: Sendable {
    /// The topology at the higher level.
    let outcome: Topology
    private let round: UInt64
    private let timing: TopologyTiming
    private var isRaising = false
    /// The members that have not responded in this round.
    private(set) var waiting: [NodeNumber]
    private(set) var deadlineNs: UInt64
    /// Set once a member has announced a build that is too old.
    private var obstacle: String?

    init(of outcome: Topology, round: UInt64, timing: TopologyTiming, now: Now) {
        self.outcome = outcome
        self.round = round
        self.timing = timing
        waiting = outcome.activeMembers.map(\.number)
        deadlineNs = now.monotonicNs + timing.prepareNs
    }

    var isComplete: Bool { waiting.isEmpty }

    /// The requests that are still unanswered.
    var requests: [AuthorityEffect] {
        let request = LevelRequest(round: round, level: isRaising ? outcome.featureLevel : .initial)
        return waiting.map { .requestLevel($0, request) }
    }

    /// Returns the requests to send next.
    mutating func note(
        _ build: NodeBuild, of node: NodeNumber, round: UInt64, now: Now
    ) -> [AuthorityEffect] {
        guard round == self.round, let index = waiting.firstIndex(of: node) else { return [] }
        obstacle = obstacle ?? build.obstacle(to: outcome.featureLevel, at: node)
        guard obstacle == nil, !isRaising || build.directoryLevel >= outcome.featureLevel else {
            return []
        }
        waiting.remove(at: index)
        guard waiting.isEmpty, !isRaising else { return [] }
        isRaising = true
        waiting = outcome.activeMembers.map(\.number)
        deadlineNs = now.monotonicNs + timing.adoptNs
        return requests
    }

    /// Why it has failed; nil while it may still succeed.
    func failure(now: Now) -> String? {
        if let obstacle { return obstacle }
        guard now.monotonicNs >= deadlineNs else { return nil }
        let nodes = TopologyAuthority.list(waiting)
        guard isRaising else {
            return "\(nodes) did not announce feature level \(outcome.featureLevel): every member "
                + "has to be upgraded and running, or removed with 'martletctl forget'. Nothing "
                + "was changed"
        }
        return "\(nodes) did not confirm feature level \(outcome.featureLevel), so the cluster's "
            + "level is unchanged, but the other members can no longer be downgraded: run "
            + "'martletctl upgrade finalize' again"
    }
}
