internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Everything that replicas do without a client. It owns the jobs and passes events on to them.
///
/// `DataPlane` calls only this type. Confined to its shard.
struct Maintenance: Sendable {
    // In the order in which they run, and so get the pacer's grant.
    var handoffReceiver = HandoffReceiver()
    var hintedHandoff = HintedHandoff()
    var explain = Explain()
    var keyComparisons = KeyComparisons()
    var rebalance = Rebalance()
    var antiEntropy = AntiEntropy()
    var tombstoneGC = TombstoneGC()
    var purgeCatchUp = PurgeCatchUp()
    var verification = Verification()
    var droppedValues = DroppedValues()
    var corruptionRepair = CorruptionRepair()
    var cellFetches = CellFetches()
    var expiryEvents = ExpiryEvents()
    var expirySweeper = ExpirySweeper()
    var sweepChecks = SweepChecks()

    /// When work that waits for the pacer may continue; .max if none does.
    @inline(__always) var wakeNs: UInt64 {
        let first = min(min(handoffReceiver.wakeNs, hintedHandoff.wakeNs), keyComparisons.wakeNs)
        let second = min(min(rebalance.wakeNs, antiEntropy.wakeNs), tombstoneGC.wakeNs)
        let third = min(min(corruptionRepair.wakeNs, cellFetches.wakeNs), expirySweeper.wakeNs)
        return min(min(first, second), third)
    }

    private mutating func broadcast(
        _ event: JobEvent, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        handoffReceiver.handle(event, &store, &context)
        hintedHandoff.handle(event, &store, &context)
        explain.handle(event, &store, &context)
        keyComparisons.handle(event, &store, &context)
        rebalance.handle(event, &store, &context)
        antiEntropy.handle(event, &store, &context)
        tombstoneGC.handle(event, &store, &context)
        purgeCatchUp.handle(event, &store, &context)
        verification.handle(event, &store, &context)
        corruptionRepair.handle(event, &store, &context)
        cellFetches.handle(event, &store, &context)
        expiryEvents.handle(event, &store, &context)
        expirySweeper.handle(event, &store, &context)
        droppedValues.handle(event, &store, &context)
    }

    /// Passes a response or a load to the job that chose its ID.
    private mutating func route(
        _ event: JobEvent, by id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch BackgroundRequestKind(of: id) {
        case .inquiry: explain.handle(event, &store, &context)
        case .push: keyComparisons.handle(event, &store, &context)
        case .stream: rebalance.handle(event, &store, &context)
        case .exchange: antiEntropy.handle(event, &store, &context)
        case .purge: tombstoneGC.handle(event, &store, &context)
        case .past: purgeCatchUp.handle(event, &store, &context)
        case .watermark: verification.handle(event, &store, &context)
        case .rescue: corruptionRepair.handle(event, &store, &context)
        case .cells: cellFetches.handle(event, &store, &context)
        case .expiry: expiryEvents.handle(event, &store, &context)
        case .sweep: expirySweeper.handle(event, &store, &context)
        case .sweepCheck: sweepChecks.handle(event, &store, &context)
        case .droppedValue: droppedValues.handle(event, &store, &context)
        case nil:
            // The holder of hints awaits responses, and their receiver awaits loads.
            guard case .loaded = event else { return hintedHandoff.handle(event, &store, &context) }
            handoffReceiver.handle(event, &store, &context)
        }
    }

    // MARK: Startup and admins

    mutating func start(
        with trees: FoundTrees, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        store.start(with: trees, &context)
        verification.start(store, &context)
        if context.confirmation.isRequired { antiEntropy.catchUp.begin(isStart: true, context) }
    }

    /// This replica has had to refuse writes, and can take them again.
    mutating func catchUp(_ context: inout ShardContext) {
        if context.confirmation.isRequired { antiEntropy.catchUp.begin(isStart: false, context) }
    }

