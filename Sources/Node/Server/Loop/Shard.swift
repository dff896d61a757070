internal import MartletAntiEntropy
internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletJobs
internal import MartletLogging
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords
internal import MartletScripting
internal import MartletSearch
internal import MartletSessions
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// Drives one `DataPlane` on one loop: feeds it events, carries out its effects, commits one batch
/// a pass, and owns the sessions and peer connections that live on the loop.
///
/// The order of a pass: sockets are read and commands run, whose effects are carried out at once or
/// held; then the pass's stores are committed as one batch; then what was held for it, the peers'
/// frames and the clients' replies are written, one system call a connection.
///
/// Confined to its loop, inside its `ShardHost`.
final class Shard {
    /// What the data directory has for a shard at the start.
    struct FoundState: Sendable {
        let hints: [HintAccountRecord]
        let trees: FoundTrees
        let logs: LogRecords
        let intents: [IntentRecord]
        let ballots: BallotRecords
        let gaps: [PartitionName]
        let journals: FoundJournals
        let holdsWrites: Bool
    }

    let index: Int
    let loop: EventLoop
    let services: NodeServices
    private(set) var topology: Topology
    /// This node's number.
    let number: NodeNumber
    private(set) var dataPlane: DataPlane
    /// Only on the loop that has the control plane.
    var control: ControlShell?

    /// The settings as they stand now; a change arrives through the mailbox.
    private(set) var configuration: Configuration
    private(set) var rules: ConsistencyRules
    /// The connections of clients that live on this loop.
    private(set) lazy var clients = ClientDesk(
        index: index, loop: loop, node: services, host: self, interpreter: lua,
        settings: configuration.sessionSettings, rules: rules,
        start: .init(
            at: services.startedAt, wasUnclean: services.wasUnclean || services.isMigrating),
        random: .fromSystem()
    )
    let lua = ScriptEngine()
    private(set) lazy var jobs = ShardJobs(self)
    private(set) lazy var queries: any QueryService = SearchService(
        ShardTasks(self, workers: services.queryWorkers), services.indexes)
    private(set) var hotKeys = HotKeySketch(seed: SystemClock.monotonicNs())
    let keyQuestions = KeyQuestions()

    var loads = LoadTurns()
    var memoryOdds = MemoryOdds()
    var recentFailures = RecentFailures()
    /// The SST files that streams are writing, by stream.
    var streamFiles: [UInt64: TableDraft] = [:]

    var mail: OutgoingMail
    private var intake = Intake()
    /// An empty one with the memory for the next group; nil while a group is being applied.
    private var spareIntake: Intake? = Intake()

    let peers = PeerTable()
    /// Whether peers, or clients, wait until the disk has caught up.
    private var arePeersHeld = false
    private var areClientsHeld = false
    private var effects: [ShardEffect] = []
    /// An empty list with the memory for the next pass's effects.
    private var spareEffects: [ShardEffect] = []
    private var isCarryingOut = false
    /// What has been stored since the last batch was closed.
    private var batch = WriteBatch()
    /// The batch that is being committed; empty otherwise.
    private var closed = WriteBatch()
    /// Which batches are on the disk, and what waits for them.
    private var pass = Pass()
    private var patience = DiskPatience()
    /// Writes of batches for which no fsync was asked yet.
    private(set) var unsyncedWrites = 0
    private var isCommittingAlways: Bool
    private var timers: [Timer] = []
    /// Fires where the data plane wants to be woken before the next tick, and what it is set to.
    private var wakeTimer: Timer?
    private var wakeNs = UInt64.max
    /// Set while messages wait for their connections' next frames.
    private var deferralTimer: Timer?
    private var damagedRecords: UInt64 = 0
    private var passCount: UInt64 = 0
    private var backgroundTime = BackgroundTime()
    private var verification: VerificationWatch
    private var topologyWaiters: [(batch: UInt64, done: () -> Void)] = []

