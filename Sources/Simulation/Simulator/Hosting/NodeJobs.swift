internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletJobs
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletSessions

/// Gives one process's `JobBoard` its I/O. It has one worker, and no Lua.
final class NodeJobs: JobHost {
    private unowned let cluster: Cluster
    private unowned let process: Process
    private let place: Cluster.LoopID
    private var workerFreeNs: UInt64 = 0
    private(set) lazy var board = JobBoard(self, cluster.options.jobs)

    private init(_ cluster: Cluster, _ index: Int, _ process: Process) {
        (self.cluster, self.process) = (cluster, process)
        place = Cluster.LoopID(node: index, life: cluster[index].life, shard: 0)
    }

    /// Nil if the node is not running.
    static func board(of index: Int, in cluster: Cluster) -> JobBoard? {
        guard let process = cluster[index].process else { return nil }
        if process.jobs == nil { process.jobs = NodeJobs(cluster, index, process) }
        return process.jobs?.board
    }

    /// Runs the arguments of a `DKEYS` command.
    static func start(
        _ command: String, database: Database = .zero, at node: Int, in cluster: Cluster,
        done: @escaping (Reply) -> Void
    ) {
        let words = command.split(separator: " ").map { Array($0.utf8) }
        let startMs = cluster.now(node).wallMs
        guard let spec = try? JobSpec(words, by: JobUser(name: []), in: database, startMs: startMs)
        else { fatalError("the job is malformed") }
        board(of: node, in: cluster)?.start(spec, done: done)
    }

    var number: NodeNumber { cluster[place.node].number }
    var valueSizeMax: Int { EvaluationInput.valueSizeMaxOfRedis }
    var topology: Topology { process.shards[0].topology }
    var rules: ConsistencyRules { process.shards[0].rules }
    var now: Now { cluster.now(place.node) }
    var isEpochConfirmed: Bool { process.shards[0].plane.isEpochConfirmed(now: now) }

    func canReach(_ node: NodeNumber) -> Bool { process.shards[0].plane.canReach(node) }

    func after(ms: UInt64, _ work: @escaping () -> Void) {
        cluster.plan(.due(place, work), inNs: ms * 1_000_000)
    }

    func ask(
        _ node: NodeNumber, _ words: [[UInt8]], timeoutMs: UInt64, done: @escaping (Reply?) -> Void
    ) {
        process.sessions.hosts[0].desk.ask(node, words, timeoutMs: timeoutMs) {
            [cluster, place] reply in
            cluster.plan(.due(place) { done(reply) })
        }
    }

    func run(
        _ operation: Operation, on key: ObjectKey, _ consistency: Consistency,
        done: @escaping (Reply) -> Void
    ) {
        let host = process.sessions.hosts[0]
        host.post { [cluster, place] in
            host.desk.run(operation, on: key, consistency) { reply in
                cluster.plan(.due(place) { done(reply) })
            }
        }
    }

    func gatherPendingKeys(
        in positions: ClosedRange<Position>, done: @escaping ([ObjectKey]?) -> Void
    ) { process.sessions.hosts[0].desk.gatherPendingKeys(in: positions, done: done) }

    func read(_ empty: JobPage, done: @escaping (JobPage?) -> Void) {
        var page = empty
        let records = cluster[place.node].disk.records
        for key in records.keys where page.positions.contains(key.position) {
            guard page.add(RecordKey.head(of: key), records[key] ?? []) else { break }
        }
        workerFreeNs =
            max(workerFreeNs, cluster.timeNs) + UInt64(page.recordCount)
            * cluster.options.jobRecordNs
        cluster.plan(.due(place) { [page] in done(page) }, inNs: workerFreeNs - cluster.timeNs)
    }

    func compute<Value: Sendable>(
        _ work: @escaping @Sendable () -> Value, done: @escaping (Value?) -> Void
    ) { after(ms: 0) { done(work()) } }

    func startScript(_: [UInt8], arguments _: [[UInt8]], replyBytesMax _: Int)
        throws(CommandFailure) -> any JobScript
    { throw CommandFailure("ERR the simulator has no Lua") }
}
