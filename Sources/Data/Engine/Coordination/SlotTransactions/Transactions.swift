internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// The running transactions of a shard, at most one per slot, and whose turn it is.
///
/// Other commands on the slot wait in their key queues (`Line.transaction`). That isolates a
/// transaction at this coordinator. Others are excluded only from the keys that `WatchLocks` names.
/// A command that fails undoes none before it.
struct Transactions: Sendable {
    struct Running: Sendable {
        let command: PendingCommand
        var run: TransactionRun
        /// What the replies of its parts wait for.
        var hold = Hold.none
        /// See `PinnedSlots`.
        var isPinned = false
        /// The keys whose locks it keeps.
        fileprivate var lockedKeys: [ObjectKey] = []
        /// See `keys(on:)`; nil until they are needed.
        fileprivate var keys: Set<ObjectKey>?
    }

    enum Action {
        case submit(Request)
        /// Report with `noteBusy` on which of these keys earlier commands are still in flight.
        case findBusy(slot: UInt16, keys: [[UInt8]], in: Database)
        case finish(Running, Reply)
        /// The slot is free: advance its next lane, and report that with `noteReleased`.
        case release(slot: UInt16)
    }

    /// Commands that are started in one pass: some 5 ms.
    private static let startedMax = 1024

    /// By slot. Looked up, or iterated in sorted order.
    private var running: [UInt16: Running] = [:]
    /// Slots that can take a step. A slot may be listed twice.
    private var due: [UInt16] = []
    /// Slots whose transaction computes for several passes. Only the first goes on, once per pass,
    /// since each may need much memory.
    private var yielded: [UInt16] = []
    private var resumed: UInt16?
    private var hasResumed = false
    private var parts = FIFO<Request>()
    private var startedCount = 0
    /// Looked up and never iterated.
    private var kept: [ObjectKey: HeldLocks] = [:]
    private var pinnedSlots = PinnedSlots()

    @inline(__always) var isEmpty: Bool { running.isEmpty }
    var holdsNothing: Bool { running.isEmpty && kept.isEmpty && pinnedSlots.isEmpty }
    /// Of the pinned slots.
    var oldestEpoch: UInt64 { pinnedSlots.oldestEpoch }
    /// Whether one goes on in the next pass at the latest.
    @inline(__always) var hasMore: Bool { !due.isEmpty || !yielded.isEmpty }

    @inline(__always)
    var isDue: Bool {
        !parts.isEmpty
            || startedCount < Self.startedMax && (!due.isEmpty || !hasResumed && !yielded.isEmpty)
    }

    func isRunning(_ slot: UInt16) -> Bool { running[slot] != nil }

    /// The keys that the slot's transaction names or watches.
    mutating func keys(on slot: UInt16) -> Set<ObjectKey> {
        if let keys = running[slot]?.keys { return keys }
        let request = transaction(on: slot).command.request
        guard case .transaction(let block) = request.operation.engineOperation else {
            fatalError("the command is no transaction")
        }
        let named =
            block.watches.map(\.key) + block.commands.flatMap { CommandTable.keys(in: $0.words) }
        let keys = Set(named.map { ObjectKey($0, in: request.key.database) })
        running[slot]?.keys = keys
        return keys
    }

    mutating func beginPass() { (hasResumed, startedCount) = (false, 0) }

    mutating func start(_ command: PendingCommand, _ transaction: SlotTransaction, isOrdered: Bool)
    {
        let slot = command.request.key.position.slot
        invariant(!isRunning(slot), "two transactions run on one slot")
        running[slot] = Running(
            command: command,
            run: TransactionRun(transaction, in: command.request.key.database, isOrdered: isOrdered)
        )
        due.append(slot)
    }

    /// Nil when that is all for this pass.
    mutating func next(nowNs: UInt64) -> Action? {
        while parts.isEmpty, let slot = nextDue() {
            guard let step = running[slot]?.run.advance() else { return .release(slot: slot) }
            switch step {
            case .wait: continue
            case .yield: yielded.insert(slot, at: slot == resumed ? 0 : yielded.count)
            case .findBusy(let keys):
                startedCount += keys.count / 8
                due.append(slot)
                return .findBusy(slot: slot, keys: keys, in: transaction(on: slot).run.database)
            case .begin(let more):
                startedCount += more.count
                due.append(slot)
                for part in more { parts.append(request(for: part, slot, nowNs: nowNs)) }
            case .finished(let reply):
                due.append(slot)
                if slot == resumed { resumed = nil }
                if running[slot]?.isPinned == true { pinnedSlots.unpin(slot) }
                return running.removeValue(forKey: slot).map { .finish($0, reply) }
            }
        }
        return parts.popFirst().map(Action.submit)
    }

