internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// The transactions that a shard coordinates, one a slot at a time, and the commands of others on
/// keys of these slots, which wait for their end in the order in which they came.
///
/// Confined to its shard.
struct Transactions: Sendable {
    /// A command that waits for the transactions before it.
    struct Waiter: Sendable {
        let request: Request
        let deadlineNs: UInt64
    }

    /// The transaction that runs.
    struct Running: Sendable {
        let request: Request
        let startedNs: UInt64
        let deadlineNs: UInt64
        var transaction: Transaction
        /// What its replies wait for.
        var hold = Hold.none
        /// See `PinnedSlots`.
        var isPinned = false
    }

    private struct Lane {
        var running: Running?
        var waiting: [Waiter] = []
        /// The first of `waiting` that has not been begun.
        var head = 0
        /// No later than the first deadline of those that wait.
        var wakeNs = UInt64.max

        mutating func append(_ waiter: Waiter) {
            waiting.append(waiter)
            wakeNs = min(wakeNs, waiter.deadlineNs)
        }

        mutating func putFirst(_ waiters: [Waiter]) {
            waiting.insert(contentsOf: waiters, at: head)
            for waiter in waiters { wakeNs = min(wakeNs, waiter.deadlineNs) }
        }
    }

    /// By slot. Looked up and never iterated.
    private var lanes: [UInt16: Lane] = [:]
    /// The slots in `lanes`, in the order in which they came; and until the next look at late ones
    /// those that were there.
    private var slots: [UInt16] = []
    /// Slots whose transaction or whose next command can go on. A slot may stand here twice.
    private var due: [UInt16] = []
    /// Slots whose transaction works through what it has read, in their order. Only the first goes
    /// on: each may take much memory meanwhile.
    private var resting: [UInt16] = []
    /// Whether that one has had its turn in this pass.
    private var isRestOver = false
    /// The last one that was taken from there.
    private var resumed: UInt16?
    /// Parts that are to be begun before anything else.
    private var parts = FIFO<Request>()
    /// Pinned slots whose transaction has just ended.
    private var unpinned: [UInt16] = []
    /// Commands that are begun in a pass; the rest waits for the next one. Some 5 ms.
    private static let begunMax = 1024
    private var begun = 0
    private(set) var waitingCount = 0
    /// Bytes of the values that wait.
    private(set) var waitingBytes = 0

    var isEmpty: Bool { lanes.isEmpty }
    var isDue: Bool {
        !parts.isEmpty
            || begun < Self.begunMax && (!due.isEmpty || !isRestOver && !resting.isEmpty)
    }
    /// Whether one goes on with the next pass at the latest.
    var hasMore: Bool { !due.isEmpty || !resting.isEmpty }

    func holds(_ slot: UInt16) -> Bool { lanes[slot] != nil }

    func isRunning(_ slot: UInt16) -> Bool { lanes[slot]?.running != nil }

    /// What is to be begun next.
    enum Turn {
        /// A part of a transaction.
        case part(Request)
        /// A command that has waited for one.
        case waiter(Request)
        /// The transaction that kept this slot pinned has ended.
        case unpin(UInt16)
    }

