internal import MartletAdmin
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSettings
internal import MartletStorage

/// Partitions that go to other members, and the changes that have them go.
extension NodeAdmin {
    /// The control plane gives a change up sooner, and says why.
    private static let changeTimeoutMs: UInt64 = 20_000
    /// Partitions whose size stands for that of all.
    private static let sampledMax = 64

    func transfers() throws(AdminError) -> TransferReport {
        report(services.currentState, judgesGoal: false)
    }

    func plan() throws(AdminError) -> TransferReport {
        report(services.currentState, judgesGoal: true)
    }

    func report(_ state: Reachability.State, judgesGoal: Bool) -> TransferReport {
        var report = TransferReport(state.topology, at: number, reachable: state.reachable)
        report.waits = state.waits(services.configuration.current, as: number)
        report.plan = PlanReport(state.topology, measures(state), judgesGoal: judgesGoal)
        return report
    }

    /// This node's partitions stand for all: keys are spread evenly, but for hash tags.
    private func measures(_ state: Reachability.State) -> PlanReport.Measures {
        let configuration = services.configuration.current
        var measures = PlanReport.Measures(
            isManual: configuration.rebalance == .manual,
            rate: state.moves.rate(state.topology, nowNs: SystemClock.monotonicNs()))
        let held = heldPartitions(state.topology)
        guard held > 0, state.topology.plan != nil else { return measures }
        let bytes = heldBytes(state.topology, count: held)
        measures.vnodeBytes = bytes / held
        let figures = try? services.collect(timeoutMs: Self.loopTimeoutMs) {
            ShardReading($0).figures
        }
        let keys = ShardFigures.sum(figures ?? []).keys.estimate(partitions: held).live
        measures.vnodeSeconds =
            Double((bytes + keys * Pacer.bulkRecordCost) / held)
            / Double(configuration.backgroundRateMax)
        return measures
    }

    /// By some of its partitions: tables may still have others, which were given up.
    private func heldBytes(_ topology: Topology, count: Int) -> Int {
        let (storage, partitioning) = (services.storage, topology.partitioning)
        let sample = partitioning.all.filter { topology.placement.place(of: number, in: $0) != nil }
            .prefix(Self.sampledMax)
        let sampled = sample.reduce(0) {
            $0 + storage.tableBytes(at: partitioning.positions(of: $1))
        }
        return Int(clamping: sampled) / sample.count * count
            + Int(clamping: storage.statistics.memtableBytes)
    }

    func steer(_ order: MovePlan.Order, plan: UInt64?) throws(AdminError) -> TransferReport {
        guard let plan = plan ?? services.reachability.current.topology.plan?.number else {
            throw .refused(TopologyRefusal.noPlan.description)
        }
        if order == .commit { try checkCommit() }
        try decide(.steer(order, plan: plan))
        return try transfers()
    }

    func rezone(_ word: String, zone: String) throws(AdminError) -> TransferReport {
        guard !zone.isEmpty else { throw .refused("the zone must not be empty") }
        var member = try stayingMembers([word], services.reachability.current.topology)[0]
        member.description.zone = zone
        if let defect = member.description.defect { throw .refused(defect) }
        return try make(.rezone(member.id, zone: zone))
    }

    func replace(_ lost: String, by heir: String) throws(AdminError) -> TransferReport {
        let topology = services.reachability.current.topology
        let change = try changes(of: .replace(lost, by: heir), topology)[0]
        try checkForget(of: lost)
        return try make(change)
    }

    func checkForget(of word: String) throws(AdminError) {
        if let obstacle = try planRemoval(.forget, of: [word]).obstacle { throw .refused(obstacle) }
    }

    func leave(_ words: [String]) throws(AdminError) -> TransferReport {
        let topology = services.reachability.current.topology
        let leavers = try stayingMembers(words, topology)
        guard topology.members.contains(where: { $0.isStaying && !leavers.contains($0) }) else {
            throw .refused("not all members can leave: one must remain to store the data")
        }
        try checkQuorums(leavers.map { .leave($0.id) })
        let losses = losses(by: leavers.map { .leave($0.id) })
        var done: [String] = []
        // This node goes last: an empty cluster removes it at once.
        let others = leavers.filter { $0.number != number }
        for member in others + leavers.filter({ $0.number == number }) {
            do throws(AdminError) {
                try decide(.leave(member.id))
            } catch {
                guard !done.isEmpty else { throw error }
                throw .unavailable(
                    "planned for \(done.joined(separator: ", ")), but not for node "
                        + "\(member.number): \(error)")
            }
            done.append("node \(member.number)")
        }
        var report = try transfers()
        report.losses = losses
        return report
    }

    func weigh(_ word: String, weight: Int) throws(AdminError) -> TransferReport {
        let range = MemberDescription.weightRange
        guard range.contains(weight) else {
            throw .refused("the weight must be \(range.lowerBound) to \(range.upperBound)")
        }
        let member = try stayingMembers([word], services.reachability.current.topology)[0]
        return try make(.weigh(member.id, weight: weight))
    }

    func split(into partitions: Int) throws(AdminError) -> TransferReport {
        try reshape(.split(partitions: partitions))
    }

    func replicate(_ n: Int) throws(AdminError) -> TransferReport { try reshape(.replicate(n: n)) }

    func reshape(_ change: TopologyChange) throws(AdminError) -> TransferReport {
        try checkShape(change)
        return try make(change)
    }

    private func make(_ change: TopologyChange) throws(AdminError) -> TransferReport {
        let (losses, warnings) = (losses(by: [change]), warnings(about: change))
        try decide(change)
        var report = try transfers()
        report.losses = losses
        report.warnings += warnings
        return report
    }

    /// Those who are to hold something, and so can be told to hold more, less or nothing.
    func stayingMembers(
        _ words: [String], _ topology: Topology
    ) throws(AdminError) -> [Member] {
        let named = try members(words, topology)
        for member in named where !member.isStaying {
            throw .refused(
                member.isLost
                    ? "node \(member.number) is lost: see 'martletctl help forget'"
                    : "node \(member.number) is already leaving: see 'martletctl transfers'")
        }
        return named
    }

    /// Has the members agree on a change, and returns once this node serves by it. Others follow by
    /// themselves.
    func decide(_ change: TopologyChange) throws(AdminError) {
        if services.reachability.current.topology.movesVnodes(by: change) {
            try checkQuorums([change])
        }
        let latch = Latch<String?>()
        services.mailboxes[0].send(
            .call { host in host.shard?.control?.propose(change) { latch.open($0) } })
        guard let answer = latch.wait(timeoutMs: Self.changeTimeoutMs) else {
            throw NodeServices.silent
        }
        if let reason = answer { throw .unavailable(reason) }
    }
}
