internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords
internal import MartletSearch
internal import MartletSessions

/// Gives a loop's queries or jobs their I/O and their workers. Confined to its shard.
class ShardTasks: QueryHost {
    unowned let shard: Shard
    private let workers: WorkerPool

    init(_ shard: Shard, workers: WorkerPool) { (self.shard, self.workers) = (shard, workers) }

    var number: NodeNumber { shard.number }
    var topology: Topology { shard.topology }
    var epoch: UInt64 { shard.topology.epoch }
    var rules: ConsistencyRules { shard.rules }
    var now: Now { shard.now }
    var isEpochConfirmed: Bool { shard.isEpochConfirmed }

    func canReach(_ node: NodeNumber) -> Bool { shard.canReach(node) }

    func fitness(of node: NodeNumber) -> Fitness { shard.fitness(of: node) }

    func after(ms: UInt64, _ work: @escaping () -> Void) {
        guard ms == 0 else { return shard.loop.after(ms: ms, work) }
        // A timer that is due at once could run before the loop has read its sockets.
        let work = Confined(work, to: shard.loop)
        shard.services.run(on: shard.index) { work.value() }
    }

    func ask(
        _ node: NodeNumber, _ words: [[UInt8]], timeoutMs: UInt64, done: @escaping (Reply?) -> Void
    ) { shard.clients.ask(node, words, timeoutMs: timeoutMs, done: done) }

    func run(
        _ operation: MartletCommands.Operation, on key: ObjectKey, _ consistency: Consistency,
        done: @escaping (Reply) -> Void
    ) { shard.clients.run(operation, on: key, consistency, done: done) }

    func compute<Value: Sendable>(
        _ work: @escaping @Sendable () -> Value, done: @escaping (Value?) -> Void
    ) {
        let (services, index, confined) = (
            shard.services, shard.index, Confined(done, to: shard.loop)
        )
        let isAccepted = workers.submit {
            let value = work()
            services.run(on: index) { confined.value(value) }
        }
        if !isAccepted { done(nil) }
    }

    func gatherPendingKeys(
        in positions: ClosedRange<Position>, done: @escaping ([ObjectKey]?) -> Void
    ) { shard.clients.gatherPendingKeys(in: positions, done: done) }
}