    /// Goes on with transactions whose parts were answered, and with what waited for those that
    /// have ended; nil when that is all for now.
    mutating func next(
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Turn? {
        while true {
            if let part = parts.popFirst() { return .part(part) }
            if let slot = unpinned.popLast() { return .unpin(slot) }
            guard let slot = nextDue() else { return nil }
            guard let step = lanes[slot]?.running?.transaction.advance() else {
                guard let waiter = next(of: slot) else { continue }
                begun += 1
                due.append(slot)
                guard waiter.deadlineNs > context.now.monotonicNs else {
                    reject(waiter, &shared, &context)
                    continue
                }
                var request = waiter.request
                request.consistency.timeoutMs = context.remainingMs(until: waiter.deadlineNs)
                return .waiter(request)
            }
            carryOut(step, slot, &shared, &store, &context)
        }
    }

    private mutating func carryOut(
        _ step: Transaction.Step, _ slot: UInt16, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch step {
        case .wait: break
        case .rest: resting.insert(slot, at: slot == resumed ? 0 : resting.count)
        case .look(let commands):
            // New ones on these keys wait since it was started.
            let keys = commands.flatMap { CommandTable.keys(in: $0.words) }
            let busy = keys.filter { shared.isBusy(ObjectKey($0), &store) }
            lanes[slot]?.running?.transaction.noteBusy(busy)
            begun += commands.count / 8
            due.append(slot)
        case .begin(let parts):
            begun += parts.count
            guard let running = lanes[slot]?.running else { return }
            let (whole, deadlineNs) = (running.request, running.deadlineNs)
            for part in parts {
                self.parts.append(Self.request(for: part, of: whole, until: deadlineNs, &context))
            }
            // More commands may run beside these.
            due.append(slot)
        case .finished(let reply):
            guard let ended = end(slot) else { return }
            if ended.isPinned { unpinned.append(slot) }
            shared.respond(
                to: ended.request.origin, reply, after: context.batches.left(of: ended.hold),
                &context)
        }
    }

    private static func request(
        for part: Transaction.Part, of whole: Request, until deadlineNs: UInt64,
        _ context: inout ShardContext
    ) -> Request {
        var consistency = whole.consistency.replaced(by: part.quorums)
        consistency.timeoutMs = context.remainingMs(until: deadlineNs)
        var request = Request(
            origin: .transaction(slot: whole.key.position.slot, number: part.number),
            key: ObjectKey(part.request.key), operation: part.request.operation,
            consistency: consistency)
        request.beginByNs = whole.beginByNs
        return request
    }

    // MARK: Those that wait

    /// Answers those that have waited for a transaction as long as they may. Called every tick.
    mutating func endLate(_ shared: inout CoordinationContext, _ context: inout ShardContext) {
        guard !lanes.isEmpty else { return }
        for waiter in takeLate(nowNs: context.now.monotonicNs) { reject(waiter, &shared, &context) }
    }

    private func reject(
        _ waiter: Waiter, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        let timeoutNs = UInt64(waiter.request.consistency.timeoutMs) * 1_000_000
        shared.reject(
            waiter.request, since: waiter.deadlineNs - min(timeoutNs, waiter.deadlineNs), &context)
    }

    mutating func wait(_ request: Request, deadlineNs: UInt64) {
        waitingCount += 1
        waitingBytes += request.operation.payloadSize
        let slot = request.key.position.slot
        lanes[slot]?.append(Waiter(request: request, deadlineNs: deadlineNs))
    }

    /// Lets commands wait that were before those which do already.
    mutating func waitFirst(_ arrivals: [Arrival], in slot: UInt16) {
        guard !arrivals.isEmpty else { return }
        waitingCount += arrivals.count
        let waiters = arrivals.map { arrival in
            waitingBytes += arrival.request.operation.payloadSize
            return Waiter(request: arrival.request, deadlineNs: arrival.deadlineNs)
        }
        lanes[slot]?.putFirst(waiters)
    }

    /// Takes the next command of a slot that nothing holds; nil when none waits, and the slot is
    /// forgotten.
    private mutating func next(of slot: UInt16) -> Waiter? {
        guard let lane = lanes[slot], lane.running == nil else { return nil }
        guard lane.head < lane.waiting.count else {
            lanes[slot] = nil
            return nil
        }
        lanes[slot]?.head += 1
        let waiter = lane.waiting[lane.head]
        forget(waiter)
        return waiter
    }

    /// Takes the commands whose time is over.
    private mutating func takeLate(nowNs: UInt64) -> [Waiter] {
        var late: [Waiter] = []
        slots.removeAll { lanes[$0] == nil }
        for slot in slots {
            guard let lane = lanes[slot], lane.wakeNs <= nowNs else { continue }
            let waiting = lane.waiting[lane.head...]
            late += waiting.filter { $0.deadlineNs <= nowNs }
            let rest = waiting.filter { $0.deadlineNs > nowNs }
            lanes[slot]?.waiting = rest
            lanes[slot]?.head = 0
            lanes[slot]?.wakeNs = rest.lazy.map(\.deadlineNs).min() ?? .max
        }
        for waiter in late { forget(waiter) }
        return late
    }

    private mutating func forget(_ waiter: Waiter) {
        waitingCount -= 1
        waitingBytes -= waiter.request.operation.payloadSize
    }

    // MARK: Those that run

    mutating func start(_ running: Running) {
        let slot = running.request.key.position.slot
        if lanes[slot] == nil { slots.append(slot) }
        lanes[slot, default: Lane()].running = running
        due.append(slot)
    }

    /// Takes the reply to a part of the slot's transaction.
    mutating func note(_ slot: UInt16, _ number: UInt32, _ reply: Reply, after hold: Hold) {
        let isDue = lanes[slot]?.running?.note(number, reply, after: hold)
        if isDue ?? false { due.append(slot) }
    }

    private mutating func end(_ slot: UInt16) -> Running? {
        defer { lanes[slot]?.running = nil }
        due.append(slot)
        if slot == resumed { resumed = nil }
        return lanes[slot]?.running
    }

    private mutating func nextDue() -> UInt16? {
        guard begun < Self.begunMax else { return nil }
        if let slot = due.popLast() { return slot }
        guard !isRestOver, !resting.isEmpty else { return nil }
        isRestOver = true
        resumed = resting.removeFirst()
        return resumed
    }

    mutating func beginPass() { (isRestOver, begun) = (false, 0) }

    /// Marks the running transactions that the change concerns as pinned, and returns the slots of
    /// those that were not pinned before.
    mutating func pin(_ change: Routing.Change) -> [UInt16] {
        var pinned: [UInt16] = []
        for slot in slots where change.concerns(slot: slot) {
            guard lanes[slot]?.running?.isPinned == false else { continue }
            lanes[slot]?.running?.isPinned = true
            pinned.append(slot)
        }
        return pinned
    }

    /// What the running ones have not begun is not carried out where others hold their keys from
    /// now on. Returns their slots.
    mutating func abandon(_ change: Routing.Change) -> [UInt16] {
        let concerned = slots.filter { change.concerns(slot: $0) }
        for slot in concerned { lanes[slot]?.running?.transaction.abandon(ClientError.abandoned) }
        return concerned
    }
}

extension Transactions.Running {
    fileprivate mutating func note(_ number: UInt32, _ reply: Reply, after hold: Hold) -> Bool {
        transaction.note(number, reply)
        self.hold.batch = max(self.hold.batch, hold.batch)
        self.hold.isDurable = self.hold.isDurable || hold.isDurable
        return transaction.isDue
    }
}