    init(
        loop: EventLoop, services: NodeServices, topology: Topology, settings: ShardSettings,
        _ found: FoundState
    ) {
        (index, number) = (settings.shard, settings.node)
        self.loop = loop
        self.services = services
        self.topology = topology
        mail = OutgoingMail(services.mailboxes)
        configuration = services.configuration.current
        rules = configuration.rules(topology)
        dataPlane = DataPlane(
            settings: settings, topology: topology, journals: found.journals,
            indexer: ShardIndexes(services.indexes, topology, shard: index, of: services.shardCount)
        )
        isCommittingAlways = settings.acknowledgesDurable
        verification = VerificationWatch(services, node: number, isFirst: index == 0)
        loop.passEnded = { [unowned self] in endPass() }
        configure(configuration)
        apply(.hintsFound(found.hints))
        apply(.treesFound(found.trees))
        if !found.logs.isEmpty { apply(.logsFound(found.logs)) }
        apply(.intentsFound(found.intents))
        apply(.ballotsFound(found.ballots))
        apply(.unverifiedFound(found.gaps))
        if found.holdsWrites { apply(.writesHeld(true)) }
        noteGaps()
        clients.open()
        startTimers()
        peers.update(topology, self, services)
        noteReachability()
    }

    func configure(_ configuration: Configuration) {
        self.configuration = configuration
        updateRules()
        clients.configure(configuration.sessionSettings)
        dataPlane.admission.waitNsMax = UInt64(configuration.overloadDelayMs) * 1_000_000
        dataPlane.pacer.settings = Pacer.Settings(
            rateMax: configuration.backgroundRateMax / services.shardCount,
            rateMin: configuration.backgroundRateMin / services.shardCount,
            streamRateMax: configuration.idleStreamRate / services.shardCount,
            streamRateMin: configuration.busyStreamRate / services.shardCount)
        peers.queueBytesMax = configuration.peerQueueBytesMax / services.shardCount
        peers.wan.configure(configuration, sharing: services.wanSchedule)
        apply(
            .limitsChanged(
                driftMsMax: UInt64(configuration.clockDriftMsMax),
                valueSizeMax: configuration.valueBytesMax))
        apply(
            .collectionLimitChanged(
                sizeMax: configuration.collectionBytesMax, replySizeMax: configuration.replyBytesMax
            ))
        apply(
            .requestTimeoutChanged(
                ms: UInt32(clamping: configuration.requestTimeoutMs),
                stallMs: UInt32(clamping: configuration.stallMs)))
        apply(.journalLimitChanged(bytesMax: configuration.journalBytesMax / services.shardCount))
        control?.configure(configuration)
        apply(
            .hintLimitsChanged(
                bytesMax: configuration.hintBytesMax / services.shardCount,
                ageMsMax: UInt64(configuration.hintAgeSecondsMax) * 1000))
        apply(
            .maintenanceSettingsChanged(
                periodNs: UInt64(configuration.antiEntropySeconds) * 1_000_000_000,
                scrubNs: UInt64(configuration.scrubSeconds) * 1_000_000_000,
                purgeRestNs: UInt64(configuration.purgeRestSeconds) * 1_000_000_000))
    }

    /// The loop's monotonic clock, and the members' common one.
    var now: Now {
        let monotonicNs = loop.now.monotonicNs
        return Now(monotonicNs: monotonicNs, wallMs: services.clock.ms(atNs: monotonicNs))
    }

    // MARK: Events

    /// Gives an event to the data plane and carries out what follows from it.
    func apply(_ event: consuming ShardEvent) {
        drainIntake()
        applyAlone(event)
    }

    /// The same for timers and background work, whose CPU time is measured.
    func applyInBackground(_ event: consuming ShardEvent) {
        drainIntake()
        let startNs = SystemClock.threadCPUNs()
        applyAlone(event)
        backgroundTime.add(ns: SystemClock.threadCPUNs() - startNs)
    }

    /// Like `apply`, but later in this pass, together with others.
    func enqueue(_ event: consuming ShardEvent, _ lookup: Prefetch.Lookup? = nil) {
        if intake.append(event, lookup) { drainIntake() }
    }

