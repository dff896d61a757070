internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// What Coordination's `WaiterToken`s stand for while the store loads an object.
///
/// A peer's request carries the rest of its sender's timeout. If the load takes longer, the request
/// is refused as `late`: a replica behind its disk would otherwise serve only requests that have
/// timed out already. The coordinator counts that as a failed replica, and keeps a hint.
struct StoreWaiters: Sendable {
    /// A write or a read repair from another coordinator.
    struct PeerWrite: Sendable {
        let link: LinkID
        let id: UInt64
        let record: [UInt8]
        let node: NodeNumber
        let wantsDurability: Bool
        /// Whether `node` wants to know what the write does not supersede.
        let wantsReport: Bool
        var usesReserve = false
        var isChosen = false
        /// How often it has waited for missing cells.
        var fetches: UInt8 = 0
    }

    /// A digest check, or the one that the grant of a lock includes.
    struct PeerCheck: Sendable {
        let link: LinkID
        let id: UInt64
        let fingerprint: UInt64
        /// Unless 0, an object that has changed since then counts as different.
        var sinceNs: UInt64 = 0
        /// What the response promises; zero for nothing.
        var ballot = Ballot.zero
    }

    struct PeerProposal: Sendable {
        let link: LinkID
        let id: UInt64
        let node: NodeNumber
        let write: ProposedWrite
        /// How often it has waited for missing cells.
        var fetches: UInt8 = 0
    }

    /// A replica's response to a read, which may wait for the cells that this replica lacks.
    struct PeerCopy: Sendable {
        let read: UInt64
        let node: NodeNumber
        let record: [UInt8]
        var fetches: UInt8 = 0
    }
    enum Work: Sendable {
        /// Its commands have their own timers.
        case queue(QueueID)
        case write(PeerWrite)
        case check(PeerCheck)
        case cellQuery(LinkID, id: UInt64, query: [UInt8])
        indirect case proposal(PeerProposal)
        /// The notice of an intent.
        case chosen(Ballot)
        case probe(LinkID, id: UInt64)
        case copy(PeerCopy)
        indirect case supersede(IncompleteOverwrite)
        indirect case logged(LoggedWrite)

        var isCheck: Bool { if case .check = self { true } else { false } }

        /// The bytes that it holds.
        var size: Int {
            if case .write(let write) = self { return write.record.count }
            if case .copy(let copy) = self { return copy.record.count }
            if case .logged(let write) = self { return write.record.count }
            if case .proposal(let proposal) = self { return proposal.write.record.count }
            return 0
        }
    }

    struct Waiter: InFlight {
        let work: Work
        let sinceNs: UInt64
        let deadlineNs: UInt64
        fileprivate var load: UInt64 = 0
    }

    private var waiters = FlightTable<Waiter>()
    /// The first deadline of each load. Looked up and never iterated.
    private var wakesNs: [UInt64: UInt64] = [:]
    private var deadlines = DeadlineWheel(tickMs: ShardContext.tickMs)
    /// Overwrites that wait here, and the reads attached to them.
    private(set) var commandCount = 0

    subscript(token: WaiterToken) -> Waiter? {
        token.owner == .coordination ? waiters[token.number] : nil
    }

    /// Registers work that holds `bytes`; `enqueue` gives its waiter to the store and returns the
    /// number of the load. Returns nil if the store has no room.
    mutating func add(
        _ work: Work, bytes: Int, deadlineNs: UInt64 = .max, nowNs: UInt64,
        enqueue: (LoadWaiter) -> UInt64?
    ) -> WaiterToken? {
        if case .supersede(let overwrite) = work { commandCount += overwrite.round.commandCount }
        let number = waiters.insert(Waiter(work: work, sinceNs: nowNs, deadlineNs: deadlineNs))
        let token = WaiterToken(owner: .coordination, number: number)
        var waiter = LoadWaiter(token: token, bytes: bytes, awaitsRepair: true, sinceNs: nowNs)
        // Two replicas that repair their copies from each other must not wait for each other.
        if case .check(let check) = work, BackgroundRequestKind(of: check.id) != nil {
            waiter.awaitsRepair = false
        }
        if case .cellQuery = work { waiter.awaitsRepair = false }
        guard let load = enqueue(waiter) else {
            _ = remove(token)
            return nil
        }
        _ = waiters.update(number) { $0.load = load }
        if deadlineNs < .max, deadlineNs < wakesNs[load] ?? .max {
            wake(load, atNs: deadlineNs, nowNs: nowNs)
        }
        return token
    }

