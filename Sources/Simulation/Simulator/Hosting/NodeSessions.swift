internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP
internal import MartletSessions

/// What the sessions of a simulated process share. A run has one thread, so nothing is locked.
final class NodeSessions: ClientServices, ClientTotals, @unchecked Sendable {
    private struct NoLocks: LockProvider {
        func protect<Value: Sendable>(_ value: Value) -> any Protected<Value> { Unlocked(value) }
    }

    let sessionState = SharedSessionState(NoLocks())
    private(set) var keyEventClasses: KeyEventClasses = []
    private(set) var shardCount = 0
    /// By loop; empty once the process has ended.
    private(set) var hosts: [SessionHost] = []
    /// The requests and replies that have gone from one loop to another.
    var threadChanges = 0

    func start(on node: Int, of cluster: Cluster, wasUnclean: Bool) {
        keyEventClasses = cluster.options.keyEventClasses
        shardCount = cluster.shardCount(node)
        let start = ClientDesk.ProcessStart(
            at: cluster.machineNow(node),
            wasUnclean: wasUnclean && cluster.options.recoversTransactions)
        hosts = (0..<shardCount).map { SessionHost(cluster, node: node, shard: $0, start) }
        for host in hosts { host.open() }
    }

    /// Ends the reference cycles of the sessions.
    func release() { for host in exchange(&hosts, with: []) { host.release() } }

    // MARK: ClientServices

    let spaceFigures = ""

    var clientTotals: any ClientTotals { self }
    var clusterTimeUs: UInt64 { 1000 * (hosts.first?.now.wallMs ?? 0) }

    func onDesk(_ loop: Int, _ work: @escaping @Sendable (ClientDesk) -> Void) {
        guard loop < hosts.count else { return }
        hosts[loop].post { [host = hosts[loop]] in work(host.desk) }
    }

    func discard(_ value: some Sendable) {}

    /// Scripts are lost with the process, so a restarted node has to fetch them from the others.
    func saveScripts(done: @escaping @Sendable (Bool) -> Void) { done(true) }

    func run(
        _ command: KeysCommand, isWanted: @escaping @Sendable () -> Bool,
        done: @escaping @Sendable (Reply) -> Void
    ) {
        done(.error("ERR simulated jobs start at their JobBoard"))
    }

    func passwordDigest(_ password: [UInt8]) -> [UInt8] {
        Array((password + repeatElement(0, count: 32)).prefix(32))
    }

    func secureRandomBytes(count: Int) -> [UInt8] { Array(repeating: 0, count: count) }

    func loginPauseSeconds(for address: String, nowNs: UInt64) -> UInt64? { nil }

    func noteWrongLogin(_ guess: [UInt8], from address: String, nowNs: UInt64) -> UInt64 { 0 }

    // MARK: ClientTotals

    private(set) var bufferedBytes = 0
    private var lastID: Int64 = 0
    private var isRelieving = false

    func addBuffered(bytes: Int) { bufferedBytes += bytes }

    func nextID() -> Int64 {
        lastID += 1
        return lastID
    }

    func beginRelief() -> Bool { !exchange(&isRelieving, with: true) }

    func endRelief() { isRelieving = false }
}

/// A value that only the run's one thread uses.
final class Unlocked<Value>: Protected, @unchecked Sendable {
    var value: Value

    init(_ value: Value) { self.value = value }
    func withLock<Result: Sendable, Failure: Error>(_ body: (inout Value) throws(Failure) -> Result)
        throws(Failure) -> Result
    { try body(&value) }
}