    func serve(_ request: ReplySourceRequest, done: @escaping @Sendable (Reply) -> Void) {
        guard let work = dataPlane.serve(request, now: now) else { return done(.null) }
        if !services.workers.submit({ done(work()) }) {
            done(.error("OVERLOADED", .notDone, "too many reads are waiting for the disk"))
        }
    }

    func compute(_ work: @escaping @Sendable () -> Void) {
        if !services.workers.submit(work) { work() }
    }

    /// Applies what was enqueued, and then what that enqueues.
    func drainIntake() {
        guard !intake.isEmpty, var group = spareIntake.take() else { return }
        while !intake.isEmpty {
            swap(&group, &intake)
            dataPlane.prefetch(group.lookups)
            for index in group.events.indices { applyAlone(group.take(at: index)) }
            group.clear()
        }
        spareIntake = consume group
    }

    private func applyAlone(_ event: consuming ShardEvent, isHeavy: Bool = false) {
        // Commands of others wait here, who may have given them up while the process stood still.
        if dataPlane.isAwaitingBegin(atNs: loop.now.monotonicNs) { loop.readClocks() }
        dataPlane.apply(event, now: now, into: &effects)
        // The time of a long evaluation must not count as its reply's wait for the disk.
        if isHeavy { loop.readClocks() }
        if !effects.isEmpty { carryOut() }
    }

    func canReach(_ node: NodeNumber) -> Bool { dataPlane.readCanReach(node) }

    func hasSilentMember(forMs ms: UInt32) -> Bool { dataPlane.readHasSilentMember(forMs: ms) }

    func isCatchingUp(_ node: NodeNumber) -> Bool { dataPlane.readIsCatchingUp(node) }

    func fitness(of node: NodeNumber) -> Fitness { dataPlane.readFitness(of: node) }

    /// Whether anybody still waits for what is read.
    func awaits(_ token: ReadToken) -> Bool { dataPlane.readAwaits(token) }

    func isInBackground(_ token: ReadToken) -> Bool { dataPlane.readIsInBackground(token) }

    /// Brings a command to the shard of its key.
    func submit(_ request: consuming Request) {
        if hotKeys.isDue() { hotKeys.sample(request.operation, on: request.key) }
        let target = services.shard(of: request.key.position)
        guard target != index else { return admit(consume request) }
        let backlog = mail.backlog(of: target)
        guard backlog < Self.mailboxCommandsMax else { return turnAway(request) }
        mail.send(.request(consume request), to: target)
        clients.noteBacklog(backlog + 1, at: target)
    }

    private func admit(_ request: consuming Request) {
        if request.allowanceMs > 0 {
            patience.noteAllowance(ms: request.allowanceMs, nowNs: loop.now.monotonicNs)
        }
        let (position, isRead) = (request.key.position, request.operation.kind == .read)
        enqueue(.requested(consume request), isRead ? .read(position) : .write(position))
    }

    private func turnAway(_ request: Request) {
        guard case .client(let number) = request.origin else { return }
        clients.statistics.mailboxRefusals += 1
        clients.complete(
            number, .error("OVERLOADED", .notDone, "the shard's request queue is full"))
    }

    var isEpochConfirmed: Bool { dataPlane.readIsEpochConfirmed(now: loop.now) }

    func noteGaps() { verification.note(gaps: dataPlane.readUnverifiedCount()) }

    var loopStatistics: LoopStatistics {
        LoopStatistics(
            passes: passCount, writeBatches: pass.closedBatch, framesSent: peers.frameCount,
            messagesSent: peers.messageCount, shardMessages: mail.sentCount,
            backgroundPasses: backgroundTime.passes,
            longBackgroundPasses: backgroundTime.longPasses)
    }

    var moveProgress: MoveProgress { clients.holdingBack(dataPlane.maintenanceStatus.moveProgress) }

    var occupancy: Occupancy { max(dataPlane.occupancy, isStoring ? .writing : .idle) }

