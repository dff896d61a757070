internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Scrubs the data, and fetches corrupt or unreadable records from other replicas.
///
/// A corrupt copy counts as one that has not responded, and nothing may build on it: a write on top
/// of it would forget dots. So the others are asked for theirs. Once enough have responded to meet
/// every write that this copy may have counted for, their merge replaces it, under a new actor,
/// since the count of this node's own dots was lost with the record.
///
/// Clients and coordinators that want the key wait for that round trip. A replica that is repairing
/// its own copy does not: two replicas with corrupt copies would wait for each other.
///
/// If too many copies are corrupt for such a majority, nobody will ever know more than the intact
/// ones. A background repair then takes what these hold, once all have responded. Otherwise the key
/// could never be read or written again.
struct CorruptionRepair: MaintenanceJob {
    enum Notice: Sendable {
        /// Rewrite the key's corrupt record from the cache, or else from other replicas.
        case restore(ObjectKey)
        /// The key's record has timestamps that no clock can have issued.
        case settleStamps(ObjectKey)
        /// The partition's Merkle tree may not match the disk.
        case suspectTree(PartitionID)
        /// The disk has fewer records of the partition than its tree counted.
        case recordsLost(PartitionID)
    }

    private struct Repair: Sendable {
        let key: ObjectKey
        /// How many other replicas have to send their copies.
        let needed: Int
        /// How many more of this region have to, if the key's writes can be acknowledged there.
        var missingNear: Int
        /// How many have not said that their copy is corrupt, too.
        var intact: Int
        /// Whether background work waits for it.
        var isBackground: Bool
        /// Clients do not wait for a retry.
        let isRetry: Bool
        /// The merge of the copies so far.
        var object = Object()
        var copies = 0
        /// The copies that were too large for one message.
        var outlines: [(node: NodeNumber, context: CausalContext)] = []

        var hasAllIntactCopies: Bool { copies > 0 && copies == intact }
        var isEnough: Bool {
            copies >= needed && missingNear <= 0 || hasAllIntactCopies && isBackground
        }
    }

    /// Healthy replicas respond within a tick.
    private static let timeoutNs: UInt64 = 1_000_000_000
    /// For the retry of a repair that has timed out: the key may be a large collection.
    private static let retryTimeoutNs: UInt64 = 20_000_000_000
    private static let timedOutMax = 64
    /// Repairs at once. A disk that returns nothing at all costs the others no more than this.
    private static let countMax = 1024

    var outbox = Outbox<MaintenanceNotice>()
    private(set) var wakeNs = UInt64.max
    private var repairs = RequestTable<Repair>(.rescue)
    /// Keys whose last repair has timed out, oldest first.
    private var timedOut: [ObjectKey] = []

    // MARK: Finding corruption

    /// A scan has read a record that cannot be decoded.
    static func report(
        recordKey: [UInt8], _ outbox: inout Outbox<MaintenanceNotice>, _ context: inout ShardContext
    ) {
        switch RecordKind(of: recordKey) {
        case .head(let key):
            context.counters.corruptRecords += 1
            outbox.post(.corruptionRepair(.restore(key)), &context)
        case .unknown: break
        }
    }

    mutating func tick(_: Void, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        store.tickTrees(&wakeNs, &context)
    }

