internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Runs clients' commands, and serves the replica's side of other coordinators' quorums.
///
/// A command waits only in its `KeyQueue`. Quorum reads, forwarding and transactions are ways to
/// run the head of a queue: they hold IDs, and wake the queue when they end. Start reading at
/// `receive` in `Coordination+Advance.swift`.
///
/// Its parts own their state, and get the other parts that they need as arguments. Each may use
/// only those in the rows below it, and read the table of `Branches`:
///
///     Participant, Forwarding, ReplicaService, Precomputations
///     LockService
///     PartitionLogs
///     Replies, KeyQueues, StoreWaiters, ReadRounds
///
/// No part advances a lane. It returns what is to be done next, or posts a `CoordinationNotice`.
/// The extensions of this type drive the queues and the quorum rounds, and connect the parts.
///
/// Methods are `mutating` or inlined, and parts are passed `inout`, even if they are only read,
/// since a call would otherwise copy these large values. Confined to its shard.
struct Coordination: Sendable {
    var queues = KeyQueues()
    var lastSequence: UInt64 = 0
    var storeWaiters = StoreWaiters()
    var reads = ReadRounds()
    var writes = WriteRounds()
    var batchRounds = BatchRounds()
    var proposals = Proposals()
    var collisions = Collisions()
    var parkedChecks = ParkedChecks()
    var doubts = Doubts()
    var remoteWrites = RemoteWrites()
    var lastWrites = LastWrites()
    var recentReplies = RecentReplies()
    var backlog = Backlog()
    var notices = Outbox<CoordinationNotice>()

    var replies = Replies()
    var logs = PartitionLogs()
    var lockService: LockService
    var replicaService = ReplicaService()
    var participant = Participant()
    var forwarding = Forwarding()
    var precomputations = Precomputations()
    var prefetches = PagePrefetches()

    var startupLinks = StartupLinks()
    var stalledPeers = StalledPeers()
    var suspended = SuspendedRequests()
    var nextSilenceReviewNs: UInt64 = 0
    /// Of `reviewStalls`.
    var nextReviewNs: UInt64 = 0
    var nextHoldersReviewNs: UInt64 = 0

    /// The bounds on commands without a reply, and on the size of their values.
    let limits: (count: Int, bytes: Int, smallSize: Int)
    var admission = Admission()
    var gate: EpochGate
    var heavyWork = HeavyWork()
    /// The reply to every command while this node must not serve.
    private(set) var suspension: Reply?
    private(set) var clockJudgement: ClockJudgement
    /// When `clockJudgement` last ceased to be sound.
    private(set) var clockSoundUntilNs: UInt64?
    private(set) var areWritesHeld = false
    private(set) var isLeaving = false

    /// The commands of the rounds that a topology change has undone, until `restart`.
    var undone: [PendingCommand] = []
    /// See `Line.ownWrite`. Looked up and never iterated.
    var ownWrites: Set<ConnectionKey> = []
    /// Pinned while a lane runs, so that its commands see writes whose hints are not stored yet.
    var fallbackCopy: CacheHandle?

    init(_ context: ShardContext) {
        let settings = context.settings
        limits = (settings.inFlightMax, settings.writeBytesMax, settings.heavyWork.sizeMin)
        lockService = LockService(commandsMax: settings.inFlightMax)
        gate = EpochGate(isNeeded: context.confirmation.isRequired)
        clockJudgement = settings.waitsForClock ? .unknown : .sound
    }

    // MARK: Conditions

    @inline(__always)
    var conditions: NodeConditions {
        NodeConditions(
            isSuspended: suspension != nil, isClockSound: clockJudgement == .sound,
            areWritesHeld: areWritesHeld, isLeaving: isLeaving)
    }

    mutating func holdWrites(_ areHeld: Bool, _ context: inout ShardContext) {
        areWritesHeld = areHeld
        if !areHeld { notices.post(.wake(.heldWrites), &context) }
    }

