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
/// `admit` in `Coordination+Advance.swift`.
///
/// The properties are state machines that know nothing of each other. Each folder has an extension
/// of this type that drives its machine. Methods are `mutating` or inlined even if they only read,
/// since a call would otherwise copy this large value. Confined to its shard.
struct Coordination: Sendable {
    /// Work that is left until the current step is over.
    enum Notice: Sendable {
        case wake(Line)
        case overwriteEnded(ObjectKey)
        case grantLocks(ObjectKey)
        /// A transaction has asked for the key's lock.
        case claimArrived(ObjectKey)
        case ownLockGranted(round: UInt64)
        case ownLockRefused(round: UInt64)
        /// - Parameter write: the write that counts the hint towards its quorum, if any.
        case keepHint(
            ObjectKey, record: [UInt8], target: NodeNumber,
            write: (id: UInt64, wantsDurability: Bool)?)
        case missedWrite(ObjectKey, target: NodeNumber)
        /// A replica's copy could not be completed.
        case copyFailed(read: UInt64, NodeNumber)
        case ownHintStored(write: UInt64, isDurable: Bool)
        case ownHintRefused(write: UInt64)
        case loadHints(ObjectKey, load: UInt64)
        case hintsLoaded(load: UInt64, isRefused: Bool)
    }

    var queues = KeyQueues()
    var lastSequence: UInt64 = 0
    var prefetches = PagePrefetches()
    /// In order of arrival. Only the first is past `queued`.
    var precomputations: [Precomputation] = []
    var storeWaiters = StoreWaiters()
    var reads = ReadRounds()
    var writes = WriteRounds()
    var lastWrites = LastWrites()
    var failedWrites = FailedWrites()
    var keyLocks = KeyLocks()
    /// The locks that running transactions keep. Looked up and never iterated.
    var keptLocks: [ObjectKey: HeldLocks] = [:]
    var branches = Branches()
    var logs = PartitionLogs()
    var intents = Intents()
    var intentRounds = FlightTable<IntentRound>(.intent)
    /// When the shard first reached a peer.
    var firstLinkNs: UInt64?
    var startupLinks = StartupLinks()
    var stalledPeers = StalledPeers()
    var forwarding = Forwarding()
    var transactions = Transactions()
    var pinnedSlots = PinnedSlots()
    var hintRequests = FlightTable<HintRequest>()
    var backlog = Backlog()
    var notices = Outbox<Notice>()
    /// Taken at each tick.
    var evictionReplies: [(number: UInt64, reply: Reply)] = []

    /// The bounds on commands without a reply, and on the size of their values.
    let limits: (count: Int, bytes: Int, smallSize: Int)
    var admission = Admission()
    var gate: EpochGate
    var heavyWork = HeavyWork()
    /// The reply to every command while this node must not serve.
    private(set) var suspension: Reply?
    private(set) var clockJudgement: ClockJudgement
    private(set) var areWritesHeld = false
    private(set) var isLeaving = false

    /// The commands of the rounds that a topology change has undone, until `restart`.
    var undone: [PendingCommand] = []
    /// Commands that run again because a flush dropped their writes. Looked up and never iterated.
    var repeated: Set<Request.Origin> = []
    /// The changes of writes without a reply. Looked up and never iterated.
    var unansweredChanges: [Request.Origin: KeyChange] = [:]
    /// See `Line.ownWrite`. Looked up and never iterated.
    var ownWrites: Set<ConnectionKey> = []
    /// Pinned while a lane runs, so that its commands see writes whose hints are not stored yet.
    var fallbackCopy: CacheHandle?

    init(_ context: ShardContext) {
        let settings = context.settings
        limits = (settings.inFlightMax, settings.writeBytesMax, settings.heavyWork.sizeMin)
        gate = EpochGate(isNeeded: context.confirmation.isRequired)
        clockJudgement = settings.waitsForClock ? .unknown : .sound
    }

    // MARK: Conditions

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

    /// Reads are forwarded from now on, and must not overtake their connections' writes.
    mutating func noteSpaceExhausted() {
        for write in writes.unanswered {
            if case .client = write.source { ownWrites.insert(write) }
        }
    }

