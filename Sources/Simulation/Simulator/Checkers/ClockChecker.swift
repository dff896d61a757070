internal import MartletMembership

/// Nodes that go by the members' common clock agree on the time, whatever their own clocks say: to
/// a second and as long as messages take.
final class ClockChecker: Checker {
    let rule = Rule.clocksAgree
    private(set) var cases = 0
    private static let differenceMsMax: Int64 = 1000
    /// Who has stood still has taken in what was said before that as if it were new, until it has
    /// asked again; and where all have started anew, all draw near each other again.
    private static let resumedNsMin: UInt64 = 3_000_000_000
    /// When each node last started, or went on. Looked up and never iterated.
    private var resumesNs: [Int: UInt64] = [:]
    /// Nodes follow a majority of wrong clocks one after the other, and return the same way.
    private var mostWrongNs: UInt64?
    /// When any clock was last wrong.
    private var anyWrongNs: UInt64?

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .resumed(let node), .started(let node): resumesNs[node] = scene.cluster.timeNs
        case .sampled: check(scene)
        default: break
        }
    }

    /// Of all, or of those whom some node takes for the members: who has not joined has no say.
    private func areMostWrong(_ cluster: Cluster) -> Bool {
        let wrong = cluster.nodes.filter { $0.skewMs.magnitude > cluster.options.driftMsMax }
        guard !wrong.isEmpty else { return false }
        return 2 * wrong.count >= cluster.nodes.count
            || cluster.nodes.compactMap { $0.process?.clock.members }.contains { members in
                members.count > 1
                    && 2 * wrong.count { members.contains($0.number) } >= members.count
            }
    }

    private func check(_ scene: Scene) {
        let cluster = scene.cluster
        // A cluster of one or two follows any wrong clock, and a joining node may not.
        let hasGrown = cluster.options.nodes <= 2 && cluster.nodes.count > cluster.options.nodes
        if areMostWrong(cluster) { mostWrongNs = cluster.timeNs }
        if cluster.nodes.contains(where: { $0.skewMs != 0 }) { anyWrongNs = cluster.timeNs }
        if let ns = hasGrown ? anyWrongNs : mostWrongNs,
            cluster.timeNs < ns + Recovery.clocksMs * 1_000_000
        {
            return scene.excuse(self, .wrongClocks)
        }
        let errors = cluster.nodes.filter { node in
            let resumedNs = resumesNs[node.index] ?? 0
            let isSteady =
                !node.isPaused && !node.isStalled
                && (resumedNs == 0 || cluster.timeNs > resumedNs + Self.resumedNsMin)
            return !scene.excuses(self, .nodeStalled, if: !isSteady)
        }.compactMap { cluster.clockErrorMs($0.index) }
        guard errors.count > 1, let least = errors.min(), let most = errors.max() else { return }
        cases += 1
        let slowestMs = Int64(cluster.slowestMessageNs / 1_000_000)
        guard most - least > Self.differenceMsMax + slowestMs else { return }
        scene.fail(self, "the nodes' cluster clocks differ by \(most - least) ms")
    }
}
