import MartletCommands
import MartletEssentials
import MartletRESP
import MartletSessions

/// A node with one loop, whose mailbox the harness empties. A test has one thread.
final class SessionServices: ClientServices, ClientTotals, @unchecked Sendable {
    let spaceFigures = "; writes stop below 7 bytes"
    typealias Work = @Sendable (ClientDesk) -> Void

    private struct NoLocks: LockProvider {
        func protect<Value: Sendable>(_ value: Value) -> any Protected<Value> { Box(value) }
    }

    let shardCount = 1
    let sessionState = SharedSessionState(NoLocks())
    let clusterTimeUs: UInt64 = 1
    let keyEventClasses: KeyEventClasses = []
    private(set) var bufferedBytes = 0
    private var lastID: Int64 = 0
    private var posted: [Work] = []

    var clientTotals: any ClientTotals { self }
    var hasPosted: Bool { !posted.isEmpty }

    func takePosted() -> [Work] { exchange(&posted, with: []) }
    func onDesk(_ loop: Int, _ work: @escaping Work) { posted.append(work) }
    func discard(_ value: some Sendable) {}
    func saveScripts(done: @escaping @Sendable (Bool) -> Void) { done(true) }
    func passwordDigest(_ password: [UInt8]) -> [UInt8] { password }
    func secureRandomBytes(count: Int) -> [UInt8] { Array(repeating: 0, count: count) }
    func loginPauseSeconds(for address: String, nowNs: UInt64) -> UInt64? { nil }
    func noteWrongLogin(_ guess: [UInt8], from address: String, nowNs: UInt64) -> UInt64 { 0 }
    func addBuffered(bytes: Int) { bufferedBytes += bytes }
    func beginRelief() -> Bool { true }
    func endRelief() {}

    func nextID() -> Int64 {
        lastID += 1
        return lastID
    }

    func run(
        _ command: KeysCommand, isWanted: @escaping @Sendable () -> Bool,
        done: @escaping @Sendable (Reply) -> Void
    ) { done(.error("ERR the harness runs no jobs")) }
}

final class StoppedLoop: SessionLoop {
    let now = Now(monotonicNs: 60_000_000_000, wallMs: 1_800_000_000_000)

    var passStartNs: UInt64 { now.monotonicNs }

    func readMonotonicNs() -> UInt64 { now.monotonicNs }
    func readWallUs() -> UInt64 { 1000 * now.wallMs }
    func after(ms: UInt64, _ work: @escaping () -> Void) {}
    func schedule(afterMs: UInt64, _ work: @escaping () -> Void) -> () -> Void { {} }
    func limitReads(to bytes: Int) {}
    func confine<Value>(_ value: Value) -> @Sendable () -> Value {
        { [box = Box(value)] in box.value }
    }
}

private final class Box<Value>: Protected, @unchecked Sendable {
    var value: Value

    init(_ value: Value) { self.value = value }

    func withLock<Result: Sendable, Failure: Error>(_ body: (inout Value) throws(Failure) -> Result)
        throws(Failure) -> Result
    { try body(&value) }
}
