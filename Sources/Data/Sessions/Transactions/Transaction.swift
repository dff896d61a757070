internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP

/// Runs a `TransactionBody` atomically and in isolation, by two-phase locking and two-phase commit.
///
/// This is the *driver*, on the client's node. It is a plan whose requests are `TransactionStep`s.
/// docs/internals/transactions.md has the protocol.
///
/// It waits for a lock only if that key sorts after all that it holds, which rules out deadlock.
/// Other keys are tried. If one is busy, the transaction gives up the later ones, and restarts if
/// it has used them. Waiting is first come first served, so nothing starves.
struct Transaction: MultiKeyCommand {
    /// How a transaction runs.
    struct Options: Sendable {
        /// Of the first attempt. The next `attemptsMax` serial numbers are this transaction's too.
        var id: TransactionID
        /// How long a key stays locked if the driver never says anything again.
        var leaseMs: UInt32
        /// The keys to lock at the start. Others are locked when they are met.
        var keys: [TransactionKey]
        var mayWrite = true
        /// If set, a read-only body first runs without locks: see `OptimisticRead`. It is the
        /// current time, less the skew between clocks.
        var optimisticSinceMs: UInt64?
        /// Whether the body runs key by key if too few primaries are reachable for a transaction.
        var mayRunUnprotected = false
        /// If set, it also does so when it meets more keys than this.
        var lockedKeysMax: Int?
        /// Whether it may add data below the disk floor: see `SpaceBalance`.
        var mayUseReserve = true
        /// The quorums of its reads and writes, beyond the connection's.
        var consistency: ConsistencyOverride?

        init(id: TransactionID, leaseMs: UInt32, keys: [TransactionKey]) {
            self.id = id
            self.leaseMs = leaseMs
            self.keys = keys
        }
    }

    /// What the `TransactionJanitor` has to do after the reply.
    enum Aftermath: Sendable, Equatable {
        /// All writes are stored, so the commit record can go.
        case forget(TransactionID)
        /// The decision is unknown, or some writes are not stored.
        case recover(TransactionID)
    }

    static let attemptsMax: UInt64 = 256
    /// The most keys that one transaction locks.
    static let keysMax = 16_384
    /// The most bytes that its commands may store.
    private static let writtenSizeMax = 256 << 20
    /// Restarts because of a failure, rather than of another transaction.
    private static let failuresMax = 2

    /// What the requests in flight are for.
    enum Phase: Sendable {
        case start
        case optimistic
        case unprotected
        case locking([TransactionKey])
        /// Giving up the keys after this one, in order to wait for it.
        case yielding(to: TransactionKey)
        case running([TransactionKey])
        case preparing([TransactionKey])
        case deciding(isProposed: Bool)
        case committing([TransactionKey])
        /// Pausing before these keys are committed again.
        case backingOff([TransactionKey])
        case releasing(Ending)
    }

    /// What follows once all keys are released.
    enum Ending: Sendable {
        case reply(Reply)
        /// The same if every lock was still held, and otherwise a restart.
        case validated(Reply)
        case restart
        case runUnprotected
    }

    let options: Options
    private(set) var id: TransactionID
    private var body: any TransactionBody
    var phase = Phase.start
    /// The keys that the next attempt locks at its start.
    private var known: Set<TransactionKey>
    /// The keys that may have a branch, and those whose branch has writes.
    var held: Set<TransactionKey> = []
    var dirty: Set<TransactionKey> = []
    /// The latter in the order of their first writes, in which they are committed: it decides which
    /// of its keys a blocked client gets.
    private(set) var written: [TransactionKey] = []
    /// The keys that are locked before the body's next requests run.
    private var missing: [TransactionKey] = []
    private var waiting: (requests: [KeyRequest], command: String)?
    private var writtenSize = 0
    private var failures = 0
    /// Whether it has met a linearizable key.
    private var needsLog = false
    /// Nil until an attempt has met a full disk.
    private var balance: SpaceBalance?
    var commit = Commit()
    /// What is left to do once it has finished.
    var aftermath: Aftermath?
    /// Why it has run key by key, or committed without a decision record; nil if it has not.
    var fallbackReason: String?

    init(_ body: any TransactionBody, _ options: Options) {
        self.body = body
        self.options = options
        id = options.id
        known = Set(options.keys)
    }

    var outlivesClient: Bool { true }
    var handlesErrors: Bool { true }
    var mayRunInTransaction: Bool { false }
    var isTransaction: Bool { true }

