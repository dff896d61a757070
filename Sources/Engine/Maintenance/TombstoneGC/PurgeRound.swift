internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// One partition's way from "these tombstones are here" to "every replica has deleted them".
///
/// It ends with a watermark W on every replica, for which two things hold:
///
/// - Every value that a purged tombstone superseded is stamped at or before W. The round takes W
///   from the members' hybrid clocks, which may run ahead of the common clock, and waits until the
///   common clock has passed it.
/// - Every write that is stamped at or before W is known to every replica. No member gives such a
///   timestamp any more, none keeps a hint, and the replicas have been compared after that.
///
/// Confined to its shard.
struct PurgeRound: Sendable {
    enum Stage: Sendable {
        /// Nothing is in flight: before the first request, during the rest, or before a retry.
        case waiting
        /// Members report the latest timestamp that they have given or taken.
        case probing
        /// Members move their hybrid clocks past the watermark.
        case fencing
        case askingForHints
        case comparing
        /// Everything is proved. Few rounds delete at once.
        case proved
        case deleting
    }

    /// How many more rounds may start their expensive stages.
    struct Room: Sendable {
        var comparisons: Int
        var deletions: Int
    }

    /// How long anti-entropy may try to find a replica equal before keys are compared, at most.
    private static let equalityNsMax: UInt64 = 1_000_000_000

    private(set) var replicas: ReplicaSet
    let startNs: UInt64
    /// Whether contexts may name members that are gone, so that every record is read.
    let readsAll: Bool
    private(set) var stage = Stage.waiting
    private var poll: PurgePoll?
    private var retryNs: UInt64 = 0
    private(set) var isProbed = false
    /// The latest timestamp that a member has reported, and who that was.
    private var latest: (ms: UInt64, node: NodeNumber)
    /// Members that have reported one. Releases that do not cannot take a `PurgeComparison` either.
    private var reporters: [NodeNumber] = []
    private var cutMs: UInt64 = 0
    /// When replicas were first compared for this watermark, and when the present pass began.
    private var comparing: (firstNs: UInt64, sinceNs: UInt64)?
    private var comparisons: [PurgeComparison] = []
    private var deletion: PurgeDeletion?

    init(_ replicas: ReplicaSet, readsAll: Bool, _ context: ShardContext) {
        self.replicas = replicas
        self.readsAll = readsAll
        startNs = context.now.monotonicNs
        latest = (0, context.routing.node)
    }

    var partition: PartitionID { replicas.partition }
    var isDone: Bool { deletion?.isDone ?? false }
    var comparesKeys: Bool { !comparisons.isEmpty }
    var dissenter: NodeNumber? { deletion?.dissenter }

    private func restNs(_ context: borrowing ShardContext) -> UInt64 {
        injected(.purgesAtOnce) ? 0 : context.settings.purgeRestNs
    }

    // MARK: Waiting

    /// Whether a waiting round may go on. `purge-rest` counts as it is now.
    func isDue(_ context: borrowing ShardContext) -> Bool {
        let nowNs = context.now.monotonicNs
        return retryNs <= nowNs && (!isProbed || startNs + restNs(context) <= nowNs)
    }

    /// The member whose timestamps the common clock has yet to pass; nil for none.
    func memberAhead(_ context: borrowing ShardContext) -> NodeNumber? {
        isProbed && context.now.wallMs < latest.ms + restNs(context) / 2_000_000 ? latest.node : nil
    }

    /// Whether the clock has gone back so far that a new round would end sooner.
    func isOutdated(_ context: borrowing ShardContext) -> Bool {
        latest.ms > context.clock.stampLimit(context.now).wallMs
    }

    /// Gives up what is in flight. The rest and the timestamps still count at the next attempt.
    mutating func suspend(
        untilNs: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        (stage, retryNs) = (.waiting, untilNs)
        (poll, comparing, comparisons, deletion) = (nil, nil, [], nil)
        _ = store.changes.endComparison(of: partition)
    }

    /// Goes on under another topology; false if that has changed who holds the partition.
    mutating func follow(_ store: inout ReplicaStore, _ context: inout ShardContext) -> Bool {
        let present = context.routing.replicas(of: partition)
        guard isProbed, present.view.fence <= replicas.view.epoch,
            present.nodes[..<present.holders] == replicas.nodes[..<replicas.holders]
        else { return false }
        replicas = present
        suspend(untilNs: 0, &store, &context)
        return true
    }