    func noteForeground(ns: UInt64) { dataPlane.pacer.noteForeground(serviceNs: ns) }

    func noteTransit(delayNs: UInt64) { dataPlane.pacer.noteTransit(delayNs: delayNs) }

    func leaseBackgroundRate() -> Int { dataPlane.pacer.leaseRate(nowNs: loop.now.monotonicNs) }

    func letsClientGoOn() -> Bool {
        guard services.lateWriters[index].isFull else { return true }
        areClientsHeld = true
        return false
    }

    func receive(_ messages: inout [ShardMessage], host: isolated ShardHost) {
        for position in messages.indices {
            switch exchange(&messages[position], with: .durable(0)) {
            case .request(let request): admit(request)
            case .reply(let number, let reply): clients.complete(number, reply)
            case .wait(let request): enqueue(.waitRequested(request))
            case .waitNotice(let notice): notify(notice)
            case .heldBack(let number): clients.holdBack(number)
            case .peer(let message, let node, let link, let header, let arrivedNs):
                if case .forward = message { loop.readClocks() }
                let nowNs = loop.now.monotonicNs
                let waitedMs = (nowNs - min(arrivedNs, nowNs)) / 1_000_000
                serve(message.waited(ms: waitedMs), from: node, link: link, header)
            case .answer(let link, let message): peers.answer(link, message)
            case .loaded(let answers): finishLoads(answers)
            case .scanned(let token, let outcome): applyInBackground(.scanned(token, outcome))
            case .durable(let batch): noteDurable(batch)
            case .lateBatchWritten(let batch):
                judgeDisk()
                noteWritten(batch)
                resumeHeld()
            case .news(.writesHeld(let areHeld)): apply(.writesHeld(areHeld))
            case .news(.fullPeersChanged(let peers)): apply(.fullPeersChanged(peers))
            case .news(.catchingUpChanged(let nodes)): apply(.catchingUpChanged(nodes))
            case .news(.clockJudged(let judgement, let isShared)):
                apply(.clockJudged(judgement, isShared: isShared))
            case .news(.peerJudged(let node, let liveness)):
                apply(.peerJudged(node, liveness))
                if liveness == .dead { peers.noteDead(node) }
                // A member that is back may have written while it was taken for dead.
                if index == 0, liveness != .suspect { clients.invalidateEverything() }
            case .peerLinkClosed(let node): control?.detector.apply(.linkClosed(node))
            case .peerTimedOut(let node): control?.detector.apply(.peerTimedOut(node))

            case .control(let node, let bytes): _ = peers.send(.control(bytes), to: node)
            case .controlReceived(let bytes, let node, let link):
                control?.receive(bytes, from: node, link: link)
            case .heard(let epoch, let node): control?.heard(epoch: epoch, from: node)
            case .call(let work):
                drainIntake()
                work(host)
            }
        }
    }

    /// Serves by `newer` from now on. `done` is called when everything that the change drops is
    /// gone from the disk, durably.
    func adopt(_ newer: Topology, done: @escaping () -> Void) {
        guard newer.epoch > topology.epoch else { return done() }
        drainIntake()
        let isFlush = newer.flushStamp > topology.flushStamp
        topology = newer
        updateRules()
        apply(.topologyAdopted(newer))
        if isFlush { clients.noteFlush(stamp: newer.flushStamp) }
        noteGaps()
        peers.update(newer, self, services)
        noteReachability()
        endPass()
        guard pass.closedBatch > pass.durableBatch else { return done() }
        topologyWaiters.append((pass.closedBatch, done))
        requestSync()
    }

    /// No client is served any more.
    func suspend(_ reason: String) { apply(.suspended(reason)) }

    /// This node's dots up to this epoch may be forgotten.
    func forget(upTo epochMs: UInt64) {
        apply(.forgotten(upToMs: epochMs))
        if index == 0 { control?.doubt() }
    }

    private func updateRules() {
        rules = configuration.rules(topology)
        clients.follow(rules)
    }

