internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Delivering hints: a holder's part.
///
/// As soon as a node can be reached again, each shard of each holder goes over what it keeps for
/// it in the order of positions. A chunk is read off the loop, sent as one message, and removed
/// when the node says that it has it past an fsync. The node sets the pace by when it answers, and
/// by how much it lets be under way.
///
/// Confined to its shard.
struct HintDeliverer: Sendable {
    /// A chunk that is not answered within this was lost, or the node stands still.
    private static let handoffTimeoutNs: UInt64 = 15_000_000_000

    /// Ascending by target.
    private(set) var deliveries: [HintDelivery] = []
    private var handoffs = FlightTable<Handoff>(.handoff)
    private var deadlines = DeadlineWheel(tickMs: ShardContext.tickMs)
    private var lastScanToken: UInt64 = 0
    private var nextSecondNs: UInt64 = 0
    /// When work that waits for the pacer may go on; .max when none does.
    private(set) var wakeNs = UInt64.max

    func delivery(to target: NodeNumber) -> HintDelivery? {
        deliveryIndex(of: target).map { deliveries[$0] }
    }

    private func deliveryIndex(of target: NodeNumber) -> Int? {
        deliveries.firstIndex { $0.target == target }
    }

    /// Makes sure that somebody cares for each node that there are hints for.
    private mutating func openDeliveries(_ store: inout ReplicaStore) {
        let targets = store.hints.accounts.targets
        guard !targets.elementsEqual(deliveries.lazy.map(\.target)) else { return }
        deliveries = targets.map { delivery(to: $0) ?? HintDelivery(target: $0) }
    }

    private mutating func mayWork(_ context: inout ShardContext) -> Bool {
        context.mayWorkInBackground(orWakeAt: &wakeNs)
    }

    // MARK: Passes

