public import MartletEssentials
public import MartletMembership
internal import MartletPlacement
internal import MartletRESP
public import MartletRecords

/// One shard: owns the store and the two parts above it, and dispatches events to them.
///
/// The store and the `ShardContext` are passed down with each call. `Coordination` and `Maintenance`
/// do not know each other: what one leaves for later comes back here through its `Outbox`.
///
/// Ordering contract: effects are carried out in order; a `reply`, `send` or `answer` leaves when
/// what it holds for has happened to its batch, and not before. After every pass of its loop the
/// server calls `closeBatch`, commits the stores as one RocksDB batch, and tells `written` and
/// later `durable`.
///
/// Messages of a write leave once it is written, before it is durable; the fsyncs of all replicas
/// then run side by side. A dot may therefore be known elsewhere and forgotten here by a power
/// failure, which is why the trust horizon moves at every unclean start.
///
/// Confined to its shard's loop.
public struct DataPlane: Sendable {
    /// How often `ticked` is due, in ms: the grain of time-outs.
    public static let tickMs = ShardContext.tickMs

    var context: ShardContext
    var store: ReplicaStore
    var coordination: Coordination
    var maintenance = Maintenance()
    var early = EarlyMessages()

    public init(settings: ShardSettings, topology: Topology) {
        context = ShardContext(settings, Routing(node: settings.node, topology))
        store = ReplicaStore(settings, topology.partitioning)
        coordination = Coordination(context)
    }

    /// Takes note of `event` and appends what is to be done to `effects`, in order.
    public mutating func apply(
        _ event: consuming ShardEvent, now: Now, into effects: inout [ShardEffect]
    ) {
        context.now = now
        swap(&context.effects, &effects)
        defer { swap(&context.effects, &effects) }
        switch consume event {
        case .requested(let request): coordination.admit(request, &store, &context)
        case .received(let message, let node, let link, let header):
            receive(message, from: node, link: link, header)
        case .read(let token, let outcome): finishRead(token, outcome)
        case .scanned(let token, let outcome):
            maintenance.finishScan(token, outcome, &store, &context)
        case .bulkDone(let result): maintenance.finishBulk(result, &store, &context)
        case .written(let batch):
            context.batches.noteWritten(batch)
            store.noteWritten(batch)
            settleStored()
        case .durable(let batch):
            context.batches.noteDurable(batch)
            settleStored()
        case .clockHeard(let node, let remoteNs, let atNs):
            coordination.noteClock(of: node, remoteNs: remoteNs, atNs: atNs)
        case .linkOpened(let node):
            context.routing.setReachable(node, true)
            coordination.noteLinkOpened(to: node, &context)
            maintenance.noteReachable(node, &store, &context)
        case .compareNow(let choice): maintenance.compareNow(choice, now)
        case .knowsTrees(let node, let shards): maintenance.noteSupportsTrees(node, shards: shards)
        case .linkClosed(let node):
            context.routing.setReachable(node, false)
            maintenance.noteLinkClosed(to: node)
            coordination.noteLinkClosed(to: node)
            giveUp(on: node)
        case .peerJudged(let node, let liveness): judge(node, liveness)
        case .topologyAdopted(let topology): adopt(topology)
        case .suspended(let reason): suspend(reason)
        case .forgotten(let upToMs):
            store.dots.moveHorizon(
                pastEpochMs: upToMs, hasForgotten: true, now, into: &context.effects)
        case .leaving: coordination.noteLeaving()
        case .peerDraining(let node): context.routing.setReachable(node, false)
        case .writesHeld(let areHeld): coordination.holdWrites(areHeld, &context)
        case .epochCeilingRaised(let ceilingMs): store.dots.raiseCeiling(to: ceilingMs)
        case .spaceChanged(let isLow): context.isSpaceLow = isLow
        case .diskJudged(let bytes): coordination.noteDisk(storingMax: bytes, &context)
        case .clockJudged(let judgement): coordination.judgeClock(judgement, &context)
        case .limitsChanged(let driftMsMax, let valueSizeMax):
            context.limit(driftMsMax: driftMsMax, valueSizeMax: valueSizeMax)
        case .descriptionWanted(let key, let token, let timeoutMs):
            maintenance.describe(key, token: token, timeoutMs: timeoutMs, &store, &context)
        case .expiryFound(let key): maintenance.expire(key, &store, &context)
        case .counted(let partition, let found):
            store.recount(partition, found, &context)
        case .hintsFound(let accounts): store.hints.start(with: accounts, &context)
        case .treesFound(let trees): maintenance.start(with: trees, &store, &context)
        case .unverifiedFound(let names): maintenance.noteUnverified(names, &store, &context)
        case .rolledBack: maintenance.noteRollback(&store, &context)
        case .corruptionFound(let partitions, let keys):
            maintenance.noteCorruption(in: partitions, keys: keys, &store, &context)
        case .maintenanceSettingsChanged(let periodNs, let scrubNs, let purgeRestNs):
            maintenance.configure(
                periodNs: periodNs, scrubNs: scrubNs, purgeRestNs: purgeRestNs, &context)
        case .hintLimitsChanged(let bytesMax, let ageMsMax):
            (context.settings.hintBytesMax, context.settings.hintAgeMsMax) = (bytesMax, ageMsMax)
        case .ticked: tick()
        }
        if context.notices.pending > 0 || coordination.isTransactionDue { deliverNotices() }
    }

    // MARK: Time

    private mutating func tick() {
        let nowNs = context.now.monotonicNs
        context.pacer.tick(nowNs: nowNs)
        context.work.tick(nowNs: nowNs)
        maintenance.beginTick(&store, &context)
        coordination.tick(&store, &context)
        for one in early.take(until: nowNs) {
            dispatch(one.late(nowNs: nowNs), from: one.node, link: one.link, one.header)
        }
        store.settleMemory(&context)
        coordination.tickRequests(&store, &context)
        deliverNotices()
        store.hints.retryLoads(&context)
        maintenance.tick(coordination, &store, &context)
        coordination.resumeHeavyWork(&store, &context)
        maintenance.finishTick(&store, &context)
    }

    /// The shard's loop has done a pass.
    public mutating func notePass(ns: UInt64, now: Now) {
        context.pass += 1
        context.work.beginPass()
        context.pacer.notePass(ns: ns)
        coordination.notePass(ns: ns, now: now)
    }

    /// Ends a pass: returns the number of the batch that this pass's stores form, or nil without
    /// any.
    ///
    /// - Parameter add: gets what the batch has beside the `write`s of this pass.
    public mutating func closeBatch(adding add: (WriteBatch.Change) -> Void) -> UInt64? {
        if context.batches.hasStores { store.finishBatch(adding: add, &context) }
        return context.batches.close()
    }

    // MARK: Peers that come and go

    private mutating func judge(_ node: NodeNumber, _ liveness: Liveness) {
        context.routing.judge(node, liveness)
        // A process that stands still closes no connection.
        if liveness == .dead { giveUp(on: node) }
        if liveness == .alive { maintenance.noteReachable(node, &store, &context) }
    }

    private mutating func giveUp(on node: NodeNumber) {
        coordination.noteLost(node, &store, &context)
        maintenance.noteLost(node, &store, &context)
    }

}
