public import MartletEssentials
public import MartletMembership
internal import MartletPlacement
internal import MartletRESP
public import MartletRecords

/// All that happens to the keys of one shard: coordinating clients' commands, answering peers as a
/// replica, and the objects in memory.
///
/// The state has owners, each of which is built alone in a test. What is left here is the switch,
/// who gets an event, and the order in which they are asked. They are handed what they share
/// (`Scope`), and what one leaves to another comes back as its result, or as an `Errand`.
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
    public static let tickMs: UInt64 = 10

    var scope: Scope
    var intake: Intake
    var keeper = HintKeeper()
    var deliverer = HintDeliverer()
    var receiver = HintReceiver()
    var rescues = Rescues()
    var inquiries = KeyInquiries()
    var early = EarlyMessages()
    var healer = Healer()
    var mover = Mover()

    public init(settings: ShardSettings, topology: Topology) {
        scope = Scope(settings, Routing(node: settings.node, topology))
        intake = Intake(settings, topology.partitioning)
    }

    /// Takes note of `event` and appends what is to be done to `effects`, in order.
    public mutating func apply(
        _ event: consuming ShardEvent, now: Now, into effects: inout [ShardEffect]
    ) {
        scope.now = now
        swap(&scope.effects, &effects)
        defer { swap(&scope.effects, &effects) }
        switch consume event {
        case .requested(let request): intake.admit(request, &keeper, &scope)
        case .received(let message, let node, let link, let header):
            receive(message, from: node, link: link, header)
        case .read(let token, let outcome): finishRead(token, outcome)
        case .scanned(let token, let outcome): finishScan(token, outcome)
        case .bulkDone(let result): mover.finish(result, &intake.coordinator.objects, &scope)
        case .written(let batch):
            scope.batches.noteWritten(batch)
            intake.coordinator.objects.noteWritten(batch)
            settleStored()
        case .durable(let batch):
            scope.batches.noteDurable(batch)
            settleStored()
        case .clockHeard(let node, let remoteNs, let atNs):
            intake.noteClock(node, remoteNs: remoteNs, atNs: atNs)
        case .linkOpened(let node):
            scope.routing.setReachable(node, true)
            intake.open(node, &scope)
            hurry(to: node)
        case .compareNow(let choice): healer.compareNow(choice, now.monotonicNs)
        case .knowsTrees(let node, let shards): healer.meet(node, shards)
        case .linkClosed(let node):
            scope.routing.setReachable(node, false)
            healer.close(node)
            intake.close(node)
            giveUp(on: node)
        case .peerJudged(let node, let liveness): judge(node, liveness)
        case .topologyAdopted(let topology): adopt(topology)
        case .suspended(let reason): suspend(reason)
        case .forgotten(let upToMs):
            scope.dots.moveHorizon(
                pastEpochMs: upToMs, hasForgotten: true, now, into: &scope.effects)
        case .leaving: intake.isLeaving = true
        case .peerDraining(let node): scope.routing.setReachable(node, false)
        case .writesHeld(let areHeld): intake.holdWrites(areHeld, &scope)
        case .epochCeilingRaised(let ceilingMs): scope.dots.raiseCeiling(to: ceilingMs)
        case .spaceChanged(let isLow): scope.isSpaceLow = isLow
        case .diskJudged(let bytes): intake.noteDisk(storingMax: bytes, &scope)
        case .clockJudged(let judgement): intake.judge(judgement, &scope)
        case .limitsChanged(let driftMsMax, let valueSizeMax):
            scope.limit(driftMsMax: driftMsMax, valueSizeMax: valueSizeMax)
        case .descriptionWanted(let key, let token, let timeoutMs):
            describe(key, token: token, timeoutMs: timeoutMs)
        case .expiryFound(let key): serve(.expiry, on: key)
        case .counted(let partition, let found):
            intake.coordinator.objects.recount(partition, found, &scope)
        case .hintsFound(let accounts): keeper.start(with: accounts, &scope)
        case .treesFound(let trees): healer.start(with: trees, &intake.coordinator.objects, &scope)
        case .gapsFound(let names): healer.openGaps(names, &intake.coordinator.objects, &scope)
        case .rolledBack: healer.noteRollback(&intake.coordinator.objects, &scope)
        case .damageFound(let partitions, let keys):
            intake.coordinator.objects.trees.each { for one in partitions { $0.lookOver(one) } }
            for key in keys { intake.coordinator.objects.restore(key, &scope) }
        case .healingChanged(let periodNs, let scrubNs, let purgeRestNs):
            healer.configure(periodNs: periodNs, scrubNs: scrubNs, purgeRestNs: purgeRestNs, &scope)
        case .hintLimitsChanged(let bytesMax, let ageMsMax):
            (scope.settings.hintBytesMax, scope.settings.hintAgeMsMax) = (bytesMax, ageMsMax)
        case .ticked: tick()
        }
        if !scope.errands.isEmpty || intake.transactions.isDue { finishErrands() }
    }

    private mutating func finishScan(_ token: ReadToken, _ outcome: ScanOutcome) {
        if token.family != .objects {
            deliverer.finishScan(token.number, outcome, &keeper, &scope)
        } else if !mover.finishScan(token.number, outcome, &intake.coordinator.objects, &scope) {
            healer.finishScan(token.number, outcome, &intake.coordinator.objects, &scope)
        }
    }

    /// A batch is as safe now as some wait for.
    private mutating func settleStored() {
        intake.coordinator.settleOwnStores(&scope)
        keeper.answerStored(&scope)
        healer.settleStored(&scope)
    }

    // MARK: Time

    private mutating func tick() {
        let nowNs = scope.now.monotonicNs
        healer.verify(intake.standing, intake.coordinator.objects.trees, &scope)
        intake.tick(&scope)
        scope.pacer.tick(nowNs: nowNs)
        scope.work.tick(nowNs: nowNs)
        for waiter in intake.coordinator.objects.takeLate(nowNs: nowNs) { giveUp(waiter) }
        for one in early.take(until: nowNs) {
            act(on: one.late(nowNs: nowNs), from: one.node, link: one.link, one.header)
        }
        intake.endDue(&scope)
        finishErrands()
        keeper.retryLoads(&scope)
        receiver.tick(&intake.coordinator.objects, &scope)
        deliverer.tick(&keeper, &scope)
        healer.tick(keeper, &intake.coordinator, &scope)
        intake.goOnWithHeavyWork(&keeper, &scope)
        inquiries.tick(&scope)
        mover.tick(isConfirmed: intake.standing.isConfirmed, &intake.coordinator.objects, &scope)
        while let rescue = rescues.popDue(&scope) { finish(rescue) }
    }

    /// The shard's loop has done a pass.
    public mutating func notePass(ns: UInt64, now: Now) {
        scope.pass += 1
        scope.work.beginPass()
        scope.pacer.notePass(ns: ns)
        intake.notePass(ns: ns, now: now)
    }

    /// Ends a pass: returns the number of the batch that this pass's stores form, or nil without
    /// any.
    ///
    /// - Parameter add: gets what the batch has beside the `write`s of this pass.
    public mutating func closeBatch(adding add: (WriteBatch.Change) -> Void) -> UInt64? {
        let isLate = scope.bug == .treesComeLate && scope.batches.open % 2 == 0
        if scope.batches.hasStores, !isLate {
            intake.coordinator.objects.trees.each { $0.close(into: add) }
        }
        if scope.batches.hasStores, let change = scope.markStamps() { add(change) }
        return scope.batches.close()
    }

    // MARK: Peers that come and go

    private mutating func judge(_ node: NodeNumber, _ liveness: Liveness) {
        scope.routing.judge(node, liveness)
        // A process that stands still closes no connection.
        if liveness == .dead { giveUp(on: node) }
        if liveness == .alive { hurry(to: node) }
    }

    /// The node can be reached again: it may have missed something.
    private mutating func hurry(to node: NodeNumber) {
        deliverer.hurry(to: node)
        healer.hurry(to: node, intake.coordinator.objects.trees, &scope)
    }

    /// Nobody waits for answers of a node that cannot be reached any more.
    private mutating func giveUp(on node: NodeNumber) {
        intake.giveUp(on: node, &scope)
        deliverer.noteLost(node, &scope)
        healer.noteLost(node, &scope)
        mover.noteLost(node, scope)
        inquiries.noteLost(node, &scope)
        for rescue in rescues.noteLost(node) { finish(rescue) }
    }

    // MARK: Errands

    /// Brings to their owners what others have left for them, and goes on with transactions.
    private mutating func finishErrands() {
        while true {
            var index = 0
            while index < scope.errands.count {
                carryOut(scope.errands[index])
                index += 1
            }
            if index > 0 { scope.errands.removeAll(keepingCapacity: index < 4096) }
            let wasDue = intake.goOnWithTransactions(&keeper, &scope)
            guard wasDue || !scope.errands.isEmpty else { return }
        }
    }

    private mutating func carryOut(_ errand: Errand) {
        switch errand {
        case .hint(let task, let key): keeper.carryOut(task, key, &scope)
        case .ownHintStored(let id, let isDurable):
            intake.coordinator.noteWritten(id, by: scope.routing.node, isDurable: isDurable, &scope)
        case .ownHintRefused(let id):
            intake.coordinator.failWrite(id, scope.routing.node, &scope)
        case .takeOwnHints(let id, let entries):
            receiver.receive(id, entries, link: nil, &intake.coordinator.objects, &scope)
        case .ownHintsAnswered(let answer): noteAnswer(answer, from: scope.routing.node)
        case .hintsKnown(let key, let token): goOnAsStandIn(key, token: token)
        case .hintsUnknown(let key, let token, let refusal):
            let waiting = intake.coordinator.objects.takeWaiting(forHintsOf: key, token: token)
            for waiter in waiting ?? [] {
                scope.counters.overloads += 1
                turnAway(waiter.event, ClientError.tooManyReads, refusal)
            }
        case .hintsTold(let id, let kept):
            inquiries.note(id, scope.routing.node, hints: kept, &scope)
        case .healing(let errand):
            healer.carryOut(errand, &keeper, &intake.coordinator.objects, &scope)
        case .gapsOpened(let partitions):
            intake.resume(interrupt(scope.routing.change(of: partitions)), &keeper, &scope)
        case .restore(let key): intake.coordinator.objects.restore(key, &scope)
        case .settleStamps(let key): intake.coordinator.objects.settleStamps(of: key, &scope)
        case .begin(let request): intake.begin(request, &keeper, &scope)
        case .admit(let request): intake.admit(request, &keeper, &scope)
        case .putBack(let arrivals): intake.putBack(arrivals, &scope)
        case .partAnswered(let slot, let number, let reply, let hold):
            intake.notePart(slot, number, reply, after: hold)
        }
    }
}