    mutating func finishScan(
        _ token: ReadToken, _ outcome: ScanOutcome, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard token.family == .objects else { return }
        var findings: [TreeFinding] = []
        var isOwn = false
        store.trees.each {
            isOwn = isOwn || $0.recount?.token == token.number
            $0.finishScan(token.number, outcome, into: &findings, &context)
        }
        for finding in findings {
            switch finding {
            case .corruptRecord(let name): Self.report(recordKey: name, &outbox, &context)
            case .recordsLost(let partition):
                outbox.post(.corruptionRepair(.recordsLost(partition)), &context)
            // Earlier comparisons used a tree that counted what the disk has lost.
            case .scrubbed(let partition):
                outbox.post(.antiEntropy(.invalidate(partition)), &context)
            case .departedActors(let partition):
                outbox.post(.tombstoneGC(.departedActorsFound(partition)), &context)
            case .droppedValue(let key, let object):
                if let value = DroppedValue(of: key, object, nowMs: context.ttlClockMs) {
                    store.droppedValues.post(value, &context)
                }
            case .expiring(let entry) where context.routing.level >= .sixth:
                store.expiryIndex.insert(entry, &context)
            case .expiring(let entry):
                if entry.dueMs <= context.expiredMs {
                    outbox.post(.tombstoneGC(.expire(entry.key)), &context)
                }
            }
        }
        if isOwn { store.tickTrees(&wakeNs, &context) }
    }

    mutating func receive(
        _ notice: Notice, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch notice {
        // The partition has moved away since the record was read.
        case .restore(let key) where !context.routing.holds(key),
            .settleStamps(let key) where !context.routing.holds(key):
            break
        case .restore(let key):
            if let handle = store.peek(key) { return store.rewrite(handle: handle, &context) }
            // Loading it starts its repair. Without room for that, a later scan finds it again.
            if !store.suspects.contains(key) { store.suspects.insert(key) }
            let task = BackgroundRequestKind.rescue.id(0)
            _ = KeyLoad.begin(key, task: task, awaitsRepair: true, &store, &context)
        case .settleStamps(let key):
            if let handle = store.peek(key) { return store.settleStamps(handle: handle, &context) }
            // Loading it corrects the timestamps.
            _ = KeyLoad.begin(key, task: PurgeParticipant.expiryTask, &store, &context)
        case .suspectTree(let partition): store.trees.each { $0.suspect(partition, context) }
        case .recordsLost(let partition): store.noteRecordsLost(partition, &context)
        }
    }

    /// The record is repaired by now, or a later scan finds it again.
    func finishLoad(_: KeyLoad, _: inout ReplicaStore, _: inout ShardContext) {}

    // MARK: Fetching records