    // MARK: Effects

    /// Tells the data plane of the disk's progress, and delivers what has waited for it. What
    /// follows from either comes afterwards, so that no message overtakes one that was held.
    private func release(after event: ShardEvent) {
        invariant(!isCarryingOut, "a batch was committed by an effect")
        isCarryingOut = true
        apply(event)
        while let effect = pass.release() { deliver(effect) }
        isCarryingOut = false
        carryOut()
    }

    private func carryOut() {
        guard !isCarryingOut else { return }
        isCarryingOut = true
        // Moved out one by one: a copy counts references to all that an effect holds. What follows
        // from carrying them out comes after them.
        while !effects.isEmpty {
            var due = exchange(&effects, with: exchange(&spareEffects, with: []))
            for index in due.indices {
                var effect = ShardEffect.requestSync
                swap(&effect, &due[index])
                carryOut(effect)
            }
            due.removeAll(keepingCapacity: due.count < 4096)
            spareEffects = due
        }
        isCarryingOut = false
    }

    private func carryOut(_ effect: consuming ShardEffect) {
        let hold = effect.hold
        guard pass.mayLeave(hold) else {
            return pass.keep(effect, hold, nowNs: loop.now.monotonicNs)
        }
        switch effect {
        case .write(let change): batch.append(change)
        case .reply, .send, .answer, .read, .scan, .bulk, .keyChanged: deliver(effect)
        case .heldBack(let number): holdBack(number)
        case .waitNotice(let notice): notify(notice)
        case .recoverTransaction(let id): clients.recover(id)
        case .runTransaction(let request, let number): clients.runForwarded(request, number: number)
        case .runForwardedBlock(let words, let database, let origin):
            clients.runForwardedBlock(words, in: database, for: origin)
        case .sendToShard(let target, let message):
            // Reports are repeated, so a loop that is far behind can do without.
            guard mail.backlog(of: target) < Self.mailboxPeersMax else { return }
            mail.send(.call { $0.shard?.apply(.shardReported(message)) }, to: target)
        case .requestSync: isSyncWanted = true
        case .describe(let token, let description): keyQuestions.end(token, description)
        case .peerTimedOut(let node): services.mailboxes[0].send(.peerTimedOut(node))
        case .hintNotice(let notice): tell(notice)
        case .horizonMoved(let ms, let hasForgotten):
            services.noteHorizon(ms, hasForgotten: hasForgotten)
        }
    }

    /// Sends what no longer waits.
    private func deliver(_ effect: ShardEffect) {
        switch effect {
        case .reply(let number, let reply, _):
            let target = RequestNumber(rawValue: number).loop
            if target == index {
                clients.complete(number, reply)
            } else {
                mail.send(.reply(number, reply), to: target)
            }
        case .send(let node, let message, let view, _, let isDeferrable):
            let isAsynchronous = peers.wan.isLimited && dataPlane.isAsynchronous(message, to: node)
            let isQueued = peers.send(
                message, to: node, by: view, isAsynchronous: isAsynchronous,
                isDeferrable: isDeferrable)
            if !isQueued { refuse(message, of: node) }
        case .answer(let link, let message, _):
            let target = link.loop
            if target == index {
                peers.answer(link, message)
            } else {
                mail.send(.answer(link, message), to: target)
            }
        case .read(let keys, let token, let source, _): read(keys, token, for: source)
        case .scan(let start, let end, let limits, let token, _):
            scan(from: start, to: end, limits, token)
        case .bulk(let work, _): submit(work)
        case .keyChanged(let change, _): clients.feed.take(change)
        case .write, .requestSync, .describe, .horizonMoved, .peerTimedOut, .hintNotice,
            .heldBack, .waitNotice, .recoverTransaction, .runTransaction, .runForwardedBlock,
            .sendToShard:
            break
        }
    }

    func locate(_ key: ObjectKey) -> KeyPlace { dataPlane.locate(key) }

