internal import MartletEssentials
internal import MartletRESP
internal import MartletRecords

/// One connection's transactions, which take effect in order.
final class TransactionLane {
    fileprivate var queue: [Transaction] = []
    /// How many of them a driver has. They are the first ones.
    fileprivate var runningCount = 0
}

/// Decides which of a loop's transactions run when, and which share a driver.
///
/// The transactions of one pass form a group. Those that find a key busy line up for it: one driver
/// waits for its lock, and then takes all that have lined up meanwhile. So a contended key costs
/// one commit per group, and nodes get it in turns. Confined to its loop.
final class TransactionScheduler {
    private static let countMax = 1 << 16
    private static let hotKeysMax = 256
    private static let earlyDriversMax = 1024

    private unowned let desk: ClientDesk
    /// A lane with transactions is in one of these lines, or with a driver.
    private var ready = FIFO<TransactionLane>()
    private var byBusyKey = KeyTable<FIFO<TransactionLane>>()
    /// Keys that have had a line in this second. Trying one would mostly fail, and waste the locks
    /// on the transaction's other keys.
    private var hotKeys = KeyTable<Void>()
    private var long = FIFO<TransactionLane>()
    private var longRunner: Transaction?
    private var drivers: [Driver] = []
    /// Drivers that continue in a later pass.
    private var resting = FIFO<() -> Void>()
    private(set) var count = 0

    let forwarder: TransactionForwarder

    init(_ desk: ClientDesk) { (self.desk, forwarder) = (desk, TransactionForwarder(desk)) }

    var isCommitting: Bool { drivers.contains(where: \.isCommitting) }

    /// Drivers that have replied still store their writes, and no client waits for that.
    var mayReplyEarly: Bool { drivers.count < Self.earlyDriversMax }
    var isIdle: Bool { count == 0 && drivers.isEmpty }

    func submit(_ transaction: Transaction, in lane: TransactionLane) {
        guard !desk.isDeparting else { return transaction.finish(ClientSession.drainRefusal) }
        guard count < Self.countMax else {
            return transaction.finish(
                .error("OVERLOADED", .notDone, "too many transactions are waiting"))
        }
        count += 1
        transaction.lane = lane
        lane.queue.append(transaction)
        if lane.queue.count == 1 { ready.append(lane) }
    }

    // MARK: Starting

    @inline(__always)
    func startReady() { if !ready.isEmpty || longRunner == nil && !long.isEmpty { startGroups() } }

    private func startGroups() {
        var group = TransactionGroup()
        for _ in 0..<ready.count {
            guard let lane = ready.popFirst(), let head = lane.queue.first else {
                fatalError("an empty lane is ready")
            }
            if head.isLong {
                long.append(lane)
            } else if let message = head.message.take(), lane.queue.count == 1 {
                // Pipelined transactions stay, since they share their round trips in a group.
                lane.runningCount = 1
                forwarder.forward(head, message)
            } else if let key = contendedKey(of: head) {
                lineUp(lane, for: key)
            } else {
                if !group.hasRoom(for: head) { start(exchange(&group, with: TransactionGroup())) }
                take(from: lane, into: group)
            }
        }
        if !group.members.isEmpty { start(group) }
        if longRunner == nil, let lane = long.popFirst() {
            longRunner = lane.queue[0]
            start(lane, behind: nil)
        }
    }

    private func contendedKey(of transaction: Transaction) -> ObjectKey? {
        guard transaction.failures == 0 else { return nil }
        if let key = transaction.busyKey.take() { return key }
        guard !byBusyKey.isEmpty || !hotKeys.isEmpty else { return nil }
        return transaction.keys.first { byBusyKey.contains($0) || hotKeys.contains($0) }
    }

    private func lineUp(_ lane: TransactionLane, for key: ObjectKey) {
        if let index = byBusyKey.index(of: key) { return byBusyKey.values[index].append(lane) }
        byBusyKey.insert(FIFO(), for: key)
        lane.queue[0].insist()
        start(lane, behind: key)
    }