    private mutating func nextDue() -> UInt16? {
        guard startedCount < Self.startedMax else { return nil }
        if let slot = due.popLast() { return slot }
        guard !hasResumed, !yielded.isEmpty else { return nil }
        (hasResumed, resumed) = (true, yielded.removeFirst())
        return resumed
    }

    private func transaction(on slot: UInt16) -> Running {
        guard let transaction = running[slot] else { fatalError("no transaction is running") }
        return transaction
    }

    private func request(for part: TransactionRun.Part, _ slot: UInt16, nowNs: UInt64) -> Request {
        let (whole, database) = (transaction(on: slot).command, transaction(on: slot).run.database)
        var consistency = whole.request.consistency.replaced(by: part.quorums)
        let leftMs = (whole.deadlineNs - min(nowNs, whole.deadlineNs)) / 1_000_000
        consistency.setWait(ms: UInt32(clamping: max(1, leftMs)), like: whole.request.consistency)
        var request = Request(
            origin: .transaction(slot: slot, number: part.number),
            key: ObjectKey(part.request.key, in: part.request.database ?? database),
            operation: part.request.operation, consistency: consistency)
        request.kind = part.kind
        request.beginByNs = whole.request.beginByNs
        return request
    }

    mutating func noteBusy(_ slot: UInt16, _ keys: [[UInt8]]) { running[slot]?.run.noteBusy(keys) }

    mutating func noteReleased(_ slot: UInt16, commands: Int) {
        startedCount += commands
        due.append(slot)
    }

    mutating func noteReply(_ slot: UInt16, _ number: UInt32, _ reply: Reply, after hold: Hold) {
        guard let isDue = running[slot]?.note(number, reply, after: hold) else {
            fatalError("a transaction has ended before its parts")
        }
        if isDue { due.append(slot) }
    }

    // MARK: Locks

    @inline(__always)
    func keptLocks(on key: ObjectKey) -> HeldLocks? { kept.isEmpty ? nil : kept[key] }

    /// The locks of a majority under which a part of a transaction must be proposed, if it writes.
    @inline(__always)
    func locksToPropose(_ request: Request) -> HeldLocks? {
        guard let locks = keptLocks(on: request.key), locks.isOfMajority,
            case .transaction = request.origin, request.operation.kind != .read,
            request.operation.engineOperation == nil
        else { return nil }
        return locks
    }

    /// Keeps a round's locks until the transaction on the key's slot has ended.
    mutating func keep(_ locks: HeldLocks, on key: ObjectKey) {
        if injected(.releasesWatchedKeys) { return }
        // The transaction has the lock already, or this node is the only holder by now.
        guard !locks.places.isEmpty else { return }
        var locks = locks
        locks.isKept = true
        let earlier = kept.updateValue(locks, forKey: key)
        invariant(earlier == nil, "a transaction has locked a key twice")
        invariant(isRunning(key.position.slot), "no transaction is running")
        running[key.position.slot]?.lockedKeys.append(key)
    }

    /// Returns the locks of a transaction that has ended, for the caller to release.
    mutating func takeLocks(of ended: Running) -> [(ObjectKey, HeldLocks)] {
        ended.lockedKeys.map { key in
            guard let locks = kept.removeValue(forKey: key) else {
                fatalError("a transaction has lost its lock")
            }
            return (key, locks)
        }
    }

    // MARK: Topology changes

    /// Nil unless the key's slot is pinned.
    @inline(__always)
    mutating func pinnedReplicas(of key: ObjectKey) -> ReplicaSet? {
        pinnedSlots.isEmpty ? nil : pinnedSlots.replicas(of: key)
    }

    /// Pins the transactions that the change concerns to the routing before it.
    mutating func pin(_ change: Routing.Change, to former: Routing) {
        let slots = running.keys.sorted().filter {
            change.concerns(slot: $0) && running[$0]?.isPinned == false
        }
        for slot in slots { running[slot]?.isPinned = true }
        pinnedSlots.pin(slots, to: former)
    }

    /// Fails the unstarted commands of the transactions that the change concerns.
    mutating func abandon(_ change: Routing.Change) {
        for slot in running.keys.sorted() where change.concerns(slot: slot) {
            running[slot]?.run.abandon(CoordinationError.abandoned)
            pinnedSlots.unpin(slot)
        }
    }
}

extension Transactions.Running {
    fileprivate mutating func note(_ number: UInt32, _ reply: Reply, after hold: Hold) -> Bool {
        run.note(number, reply)
        self.hold.batch = max(self.hold.batch, hold.batch)
        self.hold.isDurable = self.hold.isDurable || hold.isDurable
        return run.isDue
    }
}