    func reach(ofWriteTo key: ObjectKey, _ consistency: Consistency) -> WriteReach {
        dataPlane.reach(ofWriteTo: key, consistency)
    }

    /// The connection broke, or too much waits on it: the same as a refusal of whoever was asked.
    private func refuse(_ message: PeerMessage, of node: NodeNumber) {
        guard let id = message.requestID else { return }
        let header = PeerFrameHeader(epoch: topology.epoch)
        let refusal = PeerMessage.refused(id: id, .overloaded)
        apply(.received(refusal, from: node, link: LinkID(rawValue: 0), header))
    }

    // MARK: The end of a pass

    private var isSyncWanted = false

    /// What `Reachability` has of this shard.
    private var publishedCatchUp = CatchUpStatus()

    func publishCatchUp() -> CatchUpStatus {
        publishedCatchUp = dataPlane.readCatchUp()
        return publishedCatchUp
    }

    /// Commits the pass's stores and writes what waited for that.
    private func endPass() {
        drainIntake()
        clients.startTransactions()
        drainIntake()
        submitLoads()
        commit()

        mail.flush()
        let feed = clients.feed
        if feed.hasWork { feed.endPass() }
        let own = loop.now
        let clocks = PeerClocks(
            monotonicNs: own.monotonicNs, wallMs: own.wallMs,
            commonMs: services.clock.isShared ? now.wallMs : 0)
        var header = PeerFrameHeader(epoch: topology.epoch, clocks: clocks)
        if topology.featureLevel >= .seventh {
            header.durableSequence = services.database.durableSequence
        }
        peers.flush(header)
        if let deferralTimer, peers.hasDeferred != deferralTimer.isSet {
            if peers.hasDeferred { deferralTimer.set(afterMs: 1) } else { deferralTimer.cancel() }
        }
        // A client that had room again has gone on: its stores need a batch of their own.
        let hasMore = clients.endPass { services.mailboxes[$0].count }
        var wakeNs = dataPlane.readNextWakeNs()
        let isDue = wakeNs <= own.monotonicNs && dataPlane.readHeavyWorkNs() <= own.monotonicNs
        if isTickLeft || isDue {
            doHeavyWork()
            wakeNs = dataPlane.readNextWakeNs()
        }
        mail.flush()
        let hasWork = hasMore || !intake.isEmpty || loads.canBegin || feed.hasWork
        if hasWork || dataPlane.readHasOpenBatch() {
            loop.requestPass()
        }
        setWakeTimer(toNs: wakeNs)
        if isSyncWanted {
            pass.wantSync()
            isSyncWanted = false
            requestSync()
        }
        notePass()
    }

    /// Reads the clock once more a pass: how long it took is how long others have waited.
    private func notePass() {
        passCount += 1
        if case let ns = backgroundTime.endPass(), ns > 0 { dataPlane.pacer.noteBackground(ns: ns) }
        let startedNs = loop.passStartNs
        let endedNs = SystemClock.monotonicNs()
        dataPlane.notePass(ns: endedNs - min(startedNs, endedNs), now: now)
    }

    /// Commits what the pass has stored, and what is stored while others hear of that: each is a
    /// batch of its own, since the one that is told of must not change any more. A transaction may
    /// go on so for long: the rest is for the next pass.
    private func commit(batchesMax: Int = 4) {
        var count = 0
        while count < batchesMax, let number = dataPlane.closeBatch(adding: { batch.append($0) }) {
            count += 1
            pass.noteClosed(number)
            swap(&batch, &closed)
            write(number)
            noteSpace()
            drainIntake()
        }
    }

    /// Does that now; returns whether all that was stored so far is written.
    func writeStores() -> Bool {
        commit()
        return !isStoring
    }

    /// What is larger takes tens of milliseconds to write: not on the loop.
    private static let batchBytesMax = 2 << 20
    /// Large values are not stored while so much waits to be written.
    private static let lateBytesMax = 8 << 20
    /// Whether RocksDB has refused a batch, and what came after it is not written yet.
    private var isDiskBehind = false