    mutating func noteUnverified(
        _ names: [PartitionName], _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { verification.noteUnverified(names, &store, &context) }

    mutating func noteRollback(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        verification.noteRollback(&store, &context)
    }

    mutating func noteCorruption(
        in partitions: [PartitionID], keys: [ObjectKey], _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        store.trees.each { for partition in partitions { $0.scrub(partition) } }
        for key in keys { corruptionRepair.receive(.restore(key), &store, &context) }
    }

    /// See `ShardEvent.maintenanceSettingsChanged`.
    mutating func configure(
        periodNs: UInt64, scrubNs: UInt64, purgeRestNs: UInt64, _ context: inout ShardContext
    ) {
        (context.settings.scrubPeriodNs, context.settings.purgeRestNs) = (scrubNs, purgeRestNs)
        context.settings.antiEntropyPeriodNs = periodNs
        antiEntropy.pairs.spread(overNs: periodNs, context.now.monotonicNs)
    }

    mutating func compareNow(_ choice: RepairChoice, _ now: Now) {
        antiEntropy.compareNow(choice, now.monotonicNs)
    }

    mutating func expire(
        _ key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { tombstoneGC.receive(.expire(key), &store, &context) }

    mutating func describe(
        _ key: ObjectKey, token: UInt64, timeoutMs: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) { explain.begin(key, token: token, timeoutMs: timeoutMs, &store, &context) }

    // MARK: Peers

    /// Whether a response is for Maintenance, and not for a client's command.
    @inline(__always)
    static func awaits(_ response: PeerMessage) -> Bool {
        if let id = response.answeredID, BackgroundRequestKind(of: id) != nil { return true }
        if case .hintsKept = response { return true }
        if case .handedOver = response { return true }
        if case .refused(let id, _) = response { return FlightKind(of: id) == .handoff }
        return false
    }

    mutating func noteResponse(
        _ message: PeerMessage, from node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if case .hintsKept(let id, let hints) = message {
            return explain.note(hints: hints, id, from: node, &context)
        }
        // No request has the ID 0, which a peer may send nevertheless.
        guard let id = message.answeredID else { return }
        let response = PeerResponse(id: id, node: node, message: message)
        route(.responded(response), by: id, &store, &context)
    }

    mutating func noteSupportsTrees(_ node: NodeNumber, shards: Int) {
        antiEntropy.pairs.shardCounts[node] = max(shards, 1)
    }

    var peerShardCounts: [NodeNumber: Int] { antiEntropy.pairs.shardCounts }

    mutating func noteLinkClosed(to node: NodeNumber) { antiEntropy.pairs.shardCounts[node] = nil }

    mutating func noteReachable(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { broadcast(.reachable(node), &store, &context) }

    mutating func noteLost(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { broadcast(.lost(node), &store, &context) }

    // MARK: Time

    mutating func beginTick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        broadcast(.tickBegan, &store, &context)
    }

    mutating func tick(
        _ inFlight: some InFlightRequests, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        handoffReceiver.tick((), &store, &context)
        hintedHandoff.tick((), &store, &context)
        explain.tick((), &store, &context)
        keyComparisons.tick((), &store, &context)
        rebalance.tick(antiEntropy.pairs, &store, &context)
        antiEntropy.tick((), &store, &context)
        tombstoneGC.startRounds(antiEntropy.pairs, inFlight, &store, &context)
        tombstoneGC.tick(antiEntropy.pairs, &store, &context)
        purgeCatchUp.tick((), &store, &context)
        verification.tick((), &store, &context)
        droppedValues.tick((), &store, &context)
        corruptionRepair.tick((), &store, &context)
        expiryEvents.retry(inFlight, &store, &context)
        expirySweeper.tick((), &store, &context)
    }

    mutating func finishTick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        broadcast(.tickEnded, &store, &context)
    }

    // MARK: Topology changes

    mutating func split(_ split: Split, _ store: inout ReplicaStore, _ context: inout ShardContext)
    { broadcast(.split(split), &store, &context) }

    mutating func interrupt(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { broadcast(.interrupted(change), &store, &context) }

    mutating func follow(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { broadcast(.topologyChanged(change), &store, &context) }

    // MARK: The store's reports

    /// More batches are written, or durable.
    mutating func noteStored(_ context: inout ShardContext) {
        tombstoneGC.postLocalResponses(&context)
    }

    mutating func finishScan(
        _ token: ReadToken, _ outcome: ScanOutcome, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) { broadcast(.scanned(token, outcome), &store, &context) }

    mutating func noteReadAhead(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        handoffReceiver.mergeWaiting(&store, &context)
    }

    mutating func finishBulk(
        _ result: BulkResult, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { rebalance.finish(result, &store, &context) }

    /// Fetches an unreadable record from other replicas, for the waiters that the store holds.
    mutating func repair(
        _ key: ObjectKey, until deadlineNs: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard !cellFetches.isRepairing(key) else {
            if store.copies.isFarBehind(key, context.now) {
                store.abandonClients(awaitingRepairOf: key, &context)
            }
            return
        }
        corruptionRepair.begin(key, until: deadlineNs, &store, &context)
    }

    mutating func confirmExpiry(
        of copy: ExpiredCopy, _ inFlight: some InFlightRequests, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) { expiryEvents.begin(copy, inFlight, &store, &context) }

    /// The hashes whose expired fields may be removed now.
    mutating func takeHashesToSweep(_ context: inout ShardContext) -> [ObjectKey] {
        sweepChecks.clear(exchange(&context.hashesToSweep, with: []), &context)
    }

    mutating func fetch(_ value: DroppedValue, _ context: inout ShardContext) {
        droppedValues.begin(value, &context)
    }

    mutating func fetchCells(
        from source: CellSource, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { cellFetches.begin(source, &store, &context) }

    mutating func resume(
        _ token: WaiterToken, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let load = KeyLoad(task: token.number, outcome: .loaded(handle))
        route(.loaded(load), by: load.task, &store, &context)
    }

    /// - Parameter failure: nil if a topology change has cancelled the waiter.
    mutating func fail(
        _ token: WaiterToken, _ failure: LoadFailure?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let refusal: PeerMessage.Refusal =
            switch failure {
            case .unreadable: .unreadable
            case .refused: .overloaded
            case .unrepaired: .corrupt
            case nil: .epoch
            }
        let load = KeyLoad(task: token.number, outcome: .failed(refusal))
        route(.loaded(load), by: load.task, &store, &context)
    }

    mutating func finishHintTask(
        _ token: WaiterToken, _ outcome: HintOutcome, _ context: inout ShardContext
    ) { explain.finishListing(token, outcome, &context) }

    mutating func noteHintsDropped(
        for node: NodeNumber, _ partition: PartitionID, _ context: inout ShardContext
    ) { antiEntropy.pairs.noteMissedWrites(of: node, in: partition, context.now.monotonicNs) }

    // MARK: Notices

    var nextNoticeSequence: UInt64 {
        var next = min(handoffReceiver.outbox.nextSequence, hintedHandoff.outbox.nextSequence)
        next = min(next, keyComparisons.outbox.nextSequence, rebalance.outbox.nextSequence)
        next = min(next, antiEntropy.outbox.nextSequence, tombstoneGC.outbox.nextSequence)
        next = min(next, purgeCatchUp.outbox.nextSequence, verification.outbox.nextSequence)
        return min(next, corruptionRepair.outbox.nextSequence)
    }

    /// Delivers the oldest notice. Returns partitions that have become unverified, whose requests
    /// `DataPlane` interrupts.
    mutating func deliverNotice(_ store: inout ReplicaStore, _ context: inout ShardContext)
        -> [PartitionID]?
    {
        let sequence = nextNoticeSequence
        var oldest: MaintenanceNotice?
        func take(_ outbox: inout Outbox<MaintenanceNotice>) {
            if outbox.nextSequence == sequence { oldest = outbox.take(&context) }
        }
        take(&handoffReceiver.outbox)
        take(&hintedHandoff.outbox)
        take(&keyComparisons.outbox)
        take(&rebalance.outbox)
        take(&antiEntropy.outbox)
        take(&tombstoneGC.outbox)
        take(&purgeCatchUp.outbox)
        take(&verification.outbox)
        take(&corruptionRepair.outbox)
        switch oldest {
        case .handoffReceiver(let handoff): handoffReceiver.serve(handoff, &store, &context)
        case .hintedHandoff(let notice): hintedHandoff.receive(notice, &store, &context)
        case .rebalance(let notice): rebalance.receive(notice, &store, &context)
        case .antiEntropy(let notice): antiEntropy.receive(notice, &store, &context)
        case .tombstoneGC(let notice): tombstoneGC.receive(notice, &store, &context)
        case .purgeCatchUp(let batch): purgeCatchUp.begin(batch, &context)
        case .verification(let notice): verification.receive(notice, &store, &context)
        case .corruptionRepair(let notice): corruptionRepair.receive(notice, &store, &context)
        case .cellFetches(let repair):
            // A topology change may have cancelled it.
            if store.loads.awaitingRepair.contains(where: { $0.key == repair.key }) {
                cellFetches.advance(repair, &store, &context)
            }
        case .partitionsUnverified(let partitions): return partitions
        case nil: fatalError("no notice is pending")
        }
        return nil
    }
}
