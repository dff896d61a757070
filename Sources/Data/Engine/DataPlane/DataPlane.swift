public import MartletCommands
public import MartletEssentials
public import MartletMembership
internal import MartletPlacement
internal import MartletRESP
public import MartletRecords

/// One shard: owns the store and the parts above it, and dispatches events to them.
///
/// The store and the `ShardContext` are passed down with each call. The parts do not know each
/// other: they post notices to an `Outbox`.
///
/// Ordering contract: effects run in order, and none before its `Hold` is reached. After each pass
/// the server calls `closeBatch`, commits one RocksDB batch, and reports `written`, then `durable`.
///
/// A write is sent to replicas once written, before it is durable, so that their fsyncs overlap. A
/// power failure can thus lose a dot that others know, so every unclean start moves the trust
/// horizon.
///
/// Confined to its shard's loop.
public struct DataPlane: Sendable {
    /// The interval of `ticked`, and so the resolution of timeouts.
    public static let tickMs = ShardContext.tickMs

    var context: ShardContext
    var store: ReplicaStore
    var coordination: Coordination
    var maintenance = Maintenance()
    var blocking = Blocking()
    var eviction = Eviction()
    var early = EarlyMessages()
    var epochRequests = EpochRequests()
    private var prefetching = Prefetch()

    public init(
        settings: ShardSettings, topology: Topology, journals: FoundJournals = FoundJournals(),
        indexer: (any ShardIndexer)? = nil
    ) {
        context = ShardContext(settings, Routing(node: settings.node, topology))
        store = ReplicaStore(settings, topology.partitioning)
        store.indexer = indexer
        coordination = Coordination(context)
        adoptBounds(topology, isReset: false)
        store.journals = ShardJournals(journals)
        store.journals.adopt(topology, &context)
    }

