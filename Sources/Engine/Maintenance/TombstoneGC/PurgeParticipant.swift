internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// A member's part in a `PurgeRound`: it reports and advances its hybrid clock. As a replica it
/// says which tombstones it holds on its disk, and deletes them when all replicas do.
///
/// Confined to its shard.
struct PurgeParticipant: Sendable {
    enum Asker: Sendable {
        case peer(LinkID)
        /// This node leads the purge.
        case own
    }

    /// Tombstones that are looked at one after the other, as their records come from the disk.
    private struct Work: Sendable {
        let asker: Asker
        let id: UInt64
        let tombstones: [PeerTombstone]
        /// They are to be deleted; nil: only looked at.
        let cutMs: UInt64?
        var next = 0
        /// Records before this place have been asked for.
        var requested = 0
        /// The places of those that are not as the asker has them.
        var refused: [UInt16] = []
        /// The last batch that has made any of them what it is.
        var batch: UInt64 = 0
    }

    /// In place of a watermark, asks for the member's latest timestamp. Releases that answer a
    /// purge's `cut` request like any other have no later watermark, so they report nothing.
    static let probe = UInt64.max

    private static let tasksMax = 64
    /// Records that are loaded together, since each load takes a pass of the loop at least.
    private static let loadsMax = 256

    /// By a number that only this machine knows. Looked up and never iterated.
    private var tasks: [UInt64: Work] = [:]
    private var lastTask: UInt64 = 0
    /// Those that go on when background work may, in their order.
    private var waiting: [UInt64] = []
    /// Own answers that wait for their batches.
    private var unsettled: [(id: UInt64, refused: [UInt16], hold: Hold)] = []
    private(set) var wakeNs = UInt64.max

    /// Answers a purge's `cut` request: the probe, or the watermark that the round is going to set.
    func answerClock(
        cutMs: UInt64, _ id: UInt64, _ link: LinkID, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard cutMs == Self.probe || context.clock.pass(watermarkMs: cutMs, context.now) else {
            return context.refuse(id, .clock, link)
        }
        let told: TreeAnswer =
            cutMs == Self.probe ? .behind(cutMs: store.latestStampMs(context)) : .differing([])
        context.effects.append(.answer(link, .treeTold(id: id, told), after: .none))
    }

    mutating func begin(
        _ tombstones: [PeerTombstone], cutMs: UInt64?, _ id: UInt64, for asker: Asker,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // No clock has shown that time yet. Taken for the present, it would stop own writes.
        if let cutMs, case .peer(let link) = asker,
            cutMs > context.clock.stampLimit(context.now).wallMs
        {
            return context.refuse(id, .clock, link)
        }
        guard tasks.count < Self.tasksMax else {
            guard case .peer(let link) = asker else {
                return shared.notices.post(
                    .healing(.purgeAnswered(id, .refused(id: id, .overloaded))), &context)
            }
            return context.refuse(id, .overloaded, link)
        }
        lastTask += 1
        tasks[lastTask] = Work(asker: asker, id: id, tombstones: tombstones, cutMs: cutMs)
        goOn(lastTask, &shared, &store, &context)
    }

    /// Called every tick.
    mutating func tick(
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        wakeNs = .max
        let due = waiting
        waiting = []
        for task in due { goOn(task, &shared, &store, &context) }
    }

    mutating func goOn(
        _ number: UInt64, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard var task = tasks[number] else { return }
        while task.next < task.tombstones.count {
            guard let payer = shared.purgePayer(orWakeAt: &wakeNs, &store, &context) else {
                tasks[number] = task
                return waiting.append(number)
            }
            let tombstone = task.tombstones[task.next]
            let key = ObjectKey(tombstone.key)
            guard !context.routing.isTiered || context.routing.replicas(of: key).isStoredHere else {
                // This replica has no say, and is not behind for having missed it.
                let partition = context.routing.partition(of: key)
                if let cutMs = task.cutMs {
                    store.advanceWatermark(of: partition, to: cutMs, &context)
                }
                task.next += 1
                continue
            }
            guard let handle = store.find(key, &context) else {
                loadAhead(&task, &shared, &store, &context)
                tasks[number] = task
                if !shared.park(.tombstone(number), for: key, &store, &context) {
                    interrupt(number)
                }
                return
            }
            shared.spend(Pacer.recordCost, of: payer, &store, &context)
            // The sweeper may not have come by yet.
            store.expire(handle: handle, &context)
            let held = KeyMark(value: tombstone.treeMark, isTombstone: !tombstone.livesOn)
            if !(store.isIdle(handle) && store.digest(of: handle) == held) {
                task.refused.append(UInt16(task.next))
            } else if let cutMs = task.cutMs {
                if tombstone.livesOn {
                    store.retireDeparted(handle: handle, &context)
                } else {
                    store.purge(handle: handle, &context)
                }
                store.advanceWatermark(of: context.routing.partition(of: key), to: cutMs, &context)
            }
            task.batch = max(task.batch, store.batch(of: handle))
            task.next += 1
        }
        tasks[number] = nil
        finish(task, &shared, &context)
    }

    /// Asks for the records that follow the next one, as far as that leaves room for clients.
    private func loadAhead(
        _ task: inout Work, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard task.requested <= task.next else { return }
        task.requested = task.next + 1
        let end = min(task.next + Self.loadsMax, task.tombstones.count)
        while task.requested < end, store.loads.count < context.settings.parkedMax / 16 {
            let key = ObjectKey(task.tombstones[task.requested].key)
            task.requested += 1
            guard store.peek(key) == nil, context.routing.replicas(of: key).isStoredHere
            else { continue }
            guard shared.park(.expiry, for: key, &store, &context) else { return }
        }
    }

    /// The record of the tombstone that is next cannot be had.
    mutating func interrupt(_ number: UInt64) {
        guard var task = tasks[number] else { return }
        task.refused.append(UInt16(task.next))
        task.next += 1
        tasks[number] = task
        waiting.append(number)
    }

    /// What is confirmed must outlive a loss of power: nobody else will bring it back.
    private mutating func finish(
        _ task: Work, _ shared: inout MaintenanceContext, _ context: inout ShardContext
    ) {
        let isDurable = task.cutMs == nil
        let hold = Hold(batch: task.batch, isDurable: isDurable)
        if isDurable, !context.batches.isReached(hold) { context.syncSoon() }
        switch task.asker {
        case .peer(let link):
            let answer = PeerMessage.treeTold(id: task.id, .differing(task.refused))
            context.effects.append(.answer(link, answer, after: context.batches.left(of: hold)))
        case .own:
            unsettled.append((task.id, task.refused, hold))
            settle(&shared, &context)
        }
    }

    /// Batches are written, or durable.
    mutating func settle(_ shared: inout MaintenanceContext, _ context: inout ShardContext) {
        guard !unsettled.isEmpty else { return }
        for one in unsettled where context.batches.isReached(one.hold) {
            let answer = PeerMessage.treeTold(id: one.id, .differing(one.refused))
            shared.notices.post(.healing(.purgeAnswered(one.id, answer)), &context)
        }
        unsettled.removeAll { context.batches.isReached($0.hold) }
    }
}
