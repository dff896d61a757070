internal import MartletAdmin
internal import MartletEssentials
internal import MartletMembership
internal import MartletSettings

/// Changes that would cost a quorum, and dry runs.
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

    func preview(_ dryRun: DryRun) throws(AdminError) -> TransferReport {
        var state = services.currentState
        let changes = try changes(of: dryRun, state.topology)
        switch state.topology.planning(changes) {
        case .success(let next): state.topology = next
        case .failure(let refusal): throw .refused(refusal.description)
        }
        var report = report(state, judgesGoal: true)
        report.isDryRun = true
        report.waits.removeAll { $0.reason == .staged || $0.reason == .quorum }
        do throws(AdminError) {
            for change in changes { try checkShape(change) }
            try checkQuorums(changes)
        } catch {
            report.refusal = error.description
        }
        return report
    }

    private func changes(
        of dryRun: DryRun, _ topology: Topology
    ) throws(AdminError) -> [TopologyChange] {
        switch dryRun {
        case .leave(let words): try stayingMembers(words, topology).map { .leave($0.id) }
        case .weigh(let word, let weight):
            try stayingMembers([word], topology).map { .weigh($0.id, weight: weight) }
        case .rezone(let word, let zone):
            try stayingMembers([word], topology).map { .rezone($0.id, zone: zone) }
        case .split(let partitions): [.split(partitions: partitions)]
        case .replicate(let n): [.replicate(n: n)]
        case .region(let change): [.region(change)]
        }
    }
}

extension Topology {
    /// What the leader would make of these changes in a cluster that holds data.
    fileprivate func planning(_ changes: [TopologyChange]) -> Result<Topology, TopologyRefusal> {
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
