internal import MartletCausality
internal import MartletEssentials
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

    init(_ replicas: ReplicaSet, readsAll: Bool, _ scope: Scope) {
        self.replicas = replicas
        self.readsAll = readsAll
        startNs = scope.now.monotonicNs
        latest = (0, scope.routing.node)
    }

    var partition: PartitionID { replicas.partition }
    var isDone: Bool { deletion?.isDone ?? false }
    var comparesKeys: Bool { !comparisons.isEmpty }
    var dissenter: NodeNumber? { deletion?.dissenter }

    private func restNs(_ scope: borrowing Scope) -> UInt64 {
        scope.bug == .purgesAtOnce ? 0 : scope.settings.purgeRestNs
    }

    // MARK: Waiting

    /// Whether a waiting round may go on. `purge-rest` counts as it is now.
    func isDue(_ scope: borrowing Scope) -> Bool {
        let nowNs = scope.now.monotonicNs
        return retryNs <= nowNs && (!isProbed || startNs + restNs(scope) <= nowNs)
    }

    /// The member whose timestamps the common clock has yet to pass; nil for none.
    func memberAhead(_ scope: borrowing Scope) -> NodeNumber? {
        isProbed && scope.now.wallMs < latest.ms + restNs(scope) / 2_000_000 ? latest.node : nil
    }

    /// Whether the clock has gone back so far that a new round would end sooner.
    func isOutdated(_ scope: borrowing Scope) -> Bool {
        latest.ms > scope.dots.stampLimit(scope.now).wallMs
    }

    /// Gives up what is in flight. The rest and the timestamps still count at the next attempt.
    mutating func suspend(untilNs: UInt64, _ scope: inout Scope) {
        (stage, retryNs) = (.waiting, untilNs)
        (poll, comparing, comparisons, deletion) = (nil, nil, [], nil)
        _ = scope.purgeWatch.endComparison(of: partition)
    }

    /// Goes on under another topology; false if that has changed who holds the partition.
    mutating func follow(_ scope: inout Scope) -> Bool {
        let present = scope.routing.replicas(of: partition)
        guard isProbed, present.view.fence <= replicas.view.epoch,
            present.nodes[..<present.holders] == replicas.nodes[..<replicas.holders]
        else { return false }
        replicas = present
        suspend(untilNs: 0, &scope)
        return true
    }

    /// Whether the proof so far is void without a node that may have restarted.
    func depends(on node: NodeNumber) -> Bool {
        poll?.waiting.contains(node) ?? false || replicas.holderPlace(of: node) != nil
    }

    // MARK: Members

    /// Begins the next attempt of a round that is due.
    mutating func start(
        _ keeper: HintKeeper, _ writes: WriteCoordinator, _ exchanges: Exchanges,
        _ scope: inout Scope
    ) throws(PurgeHold) {
        let own = scope.routing.node
        try checkVerified(exchanges, scope)
        guard scope.dots.isClockSound else { throw PurgeHold(node: own, reason: .clock) }
        // Hints may wait with any member, and those of one that is away are not known.
        for node in members(scope)
        where !scope.routing.canReach(node) || exchanges.partners[node] == nil {
            throw PurgeHold(node: node, reason: .unreachable)
        }
        guard isProbed else {
            latest = (max(scope.now.wallMs, scope.latestStampMs), own)
            return ask(.probing, &scope)
        }
        // The margin is for members that report nothing, or have forgotten by a restart.
        cutMs = latest.ms + restNs(scope) / 4_000_000
        guard scope.passWatermark(cutMs) else { throw PurgeHold(node: own, reason: .clock) }
        guard keeper.keepsNothing(of: partition, writes, scope) || scope.bug == .purgesBeforeHints
        else { throw PurgeHold(node: own, reason: .keepsHints) }
        ask(.fencing, &scope)
    }

    private func checkVerified(_ exchanges: Exchanges, _ scope: Scope) throws(PurgeHold) {
        guard exchanges.isUnverified(partition, scope) else { return }
        throw PurgeHold(node: scope.routing.node, reason: .unverified)
    }

    private func members(_ scope: Scope) -> [NodeNumber] {
        scope.routing.members.filter { node in
            node != scope.routing.node
                && (scope.bug != .purgesBeforeHints || replicas.holderPlace(of: node) != nil)
        }
    }

    private mutating func ask(_ next: Stage, _ scope: inout Scope) {
        let position = replicas.firstPosition
        let question: TreeQuestion =
            next == .askingForHints
            ? .hints(position: position)
            : .cut(position: position, cutMs: next == .fencing ? cutMs : PurgeParticipant.probe)
        stage = next
        poll = PurgePoll(members(scope), question, about: replicas, &scope)
        finishPoll(&scope)
    }

    private mutating func noteMember(
        _ answer: PeerMessage, from node: NodeNumber, _ scope: inout Scope
    ) throws(PurgeHold) {
        guard case .treeTold(_, let told) = answer else { throw PurgeHold(answer, from: node) }
        if stage == .probing, case .behind(let ms) = told {
            reporters.append(node)
            if ms > latest.ms { latest = (ms, node) }
            guard !isOutdated(scope) else { throw PurgeHold(node: node, reason: .clock) }
        } else if stage == .askingForHints, told != .differing([]) {
            throw PurgeHold(node: node, reason: .keepsHints)
        }
        poll?.noteAnswer(from: node)
        finishPoll(&scope)
    }

    private mutating func finishPoll(_ scope: inout Scope) {
        guard poll?.waiting.isEmpty ?? false else { return }
        poll = nil
        if stage == .probing {
            (stage, isProbed) = (.waiting, true)
        } else if stage == .fencing, scope.bug != .purgesBeforeHints {
            ask(.askingForHints, &scope)
        } else {
            stage = .comparing
        }
    }

    // MARK: Replicas

    /// Called every tick, unless the round is waiting.
    mutating func tick(
        _ room: inout Room, _ exchanges: inout Exchanges, _ scope: inout Scope
    ) throws(PurgeHold) {
        try checkVerified(exchanges, scope)
        try poll?.checkTimeout(scope)
        if stage == .comparing { try compare(&room, &exchanges, &scope) }
        guard stage == .proved, room.deletions > 0 else { return }
        room.deletions -= 1
        stage = .deleting
        deletion = PurgeDeletion(replicas, cutMs: cutMs, readsAll: readsAll)
    }

    private mutating func compare(
        _ room: inout Room, _ exchanges: inout Exchanges, _ scope: inout Scope
    ) throws(PurgeHold) {
        let nowNs = scope.now.monotonicNs
        let (firstNs, sinceNs) = comparing ?? (nowNs, nowNs)
        if comparing == nil { beginPass(firstNs: nowNs, &exchanges, &scope) }
        let unequal = replicas.nodes[..<replicas.holders].filter { peer in
            peer != scope.routing.node && scope.bug != .purgesByMajority
                && !exchanges.isVerified(partition, with: peer, sinceNs: sinceNs)
                && !comparisons.contains { $0.peer == peer && $0.isDone }
        }
        comparisons.removeAll { !$0.isDone && !unequal.contains($0.peer) }
        let isLate = firstNs + 2 * scope.settings.purgeRestNs + PurgePoll.timeoutNs < nowNs
        guard !unequal.isEmpty else {
            comparisons = []
            if scope.purgeWatch.endComparison(of: partition) { return stage = .proved }
            guard !isLate else { throw PurgeHold(node: scope.routing.node, reason: .differs) }
            return beginPass(firstNs: firstNs, &exchanges, &scope)
        }
        let isHot = sinceNs + min(restNs(scope) / 4, Self.equalityNsMax) <= nowNs
        for peer in unequal where !comparisons.contains(where: { $0.peer == peer }) {
            if isHot, reporters.contains(peer), !scope.routing.isHeldBack(partition, with: peer),
                scope.routing.transfer(of: partition)?.newcomer != peer,
                comparesKeys || room.comparisons > 0
            {
                if !comparesKeys { room.comparisons -= 1 }
                comparisons.append(PurgeComparison(with: peer, replicas, scope))
            } else if isLate {
                throw PurgeHold(node: peer, reason: .differs)
            }
        }
    }

    private mutating func beginPass(
        firstNs: UInt64, _ exchanges: inout Exchanges, _ scope: inout Scope
    ) {
        let nowNs = scope.now.monotonicNs
        comparing = (firstNs, nowNs)
        scope.purgeWatch.beginComparison(of: partition, cutMs: cutMs)
        exchanges.compareSoon(partition, sinceNs: nowNs, nowNs)
    }

    /// Sends and reads what may be sent and read now. Called after every event.
    mutating func goOn(
        _ participant: inout PurgeParticipant, _ objects: inout ObjectStore,
        _ wakeNs: inout UInt64, _ scope: inout Scope
    ) throws(PurgeHold) {
        for index in comparisons.indices {
            try comparisons[index].goOn(objects.trees, &wakeNs, &scope)
        }
        try deletion?.goOn(&participant, &objects, &wakeNs, &scope)
    }

    // MARK: Events

    func awaits(_ id: UInt64, from node: NodeNumber) -> Bool {
        poll?.awaits(id, from: node) ?? false || deletion?.awaits(id, from: node) ?? false
            || comparisons.contains { $0.awaits(id, from: node) }
    }

    mutating func note(
        _ answer: PeerMessage, to id: UInt64, from node: NodeNumber,
        _ participant: inout PurgeParticipant, _ objects: inout ObjectStore, _ scope: inout Scope
    ) throws(PurgeHold) {
        if poll != nil {
            try noteMember(answer, from: node, &scope)
        } else if let index = comparisons.firstIndex(where: { $0.peer == node }) {
            try comparisons[index].note(answer, to: id, objects.trees, &scope)
        } else {
            try deletion?.note(answer, to: id, from: node, &participant, &objects, &scope)
        }
    }

    func awaits(scan token: UInt64) -> Bool {
        deletion?.awaits(scan: token) ?? comparisons.contains { $0.awaits(scan: token) }
    }

    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ scope: inout Scope
    ) throws(PurgeHold) {
        if let index = comparisons.firstIndex(where: { $0.awaits(scan: token) }) {
            try comparisons[index].finishScan(outcome, &scope)
        } else {
            try deletion?.finishScan(outcome, &scope)
        }
    }
}
