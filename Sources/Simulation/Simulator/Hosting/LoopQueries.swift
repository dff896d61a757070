internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletSearch
internal import MartletSessions

/// Gives one loop's queries their I/O. Work takes as long as a read of the disk.
final class LoopQueries: QueryHost {
    private unowned let cluster: Cluster
    private unowned let process: Process
    private let place: Cluster.LoopID
    private var host: SessionHost { process.sessions.hosts[place.shard] }

    init(_ cluster: Cluster, _ process: Process, _ place: Cluster.LoopID) {
        (self.cluster, self.process, self.place) = (cluster, process, place)
    }

    var number: NodeNumber { host.number }
    var topology: Topology { host.topology }
    var epoch: UInt64 { topology.epoch }
    var rules: ConsistencyRules { process.shards[place.shard].rules }
    var now: Now { host.now }
    var isEpochConfirmed: Bool { host.isEpochConfirmed }

    func canReach(_ node: NodeNumber) -> Bool { host.canReach(node) }

    func fitness(of node: NodeNumber) -> Fitness { host.fitness(of: node) }

    func after(ms: UInt64, _ work: @escaping () -> Void) {
        cluster.plan(.due(place, work), inNs: ms * 1_000_000)
    }

    func ask(
        _ node: NodeNumber, _ words: [[UInt8]], timeoutMs: UInt64, done: @escaping (Reply?) -> Void
    ) { host.desk.ask(node, words, timeoutMs: timeoutMs, done: done) }

    func run(
        _ operation: Operation, on key: ObjectKey, _ consistency: Consistency,
        done: @escaping (Reply) -> Void
    ) { host.desk.run(operation, on: key, consistency, done: done) }

    func compute<Value: Sendable>(
        _ work: @escaping @Sendable () -> Value, done: @escaping (Value?) -> Void
    ) {
        later { [self] in
            let value = work()
            later { done(value) }
        }
    }

    private func later(_ work: @escaping () -> Void) {
        let msMax = cluster.profile.loadMs * cluster[place.node].diskSlowness
        cluster.plan(.due(place, work), inNs: cluster.random.durationNs(upToMs: msMax))
    }

    func gatherPendingKeys(
        in positions: ClosedRange<Position>, done: @escaping ([ObjectKey]?) -> Void
    ) { host.desk.gatherPendingKeys(in: positions, done: done) }
}