    /// See `ShardEvent.diskBacklogChanged`.
    mutating func noteDisk(storingMax bytes: Int, _ context: inout ShardContext) {
        if context.work.noteDisk(storingMax: bytes), queues.first(in: .disk) != nil {
            heavyWork.noteDiskCaughtUp(nowNs: context.now.monotonicNs)
        }
    }

    mutating func judgeClock(_ judgement: ClockJudgement, _ context: inout ShardContext) {
        if clockJudgement == .sound { clockSoundUntilNs = context.now.monotonicNs }
        clockJudgement = judgement
        wakeRetries(&context)
        context.clock.isSound = judgement == .sound
    }

    mutating func noteLeaving(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        isLeaving = true
        abandonPeersBranches(&store, &context)
    }

    mutating func suspend(_ reason: String) { suspension = .error("CLUSTERDOWN", .notDone, reason) }

    /// The topology or `TopologyConfirmation` has changed, which may open the epoch gate.
    mutating func reviewConfirmation(_ context: inout ShardContext) {
        gate.review(&context)
        wakeIfGateIsOpen(&context)
    }

    private mutating func wakeIfGateIsOpen(_ context: inout ShardContext) {
        if queues.first(in: .epochGate) != nil, gate.isOpen(&context) {
            notices.post(.wake(.epochGate), &context)
        }
    }

    // MARK: Replies

    @inline(__always)
    mutating func respond(
        to origin: Request.Origin, _ reply: consuming Reply, after hold: Hold = .none,
        _ context: inout ShardContext
    ) {
        replies.respond(to: origin, reply, after: hold, &context)
    }

    mutating func refuse(
        _ request: Request, _ reply: Reply, _ refusal: PeerMessage.Refusal,
        _ context: inout ShardContext
    ) {
        replies.refuse(request, reply, refusal, &context)
    }

    mutating func rejectForQuorum(
        _ origin: Request.Origin, _ reply: Reply, _ context: inout ShardContext
    ) {
        replies.rejectForQuorum(origin, reply, &context)
    }

    @inline(never)
    mutating func rejectAsFull(_ request: Request, _ context: inout ShardContext) {
        replies.rejectAsFull(request, commandCount: commandCount, &context)
    }

    // MARK: Peers

    mutating func noteLinkOpened(to node: NodeNumber, _ context: inout ShardContext) {
        reads.latencies.add(node)
        forwarding.latencies.add(node)
        forwarding.clocks.forget(node)
        logs.noteReachable(node, context.routing.partitioning)
        gate.noteLinkOpened(to: node, &context)
        startupLinks.noteOpened(to: node, nowNs: context.now.monotonicNs)
        lockService.intents.noteLinkOpened(context.now)
        if startupLinks.isWaiting || clockJudgement != .sound { wakeRetries(&context) }
    }

    mutating func noteLinkClosed(to node: NodeNumber) { forwarding.clocks.forget(node) }

    mutating func noteClock(of node: NodeNumber, remoteNs: UInt64, atNs: UInt64) {
        forwarding.clocks.note(node, remoteNs: remoteNs, atNs: atNs)
    }