    private func take(from lane: TransactionLane, into group: TransactionGroup) {
        while lane.runningCount < lane.queue.count,
            group.hasRoom(for: lane.queue[lane.runningCount])
        {
            group.add(lane.queue[lane.runningCount])
            lane.runningCount += 1
        }
    }

    private func start(_ lane: TransactionLane, behind key: ObjectKey?) {
        let group = TransactionGroup()
        take(from: lane, into: group)
        start(group, behind: key)
    }

    private func start(_ group: TransactionGroup, behind key: ObjectKey? = nil) {
        let driver = Driver(group, desk)
        driver.index = drivers.count
        drivers.append(driver)
        driver.start(behind: key)
    }

    // MARK: For drivers

    /// The wait for a busy key is over. The group takes its line as far as it has room.
    ///
    /// - Parameter failures: what the wait's error counts, for all that have waited; 0 without one.
    func endLine(for key: ObjectKey, _ group: TransactionGroup, failures: Int) {
        guard let index = byBusyKey.index(of: key) else { fatalError("nobody waits for the key") }
        var line = byBusyKey.remove(at: index)
        if line.count > 1, hotKeys.count < Self.hotKeysMax, !hotKeys.contains(key) {
            hotKeys.insert((), for: key)
        }
        while failures == 0, let lane = line.first, group.hasRoom(for: lane.queue[0]) {
            _ = line.popFirst()
            take(from: lane, into: group)
        }
        while let lane = line.popFirst() {
            lane.queue[0].failures += failures
            lane.queue[0].busyKey = key
            ready.append(lane)
        }
    }

    /// Whether a transaction that has turned out to be long may continue now.
    func admitLong(_ transaction: Transaction) -> Bool {
        if longRunner == nil, long.isEmpty { longRunner = transaction }
        return longRunner === transaction
    }

    /// Takes a transaction back from its driver.
    ///
    /// - Parameter reply: nil if it has to run again.
    func release(_ transaction: Transaction, _ reply: Reply?) {
        guard let lane = transaction.lane, lane.runningCount > 0 else {
            fatalError("the transaction is not running")
        }
        if longRunner === transaction { longRunner = nil }
        if let reply { transaction.finish(reply) }
        lane.runningCount -= 1
        guard lane.runningCount == 0 else { return }
        // What a client has pipelined behind this one does not outlive it.
        if reply != nil, transaction.session?.state.isGone == true {
            for rest in lane.queue where rest.done != nil {
                rest.finish(ScriptTransaction.clientGone)
            }
        } else if reply?.hasUnknownOutcome == true, transaction.keepsOrder {
            for rest in lane.queue where rest.done != nil {
                rest.finish(ClientSession.behindUnknownOutcome)
            }
        }
        count -= lane.queue.count
        lane.queue.removeAll { $0.done == nil }
        count += lane.queue.count
        if !lane.queue.isEmpty { ready.append(lane) }
    }

    func remove(_ driver: Driver) {
        drivers[drivers.count - 1].index = driver.index
        drivers.swapAt(driver.index, drivers.count - 1)
        drivers.removeLast()
    }

    func rest(_ resume: @escaping () -> Void) { resting.append(resume) }

    // MARK: Time

    /// Returns whether another pass is needed.
    func endPass() -> Bool {
        resting.popFirst()?()
        startReady()
        return !resting.isEmpty || !ready.isEmpty
    }

    func secondPassed() {
        hotKeys = KeyTable()
        forwarder.secondPassed()
        for driver in drivers { driver.secondPassed() }
    }

    /// See `ClientDesk.discardAll`.
    func discardAll() {
        var lanes =
            drivers.flatMap(\.group.members).compactMap(\.transaction.lane) + forwarder.lanes.values
        for var line in [ready, long] + byBusyKey.values {
            while let lane = line.popFirst() { lanes.append(lane) }
        }
        for transaction in lanes.flatMap({ exchange(&$0.queue, with: []) }) {
            transaction.script?.discard()
            transaction.done = nil
        }
    }
}
