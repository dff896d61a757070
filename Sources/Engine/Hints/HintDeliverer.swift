internal import MartletEssentials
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
    private var deadlines = DeadlineWheel(tickMs: DataPlane.tickMs)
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
    private mutating func openDeliveries(_ keeper: inout HintKeeper) {
        let targets = keeper.accounts.targets
        guard !targets.elementsEqual(deliveries.lazy.map(\.target)) else { return }
        deliveries = targets.map { delivery(to: $0) ?? HintDelivery(target: $0) }
    }

    private mutating func mayWork(_ scope: inout Scope) -> Bool {
        scope.mayWorkInBackground(orWakeAt: &wakeNs)
    }

    // MARK: Passes

    /// Begins, goes on with and ends what is due. Called every tick.
    mutating func tick(_ keeper: inout HintKeeper, _ scope: inout Scope) {
        wakeNs = .max
        openDeliveries(&keeper)
        guard !deliveries.isEmpty else { return }
        let nowNs = scope.now.monotonicNs
        for index in deliveries.indices {
            if !deliveries[index].isRunning { startPass(index, &keeper, nowNs) }
            readNext(index, &keeper, &scope)
        }
        keeper.watchChanges(deliveries.contains(where: \.isRunning))
        for id in deadlines.advance(toNs: nowNs) { wake(id, &scope) }
        guard nowNs >= nextSecondNs else { return }
        nextSecondNs = nowNs + 1_000_000_000
        for index in deliveries.indices { deliveries[index].secondPassed() }
        keeper.enforceAge(&scope)
    }

    /// `node` can be reached again: it need not wait for the end of a pause.
    mutating func hurry(to node: NodeNumber) {
        guard let index = deliveryIndex(of: node) else { return }
        deliveries[index].restUntilNs = 0
        deliveries[index].pauseNs = HintDelivery.pauseNsMin
    }

    private mutating func startPass(
        _ index: Int, _ keeper: inout HintKeeper, _ nowNs: UInt64
    ) {
        guard keeper.accounts.records(of: deliveries[index].target) > 0,
            nowNs >= deliveries[index].restUntilNs
        else { return }
        keeper.watchChanges(true)
        deliveries[index].start()
    }

    /// Reads the next chunk, if there is room for it under way.
    private mutating func readNext(
        _ index: Int, _ keeper: inout HintKeeper, _ scope: inout Scope
    ) {
        let delivery = deliveries[index]
        guard delivery.isRunning, delivery.scan == nil, delivery.hasRoom, mayWork(&scope) else {
            return
        }
        var first = delivery.partition
        while let partition = keeper.accounts.next(delivery.target, from: first) {
            // A partition that has moved on to nodes which are away waits; the others go.
            let replicas = scope.routing.replicas(of: partition)
            guard destination(of: delivery.target, replicas, scope) != nil else {
                first = partition.index + 1
                continue
            }
            let isInside = partition.index == delivery.partition && delivery.next != nil
            let range = HintRecord.range(
                delivery.target, scope.routing.partitioning.positions(of: partition))
            lastScanToken += 1
            deliveries[index].partition = partition.index
            deliveries[index].scan = HintDelivery.Scan(
                token: lastScanToken, partition: partition, isFromStart: !isInside,
                since: keeper.changes.last)
            let start = isInside ? delivery.next ?? range.start : range.start
            // What was stored and removed so far must be there to be seen.
            scope.effects.append(
                .scan(
                    from: start, to: range.end, HintDelivery.chunkMax,
                    ReadToken(.hints, lastScanToken), after: scope.batches.holdForStores))
            return
        }
        guard delivery.chunksUnderWay == 0 else { return }
        finishPass(index, &keeper, &scope)
    }

    /// Everything was offered once. What was refused, or changed meanwhile, is offered again.
    private mutating func finishPass(
        _ index: Int, _ keeper: inout HintKeeper, _ scope: inout Scope
    ) {
        let delivery = deliveries[index]
        let left = keeper.accounts.records(of: delivery.target)
        deliveries[index].stop(
            nowNs: scope.now.monotonicNs,
            hasFailed: delivery.deliveredInPass == 0 || delivery.hasSkipped)
        guard delivery.deliveredInPass > 0 else { return }
        scope.effects.append(
            .tellOfHints(
                .delivered(delivery.target, records: delivery.deliveredInPass, left: left)))
    }

    /// Whom the hints for `target` go to: to itself, or, where it is a replica no longer, or is
    /// lost for good, to the first other one; nil when nobody can be reached. To this node, where
    /// nobody else keeps the keys.
    private func destination(
        of target: NodeNumber, _ replicas: ReplicaSet, _ scope: Scope
    ) -> NodeNumber? {
        if replicas.holderPlace(of: target) != nil, !scope.routing.isLost(target) {
            return scope.routing.canReach(target) ? target : nil
        }
        let present = replicas.nodes[..<replicas.primaries].filter { !scope.routing.isLost($0) }
        if present == [scope.routing.node] { return scope.routing.node }
        return present.first { scope.routing.canReach($0) }
    }

    // MARK: Chunks

    mutating func finishScan(
        _ token: UInt64, _ result: ScanOutcome, _ keeper: inout HintKeeper,
        _ scope: inout Scope
    ) {
        guard let index = deliveries.firstIndex(where: { $0.scan?.token == token }),
            let scan = deliveries[index].scan
        else { return }
        deliveries[index].scan = nil
        let (target, nowNs) = (deliveries[index].target, scope.now.monotonicNs)
        let (records, next): ([Record], [UInt8]?)
        switch result {
        case .chunk(let found, let end): (records, next) = (found, end)
        case .unreadable: return skip(scan.partition, index, &keeper, &scope)
        case .overloaded: return breakOff(index, hasFailed: true, nowNs)
        }
        deliveries[index].next = next
        if next == nil { deliveries[index].partition = scan.partition.index + 1 }
        if !records.isEmpty {
            let lots = lots(of: records, for: target, scan.partition, &scope)
            guard !lots.isEmpty || scope.routing.isTiered else {
                return breakOff(index, hasFailed: false, nowNs)
            }
            for lot in lots { send(lot.records, scan, to: lot.destination, index, &keeper, &scope) }
        } else if scan.isFromStart, next == nil, scan.since == keeper.changes.last {
            // The account says otherwise, and is wrong.
            var account = keeper.accounts.account(target, scan.partition)
            (account.records, account.bytes, account.oldestMs) = (0, 0, 0)
            keeper.keep(account, of: target, scan.partition, &scope)
        }
        readNext(index, &keeper, &scope)
    }

    /// The records of a chunk by whom they go to: keys with another n have other replicas. Those
    /// for which nobody can be reached are left out.
    private func lots(
        of records: [Record], for target: NodeNumber, _ partition: PartitionID, _ scope: inout Scope
    ) -> [(destination: NodeNumber, records: [Record])] {
        let whole = scope.routing.replicas(of: partition)
        guard scope.routing.isTiered else {
            return destination(of: target, whole, scope).map { [($0, records)] } ?? []
        }
        var lots: [(destination: NodeNumber, records: [Record])] = []
        for record in records {
            let key = try? HintRecord.parseKey(record.key)
            let replicas = key.map { scope.routing.replicas(of: $0) } ?? whole
            guard let node = destination(of: target, replicas, scope) else { continue }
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
        _ partition: PartitionID, _ index: Int, _ keeper: inout HintKeeper,
        _ scope: inout Scope
    ) {
        keeper.markDirty(deliveries[index].target, partition, &scope)
        deliveries[index].hasSkipped = true
        deliveries[index].partition = partition.index + 1
        deliveries[index].next = nil
        readNext(index, &keeper, &scope)
    }

    private mutating func send(
        _ records: [Record], _ scan: HintDelivery.Scan, to destination: NodeNumber,
        _ index: Int, _ keeper: inout HintKeeper, _ scope: inout Scope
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
                scope.counters.corruptRecords += 1
                continue
            }
            keys.append(key)
            sizes.append(record.key.count + record.value.count)
            bytes += record.key.count + record.value.count + Pacer.recordCost
            entries.append(HandoffEntry(key: PeerKey(key), record: hint.record))
        }
        guard !entries.isEmpty else { return }
        let target = deliveries[index].target
        if scope.bug == .dropsHintsEarly {
            for key in keys { keeper.remove(key, of: target, &scope) }
        }
        let deadlineNs = scope.now.monotonicNs + Self.handoffTimeoutNs
        let id = handoffs.insert(
            Handoff(
                target: target, destination: destination, partition: scan.partition, keys: keys,
                sizes: sizes, bytes: bytes, deadlineNs: deadlineNs, since: scan.since))
        deliveries[index].chunksUnderWay += 1
        deliveries[index].bytesUnderWay += bytes
        scope.pacer.spend(bytes)
        deadlines.schedule(id, atNs: deadlineNs, nowNs: scope.now.monotonicNs)
        guard destination != scope.routing.node else {
            return scope.errands.append(.takeOwnHints(id, entries))
        }
        scope.send(
            .handoff(id: id, entries: entries), to: destination,
            about: scope.routing.replicas(of: scan.partition))
    }

    /// The receiver has what it has not refused: it is removed here, unless it has changed since.
    mutating func noteHandedOver(
        _ id: UInt64, windowBytes: UInt64, _ refused: [HandoffRefusal],
        _ keeper: inout HintKeeper, _ scope: inout Scope
    ) {
        guard let handoff = handoffs.remove(id), let index = deliveryIndex(of: handoff.target)
        else { return }
        deliveries[index].chunksUnderWay -= 1
        deliveries[index].bytesUnderWay -= handoff.bytes
        deliveries[index].windowBytes = Int(clamping: windowBytes)
        var account = keeper.accounts.account(handoff.target, handoff.partition)
        var isRefused = [Bool](repeating: false, count: handoff.keys.count)
        for refusal in refused where isRefused.indices.contains(refusal.index) {
            // Nobody can merge what is corrupt: it is gone, and says so.
            guard refusal.reason != .corrupt else {
                scope.counters.hintsDropped += 1
                account.dirtySinceMs = max(account.dirtySinceMs, scope.now.wallMs)
                continue
            }
            isRefused[refusal.index] = scope.bug != .dropsRefusedHints
            if refusal.reason == .clock {
                // The target refuses the hint's stamps.
                scope.errands.append(.hint(.settle, handoff.keys[refusal.index]))
            }
        }
        var removed = 0
        for (place, key) in handoff.keys.enumerated() where !isRefused[place] {
            let isAsRead = keeper.isAsRead(key, of: handoff.target, since: handoff.since)
            guard isAsRead || scope.bug == .dropsChangedHints else { continue }
            keeper.remove(key, of: handoff.target, &scope)
            account.records -= 1
            account.bytes -= handoff.sizes[place]
            removed += 1
        }
        if removed > 0 || account.dirtySinceMs > 0 {
            if account.records <= 0 {
                (account.records, account.bytes, account.oldestMs) = (0, 0, 0)
            }
            keeper.keep(account, of: handoff.target, handoff.partition, &scope)
        }
        scope.counters.hintsDelivered += UInt64(removed)
        deliveries[index].delivered += UInt64(removed)
        deliveries[index].deliveredInPass += removed
        readNext(index, &keeper, &scope)
    }

    // MARK: Failures

    /// The receiver refuses a whole chunk, or cannot be reached.
    mutating func fail(_ id: UInt64, _ scope: inout Scope) {
        guard let handoff = handoffs[id], let index = deliveryIndex(of: handoff.target) else {
            return
        }
        breakOff(index, hasFailed: true, scope.now.monotonicNs)
    }

    /// Ends a pass before its end: nothing is removed for an answer that comes yet.
    private mutating func breakOff(_ index: Int, hasFailed: Bool, _ nowNs: UInt64) {
        endPass(index)
        deliveries[index].stop(nowNs: nowNs, hasFailed: hasFailed)
    }

    private mutating func wake(_ id: UInt64, _ scope: inout Scope) {
        guard let handoff = handoffs[id] else { return }
        guard scope.now.monotonicNs >= handoff.deadlineNs else {
            return deadlines.schedule(
                id, atNs: handoff.deadlineNs, nowNs: scope.now.monotonicNs)
        }
        scope.noteTimeout(of: handoff.destination)
        fail(id, &scope)
    }

    /// The connection to `node` broke.
    mutating func noteLost(_ node: NodeNumber, _ scope: inout Scope) {
        for id in handoffs.ids where handoffs[id]?.destination == node { fail(id, &scope) }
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