    /// A peer responds to a request that was sent for a command.
    @inline(__always)
    mutating func noteResponse(
        _ message: PeerMessage, from node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if !stalledPeers.isEmpty {
            stalledPeers.noteResponse(to: message.answeredID, from: node, &context)
        }
        collisions.noteResponse(from: node)
        switch message {
        case .batchServed(let id, let declined):
            noteBatch(id, declined: declined, by: node, &store, &context)
        case .same(let id):
            noteRead(id, .same, from: node, &store, &context)
            noteLockResponse(id, from: node, &store, &context)
        case .differs(let id, let record):
            mergeCopy(record, of: id, from: node, fetches: 0, &store, &context)
        case .wrote(let id, _) where FlightKind(of: id) == .read:
            noteRead(id, .repaired, from: node, &store, &context)
        case .wrote(let id, _) where FlightKind(of: id) == .intent:
            participant.noteIntent(id, isStored: true, by: node, &replies, &context)
        case .wrote(let id, let isDurable):
            noteWritten(id, by: node, isDurable: isDurable, &store, &context)
        case .wroteBeside(let id, let isDurable, let wasKnown, let record):
            let report = WriteRound.Report(decoding: record, wasKnown: wasKnown)
            noteReport(report, of: id, by: node, isDurable: isDurable, &store, &context)
        case .forwarded(let id, let reply):
            guard
                let lane = forwarding.finishForward(
                    id, reply, from: node, &queues, &replies, &context)
            else { return }
            advance(lane, Turn(), &store, &context)
        case .shown(let id, let shown): noteShown(shown, of: id, by: node, &store, &context)
        case .outbid(let id, let ballot):
            store.acceptor.promises.observe(ballot, &context)
            noteFailure(of: id, at: node, .conflict, &store, &context)
        case .epochTold(let id, let epoch):
            gate.noteResponse(to: id, epoch: epoch, from: node, in: &context.confirmation)
            reviewConfirmation(&context)
        case .refused(let id, let refusal):
            if injected(.countsRefusals) { fakeAck(of: id, by: node, &store, &context) }
            context.noteRefusal(refusal, by: node)
            noteFailure(of: id, at: node, refusal, &store, &context)
        // Requests, and responses to Maintenance.
        case .handedOver, .hintsKept, .treeTold, .write, .check, .lock, .unlock, .chosen, .forward,
            .hint,
            .handoff, .wait, .bound, .log, .intent, .propose, .inquiry, .probe, .cellsWanted,
            .batch, .hintsWanted, .tree, .epochWanted, .control, .execute, .executed:
            break
        }
    }

    /// - Parameter refusal: nil if it is unknown whether the node has carried out the request.
    mutating func noteFailure(
        of id: UInt64, at node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch FlightKind(of: id) {
        case .read: noteFailure(ofRead: id, at: node, refusal, &store, &context)
        case .write: noteFailure(ofWrite: id, at: node, refusal, &store, &context)
        case .forward:
            if refusal == nil || refusal == .fenced,
                let lane = forwarding.laneOfTicketed(id, at: node, &queues)
            {
                return doubtBatch(of: lane, &store, &context)
            }
            guard
                let entry = forwarding.failForward(id, at: node, refusal, &logs, &queues, &context),
                let lane = forwarding.recall(entry, &queues, &replies, &context)
            else { return }
            advance(lane, Turn(), &store, &context)
        case .intent: participant.noteIntent(id, isStored: false, by: node, &replies, &context)

        case .batch: dissolve(batch: id, failedAt: node, &store, &context)
        case .handoff, nil: break
        }
    }

    /// Loads the rounds that have responses, and adds the entries that they pin: see `Prefetch`.
    mutating func locate(_ lookups: [Prefetch.Lookup], for prefetch: inout Prefetch) {
        var sum = 0
        for case .response(let id) in lookups {
            let found: (handle: CacheHandle?, sum: Int)? =
                switch FlightKind(of: id) {
                case .read: reads.rounds.update(id) { $0.readFields() }
                case .write: writes.rounds.update(id) { $0.readFields() }
                case .forward, .handoff, .intent, .batch, nil: nil
                }
            guard let found else { continue }
            sum &+= found.sum
            if let handle = found.handle { prefetch.handles.append(handle) }
        }
        prefetch.sum &+= sum
    }

    // MARK: Time and deferred work

    mutating func notePass(ns: UInt64, now: Now) {

        admission.notePass(ns: ns, nowNs: now.monotonicNs)
    }

    mutating func tick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        gate.tick(&context)
        wakeIfGateIsOpen(&context)
        reviewOwnWrites(&store, &context)
        if !store.copies.incoming.isEmpty { abandonReadsOfCopiedKeys(&store, &context) }
        replies.failedWrites.tick(nowNs: context.now.monotonicNs)
        if !stalledPeers.isEmpty { stalledPeers.tick(&context) }
        if batchRounds.rounds.count > 0 { reviewBatches(&store, &context) }
        reviewStalls(&store, &context)
        reviewSilence(&store, &context)
        tickRegions(&context)
        precomputations.tick(&replies, &context)
        storePrecomputed(&store, &context)
        expireBranches(&store, &context)
        expireLocks(&store, &context)
        participant.expireIntentRounds(&replies, &context)

