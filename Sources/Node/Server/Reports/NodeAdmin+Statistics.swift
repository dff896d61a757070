internal import MartletAdmin
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings

extension NodeAdmin {
    /// A member needs a round trip, a pass of each of its loops and a turn on a worker thread.
    private static let statisticsTimeoutMs: UInt64 = 1000

    func statistics() throws(AdminError) -> StatisticsReport { try survey().statistics }

    /// The statistics of all members, and the readings that this node's are made of.
    func survey() throws(AdminError) -> (statistics: StatisticsReport, readings: [ShardReading]) {
        let state = services.currentState
        let others = state.reachable
        let timeoutMs = Self.statisticsTimeoutMs + Self.wanAllowanceMs(state.topology)
        let latch = Latch<StatisticsExchange.Responses>()
        services.mailboxes[0].send(
            .call { host in
                guard let exchange = host.shard?.control?.statistics else { return }
                exchange.request(from: others, timeoutMs: timeoutMs) { latch.open($0) }
            })
        let readings = try services.collect(timeoutMs: Self.loopTimeoutMs) { ShardReading($0) }
        let own = NodeStatistics(
            services, number: number, readings, nowNs: SystemClock.monotonicNs())
        let responses = latch.wait(timeoutMs: timeoutMs + Self.loopTimeoutMs) ?? [:]
        let passwords = PasswordComparison(services.configuration.current)
        let statistics = StatisticsReport(
            nodes: state.topology.members.map { member in
                // A response that cannot be parsed is reported as none.
                let received = responses[member.number].flatMap { try? JSON(parsing: $0) }
                    .map(passwords.judged)
                return (Int(member.number.rawValue), member.number == number ? own.json : received)
            })
        return (statistics, readings)
    }
}

extension LogsReport {
    init(_ logs: LogStatistics) {
        self.init(led: logs.led, entries: logs.entries, lag: logs.lag, stuck: logs.stuck)
    }
}
