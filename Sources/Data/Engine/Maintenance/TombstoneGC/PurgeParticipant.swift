internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// A replica's part in a `PurgeRound`: it confirms the tombstones that it durably holds, and
/// deletes them once all replicas have.
struct PurgeParticipant: Sendable {
    enum Leader: Sendable {
        case peer(PeerRequester)
        /// This node, with the ID of its request.
        case local(id: UInt64)
    }

    /// Tombstones that are checked one after the other, as their records are loaded.
    private struct Work: Sendable {
        let leader: Leader
        let tombstones: [PeerTombstone]
        /// Set if they are to be deleted, and nil if only confirmed.
        let watermarkMs: UInt64?
        var next = 0
        /// The records before this index have been requested from the disk.
        var requested = 0
        /// The indices of those that differ from the leader's.
        var rejected: [UInt16] = []
        /// The last batch that has changed any of them.
        var batch: UInt64 = 0

        mutating func rejectNext() {
            rejected.append(UInt16(next))
            next += 1
        }
    }

    /// The `KeyLoad` task that only drops the key's expired payload.
    static let expiryTask = BackgroundRequestKind.purge.id(0)
    private static let tasksMax = 64
    /// Records that are loaded together, since each load takes at least a pass of the loop.
    private static let loadsMax = 256

    private(set) var wakeNs = UInt64.max
    /// Each is either in `waiting`, or waits for a load under its number. Never iterated.
    private var tasks: [UInt64: Work] = [:]
    private var lastTask: UInt32 = 0
    /// The tasks that wait for the pacer, in order.
    private var waiting: [UInt64] = []
    /// Responses to this node that wait for their batches; nil refuses the request.
    private var localResponses: [(id: UInt64, response: PurgeResponse?, hold: Hold)] = []

    mutating func begin(
        _ request: PurgeRequest, of partition: PartitionID, for leader: Leader,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard tasks.count < Self.tasksMax else {
            switch leader {
            case .peer(let requester): return requester.refuse(.overloaded, &context)
            case .local(let id): return localResponses.append((id, nil, .none))
            }
        }
        if case .delete(let all, let ms) = request, all.isEmpty {
            store.retirement.noteRound(of: partition, watermarkMs: ms, context.routing)
        }
        lastTask = lastTask % .max + 1
        let task = BackgroundRequestKind.purge.id(lastTask)
        tasks[task] =
            switch request {
            case .confirm(let all): Work(leader: leader, tombstones: all, watermarkMs: nil)
            case .delete(let all, let ms): Work(leader: leader, tombstones: all, watermarkMs: ms)
            case .latestTimestamp, .passWatermark, .hints: fatalError("not a request to a replica")
            }
        run(task, &store, &context)
    }

    mutating func tick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        for task in exchange(&waiting, with: []) { run(task, &store, &context) }
    }

    mutating func finishLoad(
        _ load: KeyLoad, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch (load.task, load.outcome) {
        case (Self.expiryTask, .loaded(let handle)): store.expire(handle: handle, &context)
        // A later scan finds the key again.
        case (Self.expiryTask, .failed): break
        case (_, .loaded): run(load.task, &store, &context)
        case (_, .failed):
            tasks[load.task]?.rejectNext()
            waiting.append(load.task)
        }
    }

    /// Takes a response to this node whose batch is stored.
    @inline(__always)
    mutating func takeLocalResponse(_ batches: Batches) -> (UInt64, PurgeResponse?)? {
        localResponses.firstIndex { batches.isReached($0.hold) }.map {
            let (id, response, _) = localResponses.remove(at: $0)
            return (id, response)
        }
    }

    private mutating func run(
        _ task: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard var work = tasks.removeValue(forKey: task) else {
            fatalError("a purge task has ended while it waited")
        }
        while work.next < work.tombstones.count {
            guard let payer = store.purgePayer(orWakeAt: &wakeNs, &context) else {
                tasks[task] = work
                return waiting.append(task)
            }
            let tombstone = work.tombstones[work.next]
            let key = ObjectKey(tombstone.key)
            let partition = context.routing.partition(of: key)
            guard context.routing.holds(partition) else {
                // It has moved away since the request came, and the cache may be out of date.
                work.rejectNext()
                continue
            }
            guard !context.routing.isTiered || context.routing.replicas(of: key).isStoredHere else {
                // This replica has no say, and is not behind for having missed it.
                if let ms = work.watermarkMs {
                    store.advanceWatermark(of: partition, to: ms, &context)
                }
                work.next += 1
                continue
            }
            guard let handle = store.find(key, &context) else {
                loadAhead(&work, &store, &context)
                if !KeyLoad.begin(key, task: task, &store, &context) {
                    work.rejectNext()
                    waiting.append(task)
                }
                return tasks[task] = work
            }
            store.spend(Pacer.recordCost, of: payer, &context.pacer)
            // The sweeper may not have come by yet.
            store.expire(handle: handle, &context)
            let expected = KeyMark(value: tombstone.treeDigest, isTombstone: !tombstone.livesOn)
            if !(store.isIdle(handle) && store.digest(of: handle) == expected) {
                work.rejected.append(UInt16(work.next))
            } else if work.watermarkMs != nil {
                if tombstone.livesOn {
                    store.retireDeparted(handle: handle, &context)
                } else {
                    store.purgeOrDropTTL(handle: handle, &context)
                }
            }
            // It has confirmed the tombstone, so it is not behind even if it keeps it.
            if let ms = work.watermarkMs { store.advanceWatermark(of: partition, to: ms, &context) }
            work.batch = max(work.batch, store.batch(of: handle))
            work.next += 1
        }
        // A confirmed tombstone must survive a power failure: no other replica will bring it back.
        let hold = Hold(batch: work.batch, isDurable: work.watermarkMs == nil)
        if hold.isDurable, !context.batches.isReached(hold) { context.syncSoon() }
        let response = PurgeResponse.rejected(work.rejected)
        switch work.leader {
        case .peer(let requester):
            requester.respond(response, after: context.batches.left(of: hold), &context)
        case .local(let id): localResponses.append((id, response, hold))
        }
    }

    /// Loads the records after the next one, as far as that leaves room for clients.
    private func loadAhead(
        _ work: inout Work, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard work.requested <= work.next else { return }
        work.requested = work.next + 1
        let end = min(work.next + Self.loadsMax, work.tombstones.count)
        while work.requested < end, store.loads.count < context.settings.parkedMax / 16 {
            let key = ObjectKey(work.tombstones[work.requested].key)
            work.requested += 1
            guard store.peek(key) == nil, context.routing.replicas(of: key).isStoredHere
            else { continue }
            if !KeyLoad.begin(key, task: Self.expiryTask, &store, &context) { break }
        }
    }
}