    /// Whether the proof so far is void without a node that may have restarted.
    func depends(on node: NodeNumber) -> Bool {
        poll?.waiting.contains(node) ?? false || replicas.holderPlace(of: node) != nil
    }

    // MARK: Members

    /// Begins the next attempt of a round that is due.
    mutating func start(
        _ inFlight: some InFlightRequests, _ exchanges: Exchanges,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) throws(PurgeHold) {
        let own = context.routing.node
        try checkVerified(exchanges, context)
        guard context.clock.isSound else { throw PurgeHold(node: own, reason: .clock) }
        // Hints may wait with any member, and those of one that is away are not known.
        for node in members(context)
        where !context.routing.canReach(node) || exchanges.partners[node] == nil {
            throw PurgeHold(node: node, reason: .unreachable)
        }
        guard isProbed else {
            latest = (max(context.now.wallMs, store.latestStampMs(context)), own)
            return ask(.probing, &shared, &context)
        }
        // The margin is for members that report nothing, or have forgotten by a restart.
        cutMs = latest.ms + restNs(context) / 4_000_000
        guard context.clock.pass(watermarkMs: cutMs, context.now) else {
            throw PurgeHold(node: own, reason: .clock)
        }
        guard
            Self.expectsNoHints(of: partition, inFlight, &store, &context)
                || injected(.purgesBeforeHints)
        else { throw PurgeHold(node: own, reason: .keepsHints) }
        ask(.fencing, &shared, &context)
    }

    private func checkVerified(_ exchanges: Exchanges, _ context: ShardContext) throws(PurgeHold) {
        guard exchanges.isUnverified(partition, context) else { return }
        throw PurgeHold(node: context.routing.node, reason: .unverified)
    }

    private func members(_ context: ShardContext) -> [NodeNumber] {
        context.routing.members.filter { node in
            node != context.routing.node
                && (!injected(.purgesBeforeHints) || replicas.holderPlace(of: node) != nil)
        }
    }

    private mutating func ask(
        _ next: Stage, _ shared: inout MaintenanceContext, _ context: inout ShardContext
    ) {
        let position = replicas.firstPosition
        let question: TreeQuestion =
            next == .askingForHints
            ? .hints(position: position)
            : .cut(position: position, cutMs: next == .fencing ? cutMs : PurgeParticipant.probe)
        stage = next
        poll = PurgePoll(members(context), question, about: replicas, &shared, &context)
        finishPoll(&shared, &context)
    }

    private mutating func noteMember(
        _ answer: PeerMessage, from node: NodeNumber, _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) throws(PurgeHold) {
        guard case .treeTold(_, let told) = answer else { throw PurgeHold(answer, from: node) }
        if stage == .probing, case .behind(let ms) = told {
            reporters.append(node)
            if ms > latest.ms { latest = (ms, node) }
            guard !isOutdated(context) else { throw PurgeHold(node: node, reason: .clock) }
        } else if stage == .askingForHints, told != .differing([]) {
            throw PurgeHold(node: node, reason: .keepsHints)
        }
        poll?.noteAnswer(from: node)
        finishPoll(&shared, &context)
    }

    private mutating func finishPoll(
        _ shared: inout MaintenanceContext, _ context: inout ShardContext
    ) {
        guard poll?.waiting.isEmpty ?? false else { return }
        poll = nil
        if stage == .probing {
            (stage, isProbed) = (.waiting, true)
        } else if stage == .fencing, !injected(.purgesBeforeHints) {
            ask(.askingForHints, &shared, &context)
        } else {
            stage = .comparing
        }
    }

    // MARK: Replicas

    /// Called every tick, unless the round is waiting.
    mutating func tick(
        _ room: inout Room, _ exchanges: inout Exchanges, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) throws(PurgeHold) {
        try checkVerified(exchanges, context)
        try poll?.checkTimeout(context)
        if stage == .comparing { try compare(&room, &exchanges, &store, &context) }
        guard stage == .proved, room.deletions > 0 else { return }
        room.deletions -= 1
        stage = .deleting
        deletion = PurgeDeletion(replicas, cutMs: cutMs, readsAll: readsAll)
    }