    private var mayRunUnprotected: Bool { options.mayRunUnprotected && !needsLog }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        switch phase {
        case .start:
            guard options.optimisticSinceMs != nil else { return beginAttempt() }
            phase = .optimistic
            return runUnlocked([])
        case .optimistic where replies.contains(TransactionStep.busy):
            body.restart()
            return beginAttempt()
        case .optimistic, .unprotected: return runUnlocked(replies)
        case .locking(let keys): return noteLocked(keys, replies)
        case .yielding(let key): return lock([key], mayWait: true)
        case .running(let keys): return noteRun(keys, replies)
        case .preparing(let keys): return notePrepared(keys, replies)
        case .deciding(let isProposed): return noteDecision(replies[0], isProposed: isProposed)
        case .committing(let keys): return noteCommitted(keys, replies)
        case .backingOff(let keys): return write(keys)
        case .releasing(let ending): return end(ending, replies)
        }
    }

    func request(_ kind: TransactionStep.Kind, on key: TransactionKey) -> KeyRequest {
        var request = key.request(TransactionStep(id, kind, usesReserve: balance != nil))
        request.consistency = options.consistency
        return request
    }

    /// The same step on each key.
    func requests(_ kind: TransactionStep.Kind, on keys: [TransactionKey]) -> [KeyRequest] {
        let operation = TransactionStep(id, kind).operation
        return keys.map {
            KeyRequest(
                key: $0.bytes, operation: operation, consistency: options.consistency,
                database: $0.database)
        }
    }

    // MARK: Locking

    private mutating func beginAttempt() -> MultiKeyPlan.Step {
        missing = known.sorted()
        return lockMissing()
    }

    private mutating func lockMissing() -> MultiKeyPlan.Step {
        guard let first = missing.first else { return runWaiting() }
        if held.count + missing.count > options.lockedKeysMax ?? .max, mayRunUnprotected {
            fallbackReason = "it reads too many keys"
            return release(.runUnprotected)
        }
        guard held.count + missing.count <= Self.keysMax else {
            return release(.reply(.error("ERR a transaction uses at most \(Self.keysMax) keys")))
        }
        let keys = exchange(&missing, with: [])
        return lock(keys, mayWait: keys.count == 1 && held.allSatisfy { $0 < first })
    }

    private mutating func lock(_ keys: [TransactionKey], mayWait: Bool) -> MultiKeyPlan.Step {
        held.formUnion(keys)
        phase = .locking(keys)
        let begin = TransactionStep.Kind.begin(
            leaseMs: options.leaseMs, mayWrite: options.mayWrite, mayWait: mayWait)
        return .requests(requests(begin, on: keys))
    }

    private mutating func noteLocked(_ keys: [TransactionKey], _ replies: [Reply])
        -> MultiKeyPlan.Step
    {
        if replies.contains(TransactionStep.needsLog) {
            held.subtract(zip(keys, replies).filter { $1 == TransactionStep.needsLog }.map(\.0))
            needsLog = true
            return release(.restart)
        }
        let busy = zip(keys, replies).filter { $1 == TransactionStep.busy }.map(\.0)
        held.subtract(busy)
        if let error = replies.first(where: { $0.isError && $0 != TransactionStep.busy }) {
            return fail(error)
        }
        guard let first = busy.first else { return lockMissing() }
        let later = held.sorted().filter { $0 > first }
        let isUsed = waiting != nil && !Set(later).isSubset(of: keys)
        guard !isUsed else { return release(.restart) }
        missing = (later + busy.dropFirst() + missing).sorted()
        held.subtract(later)
        guard !later.isEmpty else { return lock([first], mayWait: true) }
        phase = .yielding(to: first)
        return .requests(requests(.release(mayCommit: false), on: later))
    }

    // MARK: Running the body

    private mutating func runWaiting() -> MultiKeyPlan.Step {
        guard let (requests, command) = waiting.take() else { return runBody([]) }
        let keys = requests.map(Self.key(of:))
        phase = .running(keys)
        return .requests(
            zip(keys, requests).map { request(.run($1.operation, command: command), on: $0) })
    }

    private mutating func noteRun(_ keys: [TransactionKey], _ replies: [Reply]) -> MultiKeyPlan.Step
    {
        var results: [Reply] = []
        for (key, reply) in zip(keys, replies) {
            guard case .array(let parts) = reply, parts.count >= 2 else { return fail(reply) }
            balance?.note(parts[2...], of: key)
            if parts[1] == .integer(1), dirty.insert(key).inserted { written.append(key) }
            results.append(parts[0])
        }
        if !dirty.isEmpty { body.noteWrites() }
        return runBody(results)
    }

    private mutating func runBody(_ replies: [Reply]) -> MultiKeyPlan.Step {
        phase = .running([])
        switch body.advance(replies) {
        case .later: return .later
        case .aborted(let reply): return release(.reply(reply))
        case .finished where balance?.mayCommit == false:
            return release(.reply(TransactionStep.diskFull))
        case .finished(let reply): return beginCommit(reply)
        case .requests(let requests, let command):
            invariant(!requests.isEmpty, "a transaction's step has no request")
            writtenSize += requests.reduce(0) { $0 + $1.operation.payloadSize }
            guard writtenSize <= Self.writtenSizeMax else {
                let text = "ERR a transaction stores at most \(Self.writtenSizeMax) bytes"
                return release(.reply(.error(text)))
            }
            waiting = (requests, command)
            missing = Set(requests.lazy.map(Self.key(of:)).filter { [held] in !held.contains($0) })
                .sorted()
            // Keys that differ from one attempt to the next must not pile up.
            if known.count < Self.keysMax / 2 { known.formUnion(missing) }
            return lockMissing()
        }
    }

    private mutating func runUnlocked(_ replies: [Reply]) -> MultiKeyPlan.Step {
        switch body.advance(replies) {
        case .later: return .later
        case .finished(let reply), .aborted(let reply): return .finished(reply)
        case .requests(var requests, _):
            for index in requests.indices { requests[index].consistency = options.consistency }
            guard case .optimistic = phase, let sinceMs = options.optimisticSinceMs else {
                return .requests(requests)
            }
            var last: (inner: Operation, outer: Operation)?
            for index in requests.indices {
                let inner = requests[index].operation
                invariant(inner.kind == .read, "an optimistic transaction writes")
                if last?.inner != inner {
                    last = (inner, OptimisticRead.operation(inner, sinceMs: sinceMs))
                }
                requests[index].operation = last?.outer ?? inner
            }
            return .requests(requests)
        }
    }

    private static func key(of request: KeyRequest) -> TransactionKey {
        guard let database = request.database else { fatalError("a request names no database") }
        return TransactionKey(request.key, in: database)
    }

    // MARK: Ending

    /// A step has failed before anything was committed.
    mutating func fail(_ error: Reply) -> MultiKeyPlan.Step {
        if error == TransactionStep.unavailable, mayRunUnprotected {
            fallbackReason = "too few primaries of a key are reachable"
            return release(.runUnprotected)
        }
        failures += 1
        let line = error.errorLine ?? ErrorLine("ERR", .notDone, "a malformed response")
        if line.code == "DISKFULL", options.mayUseReserve { balance = SpaceBalance() }
        // After a timeout the client has waited long enough for one more attempt at most.
        if line.code == "NOQUORUM" { failures += 1 }
        // A limit would be exceeded again.
        if line.code == "ERR" { failures += Self.failuresMax }
        guard failures > Self.failuresMax || error == TransactionStep.unavailable else {
            return release(.restart)
        }
        let code =
            error == TransactionStep.unavailable
            ? "NOQUORUM" : error == TransactionStep.lost ? "TRYAGAIN" : line.code
        return release(.reply(.error(code, .notDone, line.message)))
    }

    /// - Parameter mayCommit: whether the decision may be a commit.
    mutating func release(_ ending: Ending, mayCommit: Bool = false) -> MultiKeyPlan.Step {
        let keys = exchange(&held, with: []).sorted()
        guard !keys.isEmpty else { return end(ending, []) }
        phase = .releasing(ending)
        return .requests(requests(.release(mayCommit: mayCommit), on: keys))
    }

    private mutating func end(_ ending: Ending, _ replies: [Reply]) -> MultiKeyPlan.Step {
        switch ending {
        case .reply(let reply): return .finished(reply)
        case .validated(let reply):
            return replies.allSatisfy { $0 == .integer(1) }
                ? .finished(reply) : fail(TransactionStep.lost)
        case .runUnprotected:
            body.restart()
            phase = .unprotected
            return runUnlocked([])
        case .restart:
            id.isLinearizable = false
            guard id.serial + 1 < options.id.serial + Self.attemptsMax else {
                let text = "the transaction has met others \(Self.attemptsMax) times"
                return .finished(.error("TRYAGAIN", .notDone, text))
            }
            id.serial += 1
            if balance != nil { balance = SpaceBalance() }
            id.isLinearizable = needsLog
            body.restart()
            (dirty, written, waiting, writtenSize, commit) = ([], [], nil, 0, Commit())
            return beginAttempt()
        }
    }
}

extension MultiKeyPlan {
    /// A plan that runs `body` as a `Transaction`.
    init(transaction body: any TransactionBody, _ options: Transaction.Options) {
        self.init(Transaction(body, options))
    }

    /// The transaction that it is or wraps.
    var transaction: Transaction? { isTransaction ? innerCommand as? Transaction : nil }

    /// The same command as a transaction. The token of `DCALL ONCE` is claimed outside it.
    func inTransaction(named name: String, in database: Database, _ options: Transaction.Options)
        -> MultiKeyPlan
    {
        mapInner { plan in
            guard let body = CommandRun(.plan(plan), named: name, in: database) else {
                fatalError("\(name) cannot run in a transaction")
            }
            var options = options
            options.consistency = plan.consistency
            return MultiKeyPlan(transaction: body, options)
        }
    }
}
