internal import MartletAdmin
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings

extension NodeAdmin {
    /// Collects what this node knows about the cluster's health.
    func diagnosis(
        _ state: Reachability.State, _ readings: [ShardReading], _ statistics: StatisticsReport
    ) -> Diagnosis {
        let configuration = services.configuration.current
        let reachable = state.reachable
        var diagnosis = Diagnosis(state.topology, at: number, statistics)
        diagnosis.absentees = state.absentees(besides: number, nowNs: SystemClock.monotonicNs())
        diagnosis.suspected = reachable.filter { state.liveness(of: $0) == .suspect }
        diagnosis.lagging = reachable.filter { PeerQueue.sum(readings, of: $0).isLagging }
        diagnosis.unfit = (reachable + [number]).sorted().compactMap { node in
            readings.compactMap { $0.fitness[node] }.max()?.condition.map { (node, $0) }
        }
        diagnosis.waits = state.waits(configuration, as: number)
        if let consensus = readings.lazy.compactMap(\.figures.consensus).first {
            (diagnosis.hasLeader, diagnosis.voters) = (consensus.leader != nil, consensus.voters)
        }
        diagnosis.quorums = configuration.quorums
        return diagnosis
    }

    /// Asks no other member, since Prometheus scrapes each of them.
    func ownProblems(_ readings: [ShardReading]) -> [Problem] {
        let own = NodeStatistics(
            services, number: number, readings, nowNs: SystemClock.monotonicNs())
        let statistics = StatisticsReport(nodes: [(Int(number.rawValue), own.json)])
        return diagnosis(services.currentState, readings, statistics).problems
    }
}

extension Fitness {
    /// What keeps a reachable member from taking every write.
    fileprivate var condition: String? {
        switch self {
        case .serving, .unreachable: nil
        case .catchingUp: "catching up"
        case .noSpace: "below 'disk-floor'"
        case .stalled: "stalled"
        }
    }
}
