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
/// only those in the rows below it:
///
///     Proposer, Participant
///     QuorumReads, QuorumWrites, ReplicaService, Forwarding, Precomputations
///     LockService, Doubts, DeferredSteps
///     PartitionLogs
///     Replies, KeyQueues, StoreWaiters, StalledPeers
///
/// No part advances a lane. It returns what is to be done next, or posts a `CoordinationNotice`.
/// The extensions of this type drive the queues, and connect the parts.
///
/// Methods are `mutating` or inlined, and parts are passed `inout`, even if they are only read,
/// since a call would otherwise copy these large values. Confined to its shard.
struct Coordination: Sendable {
    var queues = KeyQueues()
    var lastSequence: UInt64 = 0
    var storeWaiters = StoreWaiters()
    var reads = QuorumReads()
    var writes = QuorumWrites()
    var proposer = Proposer()
    var doubts = Doubts()
    var backlog = Backlog()
    var notices = Outbox<CoordinationNotice>()

    var replies = Replies()
    var logs = PartitionLogs()
    var locks = LockService()
    var replicaService = ReplicaService()
    var participant = Participant()
    var deferredSteps = DeferredSteps()
    var forwarding = Forwarding()
    var precomputations = Precomputations()
    var prefetches = PagePrefetches()

    var startupLinks = StartupLinks()
    var stalledPeers = StalledPeers()
    var suspended = SuspendedRequests()
    var nextSilenceReviewNs: UInt64 = 0
    /// Of `reviewStalls`.
    var nextReviewNs: UInt64 = 0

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

    /// Peers send no steps to a node that is stopping, so their branches would delay the stop and
    /// keep their keys locked for the whole lease.
    mutating func noteLeaving(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        isLeaving = true
        let own = context.routing.node
        logs.expireLocks { $0.driver != own }
        participant.dropBranches(ofDrivers: { $0 != own }, &locks, &store, &context)
        participant.branches.shortenLeases(where: { $0.id.driver != own }, context.now)
    }

    mutating func suspend(_ reason: String) { suspension = .error("CLUSTERDOWN", .notDone, reason) }

    /// The topology or `TopologyConfirmation` has changed, which may open the epoch gate.
    mutating func reviewConfirmation(_ context: inout ShardContext) {
        gate.review(&context)
        wakeIfGateIsOpen(&context)
    }

    mutating func wakeIfGateIsOpen(_ context: inout ShardContext) {
        if queues.first(in: .epochGate) != nil, gate.isOpen(&context) {
            notices.post(.wake(.epochGate), &context)
        }
    }

    mutating func notePass(ns: UInt64, now: Now) {
        admission.notePass(ns: ns, nowNs: now.monotonicNs)
    }
}
/// What `DataPlane` reads.
extension Coordination {

    @inline(__always) var heavyWorkWakeNs: UInt64 { heavyWork.wakeNs }
    @inline(__always) var isBusy: Bool {
        commandCount > 0 || hasLockedKeys || !writes.remote.isEmpty || !participant.hosted.isEmpty
    }
    @inline(__always) var hasLockedKeys: Bool {
        !participant.branches.isEmpty || logs.lockCount > 0
    }
    @inline(__always) var writesCount: Int {
        writes.rounds.count + doubts.commandCount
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
            ("writes to other regions", writes.remote.commandCount == 0),
            ("proposals", proposer.isEmpty), ("store waiters", storeWaiters.commandCount == 0),
            ("forwarded commands", forwarding.requests.count == 0),
            ("doubts", doubts.isEmpty && forwarding.tickets.isEmpty),
            ("transactions", participant.branches.isEmpty && participant.hosted.isEmpty),
            ("deferred steps", deferredSteps.isEmpty),
            ("prepared writes", participant.preparations.count == 0),

            ("locks", locks.keyLocks.all.allSatisfy { $0.lock.owner.link != nil }),
            ("partition logs", logs.replyCount == 0 && logs.lockCount == 0),
            ("repeated commands", writes.undone.isEmpty && replies.repeated.isEmpty),
        ].filter { !$0.1 }.map(\.0)
    }
}

extension Coordination: InFlightRequests {
    var oldestEpoch: UInt64 {
        guard storeWaiters.commandCount == 0 else { return 0 }
        return min(
            reads.rounds.least { $0.isDetached ? .max : $0.replicas.view.epoch },
            writes.rounds.least { $0.replicas.view.epoch },
            participant.branches.all.lazy.map(\.round.replicas.view.epoch).min() ?? .max,
            locks.intents.oldestEpoch, writes.remote.oldestEpoch)
    }

    var replicaSets: [ReplicaSet] {
        reads.rounds.ids.compactMap { reads.rounds[$0] }.filter { !$0.isDetached }.map(\.replicas)
            + writes.rounds.ids.compactMap { writes.rounds[$0]?.replicas }
    }

    func isWriting(in positions: ClosedRange<Position>, startedNs: UInt64) -> Bool {
        if injected(.purgesHeldKeys) { return false }
        var hasTicket = forwarding.tickets.hasOpen(in: positions, issuedNs: startedNs)
        if injected(.purgesReceipts) { hasTicket = false }
        // It may yet become a hint.
        if let sentNs = writes.remote.oldestSentNs, sentNs <= startedNs { return true }
        return writes.rounds.least {
            $0.replicas.positions.overlaps(positions) ? $0.startedNs : .max
        }
            <= min(startedNs, .max - 1) || logs.isLogging(in: positions, startedNs: startedNs)
            || doubts.hasProposal(in: positions)
            || hasTicket || participant.hosted.hasTicket(in: positions, startedNs: startedNs)

            || locks.intents.doubtCount > 0 && locks.intents.containsKey(in: positions)
            || participant.branches.all.contains {
                $0.startedNs <= startedNs && positions.contains($0.key.position)
            }
    }

    func logsSettledEpoch(_ routing: Routing) -> UInt64 {
        logs.settledEpoch(routing, locks.keyLocks)
    }

    func mayCommitWrite(to key: ObjectKey) -> Bool {
        participant.branches.contains(key) || locks.intents.contains(key)
            || locks.keyLocks.claimsEndNs(on: key) != nil || logs.isInUse(key)
            || proposer.contains(key)
    }
}
