internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords

/// Runs the plans of a shard's `TransactionJanitor`. Confined to its shard.
final class TransactionKeeper {
    /// How long a single node holds its clients back while it finishes its last run's transactions.
    private static let sweepPauseMs: UInt64 = 3000

    private unowned let shard: Shard
    var janitor: TransactionJanitor
    private var holdsClients = false

    init(_ shard: Shard) {
        self.shard = shard
        let (services, topology) = (shard.services, shard.topology)
        // In a larger cluster the other replicas have kept the locks, and one sweep is enough.
        let isAlone = topology.activeMembers.count == 1
        let sweeps =
            services.wasUnclean && topology.featureLevel >= .collections
            && (isAlone || shard.index == 0)
        let run =
            services.startedAt.wallMs &* 0x9E37_79B9_7F4A_7C15 ^ services.startedAt.monotonicNs
        janitor = TransactionJanitor(
            node: shard.number, run: run, loop: shard.index, sweeps: sweeps,
            usesLogs: topology.linearizable.isUsed)
        holdsClients = sweeps && isAlone
        if holdsClients { shard.clients.pause(.all, ms: Self.sweepPauseMs) }
    }

    func ticked() {
        guard !janitor.isIdle else { return }
        for (job, plan) in janitor.due(nowNs: shard.loop.now.monotonicNs) { advance(plan, [], job) }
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
                let consistency = shard.rules.resolve(
                    request.consistency ?? ConsistencyOverride(), for: request.key)
                shard.ownRequests.start(request.operation, on: key, consistency, shard) {
                    [unowned self, plan] reply in
                    replies[index] = reply
                    missing -= 1
                    if missing == 0 { advance(plan, replies, job) }
                }
            }
        }
    }

    private func finish(_ job: TransactionJanitor.Job, _ reply: Reply) {
        if let id = janitor.finish(job, reply, nowNs: shard.loop.now.monotonicNs) {
            shard.apply(.transactionRecovered(id))
        }
        guard holdsClients, !janitor.isSweeping else { return }
        holdsClients = false
        shard.clients.pause.end()
    }
}
