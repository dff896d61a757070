internal import MartletAdmin
internal import MartletEssentials
internal import MartletMembership
internal import MartletSettings

/// Changes that would cost a quorum.
///
/// The leader checks quorums too. This node notices a closed connection sooner than the leader
/// misses a member, and the leader may run a release that does not check.
extension NodeAdmin {
    /// Throws if the changes together would take a quorum away, given who is down now.
    func checkQuorums(_ changes: [TopologyChange]) throws(AdminError) {
        if let loss = quorumLoss(by: changes) { throw .refused(loss.description) }
        let state = services.reachability.current
        let impaired = state.moveObstacles.filter(\.impairsQuorums)
        guard !impaired.isEmpty, case .success(let next) = state.topology.planning(changes),
            let loss = state.topology.quorumLoss(
                by: next, down: state.down(besides: number).union(impaired.map(\.node)),
                quorums: services.configuration.current.quorums),
            let obstacle = impaired.first(where: { loss.nodes.contains($0.node) })
        else { return }
        let (condition, remedy) =
            obstacle.cause == .diskFloor
            ? ("is below its 'disk-floor'", "free space there first")
            : ("is unverified", "wait until its /ready answers 200")
        throw .refused(
            "node \(obstacle.node) \(condition), and after this change a quorum would depend on "
                + "it: \(remedy)")
    }

    /// Nil also for changes that cannot be made at all: the leader refuses those.
    func quorumLoss(by changes: [TopologyChange]) -> QuorumLoss? {
        let state = services.reachability.current
        let down = state.down(besides: number)
        guard !down.isEmpty, case .success(let next) = state.topology.planning(changes) else {
            return nil
        }
        return state.topology.quorumLoss(
            by: next, down: down, quorums: services.configuration.current.quorums)
    }

    /// Throws if a member has gone down since the plan was staged, and it would now cost a quorum.
    func checkCommit() throws(AdminError) {
        let state = services.reachability.current
        guard state.topology.plan?.state == .staged,
            let loss = state.topology.quorumLossAtGoal(
                down: state.down(besides: number), quorums: services.configuration.current.quorums)
        else { return }
        throw .refused(loss.description)
    }

}

extension Topology {
    /// What the leader would make of these changes in a cluster that holds data.
    func planning(_ changes: [TopologyChange]) -> Result<Topology, TopologyRefusal> {
        var next = self
        do throws(TopologyRefusal) {
            for change in changes {
                next = try next.applying(change, clusterIsEmpty: false, isStaged: true)
            }
            return .success(next)
        } catch {
            return .failure(error)
        }
    }
}