    mutating func judgeClock(_ judgement: ClockJudgement, _ context: inout ShardContext) {
        clockJudgement = judgement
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

    // MARK: Peers

    mutating func noteLinkOpened(to node: NodeNumber, _ context: inout ShardContext) {
        reads.latencies.add(node)
        forwarding.latencies.add(node)
        forwarding.clocks.forget(node)
        logs.noteReachable(node, context.routing.partitioning)
        gate.noteLinkOpened(to: node, &context)
        if startupLinks.noteOpened(to: node, nowNs: context.now.monotonicNs) {
            firstLinkNs = context.now.monotonicNs
        }
        intents.noteLinkOpened(context.now)
        if startupLinks.isWaiting { wakeRetries(&context) }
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
        if !stalledPeers.isEmpty { stalledPeers.noteResponse(to: message.answeredID, from: node) }
        switch message {
        case .same(let id):
            noteRead(id, .same, from: node, &store, &context)
            noteLockResponse(id, from: node, &store, &context)
        case .differs(let id, let record):
            mergeCopy(record, of: id, from: node, fetches: 0, &store, &context)
        case .wrote(let id, _) where FlightKind(of: id) == .read:
            noteRead(id, .repaired, from: node, &store, &context)
        case .wrote(let id, _) where FlightKind(of: id) == .intent:
            noteIntent(id, isStored: true, by: node, &context)
        case .wrote(let id, let isDurable):
            noteWritten(id, by: node, isDurable: isDurable, &store, &context)
        case .wroteBeside(let id, let isDurable, let wasKnown, let record):
            noteReport(
                record, wasKnown: wasKnown, of: id, by: node, isDurable: isDurable, &store, &context
            )
        case .forwarded(let id, let reply): finishForward(id, reply, from: node, &store, &context)
        case .epochTold(let id, let epoch):
            gate.noteResponse(to: id, epoch: epoch, from: node, in: &context.confirmation)
            reviewConfirmation(&context)
        case .refused(let id, let refusal):
            if injected(.countsRefusals) {
                noteWritten(id, by: node, isDurable: true, &store, &context)
            }
            context.noteRefusal(refusal, by: node)
            noteFailure(of: id, at: node, refusal, &store, &context)
        // Requests, and responses to Maintenance.
        case .handedOver, .hintsKept, .treeTold, .write, .check, .lock, .unlock, .forward, .hint,
            .handoff, .wait, .bound, .log, .intent, .cellsWanted,
            .hintsWanted, .tree, .epochWanted, .control, .execute, .executed:
            break
        }
    }

    /// - Parameter refusal: nil if it is unknown whether the node has carried out the request.
    mutating func noteFailure(
        of id: UInt64, at node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch FlightKind(of: id) {
        case .read where refusal == .locked || lacksArbiter(id, node, refusal, &context):
            backOff(id, &store, &context)
        case .read:
            noteRead(id, .failed, from: node, &store, &context)
            noteLockResponse(id, from: node, &store, &context)
        case .write: failWrite(id, at: node, isNoReplica: refusal == .notReplica, &store, &context)
        case .forward: failForward(id, at: node, refusal, &store, &context)
        case .intent: noteIntent(id, isStored: false, by: node, &context)
        case .handoff, nil: break
        }
    }

    // MARK: Time and deferred work

    mutating func notePass(ns: UInt64, now: Now) {
        transactions.beginPass()
        admission.notePass(ns: ns, nowNs: now.monotonicNs)
    }

    mutating func tick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        gate.tick(&context)
        wakeIfGateIsOpen(&context)
        reviewOwnWrites(&store, &context)
        failedWrites.tick(nowNs: context.now.monotonicNs)
        stalledPeers.tick(nowNs: context.now.monotonicNs)
        tickPrecomputations(&store, &context)
        expireBranches(&store, &context)
        expireLocks(&store, &context)
        expireIntentRounds(&context)
        intents.tick(&context)
        startupLinks.tick(nowNs: context.now.monotonicNs)
        wakeRetries(&context)
        if context.routing.linearizable.isUsed { tickLogs(&store, &context) }
        for waiter in storeWaiters.takeLate(nowNs: context.now.monotonicNs, &store) {
            timeOut(waiter, &context)
        }
    }