    /// Asks other replicas for a key whose waiters the store holds.
    ///
    /// - Parameter earliestNs: the first deadline of these waiters.
    mutating func begin(
        _ key: ObjectKey, until earliestNs: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        context.counters.corruptRecords += 1
        // If no replica can restore it, the tree must stop counting it.
        outbox.post(.corruptionRepair(.suspectTree(context.routing.partition(of: key))), &context)
        let isBackground = store.waitersAwaitingRepair(of: key).contains {
            $0.token.owner == .maintenance
        }
        if let entry = repairs.entries.first(where: { $0.pending.key == key }) {
            if isBackground { repairs.update(entry.id) { $0.isBackground = true } }
            if entry.pending.isRetry { store.abandonClients(awaitingRepairOf: key, &context) }
            return
        }
        let isRetry = isBackground && timedOut.contains(key)
        if isRetry {
            timedOut.removeAll { $0 == key }
            store.abandonClients(awaitingRepairOf: key, &context)
        }
        let replicas = context.routing.allReplicas(of: key)
        let others = replicas.nodes[..<replicas.primaries].filter {
            $0 != context.routing.node && !context.routing.isLost($0)
        }
        let reachable = others.filter { context.routing.canReach($0) }
        guard repairs.entries.count < Self.countMax, !reachable.isEmpty else {
            return store.abandonRepair(of: key, Object(), copies: 0, &context)
        }
        var needed = min(others.count, replicas.primaries / 2 + 1)
        var neededNear = 0
        if case let regions = context.routing.regions, regions.areSeveral {
            let (reach, near) = (regions.reach(of: key), others.count { !regions.isRemote($0) })
            if reach.region != nil || reach.needsEachRegion {
                neededNear = min(near, (near + 1) / 2 + 1)
            }
            if neededNear > 0, !reach.needsEachRegion { needed = neededNear }
        }
        if injected(.healsFromOne) { needed = 1 }
        let nowNs = context.now.monotonicNs
        let deadlineNs =
            isRetry ? nowNs + Self.retryTimeoutNs : min(earliestNs, nowNs + Self.timeoutNs)
        let repair = Repair(
            key: key, needed: needed, missingNear: neededNear, intact: others.count,
            isBackground: isBackground,
            isRetry: isRetry)
        let message = FetchRequest(PeerKey(key), timeoutMs: context.remainingMs(until: deadlineNs))
            .message(id: repairs.issue(repair, to: reachable, deadlineNs: deadlineNs))
        for node in reachable { context.send(message, to: node, about: replicas) }
    }

    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var object: Object?
        if let fetched = FetchResponse(response.message) {
            object = fetched.head
            if object == nil { context.counters.corruptRecords += 1 }
        }
        if let found = object, !context.clock.accepts(found.latestStamp, context.now) {
            context.counters.stampsRefused += 1
            object = nil
        }
        if context.routing.flushStamp > .zero {
            object?.dropEntries(upTo: context.routing.flushStamp)
        }
        let isNear = !context.routing.regions.isRemote(response.node)
        let entry = repairs.accept(response.id, from: response.node) { repair in
            if response.message.refusal == .unreadable { repair.intact -= 1 }
            if let object {
                repair.copies += 1
                if isNear { repair.missingNear -= 1 }
                if object.cellGeneration == nil {
                    _ = context.merge(object, into: &repair.object)
                } else {
                    repair.outlines.append((response.node, object.context))
                }
            }
            invariant(repair.copies <= repair.intact, "a replica was counted twice")
        }
        // Late or duplicate, or more copies are to come.
        guard let entry, entry.pending.isEnough || entry.waiting.isEmpty else { return }
        if !entry.pending.isEnough, entry.pending.hasAllIntactCopies {
            // Anti-entropy would not notice, since the intact copies match this replica's tree.
            outbox.post(.corruptionRepair(.restore(entry.pending.key)), &context)
        }
        finish(entry, &store, &context)
    }

    mutating func noteLost(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for entry in repairs.fail(node) where entry.pending.isEnough || entry.waiting.isEmpty {
            finish(entry, &store, &context)
        }
    }

    mutating func finishTick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for entry in repairs.expire(context.now.monotonicNs) {
            for node in entry.waiting { context.noteTimeout(of: node) }
            // The waiters had too little time left. Their retries might have no more.
            if !entry.pending.isRetry, !entry.pending.isEnough {
                timedOut = timedOut.suffix(Self.timedOutMax - 1) + [entry.pending.key]
                outbox.post(.corruptionRepair(.restore(entry.pending.key)), &context)
            }
            finish(entry, &store, &context)
        }
    }

    /// The store cancels the waiters.
    mutating func interrupt(_ change: Routing.Change, _: inout ShardContext) {
        repairs.cancel { change.concerns($0.key.position) }
    }

    /// Hands the result to the store, which reports to the waiters.
    private mutating func finish(
        _ entry: RequestTable<Repair>.Entry, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        repairs.cancel(entry.id)
        let repair = entry.pending
        guard repair.isEnough else {
            return store.abandonRepair(
                of: repair.key, repair.object, copies: repair.copies - repair.outlines.count,
                &context)
        }
        guard !repair.outlines.isEmpty else {
            return store.finishRepair(of: repair.key, repair.object, &context)
        }
        outbox.post(
            .cellFetches(
                CopiedRepair(key: repair.key, object: repair.object, outlines: repair.outlines)),
            &context)
    }
}

extension FetchResponse {
    /// Empty if the replica has none; nil if its record cannot be decoded.
    /// It may lack the cells of a large collection.
    var head: Object? {
        if case .record(let record) = self { try? Object(headOfSent: record) } else { Object() }
    }
}
