internal import MartletAdmin
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSettings

/// What a change would do, and what it would lose.
extension NodeAdmin {
    func preview(_ dryRun: DryRun) throws(AdminError) -> TransferReport {
        var state = services.currentState
        let changes = try changes(of: dryRun, state.topology)
        let moving = changes.filter(state.topology.movesVnodes)
        switch state.topology.planning(changes) {
        case .success(let next): state.topology = next
        case .failure(let refusal): throw .refused(refusal.description)
        }
        var report = report(state, judgesGoal: true)
        report.isDryRun = true
        report.waits.removeAll { $0.reason == .staged || $0.reason == .quorum }
        report.losses = losses(by: changes)
        report.warnings += changes.flatMap(warnings)
        do throws(AdminError) {
            if case .replace(let lost, _) = dryRun { try checkForget(of: lost) }
            for change in changes { try checkShape(change) }
            try checkQuorums(moving)
            report.refusal = try lackOfVoters()
        } catch {
            report.refusal = error.description
        }
        return report
    }

    func changes(of dryRun: DryRun, _ topology: Topology) throws(AdminError) -> [TopologyChange] {
        switch dryRun {
        case .leave(let words): try stayingMembers(words, topology).map { .leave($0.id) }
        case .weigh(let word, let weight):
            try stayingMembers([word], topology).map { .weigh($0.id, weight: weight) }
        case .rezone(let word, let zone):
            try stayingMembers([word], topology).map { .rezone($0.id, zone: zone) }
        case .split(let partitions): [.split(partitions: partitions)]
        case .replicate(let n): [.replicate(n: n)]
        case .region(let change): [.region(change)]
        case .replace(let lost, let heir):
            [
                .replace(
                    try members([lost], topology)[0].id,
                    by: try stayingMembers([heir], topology)[0].id)
            ]
        case .keyspace(let change): [compatible(change)]
        }
    }

    /// Empty also for changes that cannot be made at all: the leader refuses those.
    func losses(by changes: [TopologyChange]) -> [Loss] {
        let state = services.reachability.current
        let topology = state.topology
        guard changes.contains(where: topology.movesVnodes),
            case .success(let next) = topology.planning(changes)
        else { return [] }
        let forgotten = changes.flatMap(\.forgotten).compactMap { topology.member(id: $0)?.number }
        return topology.losses(
            by: next, forgetting: forgotten, down: state.down(besides: number),
            quorums: services.configuration.current.quorums,
            keys: forgotten.isEmpty ? 0 : clusterKeys(topology))
    }

    /// What an operator may have overlooked, although it loses nothing by itself.
    func warnings(about change: TopologyChange) -> [String] {
        let state = services.reachability.current
        let forgotten = change.forgotten.compactMap(state.topology.member(id:))
        var warnings = state.absentees(besides: number, nowNs: SystemClock.monotonicNs())
            .filter { forgotten.map(\.number).contains($0.node) }.compactMap(\.doubt)
        if case .replace(_, let id) = change, let heir = state.topology.member(id: id),
            let lost = forgotten.first, lost.zone != heir.zone
        {
            warnings.append(
                "node \(heir.number) is in zone '\(heir.zone)', but node \(lost.number) was in "
                    + "zone '\(lost.zone)', so it cannot simply take its place and more data may "
                    + "move: if that is a mistake, correct it with 'martletctl zone'")
        }
        return warnings
    }

    /// This node's partitions stand for all. 0 if it has none, or its loops do not respond.
    private func clusterKeys(_ topology: Topology) -> Int {
        let held = heldPartitions(topology)
        let figures = try? services.collect(timeoutMs: Self.loopTimeoutMs) { ShardFigures($0) }
        let own = ShardFigures.sum(figures ?? []).keys.estimate(partitions: held).live
        return own * topology.partitioning.count / max(1, held)
    }
}
