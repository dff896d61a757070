internal import MartletCommands
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Why a request has not had the atomicity of a healthy cluster.
public enum AtomicityFallback: String, CaseIterable, Sendable {
    case tooLarge = "too_large"
    /// A block has commands that cannot be part of a transaction.
    case splitBlock = "split_block"
    case noQuorum = "no_quorum"
    case noDecision = "no_decision"

    var reason: String {
        switch self {
        case .tooLarge: "it is too large"
        case .splitBlock: "it cannot be one transaction"
        case .noQuorum: "too few primaries of a key are reachable"
        case .noDecision: "its commit record has no majority"
        }
    }
}

/// A client's command, `MULTI` block or script that is to run atomically and in isolation.
///
/// The `TransactionScheduler` gives it to a `Driver`, usually together with others. Confined to its
/// loop.
final class Transaction {
    /// The most keys that one transaction locks.
    static let keysMax = 1 << 17
    /// Restarts because of a failure, rather than of another transaction.
    static let failuresMax = 8
    private static let deferralsMax = 3

    /// Nil if another loop or node has forwarded it.
    let session: ClientSession?
    let desk: ClientDesk
    var body: any TransactionBody
    /// The keys to lock at the start. Others are locked when they are met.
    let keys: [ObjectKey]
    let mayWrite: Bool
    /// The bytes of its arguments.
    let size: Int
    let consistency: ConsistencyOverride
    let isLinearizable: Bool
    /// See `RequestPlanner.areLocal`.
    let isLocal: Bool
    let needsEachRegion: Bool
    /// Set if the body has scripts.
    var script: ScriptTransaction?
    /// Whether the body runs key by key if it cannot be atomic.
    var mayRunUnprotected = false
    /// Whether it promises no atomicity, like a block of `available` keys. It then runs key by key
    /// whenever it cannot get its locks, and that is not counted.
    var isBestEffort = false
    /// Takes the reply; nil afterwards.
    var done: ((Reply) -> Void)?

    /// Whether it gets a driver of its own.
    var isAlone: Bool
    /// Whether it takes much time or memory. A loop runs one of these at a time.
    var isLong: Bool
    /// The key that another transaction had at its last attempt.
    var busyKey: ObjectKey?
    var deferrals = 0
    /// Whether an attempt without locking rounds has failed.
    var locksFirst = false
    /// Weighted by how long each has made the client wait.
    var failures = 0
    var lane: TransactionLane?
    /// Set if another loop should run it: see `TransactionForwarder`.
    var message: TransactionMessage?
    /// Whether this attempt has written a key, or may have.
    private var hasWritten = false

    /// - Parameter consistency: its quorums, beyond the connection's.
    convenience init(
        _ body: any TransactionBody, keys: [ObjectKey], mayWrite: Bool, size: Int,
        consistency: ConsistencyOverride? = nil, for session: ClientSession
    ) {
        self.init(
            body, keys: keys, mayWrite: mayWrite, size: size,
            consistency: consistency.map(session.consistency.overridden) ?? session.consistency,
            session.desk, session)
    }

    init(
        _ body: any TransactionBody, keys: [ObjectKey], mayWrite: Bool, size: Int,
        consistency: ConsistencyOverride, _ desk: ClientDesk, _ session: ClientSession?
    ) {
        (self.body, self.keys, self.mayWrite, self.size) = (body, keys, mayWrite, size)
        (self.consistency, self.desk, self.session) = (consistency, desk, session)
        isLinearizable = desk.planner.firstLinearizable(of: keys) != nil
        isLocal = desk.planner.areLocal(keys)
        needsEachRegion = desk.planner.needEachRegion(keys)
        isLong = keys.count > 4 * TransactionGroup.keysMax || size > 16 * TransactionGroup.bytesMax
        // `NOLOOP` must know whose write it is.
        isAlone = isLong || session?.tracking != nil
        session?.tracking?.hasTransacted = true
    }

    var sessionIndex: Int { session?.index ?? RequestNumber.ownSession }
    /// Whether it must take effect after the earlier transactions of its lane, whatever their keys
    /// are.
    var keepsOrder: Bool { !isBestEffort && session?.ordersKeys == true }

    func noteNotAtomic(_ fallback: AtomicityFallback) {
        if !isBestEffort { session?.noteNotAtomic(fallback) }
    }

    /// Whether its driver waits for its busy keys, instead of going on without it.
    var insists: Bool { isLong || failures > 0 || deferrals >= Self.deferralsMax }

    func insist() { deferrals = Self.deferralsMax }

    func mayShareDriver(with other: Transaction) -> Bool {
        !isAlone && !other.isAlone && consistency == other.consistency
            && isLinearizable == other.isLinearizable && isLocal == other.isLocal
            && needsEachRegion == other.needsEachRegion
    }

    var hasEffects: Bool { hasWritten || script?.hasEffects == true }

    func noteWrites() {
        hasWritten = true
        script?.noteWrites()
    }

    func restart() {
        hasWritten = false
        body.restart()
        script?.reset()
    }

    func finish(_ reply: Reply) {
        guard let done = done.take() else { fatalError("a transaction has ended twice") }
        guard let script else { return done(reply) }
        script.finish(reply) { done(reply) }
    }
}