        lockService.intents.tick(&context)
        startupLinks.tick(nowNs: context.now.monotonicNs)
        wakeRetries(&context)
        if context.routing.linearizable.isUsed {
            logs.tick(conditions, &storeWaiters, &queues, &replies, &store, &context)
        }
        for waiter in storeWaiters.takeLate(nowNs: context.now.monotonicNs, &store) {
            timeOut(waiter, &context)
        }
    }

    mutating func deliverNotice(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        switch takeOldestNotice(&context) {
        case .wake(let line): wake(line, &store, &context)
        case .writeEnded(let key): wakeAfterWrite(of: key, &store, &context)
        case .verdict(let doubt, let reply): noteVerdict(reply, on: doubt, &store, &context)
        case .releaseReceipts(let key): releaseReceipts(of: key, &store, &context)
        case .loggedPopEnded(let command, let reply):
            noteLoggedPop(command, reply, &store, &context)
        case .grantLocks(let key): grantLocks(on: key, &store, &context)
        case .claimArrived(let key): rejectBusySteps(on: key, &store, &context)
        case .release(let locks, let key): release(locks, on: key, &store, &context)
        case .ownLockBusy(let id): backOff(behindTransaction: id, &store, &context)
        case .ownLockRefused(let id): backOff(id, &store, &context)
        case .ownLockGranted(let id):

            noteLockResponse(id, from: context.routing.node, &store, &context)
        case .keepHint(let key, let record, let target, let write):
            let receipt = write.map {
                HintTask.Receipt(
                    token: replicaService.token(for: .ownHint(write: $0.id)),
                    wantsDurability: $0.wantsDurability, isLocalWrite: true)
            }
            store.hints.carryOut(.keep(record: record, target: target, for: receipt), key, &context)
        case .missedWrite(let key, let target, let bytes):
            store.hints.noteMissedWrite(of: key, bytes: bytes, by: target, &context)
        case .copyFailed(let id, let node):
            guard !abandonIfCatchingUp(id, &store, &context) else { return }
            noteFailure(of: id, at: node, nil, &store, &context)
        case .ownHintStored(let id, let isDurable):
            noteWritten(id, by: context.routing.node, isDurable: isDurable, &store, &context)
        case .ownHintRefused(let id): failWrite(id, at: context.routing.node, &store, &context)
        case .loadHints(let key, let load):
            store.hints.carryOut(
                .read(replicaService.token(for: .fallback(load: load))), key, &context)
        case .hintsLoaded(let load, let isRefused):
            finishHintLoad(load, isRefused: isRefused, &store, &context)
        case nil: fatalError("no notice is pending")
        }
    }

    private mutating func takeOldestNotice(_ context: inout ShardContext) -> CoordinationNotice? {
        let sequence = nextNoticeSequence
        if notices.nextSequence == sequence { return notices.take(&context) }
        if lockService.notices.nextSequence == sequence {
            return lockService.notices.take(&context)
        }
        if replies.notices.nextSequence == sequence { return replies.notices.take(&context) }
        if logs.notices.nextSequence == sequence { return logs.notices.take(&context) }
        return replicaService.notices.take(&context)
    }
}

/// What `DataPlane` reads.
extension Coordination {
    @inline(__always) var nextNoticeSequence: UInt64 {
        min(
            min(
                notices.nextSequence, lockService.notices.nextSequence, replies.notices.nextSequence
            ),
            min(logs.notices.nextSequence, replicaService.notices.nextSequence))
    }

    @inline(__always) var heavyWorkWakeNs: UInt64 { heavyWork.wakeNs }
    @inline(__always) var isBusy: Bool {
        commandCount > 0 || hasLockedKeys || !remoteWrites.isEmpty
    }
    @inline(__always) var hasLockedKeys: Bool {
        !participant.branches.isEmpty || logs.lockCount > 0
    }
    @inline(__always) var writesCount: Int {
        writes.rounds.count + doubts.commandCount + batchRounds.commitCount
            + queues.clearedWritesCount
            + logs.active.count { logs.all[$0.index].replica.contains { _, _ in true } }
    }
    @inline(__always) var writeBytes: Int { writes.bytes }
    @inline(__always) var confirmedUntilNs: UInt64 { gate.openUntilNs }
    @inline(__always) var latestBeginNs: UInt64 { forwarding.latestBeginNs }