    /// What the data plane knows of the free space.
    private var space = SpaceState.ample
    /// The last batch with writes that were accepted before space was known to be exhausted. Their
    /// coordinators would time out if it waited for space.
    private var lastReserveBatch = UInt64.max

    private func noteSpace() {
        let state = services.storage.spaceState
        guard state != space else { return }
        space = state
        apply(.spaceChanged(isLow: state != .ample, isExhausted: state == .exhausted))
        let lastAccepted = pass.closedBatch + (dataPlane.readHasOpenBatch() ? 1 : 0)
        lastReserveBatch = state == .exhausted ? lastAccepted : .max
    }

    private func write(_ number: UInt64) {
        let late = services.lateWriters[index]
        if late.isBusy || closed.byteCount >= Self.batchBytesMax { return writeLate(number, late) }
        do throws(StorageError) {
            let result =
                number <= lastReserveBatch
                ? try services.storage.writeIntoReserve(closed)
                : try services.storage.write(closed, mayStall: false)
            switch result {
            case .written:
                unsyncedWrites += closed.count
                closed.clear()
                noteWritten(number)
            case .wouldStall, .diskFull:
                isDiskBehind = true
                writeLate(number, late)
            }
        } catch {
            services.fail(error.description)
        }
    }

    private func writeLate(_ number: UInt64, _ late: LateWriter) {
        let mailbox = services.mailboxes[index]
        late.write(closed) { mailbox.send(.lateBatchWritten(number)) }
        closed.clear()
        // Not by `judgeDisk`, which asks the storage: small batches come here, too.
        if mustWaitForDisk { apply(.diskBacklogChanged(storingMax: 0)) }
    }

    private func noteWritten(_ number: UInt64) {
        // Otherwise the batch would look as recent as the loop's next event.
        if dataPlane.datesChanges { loop.readClocks() }
        // Otherwise the intake's effects could overtake those that are about to be released.
        drainIntake()
        pass.noteWritten(number)
        release(after: .written(number))
        let isWanted = isSyncWanted || pass.wantsSync || !topologyWaiters.isEmpty
        if isCommittingAlways || isWanted { requestSync() }
    }

    private func requestSync() {
        guard let number = pass.beginSync() else { return }
        services.committer.request(shard: index, batch: number, writes: unsyncedWrites)
        unsyncedWrites = 0
    }

    private func noteDurable(_ number: UInt64) {
        drainIntake()
        pass.noteDurable(number)
        release(after: .durable(number))
        let durable = pass.durableBatch
        for waiter in topologyWaiters where waiter.batch <= durable { waiter.done() }
        topologyWaiters.removeAll { $0.batch <= durable }
        if !topologyWaiters.isEmpty { requestSync() }
    }

    // MARK: Time

    private func startTimers() {
        let tick = Timer(loop: loop) { [unowned self] in ticked() }
        tick.set(afterMs: DataPlane.tickMs, repeatingEveryMs: DataPlane.tickMs)
        let second = Timer(loop: loop) { [unowned self] in secondPassed() }
        second.set(afterMs: 1000, repeatingEveryMs: 1000)
        let wake = Timer(loop: loop) { [unowned self] in woken() }
        let deferral = Timer(loop: loop) { [unowned self] in peers.releaseDeferred() }
        (wakeTimer, deferralTimer) = (wake, deferral)
        timers = [tick, second, wake, deferral]
        if case .every(let periodMs) = configuration.walSync {
            let sync = Timer(loop: loop) { [unowned self] in requestSync() }
            sync.set(afterMs: UInt64(periodMs), repeatingEveryMs: UInt64(periodMs))
            timers.append(sync)
        }
    }

    /// Sets the timer to when the data plane wants to be woken. A request that is answered in the
    /// time in which it usually is unsets it again before the loop sleeps: no system call for it.
    private func setWakeTimer(toNs wantedNs: UInt64) {
        guard wantedNs != wakeNs else { return }
        wakeNs = wantedNs
        guard wantedNs < .max else {
            wakeTimer?.cancel()
            return
        }
        let nowNs = loop.now.monotonicNs
        wakeTimer?.set(afterMs: max(1, (max(wantedNs, nowNs) - nowNs + 999_999) / 1_000_000))
    }

