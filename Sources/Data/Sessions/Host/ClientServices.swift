public import MartletCommands
public import MartletRESP

/// What the sessions of all loops need of their node. May be used from any thread.
public protocol ClientServices: AnyObject, Sendable {
    var shardCount: Int { get }
    var sessionState: SharedSessionState { get }
    var clientTotals: any ClientTotals { get }
    /// The cluster clock, in microseconds.
    var clusterTimeUs: UInt64 { get }
    /// The setting `notify-keyspace-events`, which a loop's copy may not have yet.
    var keyEventClasses: KeyEventClasses { get }

    /// What is added to the error for a full disk, to say where writes stop.
    var spaceFigures: String { get }

    /// Runs `work` in a later pass of the loop with that number.
    func onDesk(_ loop: Int, _ work: @escaping @Sendable (ClientDesk) -> Void)
    /// Frees a value of many parts off the loops.
    func discard(_ value: some Sendable)
    /// Makes the shared scripts and functions durable. `done` runs on any thread.
    func saveScripts(done: @escaping @Sendable (_ isSaved: Bool) -> Void)
    func run(
        _ command: KeysCommand, isWanted: @escaping @Sendable () -> Bool,
        done: @escaping @Sendable (Reply) -> Void)

    func passwordDigest(_ password: [UInt8]) -> [UInt8]
    func secureRandomBytes(count: Int) -> [UInt8]
    /// After how many seconds the address may try to log in again; nil if it may now.
    func loginPauseSeconds(for address: String, nowNs: UInt64) -> UInt64?
    /// Returns for how many milliseconds the refusal is delayed.
    func noteWrongLogin(_ guess: [UInt8], from address: String, nowNs: UInt64) -> UInt64
}

extension ClientServices {
    /// Delivers a reply whose place a session of any loop has reserved.
    public func answer(_ number: UInt64, _ reply: Reply) {
        onDesk(RequestNumber(rawValue: number).loop) { $0.sessions.complete(number, reply) }
    }

    /// Runs `collect` on every loop, and then `done` on the loop `origin`, with the results in the
    /// order of the loops.
    func gather<Part: Sendable>(
        origin: Int, _ collect: @escaping @Sendable (ClientDesk) -> Part,
        done: @escaping @Sendable (ClientDesk, [Part]) -> Void
    ) {
        let results = sessionState.locks.protect([Part?](repeating: nil, count: shardCount))
        for loop in 0..<shardCount {
            onDesk(loop) { desk in
                let part = collect(desk)
                let parts = results.withLock { results in
                    results[loop] = .some(part)
                    return results.compactMap(\.self)
                }
                if parts.count == self.shardCount { self.onDesk(origin) { done($0, parts) } }
            }
        }
    }
}

/// Counters over the clients of all loops. Every flush reads them, so they take no lock.
public protocol ClientTotals: AnyObject, Sendable {
    /// The size of all clients' buffers.
    var bufferedBytes: Int { get }
    func addBuffered(bytes: Int)
    /// IDs increase, and are never reused.
    func nextID() -> Int64
    /// Returns false if another loop is already having clients evicted.
    func beginRelief() -> Bool
    func endRelief()
}