    /// The store counts the command that has started a load, as parked.
    @inline(__always) var inFlightCount: Int { commandCount - queues.loadingCount }

    /// When a tick is needed before the regular one; .max for never.
    @inline(__always)
    var wakeNs: UInt64 {
        min(reads.wakeNs, forwarding.wakeNs, heavyWork.wakeNs, backlog.wakeNs)
    }

    /// The parts that still hold something. Empty once every command has been answered.
    var leftovers: [String] {
        [
            ("key queues", queues.isEmpty), ("reads", !reads.isAwaited),
            ("writes", writes.commandCount == 0 && (writes.rounds.count > 0 || writes.bytes == 0)),
            ("writes to other regions", remoteWrites.commandCount == 0),
            ("proposals", proposals.isEmpty), ("store waiters", storeWaiters.commandCount == 0),
            ("forwarded commands", forwarding.requests.count == 0),
            ("doubts", doubts.isEmpty && forwarding.tickets.isEmpty),
            ("transactions", participant.branches.isEmpty),
            ("batches of keys", batchRounds.commandCount == 0 && batchRounds.returned.isEmpty),
            ("prepared writes", participant.intentRounds.count == 0),

            ("locks", lockService.keyLocks.all.allSatisfy { $0.lock.owner.link != nil }),
            ("partition logs", logs.replyCount == 0 && logs.lockCount == 0),
            ("repeated commands", undone.isEmpty && replies.repeated.isEmpty),
        ].filter { !$0.1 }.map(\.0)
    }
}

extension Coordination: InFlightRequests {
    var oldestEpoch: UInt64 {
        guard storeWaiters.commandCount == 0 else { return 0 }
        return min(
            reads.rounds.least { $0.isDetached ? .max : $0.replicas.view.epoch },
            writes.rounds.least { $0.replicas.view.epoch },
            participant.branches.all.lazy.map(\.locks.replicas.view.epoch).min() ?? .max,
            lockService.intents.oldestEpoch, remoteWrites.oldestEpoch)
    }

    var replicaSets: [ReplicaSet] {
        reads.rounds.ids.compactMap { reads.rounds[$0] }.filter { !$0.isDetached }.map(\.replicas)
            + writes.rounds.ids.compactMap { writes.rounds[$0]?.replicas }
    }

    func isWriting(in positions: ClosedRange<Position>, startedNs: UInt64) -> Bool {
        if injected(.purgesHeldKeys) { return false }
        // It may yet become a hint.
        if let sentNs = remoteWrites.oldestSentNs, sentNs <= startedNs { return true }
        return writes.rounds.least {
            $0.replicas.positions.overlaps(positions) ? $0.startedNs : .max
        }
            <= min(startedNs, .max - 1) || logs.isLogging(in: positions, startedNs: startedNs)
            || doubts.hasProposal(in: positions)
            || forwarding.tickets.hasOpen(in: positions, issuedNs: startedNs)
            || batchRounds.isCommitting(in: positions, startedNs: startedNs)
            || lockService.intents.doubtCount > 0 && lockService.intents.containsKey(in: positions)
            || participant.branches.all.contains {
                $0.startedNs <= startedNs && positions.contains($0.key.position)
            }
    }

    func logsSettledEpoch(_ routing: Routing) -> UInt64 {
        logs.settledEpoch(routing, lockService.keyLocks)
    }

    func mayCommitWrite(to key: ObjectKey) -> Bool {
        participant.branches.contains(key) || lockService.intents.contains(key)
            || lockService.keyLocks.claimsEndNs(on: key) != nil || logs.isInUse(key)
            || proposals.table.contains(key)
    }
}