    private func woken() {
        wakeNs = .max
        tickDataPlane()
    }

    /// Whether the data plane is to be ticked at the end of this pass.
    private var isTickLeft = false

    /// Commands on large values come last, and are stored apart: who has sent something small by
    /// now is answered before them.
    private func tickDataPlane() {
        guard dataPlane.readHeavyWorkNs() < .max else { return applyInBackground(.ticked) }
        isTickLeft = true
        loop.requestPass()
    }

    private func doHeavyWork() {
        isTickLeft = false
        judgeDisk()
        drainIntake()
        applyAlone(.ticked, isHeavy: true)
        commit()
        loop.requestPass()
    }

    private func judgeDisk() {
        isDiskBehind = isDiskBehind && services.lateWriters[index].isBusy
        apply(
            .diskBacklogChanged(storingMax: mustWaitForDisk ? 0 : services.storage.storableBytesMax)
        )
    }

    private var mustWaitForDisk: Bool {
        isDiskBehind || services.lateWriters[index].queuedBytes > Self.lateBytesMax
    }

    /// No client waits longer for the disk than it would for replicas.
    private func giveUpHeldReplies() {
        let timeoutMs = configuration.requestTimeoutMs + configuration.stallMs
        let nowNs = loop.now.monotonicNs
        guard let sinceNs = patience.overdueNs(timeoutMs: timeoutMs, nowNs: nowNs) else { return }
        let numbers = pass.expireReplies(since: sinceNs)
        guard !numbers.isEmpty else { return }
        let isFull = services.storage.spaceState != .ample
        let (code, reason) =
            isFull ? ("DISKFULL", "the disk is full") : ("OVERLOADED", "the disk is too slow")
        let reply = Reply.error(code, .unknown, "\(reason): the answer could not be stored in time")
        for number in numbers { deliver(.reply(number, reply, after: .none)) }
    }

    private func ticked() {
        noteSpace()
        peers.ticked()
        if index == 0, services.rollbacks.isStoreDue(nowNs: loop.now.monotonicNs) {
            services.storeSequences()
        }
        tickDataPlane()
        clients.ticked()
        noteGaps()
        if dataPlane.readCatchUp() != publishedCatchUp { noteReachability() }
        giveUpHeldReplies()
        resumeHeld()
    }

    func holdPeers() { arePeersHeld = true }

    private func resumeHeld() {
        if areClientsHeld, !services.lateWriters[index].isFull {
            areClientsHeld = false
            clients.resumeHeld()
        }
        if arePeersHeld, services.acceptsPeerWrites {
            arePeersHeld = false
            peers.resumeHeld()
        }
    }

    private func secondPassed() {
        clients.secondPassed()
        if index == 0 { services.access.audit.tick() }
        services.sentinel.secondPassed(
            clients, services, isFirstLoop: index == 0, isPaused: peers.isPaused)
        peers.secondPassed()
        hotKeys.secondPassed()
        noteFailures()
        services.epochCeiling.note(reachedMs: dataPlane.epochReachedMs)
        noteDamagedRecords()
        verification.report(dataPlane.maintenanceStatus)
        apply(.epochCeilingRaised(services.epochCeiling.currentMs))
        noteReachability()
    }

    /// Records whose checksums are wrong, which only the data plane sees.
    private func noteDamagedRecords() {
        let count = dataPlane.counters.corruptRecords
        if count > damagedRecords { services.reachability.noteDamage(nowNs: loop.now.monotonicNs) }
        damagedRecords = count
    }

    func stop() {
        loop.passEnded = nil
        control?.stop()
        for timer in timers { timer.close() }
        drainIntake()
        clients.closeAll()
        peers.closeAll()
        commit(batchesMax: .max)
        mail.flush()
    }
}