    /// Begins, goes on with and ends what is due. Called every tick.
    mutating func tick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        openDeliveries(&store)
        guard !deliveries.isEmpty else { return }
        let nowNs = context.now.monotonicNs
        for index in deliveries.indices {
            if !deliveries[index].isRunning { startPass(index, &store, nowNs) }
            readNext(index, &store, &context)
        }
        store.hints.watchChanges(deliveries.contains(where: \.isRunning))
        for id in deadlines.advance(toNs: nowNs) { wake(id, &context) }
        guard nowNs >= nextSecondNs else { return }
        nextSecondNs = nowNs + 1_000_000_000
        for index in deliveries.indices { deliveries[index].secondPassed() }
        store.hints.enforceAge(&context)
    }

    /// `node` can be reached again: it need not wait for the end of a pause.
    mutating func hurry(to node: NodeNumber) {
        guard let index = deliveryIndex(of: node) else { return }
        deliveries[index].restUntilNs = 0
        deliveries[index].pauseNs = HintDelivery.pauseNsMin
    }

    private mutating func startPass(
        _ index: Int, _ store: inout ReplicaStore, _ nowNs: UInt64
    ) {
        guard store.hints.accounts.records(of: deliveries[index].target) > 0,
            nowNs >= deliveries[index].restUntilNs
        else { return }
        store.hints.watchChanges(true)
        deliveries[index].start()
    }

    /// Reads the next chunk, if there is room for it under way.
    private mutating func readNext(
        _ index: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let delivery = deliveries[index]
        guard delivery.isRunning, delivery.scan == nil, delivery.hasRoom, mayWork(&context) else {
            return
        }
        var first = delivery.partition
        while let partition = store.hints.accounts.next(delivery.target, from: first) {
            // A partition that has moved on to nodes which are away waits; the others go.
            let replicas = context.routing.replicas(of: partition)
            guard destination(of: delivery.target, replicas, context) != nil else {
                first = partition.index + 1
                continue
            }
            let isInside = partition.index == delivery.partition && delivery.next != nil
            let range = HintRecord.range(
                delivery.target, context.routing.partitioning.positions(of: partition))
            lastScanToken += 1
            deliveries[index].partition = partition.index
            deliveries[index].scan = HintDelivery.Scan(
                token: lastScanToken, partition: partition, isFromStart: !isInside,
                since: store.hints.changes.last)
            let start = isInside ? delivery.next ?? range.start : range.start
            // What was stored and removed so far must be there to be seen.
            context.effects.append(
                .scan(
                    from: start, to: range.end, HintDelivery.chunkMax,
                    ReadToken(.hints, lastScanToken), after: context.batches.holdForStores))
            return
        }
        guard delivery.chunksUnderWay == 0 else { return }
        finishPass(index, &store, &context)
    }

    /// Everything was offered once. What was refused, or changed meanwhile, is offered again.
    private mutating func finishPass(
        _ index: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let delivery = deliveries[index]
        let left = store.hints.accounts.records(of: delivery.target)
        deliveries[index].stop(
            nowNs: context.now.monotonicNs,
            hasFailed: delivery.deliveredInPass == 0 || delivery.hasSkipped)
        guard delivery.deliveredInPass > 0 else { return }
        context.effects.append(
            .hintNotice(
                .delivered(delivery.target, records: delivery.deliveredInPass, left: left)))
    }

    /// Whom the hints for `target` go to: to itself, or, where it is a replica no longer, or is
    /// lost for good, to the first other one; nil when nobody can be reached. To this node, where
    /// nobody else keeps the keys.
    private func destination(
        of target: NodeNumber, _ replicas: ReplicaSet, _ context: ShardContext
    ) -> NodeNumber? {
        if replicas.holderPlace(of: target) != nil, !context.routing.isLost(target) {
            return context.routing.canReach(target) ? target : nil
        }
        let present = replicas.nodes[..<replicas.primaries].filter { !context.routing.isLost($0) }
        if present == [context.routing.node] { return context.routing.node }
        return present.first { context.routing.canReach($0) }
    }

    // MARK: Chunks

    mutating func finishScan(
        _ token: UInt64, _ result: ScanOutcome, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let index = deliveries.firstIndex(where: { $0.scan?.token == token }),
            let scan = deliveries[index].scan
        else { return }
        deliveries[index].scan = nil
        let (target, nowNs) = (deliveries[index].target, context.now.monotonicNs)
        let (records, next): ([Record], [UInt8]?)
        switch result {
        case .chunk(let found, let end): (records, next) = (found, end)
        case .unreadable: return skip(scan.partition, index, &store, &context)
        case .overloaded: return breakOff(index, hasFailed: true, nowNs)
        }
        deliveries[index].next = next
        if next == nil { deliveries[index].partition = scan.partition.index + 1 }
        if !records.isEmpty {
            let lots = lots(of: records, for: target, scan.partition, &context)
            guard !lots.isEmpty || context.routing.isTiered else {
                return breakOff(index, hasFailed: false, nowNs)
            }
            for lot in lots {
                send(lot.records, scan, to: lot.destination, index, &shared, &store, &context)
            }
        } else if scan.isFromStart, next == nil, scan.since == store.hints.changes.last {
            // The account says otherwise, and is wrong.
            var account = store.hints.accounts.account(target, scan.partition)
            (account.records, account.bytes, account.oldestMs) = (0, 0, 0)
            store.hints.keep(account, of: target, scan.partition, &context)
        }
        readNext(index, &store, &context)
    }

    /// The records of a chunk by whom they go to: keys with another n have other replicas. Those
    /// for which nobody can be reached are left out.
    private func lots(
        of records: [Record], for target: NodeNumber, _ partition: PartitionID,
        _ context: inout ShardContext
    ) -> [(destination: NodeNumber, records: [Record])] {
        let whole = context.routing.replicas(of: partition)
        guard context.routing.isTiered else {
            return destination(of: target, whole, context).map { [($0, records)] } ?? []
        }
        var lots: [(destination: NodeNumber, records: [Record])] = []
        for record in records {
            let key = try? HintRecord.parseKey(record.key)
            let replicas = key.map { context.routing.replicas(of: $0) } ?? whole
            guard let node = destination(of: target, replicas, context) else { continue }
            if let index = lots.firstIndex(where: { $0.destination == node }) {
                lots[index].records.append(record)
            } else {
                lots.append((node, [record]))
            }
        }
        return lots
    }

    /// Leaves out what is left of a partition that the disk does not give: it must not hold up the
    /// others. The next pass tries again, and anti-entropy is to look there.
    private mutating func skip(
        _ partition: PartitionID, _ index: Int, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        store.hints.markDirty(deliveries[index].target, partition, &context)
        deliveries[index].hasSkipped = true
        deliveries[index].partition = partition.index + 1
        deliveries[index].next = nil
        readNext(index, &store, &context)
    }

    private mutating func send(
        _ records: [Record], _ scan: HintDelivery.Scan, to destination: NodeNumber,
        _ index: Int, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var keys: [ObjectKey] = []
        var sizes: [Int] = []
        var entries: [HandoffEntry] = []
        var bytes = 0
        for record in records {
            // What cannot be read is found by whoever scrubs; it must not stop the others.
            guard let key = try? HintRecord.parseKey(record.key),
                let hint = try? HintRecord.parseValue(record.value)
            else {
                context.counters.corruptRecords += 1
                continue
            }
            keys.append(key)
            sizes.append(record.key.count + record.value.count)
            bytes += record.key.count + record.value.count + Pacer.recordCost
            entries.append(HandoffEntry(key: PeerKey(key), record: hint.record))
        }
        guard !entries.isEmpty else { return }
        let target = deliveries[index].target
        if injected(.dropsHintsEarly) {
            for key in keys { store.hints.remove(key, of: target, &context) }
        }
        let deadlineNs = context.now.monotonicNs + Self.handoffTimeoutNs
        let id = handoffs.insert(
            Handoff(
                target: target, destination: destination, partition: scan.partition, keys: keys,
                sizes: sizes, bytes: bytes, deadlineNs: deadlineNs, since: scan.since))
        deliveries[index].chunksUnderWay += 1
        deliveries[index].bytesUnderWay += bytes
        context.pacer.spend(bytes)
        deadlines.schedule(id, atNs: deadlineNs, nowNs: context.now.monotonicNs)
        guard destination != context.routing.node else {
            return shared.notices.post(.takeOwnHints(id, entries), &context)
        }
        context.send(
            .handoff(id: id, entries: entries), to: destination,
            about: context.routing.replicas(of: scan.partition))
    }

    /// The receiver has what it has not refused: it is removed here, unless it has changed since.
    mutating func noteHandedOver(
        _ id: UInt64, windowBytes: UInt64, _ refused: [HandoffRefusal],
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let handoff = handoffs.remove(id), let index = deliveryIndex(of: handoff.target)
        else { return }
        deliveries[index].chunksUnderWay -= 1
        deliveries[index].bytesUnderWay -= handoff.bytes
        deliveries[index].windowBytes = Int(clamping: windowBytes)
        var account = store.hints.accounts.account(handoff.target, handoff.partition)
        var isRefused = [Bool](repeating: false, count: handoff.keys.count)
        for refusal in refused where isRefused.indices.contains(refusal.index) {
            // Nobody can merge what is corrupt: it is gone, and says so.
            guard refusal.reason != .corrupt else {
                context.counters.hintsDropped += 1
                account.dirtySinceMs = max(account.dirtySinceMs, context.now.wallMs)
                continue
            }
            isRefused[refusal.index] = !injected(.dropsRefusedHints)
            if refusal.reason == .clock {
                // The target refuses the hint's stamps.
                shared.notices.post(.settleHint(handoff.keys[refusal.index]), &context)
            }
        }
        var removed = 0
        for (place, key) in handoff.keys.enumerated() where !isRefused[place] {
            let isAsRead = store.hints.isAsRead(key, of: handoff.target, since: handoff.since)
            guard isAsRead || injected(.dropsChangedHints) else { continue }
            store.hints.remove(key, of: handoff.target, &context)
            account.records -= 1
            account.bytes -= handoff.sizes[place]
            removed += 1
        }
        if removed > 0 || account.dirtySinceMs > 0 {
            if account.records <= 0 {
                (account.records, account.bytes, account.oldestMs) = (0, 0, 0)
            }
            store.hints.keep(account, of: handoff.target, handoff.partition, &context)
        }
        context.counters.hintsDelivered += UInt64(removed)
        deliveries[index].delivered += UInt64(removed)
        deliveries[index].deliveredInPass += removed
        readNext(index, &store, &context)
    }

    // MARK: Failures

    /// The receiver refuses a whole chunk, or cannot be reached.
    mutating func fail(_ id: UInt64, _ context: inout ShardContext) {
        guard let handoff = handoffs[id], let index = deliveryIndex(of: handoff.target) else {
            return
        }
        breakOff(index, hasFailed: true, context.now.monotonicNs)
    }

    /// Ends a pass before its end: nothing is removed for an answer that comes yet.
    private mutating func breakOff(_ index: Int, hasFailed: Bool, _ nowNs: UInt64) {
        endPass(index)
        deliveries[index].stop(nowNs: nowNs, hasFailed: hasFailed)
    }

    private mutating func wake(_ id: UInt64, _ context: inout ShardContext) {
        guard let handoff = handoffs[id] else { return }
        guard context.now.monotonicNs >= handoff.deadlineNs else {
            return deadlines.schedule(
                id, atNs: handoff.deadlineNs, nowNs: context.now.monotonicNs)
        }
        context.noteTimeout(of: handoff.destination)
        fail(id, &context)
    }

    /// The connection to `node` broke.
    mutating func noteLost(_ node: NodeNumber, _ context: inout ShardContext) {
        for id in handoffs.ids where handoffs[id]?.destination == node { fail(id, &context) }
    }

    /// Forgets what is under way of one delivery.
    private mutating func endPass(_ index: Int) {
        let target = deliveries[index].target
        for id in handoffs.ids where handoffs[id]?.target == target { _ = handoffs.remove(id) }
        deliveries[index].isRunning = false
        deliveries[index].scan = nil
    }

    /// Passes go by the numbers of partitions, and begin anew.
    mutating func split() {
        for index in deliveries.indices { endPass(index) }
    }

    /// Others hold partitions that are being delivered, or everything is flushed: those passes
    /// begin anew.
    mutating func interrupt(_ change: Routing.Change) {
        for index in deliveries.indices {
            let delivery = deliveries[index]
            let isConcerned =
                delivery.scan.map { change.concerns($0.partition) } ?? false
                || handoffs.ids.contains { id in
                    handoffs.look(id) { handoff in
                        guard let handoff else { return false }
                        return handoff.target == delivery.target
                            && change.concerns(handoff.partition)
                    }
                }
            if isConcerned { endPass(index) }
        }
    }
}