    mutating func deliverNotice(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        switch notices.take(&context) {
        case .wake(let line): wake(line, &store, &context)
        case .overwriteEnded(let key): wakeAfterOverwrite(of: key, &store, &context)
        case .grantLocks(let key): grantLocks(on: key, &store, &context)
        case .claimArrived(let key): rejectBusySteps(on: key, &store, &context)
        case .ownLockRefused(let id): backOff(id, &store, &context)
        case .ownLockGranted(let id):
            noteLockResponse(id, from: context.routing.node, &store, &context)
        case .keepHint(let key, let record, let target, let write):
            let receipt = write.map {
                HintTask.Receipt(
                    token: token(for: .ownHint(write: $0.id)), wantsDurability: $0.wantsDurability,
                    isLocalWrite: true)
            }
            store.hints.carryOut(.keep(record: record, target: target, for: receipt), key, &context)
        case .missedWrite(let key, let target):
            store.hints.noteMissedWrite(of: key, by: target, &context)
        case .copyFailed(let id, let node): noteFailure(of: id, at: node, nil, &store, &context)
        case .ownHintStored(let id, let isDurable):
            noteWritten(id, by: context.routing.node, isDurable: isDurable, &store, &context)
        case .ownHintRefused(let id): failWrite(id, at: context.routing.node, &store, &context)
        case .loadHints(let key, let load):
            store.hints.carryOut(.read(token(for: .fallback(load: load))), key, &context)
        case .hintsLoaded(let load, let isRefused):
            finishHintLoad(load, isRefused: isRefused, &store, &context)
        case nil: fatalError("no notice is pending")
        }
    }
}

/// What `DataPlane` reads.
extension Coordination {
    @inline(__always) var nextNoticeSequence: UInt64 { notices.nextSequence }
    @inline(__always) var isTransactionDue: Bool { transactions.isDue }
    @inline(__always) var heavyWorkWakeNs: UInt64 { heavyWork.wakeNs }
    @inline(__always) var isBusy: Bool {
        commandCount > 0 || !transactions.isEmpty || !branches.isEmpty || logs.lockCount > 0
    }
    @inline(__always) var writesCount: Int {
        writes.rounds.count + queues.clearedWritesCount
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
        transactions.hasMore
            ? 0 : min(reads.wakeNs, forwarding.wakeNs, heavyWork.wakeNs, backlog.wakeNs)
    }

    /// The parts that still hold something. Empty once every command has been answered.
    var leftovers: [String] {
        [
            ("key queues", queues.isEmpty), ("reads", !reads.isAwaited),
            ("writes", writes.commandCount == 0 && (writes.rounds.count > 0 || writes.bytes == 0)),
            ("store waiters", storeWaiters.commandCount == 0),
            ("forwarded commands", forwarding.requests.count == 0),
            ("transactions", transactions.isEmpty && pinnedSlots.isEmpty && branches.isEmpty),
            ("prepared writes", intentRounds.count == 0),
            ("locks", keptLocks.isEmpty && keyLocks.all.allSatisfy { $0.lock.owner.link != nil }),
            ("partition logs", logs.replyCount == 0 && logs.lockCount == 0),
            ("repeated commands", undone.isEmpty && repeated.isEmpty),
        ].filter { !$0.1 }.map(\.0)
    }
}

extension Coordination: InFlightRequests {
    var oldestEpoch: UInt64 {
        guard storeWaiters.commandCount == 0 else { return 0 }
        return min(
            reads.rounds.least { $0.isDetached ? .max : $0.replicas.view.epoch },
            writes.rounds.least { $0.replicas.view.epoch }, pinnedSlots.oldestEpoch,
            branches.all.lazy.map(\.locks.replicas.view.epoch).min() ?? .max, intents.oldestEpoch)
    }

    var replicaSets: [ReplicaSet] {
        reads.rounds.ids.compactMap { reads.rounds[$0] }.filter { !$0.isDetached }.map(\.replicas)
            + writes.rounds.ids.compactMap { writes.rounds[$0]?.replicas }
    }

    func isWriting(in positions: ClosedRange<Position>, startedNs: UInt64) -> Bool {
        if injected(.purgesHeldKeys) { return false }
        return writes.rounds.least {
            $0.replicas.positions.overlaps(positions) ? $0.startedNs : .max
        }
            <= min(startedNs, .max - 1) || logs.isLogging(in: positions, startedNs: startedNs)
            || intents.doubtCount > 0 && intents.containsKey(in: positions)
            || branches.all.contains {
                $0.startedNs <= startedNs && positions.contains($0.key.position)
            }
    }

    func mayCommitWrite(to key: ObjectKey) -> Bool {
        branches.contains(key) || intents.contains(key) || keyLocks.claimsEndNs(on: key) != nil
            || logs.isInUse(key)
    }
}