    private mutating func wake(_ load: UInt64, atNs: UInt64, nowNs: UInt64) {
        wakesNs[load] = atNs
        deadlines.schedule(load, atNs: atNs, nowNs: nowNs)
    }

    /// Takes a waiter whose load has ended.
    mutating func take(_ token: WaiterToken) -> Waiter {
        let waiter = remove(token)
        if !wakesNs.isEmpty { wakesNs[waiter.load] = nil }
        return waiter
    }

    private mutating func remove(_ token: WaiterToken) -> Waiter {
        guard token.owner == .coordination, let waiter = waiters.remove(token.number) else {
            fatalError("the store has reported a waiter twice, or to the wrong owner")
        }
        if case .supersede(let overwrite) = waiter.work {
            commandCount -= overwrite.round.commandCount
        }
        return waiter
    }

    /// False once the disk has responded, and the waiter only awaits a repair or its report.
    func isLoading(_ token: WaiterToken, _ store: inout ReplicaStore) -> Bool {
        self[token].map { store.loads.isAwaited($0.load) } ?? false
    }

    /// Withdraws a waiter. One that is past the disk is still reported, and must then be ignored.
    mutating func cancel(_ token: WaiterToken, _ store: inout ReplicaStore) {
        guard let load = self[token]?.load else { fatalError("the waiter has ended already") }
        for cancelled in store.loads.cancel(load, where: { $0 == token }) {
            _ = remove(cancelled.token)
        }
    }

    /// Takes the waiters that have timed out. Their loads go on.
    mutating func takeLate(nowNs: UInt64, _ store: inout ReplicaStore) -> [Waiter] {
        guard !wakesNs.isEmpty else { return [] }
        var late: [Waiter] = []
        for load in deadlines.advance(toNs: nowNs) {
            // The load has ended.
            guard var wakeNs = wakesNs.removeValue(forKey: load) else { continue }
            // Otherwise the deadline lay beyond the wheel.
            if wakeNs <= nowNs {
                let due = store.loads.cancel(load) { self[$0]?.deadlineNs ?? .max <= nowNs }
                late += due.map { remove($0.token) }
                wakeNs =
                    store.loads.waiters(of: load).compactMap { self[$0.token]?.deadlineNs }.min()
                    ?? .max
            }
            if wakeNs < .max, store.loads.isAwaited(load) { wake(load, atNs: wakeNs, nowNs: nowNs) }
        }
        return late
    }

    /// Resumes `work` once the cells that the entry lacks have come from `node`; false without
    /// room.
    mutating func awaitCells(
        for work: StoreWaiters.Work, of handle: CacheHandle, from node: NodeNumber,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        // The fetch has a timeout of its own, and no load has the number 0.
        add(work, bytes: work.size, nowNs: context.now.monotonicNs) {
            store.awaitCells(of: handle, from: node, for: $0, &context) ? 0 : nil
        } != nil
    }
}

/// Intents whose keys may have to be loaded.
extension StoreWaiters {
    /// Without room for the key's load, the intent stays open and is finished later.
    mutating func mergeIntent(
        of key: ObjectKey, chosenAt ballot: Ballot, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // The proposal may be waiting for the load.
        guard store.acceptor.contains(key) || store.loads.contains(key) else { return }
        if let handle = store.peek(key) {
            return store.mergeIntent(chosenAt: ballot, handle, &context)
        }
        _ = add(.chosen(ballot), bytes: 0, nowNs: context.now.monotonicNs) {
            store.load(key, for: $0, &context)
        }
    }

    /// Rule 8. Returns the keys whose intents have stayed open for a second, and need a settlement.
    mutating func reviewIntents(_ store: inout ReplicaStore, _ context: inout ShardContext)
        -> [ObjectKey]
    {
        store.acceptor.dropMoved(&context)
        return store.acceptor.review(&context).filter { key in
            guard !store.dropIfPurged(intentOf: key, &context),
                let ballot = store.acceptor[key]?.proposal.ballot
            else { return false }
            let replicas = context.routing.replicas(of: key)
            guard replicas.holders == 1 || context.routing.isMajorityLost(replicas) else {
                return context.hasMajority(replicas)
            }
            // The only replica is a majority. And once a majority is lost for good, this may be the
            // last copy of an acknowledged write.
            mergeIntent(of: key, chosenAt: ballot, &store, &context)
            return false
        }
    }
}
