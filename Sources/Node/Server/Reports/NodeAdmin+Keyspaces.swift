internal import MartletAdmin
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletSettings

extension NodeAdmin {
    private var topology: Topology { services.reachability.current.topology }

    private var report: KeyspaceReport {
        let topology = topology
        let configuration = services.configuration.current
        var report = KeyspaceReport(
            epoch: topology.epoch, n: topology.n,
            settings: QuorumReport(configuration.consistency(n: topology.n)),
            keyspaces: topology.keyspaces.all, isMoving: topology.isMoving)
        report.settingsByN = { QuorumReport(configuration.consistency(n: $0)) }
        report.mode = configuration.consistencyMode
        report.linearizableDatabases = topology.linearizable.databases
        report.regions = topology.regions
        report.modeChange = topology.linearizable.change?.stage
        report.changePolicies = topology.changeStream?.policies ?? []
        report.atomicity = topology.atomicity
        for (index, prefix) in topology.keyspaces.prefixes.enumerated() {
            report.boundPrefixes[prefix] =
                topology.boundIndex(ofKeyspaceAt: index).map { topology.bounds[$0].scope.prefix }
        }
        return report
    }

    func keyspaces() throws(AdminError) -> KeyspaceReport {
        var report = report
        let bounds = topology.bounds
        guard !bounds.isEmpty else { return report }
        let shards = try services.collect(timeoutMs: Self.loopTimeoutMs) {
            $0.index == 0 ? $0.dataPlane.boundStatistics : []
        }
        report.bounds = bounds.map { bound in
            let known = shards.joined().first { $0.bound.scope == bound.scope }
            return BoundReport(
                bound, bytes: known?.bytes ?? 0, isComplete: known?.isComplete ?? false,
                evictions: known?.clusterEvictions ?? 0)
        }
        return report
    }

    func setBound(_ update: SizeBound.Update, after first: TopologyChange?) throws(AdminError)
        -> KeyspaceReport
    {
        let first = first.map(compatible)
        do throws(TopologyRefusal) {
            var next = topology

            if let first { next = try next.applying(first, clusterIsEmpty: false) }
            if let refusal = next.refusal(ofShape: .setBound(update)) { throw refusal }
        } catch {
            throw .refused(error.description)
        }
        var losses: [Loss]?
        if let first { losses = try change(first).losses }
        var report = try change(.setBound(update))
        report.losses = losses
        return report
    }

    func setChangePolicy(_ policy: ChangeStream.Policy) throws(AdminError) -> KeyspaceReport {
        try change(.setChangePolicy(policy))
    }

    func setKeyspace(
        prefix: [UInt8], _ quorums: Quorums, n: Keyspace.Replicas?, mode: Keyspace.Mode?,
        atomicity: Keyspace.AtomicitySetting?, scope: Keyspace.ScopeSetting?
    ) throws(AdminError) -> KeyspaceReport {
        if prefix.isEmpty, let atomicity, quorums == Quorums(), n == nil, mode == nil, scope == nil
        {
            return try change(.setAtomicity(atomicity.atomicity ?? .majority))
        }
        return try change(
            compatible(
                .setKeyspace(
                    prefix: prefix, quorums, n: n, mode: mode, atomicity: atomicity, scope: scope)))
    }

    /// At level 5, `atomicity=available` is the default and has no other form.
    func compatible(_ change: TopologyChange) -> TopologyChange {
        guard topology.featureLevel < .sixth,
            case .setKeyspace(let prefix, let quorums, let n, let mode, .available, let scope) =
                change
        else { return change }
        return .setKeyspace(
            prefix: prefix, quorums, n: n, mode: mode, atomicity: .default, scope: scope)
    }

    func setDatabase(_ database: Database, isLinearizable: Bool) throws(AdminError)
        -> KeyspaceReport
    {
        try change(.setDatabase(database, isLinearizable: isLinearizable))
    }

    /// That there is none is said here and not by whoever decides, which is asked again when its
    /// answer is lost, and has nothing left to do then.
    func unsetKeyspace(prefix: [UInt8]) throws(AdminError) -> KeyspaceReport {
        guard topology.keyspaces[prefix] != nil else {
            throw .refused("no keyspace has this prefix")
        }
        return try change(.unsetKeyspace(prefix: prefix))
    }

    /// Returns what this node serves by once the change is made. Other nodes follow by themselves.
    private func change(_ change: TopologyChange) throws(AdminError) -> KeyspaceReport {
        try checkShape(change)
        let losses = losses(by: [change])
        try decide(change)
        var report = try keyspaces()
        report.losses = losses
        return report
    }

    /// Refuses another number of partitions or replicas that cannot be, or not now.
    func checkShape(_ change: TopologyChange) throws(AdminError) {
        let state = services.reachability.current
        if let refusal = state.topology.refusal(ofShape: change) {
            throw .refused(refusal.description)
        }
        let reachable = state.reachable
        let away = state.topology.members.map(\.number).first {
            $0 != number && !reachable.contains($0) && state.topology.standing(of: $0) != .lost
        }
        guard let away, change.needsEveryMember(of: state.topology) else { return }
        throw .refused(
            "node \(away) cannot be reached, and requests would fail while n changes to or from "
                + "1 or 2: \([away].startOrForget)")
    }
}
