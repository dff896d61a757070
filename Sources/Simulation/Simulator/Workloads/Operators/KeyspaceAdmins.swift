internal import MartletEngine
internal import MartletMembership

/// Admins who set keyspaces before clients come, and change them while everything else goes wrong.
final class KeyspaceAdmins: Workload {
    /// How long a healthy cluster may take to follow one change, in ms.
    private static let setUpMsMax: UInt64 = 20_000

    private let scene: Scene
    private var plan: KeyspacePlan
    /// Changes that somebody wanted.
    private(set) var changes = 0
    private var cluster: Cluster { scene.cluster }

    init(_ scene: Scene, _ plan: KeyspacePlan) {
        self.scene = scene
        self.plan = plan
    }

    /// One after the other, as the members decide them, each at another node.
    func setUp() {
        for (place, keyspace) in plan.keyspaces.enumerated() {
            let admin = place % cluster.nodes.count + 1
            propose(.setKeyspace(prefix: keyspace.prefix, keyspace.quorums), at: admin)
            for _ in 0..<Self.setUpMsMax / 50 where !isFollowed(keyspace) { cluster.wait(ms: 50) }
            guard isFollowed(keyspace) else {
                return scene.fail(.availability, "a keyspace is not created")
            }
        }
    }

    private func isFollowed(_ keyspace: Keyspace) -> Bool {
        cluster.nodes.allSatisfy { node in
            (node.process?.shards ?? []).allSatisfy {
                $0.topology.keyspaces[keyspace.prefix]?.own == keyspace
            }
        }
    }

    /// One step of the run: perhaps a change, or two that know nothing of each other.
    func step(makesFaults: Bool) {
        guard plan.drawIsDue() else { return }
        let running = cluster.activeNodes
        guard let admin = plan.drawAdmin(running) else { return }
        propose(plan.drawChange(), at: admin)
        guard plan.drawHasRival(), let rival = plan.drawAdmin(running), rival != admin else {
            return
        }
        propose(plan.drawChange(), at: rival)
    }

    private func propose(_ change: TopologyChange, at admin: Int) {
        if case .setKeyspace(_, _, .number(1), _, _, _) = change, !scene.losses.allowSingleCopies()
        {
            return
        }
        changes += 1
        cluster.governance.propose(change, at: admin)
    }

    func report(to exercise: inout Exercise) {
        exercise.requests.add("changes of keyspaces", changes)
    }
}