    /// Handles `event` and appends its effects, in order.
    public mutating func apply(
        _ event: consuming ShardEvent, now: Now, into effects: inout [ShardEffect]
    ) {
        if store.recentChanges.isOn {
            store.recentChanges.noteClock(now, batch: context.batches.open)
        }
        context.now = now
        swap(&context.effects, &effects)
        defer { swap(&context.effects, &effects) }
        switch consume event {
        case .requested(let request): coordination.receive(request, &store, &context)
        case .waitRequested(let request): blocking.apply(request, &store, &context)
        case .instructed(.transactionEnded(let number, let reply)):
            coordination.participant.hosted.finish(number, reply, &coordination.replies, &context)
        case .instructed(.forwardedBlockEnded(let origin, let reply)):
            coordination.replies.respond(to: origin, reply, &context)
        case .instructed(.transactionRecovered(let id, let outcome)):
            coordination.noteRecovered(id, isResolved: outcome == .resolved, &store, &context)
        case .instructed(.leaseRenewed(let id, let ms)):
            coordination.renewLease(of: id, ms: ms, context.now)
        case .intentsFound(let records): coordination.locks.intents.restore(records, &context)
        case .ballotsFound(let records): store.acceptor.restore(records, &context)
        case .requestTimeoutChanged(let ms, let stallMs):
            (context.settings.requestTimeoutMs, context.settings.stallMs) = (ms, stallMs)
        case .received(let message, let node, let link, let header):
            receive(message, from: node, link: link, header)
        case .read(let token, let outcome): finishRead(token, outcome)
        case .scanned(let token, let outcome): finishScan(token, outcome)
        case .shardReported(let message):
            eviction.receive(message, from: context.routing.node, &context)
        case .bulkDone(let result): finishBulk(result)
        case .written(let batch):
            context.batches.noteWritten(batch)
            store.noteWritten(batch)
            settleStored()
        case .durable(let batch):
            context.batches.noteDurable(batch)
            settleStored()
        case .peerClockReceived(let node, let remoteNs, let atNs):
            context.peerClocks.note(node, remoteNs: remoteNs, atNs: atNs)
        case .linkOpened(let node):
            context.routing.setReachable(node, true)
            blocking.noteRoutingChange()
            context.peerClocks.forget(node)
            context.slowPeers.forget(node)
            coordination.noteLinkOpened(to: node, &store, &context)
            maintenance.noteReachable(node, &store, &context)
        case .compareNow(let choice): maintenance.compareNow(choice, now)
        case .peerSupportsTrees(let node, let shards):
            maintenance.noteSupportsTrees(node, shards: shards)
        case .linkClosed(let node):
            context.routing.setReachable(node, false)
            maintenance.noteLinkClosed(to: node)
            context.peerClocks.forget(node)
            blocking.noteLinkClosed(to: node)
            noteLost(on: node)
        case .acceptedLinkClosed(let link):
            coordination.locks.dropLocks(through: link, &context)
            epochRequests.remove(link)
        case .connectionRefused(let node):
            context.routing.noteRefusal(by: node)
            coordination.wakeRetries(&context)
        case .peerJudged(let node, let liveness): judge(node, liveness)
        case .topologyAdopted(let topology): adopt(topology)
        case .suspended(let reason): suspend(reason)
        case .forgotten(let upToMs):
            store.dots.moveHorizon(
                pastEpochMs: upToMs, hasForgotten: true, now, into: &context.effects)
        case .leaving: coordination.noteLeaving(&store, &context)
        case .peerDraining(let node):
            context.routing.noteRefusal(by: node)
            blocking.noteRoutingChange()
        case .writesHeld(let areHeld):
            coordination.holdWrites(areHeld, &context)
            if !areHeld { epochRequests.answerAll(&context) }
        case .instructed(.pausedForBackup(let isPaused)):
            coordination.logs.announceCommits(isPaused, &context)
        case .epochCeilingRaised(let ceilingMs): store.dots.raiseCeiling(to: ceilingMs)
        case .spaceChanged(let isLow, let isExhausted):
            if context.space.isLow, !isLow { maintenance.catchUp(&context) }
            context.space = DiskSpace(isLow: isLow, isExhausted: isExhausted)
            context.noteSpace()
            blocking.noteRoutingChange()
        case .fullPeersChanged(let peers):
            context.fullPeers = peers
            context.noteSpace()
            blocking.noteRoutingChange()
        case .catchingUpChanged(let nodes):
            context.routing.set(\.isCatchingUp, for: nodes)
            blocking.noteRoutingChange()
        case .diskBacklogChanged(let bytes): coordination.noteDisk(storingMax: bytes, &context)
        case .clockJudged(let judgement, let isShared):
            coordination.judgeClock(judgement, &context)
            context.clock.isShared = isShared
        case .limitsChanged(let driftMsMax, let valueSizeMax):
            context.limit(driftMsMax: driftMsMax, valueSizeMax: valueSizeMax)
        case .collectionLimitChanged(let sizeMax, let replySizeMax):
            context.settings.collectionSizeMax = sizeMax
            context.settings.replySizeMax = replySizeMax
        case .instructed(.feedChanged(let interest)): follow(interest)
        case .descriptionRequested(let key, let token, let timeoutMs):
            maintenance.describe(key, token: token, timeoutMs: timeoutMs, &store, &context)
        case .expiryFound(let key): maintenance.expire(key, &store, &context)

        case .hintsFound(let accounts): store.hints.start(with: accounts, &context)
        case .treesFound(let trees): maintenance.start(with: trees, &store, &context)
        case .logsFound(let found): coordination.logs.restore(found, &context)
        case .unverifiedFound(let names):
            if !names.isEmpty { store.journals.invalidate(&context) }
            maintenance.noteUnverified(names, &store, &context)
        case .rolledBack:
            store.journals.invalidate(&context)
            maintenance.noteRollback(&store, &context)
        case .corruptionFound(let partitions, let keys):
            if !partitions.isEmpty { store.journals.noteCorruption(&context) }
            for partition in partitions { coordination.logs.distrustStore(of: partition, &context) }
            maintenance.noteCorruption(in: partitions, keys: keys, &store, &context)
        case .maintenanceSettingsChanged(let periodNs, let scrubNs, let purgeRestNs):
            maintenance.configure(
                periodNs: periodNs, scrubNs: scrubNs, purgeRestNs: purgeRestNs, &context)
        case .hintLimitsChanged(let bytesMax, let ageMsMax):
            (context.settings.hintBytesMax, context.settings.hintAgeMsMax) = (bytesMax, ageMsMax)
        case .journalLimitChanged(let bytesMax): store.journals.bytesMax = bytesMax

        case .ticked: tick()
        }
        if context.notices.pending > 0 { deliverNotices() }
    }