    private mutating func compare(
        _ room: inout Room, _ exchanges: inout Exchanges, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) throws(PurgeHold) {
        let nowNs = context.now.monotonicNs
        let (firstNs, sinceNs) = comparing ?? (nowNs, nowNs)
        if comparing == nil { beginPass(firstNs: nowNs, &exchanges, &store, &context) }
        let unequal = replicas.nodes[..<replicas.holders].filter { peer in
            peer != context.routing.node && !injected(.purgesByMajority)
                && !exchanges.isVerified(partition, with: peer, sinceNs: sinceNs)
                && !comparisons.contains { $0.peer == peer && $0.isDone }
        }
        comparisons.removeAll { !$0.isDone && !unequal.contains($0.peer) }
        let isLate = firstNs + 2 * context.settings.purgeRestNs + PurgePoll.timeoutNs < nowNs
        guard !unequal.isEmpty else {
            comparisons = []
            if store.changes.endComparison(of: partition) { return stage = .proved }
            guard !isLate else { throw PurgeHold(node: context.routing.node, reason: .differs) }
            return beginPass(firstNs: firstNs, &exchanges, &store, &context)
        }
        let isHot = sinceNs + min(restNs(context) / 4, Self.equalityNsMax) <= nowNs
        for peer in unequal where !comparisons.contains(where: { $0.peer == peer }) {
            if isHot, reporters.contains(peer), !context.routing.isHeldBack(partition, with: peer),
                context.routing.transfer(of: partition)?.newcomer != peer,
                comparesKeys || room.comparisons > 0
            {
                if !comparesKeys { room.comparisons -= 1 }
                comparisons.append(PurgeComparison(with: peer, replicas, context))
            } else if isLate {
                throw PurgeHold(node: peer, reason: .differs)
            }
        }
    }

    private mutating func beginPass(
        firstNs: UInt64, _ exchanges: inout Exchanges, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        comparing = (firstNs, nowNs)
        store.changes.beginComparison(of: partition, cutMs: cutMs)
        exchanges.compareSoon(partition, sinceNs: nowNs, nowNs)
    }

    /// Sends and reads what may be sent and read now. Called after every event.
    mutating func goOn(
        _ participant: inout PurgeParticipant, _ wakeNs: inout UInt64,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) throws(PurgeHold) {
        for index in comparisons.indices {
            try comparisons[index].goOn(store.trees, &wakeNs, &shared, &store, &context)
        }
        try deletion?.goOn(&participant, &wakeNs, &shared, &store, &context)
    }

    // MARK: Events

    func awaits(_ id: UInt64, from node: NodeNumber) -> Bool {
        poll?.awaits(id, from: node) ?? false || deletion?.awaits(id, from: node) ?? false
            || comparisons.contains { $0.awaits(id, from: node) }
    }

    mutating func note(
        _ answer: PeerMessage, to id: UInt64, from node: NodeNumber,
        _ participant: inout PurgeParticipant, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) throws(PurgeHold) {
        if poll != nil {
            try noteMember(answer, from: node, &shared, &context)
        } else if let index = comparisons.firstIndex(where: { $0.peer == node }) {
            try comparisons[index].note(answer, to: id, store.trees, &shared, &context)
        } else {
            try deletion?.note(answer, to: id, from: node, &participant, &shared, &store, &context)
        }
    }

    func awaits(scan token: UInt64) -> Bool {
        deletion?.awaits(scan: token) ?? comparisons.contains { $0.awaits(scan: token) }
    }

    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) throws(PurgeHold) {
        if let index = comparisons.firstIndex(where: { $0.awaits(scan: token) }) {
            try comparisons[index].finishScan(outcome, &shared, &store, &context)
        } else {
            try deletion?.finishScan(outcome, &shared, &store, &context)
        }
    }

    /// Whether this node keeps no hint of the partition, and no write that began before the round's
    /// rest can still leave one.
    static func expectsNoHints(
        of partition: PartitionID, _ inFlight: some InFlightRequests, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let startedNs =
            context.now.monotonicNs - min(context.settings.purgeRestNs, context.now.monotonicNs)
        let positions = context.routing.partitioning.positions(of: partition)
        return store.hints.keepsNothing(of: partition)
            && !inFlight.isWriting(in: positions, startedNs: startedNs)
    }
}
