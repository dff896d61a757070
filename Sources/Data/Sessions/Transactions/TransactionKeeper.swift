internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Runs the plans of a shard's `TransactionJanitor`. Confined to its shard.
final class TransactionKeeper {
    /// How long a single node holds its clients back while it finishes its last run's transactions.
    private static let sweepPauseMs: UInt64 = 3000

    private unowned let desk: ClientDesk
    var janitor: TransactionJanitor
    private var holdsClients = false

    init(_ desk: ClientDesk, _ start: ClientDesk.ProcessStart) {
        self.desk = desk
        let topology = desk.host.topology
        // In a larger cluster the other replicas have kept the locks, and one sweep is enough.
        let isAlone = topology.activeMembers.count == 1
        let sweeps =
            start.wasUnclean && topology.featureLevel >= .collections
            && (isAlone || desk.index == 0)
        let run =
            start.at.wallMs &* 0x9E37_79B9_7F4A_7C15 ^ start.at.monotonicNs
        janitor = TransactionJanitor(
            node: desk.host.number, run: run, loop: desk.index, sweeps: sweeps,
            usesLogs: topology.linearizable.isUsed)
        holdsClients = sweeps && isAlone
        if holdsClients { desk.pause(.all, ms: Self.sweepPauseMs) }
    }

    func ticked() {
        guard !janitor.isIdle else { return }
        for (job, plan) in janitor.due(nowNs: desk.loop.now.monotonicNs) { advance(plan, [], job) }
    }

    private func advance(_ plan: MultiKeyPlan, _ replies: [Reply], _ job: TransactionJanitor.Job) {
        var plan = plan
        switch plan.advance(replies: replies) {
        case .later: advance(plan, [], job)
        case .finished(let reply): finish(job, reply)
        case .requests(let requests):
            var (replies, missing) = (
                [Reply](repeating: .null, count: requests.count), requests.count
            )
            for (index, request) in requests.enumerated() {
                let key = ObjectKey(request.key, in: request.database ?? .zero)
                let consistency = desk.rules.resolve(
                    request.consistency ?? ConsistencyOverride(), for: request.key)
                desk.run(request.operation, on: key, consistency) {
                    [unowned self, plan] reply in
                    replies[index] = reply
                    missing -= 1
                    if missing == 0 { advance(plan, replies, job) }
                }
            }
        }
    }

    private func finish(_ job: TransactionJanitor.Job, _ reply: Reply) {
        if let id = janitor.finish(job, reply, nowNs: desk.loop.now.monotonicNs) {
            desk.host.apply(.transactionRecovered(id))
        }
        guard holdsClients, !janitor.isSweeping else { return }
        holdsClients = false
        desk.pause.end()
    }
}