    /// Brings the objects that the next events will look up into the processor's cache. Changes
    /// nothing that can be observed.
    public mutating func prefetch(_ lookups: [Prefetch.Lookup]) {
        // A single lookup has nothing to overlap with.
        guard lookups.count > 1 else { return }
        store.locate(lookups, for: &prefetching)
        coordination.locate(lookups, for: &prefetching)
        store.finish(&prefetching)
    }

    // MARK: Time

    private mutating func tick() {
        let nowNs = context.now.monotonicNs
        context.pacer.tick(nowNs: nowNs)
        context.work.tick(nowNs: nowNs)
        context.replySources.tick(nowNs: nowNs)
        context.silentMembers.tick(context.routing, nowNs: nowNs)
        let wasStalled = context.disk.isStalled
        context.watchDisk()
        if wasStalled, !context.disk.isStalled { maintenance.catchUp(&context) }
        maintenance.beginTick(&store, &context)
        store.acceptor.promises.tick(&context)
        coordination.tick(&store, &context)
        for one in early.take(until: nowNs) {
            dispatch(one.late(nowNs: nowNs), from: one.node, link: one.link, one.header)
        }
        if case let corrupt = store.tickPages(&context), !corrupt.isEmpty {
            maintenance.noteCorruption(in: [], keys: corrupt, &store, &context)
        }
        store.evictExcess(&context)
        coordination.tickRequests(&store, &context)
        blocking.tick(&store, &context)
        expireDueKeys()
        if context.bounds.isUsed { tickBounds() }
        if store.hasIndexes { store.advanceIndexes(&context) }
        if store.journals.isOn { store.journals.trim(&context) }
        for key in maintenance.takeHashesToSweep(&context) { sweep(key) }
        deliverNotices()
        store.hints.retryLoads(&context)
        maintenance.tick(coordination, &store, &context)
        coordination.resumeHeavyWork(&store, &context)
        maintenance.finishTick(&store, &context)
    }

    public mutating func notePass(ns: UInt64, now: Now) {
        context.pass += 1
        context.work.beginPass()
        context.pacer.notePass(ns: ns)
        coordination.notePass(ns: ns, now: now)
    }

    /// Ends a pass. Returns the number of its batch, or nil if it wrote nothing.
    ///
    /// - Parameter add: receives the batch's changes other than the `write` effects.
    public mutating func closeBatch(adding add: (WriteBatch.Change) -> Void) -> UInt64? {
        if context.batches.hasStores { store.finishBatch(adding: add, &context) }
        coordination.locks.intents.finishBatch(adding: add)
        return context.batches.close()
    }

    /// The prepared writes of a transaction that this shard has stored.
    public func intents(of id: TransactionID) -> [TransactionDecision.Write] {
        coordination.locks.intents.writes(of: id)
    }

    public mutating func takeProposalReports() -> [ProposalReport] {
        coordination.proposer.reports.isEmpty
            ? [] : exchange(&coordination.proposer.reports, with: [])
    }

    /// The transactions whose intents wait for a decision.
    public var inDoubtCount: Int { coordination.locks.intents.doubtCount }

    // MARK: Peer liveness

    private mutating func judge(_ node: NodeNumber, _ liveness: Liveness) {
        context.routing.update(node) { $0.verdict = liveness }
        blocking.noteRoutingChange()
        // A stalled process closes no connection.
        if liveness == .dead { noteLost(on: node) }
        if liveness == .alive {
            coordination.logs.noteReachable(node, context.routing.partitioning)
            maintenance.noteReachable(node, &store, &context)
        }
    }

    private mutating func noteLost(on node: NodeNumber) {
        coordination.releaseMessages(&store, &context)
        coordination.noteLost(node, &store, &context)
        maintenance.noteLost(node, &store, &context)
    }

}
