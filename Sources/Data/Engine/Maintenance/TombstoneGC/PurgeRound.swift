internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// One partition's way from "these tombstones are here" to "every replica has deleted them".
///
/// The replicas are compared before the round rests. From then on none has a value that the
/// tombstones supersede, so the rest outlasts every message that carries one.
///
/// It ends with a watermark W on every replica, for which two things hold:
///
/// - Every value that a purged tombstone superseded is stamped at or before W. The round takes W
///   from the members' hybrid clocks, which may run ahead of the common clock, and waits until the
///   common clock has passed it.
/// - Every write that is stamped at or before W is known to every replica. No member issues such a
///   timestamp any more, none keeps a hint, and the replicas have been compared after that.
struct PurgeRound: Sendable {
    enum Stage: Sendable {
        /// Nothing is in flight: before the first request, during the rest, or before a retry.
        case waiting
        /// Members report the latest timestamp that they have issued or accepted.
        case probing
        /// Members move their hybrid clocks past the watermark.
        case fencing
        case checkingHints
        /// Once before the rest, and once for the watermark.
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

    static let timeoutNs: UInt64 = 10_000_000_000
    /// How long anti-entropy may try to find a replica equal before keys are compared, at most.
    private static let equalityNsMax: UInt64 = 1_000_000_000

    private(set) var replicas: ReplicaSet
    let startNs: UInt64
    /// Whether contexts may name former members, so that every record is read.
    let readsAll: Bool
    /// Whether replicas are told of its proof, for their `ActorRetirement`.
    let announces: Bool
    private(set) var stage = Stage.waiting
    private var retryNs: UInt64 = 0
    /// When the first comparison ended.
    private var restStartNs: UInt64?
    /// The latest timestamp that a member has reported, and who that was.
    private var latest: (ms: UInt64, node: NodeNumber)
    /// Members that have reported one. Releases that do not cannot take a `PurgeComparison` either.
    private var reporters: [NodeNumber] = []
    private var watermarkMs: UInt64 = 0
    /// When replicas were first compared for this watermark, and when the present pass began.
    private var comparing: (firstNs: UInt64, sinceNs: UInt64)?
    private var comparisons: [PurgeComparison] = []
    private var deletion: PurgeDeletion?

    init(_ replicas: ReplicaSet, readsAll: Bool, announces: Bool = false, _ context: ShardContext) {
        self.replicas = replicas
        self.readsAll = readsAll
        self.announces = announces
        startNs = context.now.monotonicNs
        latest = (0, context.routing.node)
    }

    var partition: PartitionID { replicas.partition }
    var hasBegunRest: Bool { restStartNs != nil }
    var isDone: Bool { deletion?.isDone ?? false }
    var comparesKeys: Bool { !comparisons.isEmpty }
    /// The last replica that did not hold a tombstone.
    private(set) var dissenter: NodeNumber?

    static func restNs(_ context: borrowing ShardContext) -> UInt64 {
        if injected(.purgesAtOnce) { return 0 }
        return context.settings.purgeRestNs
    }

    // MARK: Waiting

    /// Whether a waiting round may continue, by the current value of `purge-rest`.
    func isDue(_ context: borrowing ShardContext) -> Bool {
        let nowNs = context.now.monotonicNs
        return retryNs <= nowNs && restStartNs.map { $0 + Self.restNs(context) <= nowNs } ?? true
    }

    /// The member whose timestamps the common clock has yet to pass; nil for none.
    func memberAhead(_ context: borrowing ShardContext) -> NodeNumber? {
        hasBegunRest && context.now.wallMs < latest.ms + Self.restNs(context) / 2_000_000
            ? latest.node : nil
    }

    /// Whether the clock has gone back so far that a new round would end sooner.
    func isOutdated(_ context: borrowing ShardContext) -> Bool {
        latest.ms > context.clock.stampLimit(context.now).wallMs
    }

    /// Gives up what is in flight. The rest and the timestamps still count at the next attempt.
    mutating func suspend(untilNs: UInt64, _ changes: inout ChangeFilter) {
        (stage, retryNs) = (.waiting, untilNs)
        (comparing, comparisons, deletion, dissenter) = (nil, [], nil, nil)
        _ = changes.endComparison(of: partition)
    }

    /// Adopts the replica set of a new topology; false if the partition has other holders there.
    mutating func follow(_ present: ReplicaSet) -> Bool {
        guard hasBegunRest, present.view.fence <= replicas.view.epoch,
            present.nodes[..<present.holders] == replicas.nodes[..<replicas.holders]
        else { return false }
        replicas = present
        return true
    }

    // MARK: Members

    /// Begins the next attempt of a round that is due.
    mutating func start(
        _ pairs: ReplicaPairs, _ inFlight: some InFlightRequests, _ store: ReplicaStore,
        _ context: inout ShardContext
    ) throws(PurgeBlocker) -> [PurgeAction] {
        invariant(stage == .waiting, "a purge round was started twice")
        let own = context.routing.node
        try checkVerified(context)
        guard context.clock.isSound else { throw PurgeBlocker(node: own, reason: .clock) }
        // Any member may keep hints, and those of one that is away are not known.
        for node in members(context.routing)
        where !context.routing.canReach(node) || !pairs.supportsTrees(node) {
            throw PurgeBlocker(node: node, reason: .unreachable)
        }
        guard hasBegunRest else {
            latest = (max(context.now.wallMs, store.latestStampMs(context)), own)
            return poll(.latestTimestamp, in: .probing, context.routing)
        }
        // The margin is for members that report nothing, or have forgotten by a restart.
        watermarkMs = latest.ms + Self.restNs(context) / 4_000_000
        guard context.clock.pass(watermarkMs: watermarkMs, context.now) else {
            throw PurgeBlocker(node: own, reason: .clock)
        }
        var keepsHints = Self.mayKeepHints(of: partition, inFlight, store, context)
        if injected(.purgesBeforeHints) { keepsHints = false }
        if keepsHints { throw PurgeBlocker(node: own, reason: .keepsHints) }
        return poll(.passWatermark(ms: watermarkMs), in: .fencing, context.routing)
    }

    /// Whether this node keeps a hint of the partition, or a write that began before the round's
    /// rest can still be stored. A transaction that old may extend the TTL of a key that looks
    /// expired.
    static func mayKeepHints(
        of partition: PartitionID, _ inFlight: some InFlightRequests,
        _ store: ReplicaStore,
        _ context: ShardContext
    ) -> Bool {
        let nowNs = context.now.monotonicNs
        let startedNs = nowNs - min(context.settings.purgeRestNs, nowNs)
        let positions = context.routing.partitioning.positions(of: partition)
        return !store.hints.hasNoHints(of: partition)
            || inFlight.isWriting(in: positions, startedNs: startedNs)
            || store.acceptor.hasIntent(in: positions, startedNs: startedNs)
    }

    private func checkVerified(_ context: ShardContext) throws(PurgeBlocker) {
        if Verification.isUnverified(partition, context) {
            throw PurgeBlocker(node: context.routing.node, reason: .unverified)
        }
    }

    private func members(_ routing: Routing) -> [NodeNumber] {
        var members = routing.members.filter {
            $0 != routing.node && !routing.regions.witnesses.contains($0)
        }
        if injected(.purgesBeforeHints) { members = members.filter(isHolder) }
        return members
    }

    private mutating func poll(_ request: PurgeRequest, in next: Stage, _ routing: Routing)
        -> [PurgeAction]
    {
        stage = next
        let members = members(routing)
        return members.isEmpty
            ? finishPoll(request, rejected: [], routing) : [.poll(request, members)]
    }

    mutating func note(_ response: PurgeResponse, from node: NodeNumber, _ context: ShardContext)
        throws(PurgeBlocker)
    {
        switch response {
        case .latestTimestamp(let ms?):
            reporters.append(node)
            if ms > latest.ms { latest = (ms, node) }
            if isOutdated(context) { throw PurgeBlocker(node: node, reason: .clock) }
        case .hints(areKept: true): throw PurgeBlocker(node: node, reason: .keepsHints)
        case .rejected(let indices): if !indices.isEmpty { dissenter = node }
        case .latestTimestamp(nil), .watermarkPassed, .hints(areKept: false): break
        }
    }

    /// Every node has responded.
    ///
    /// - Parameter rejected: the indices of the tombstones that any of them has rejected.
    mutating func finishPoll(_ request: PurgeRequest, rejected: Set<UInt16>, _ routing: Routing)
        -> [PurgeAction]
    {
        if injected(.purgesBeforeHints), stage == .fencing { return skipHints() }
        switch (stage, request) {
        case (.probing, .latestTimestamp):
            stage = .comparing
            if injected(.restsBeforeComparing) { (stage, restStartNs) = (.waiting, startNs) }
        case (.fencing, .passWatermark): return poll(.hints, in: .checkingHints, routing)
        case (.checkingHints, .hints): stage = .comparing
        case (.deleting, .confirm(let tombstones)):
            let agreed = tombstones.indices.filter { !rejected.contains(UInt16($0)) }
            return deletion?.finishBatch(confirmed: agreed.map { tombstones[$0] }) ?? []
        case (.deleting, .delete): return deletion?.finishBatch(confirmed: []) ?? []
        case (_, _): fatalError("a purge request has outlived the stage \(stage)")
        }
        return []
    }

    // MARK: Replicas

    mutating func tick(
        _ room: inout Room, _ pairs: ReplicaPairs, _ changes: inout ChangeFilter,
        _ context: ShardContext
    ) throws(PurgeBlocker) -> [PurgeAction] {
        try checkVerified(context)
        let actions = stage == .comparing ? try compare(&room, pairs, &changes, context) : []
        if stage == .proved, room.deletions > 0 {
            room.deletions -= 1
            stage = .deleting
            deletion = PurgeDeletion(replicas, watermarkMs: watermarkMs, readsAll: readsAll)
            deletion?.announces = announces
        }
        return actions
    }

    private mutating func compare(
        _ room: inout Room, _ pairs: ReplicaPairs, _ changes: inout ChangeFilter,
        _ context: ShardContext
    ) throws(PurgeBlocker) -> [PurgeAction] {
        let (nowNs, own) = (context.now.monotonicNs, context.routing.node)
        let (firstNs, sinceNs) = comparing ?? (nowNs, nowNs)
        var actions = comparing == nil ? [beginPass(firstNs: nowNs, nowNs, &changes)] : []
        var unequal = replicas.nodes[..<replicas.holders].filter { peer in
            peer != own && !pairs.isEqual(partition, with: peer, sinceNs: sinceNs)
                && !comparisons.contains { $0.peer == peer && $0.isDone }
        }
        if injected(.purgesByMajority) { unequal = [] }
        // Anti-entropy has been faster than these.
        let overtaken = comparisons.filter { !$0.isDone && !unequal.contains($0.peer) }.map(\.peer)
        comparisons.removeAll { overtaken.contains($0.peer) }
        actions += overtaken.map { .cancelComparison(with: $0) }
        let isLate = firstNs + 2 * context.settings.purgeRestNs + Self.timeoutNs < nowNs
        guard !unequal.isEmpty else {
            comparisons = []
            guard hasBegunRest else {
                restStartNs = nowNs
                suspend(untilNs: nowNs, &changes)
                return actions
            }
            if changes.endComparison(of: partition) {
                stage = .proved
                return actions
            }
            // This replica has gained a write from before the watermark, which others may lack.
            if isLate { throw PurgeBlocker(node: own, reason: .differs) }
            return actions + [beginPass(firstNs: firstNs, nowNs, &changes)]
        }
        let isHot = sinceNs + min(Self.restNs(context) / 4, Self.equalityNsMax) <= nowNs
        for peer in unequal where !comparisons.contains(where: { $0.peer == peer }) {
            if isHot, reporters.contains(peer), !context.routing.isHeldBack(partition, with: peer),
                context.routing.transfer(of: partition)?.newcomer != peer,
                comparesKeys || room.comparisons > 0
            {
                if !comparesKeys { room.comparisons -= 1 }
                comparisons.append(PurgeComparison(of: partition, with: peer, context))
            } else if isLate {
                throw PurgeBlocker(node: peer, reason: .differs)
            }
        }
        return actions
    }

    private mutating func beginPass(firstNs: UInt64, _ nowNs: UInt64, _ changes: inout ChangeFilter)
        -> PurgeAction
    {
        comparing = (firstNs, nowNs)
        changes.beginComparison(of: partition, watermarkMs: watermarkMs)
        return .compareTrees
    }

    /// What may be sent and read now. Called after every event.
    mutating func proceed(_ trees: Forest, _ context: ShardContext) throws(PurgeBlocker)
        -> [PurgeAction]
    {
        var actions = deletion?.proceed(trees.whole, context) ?? []
        for index in comparisons.indices {
            actions += try comparisons[index].proceed(trees, context)
        }
        return actions
    }

    mutating func note(
        _ response: PeerResponse, to step: PurgeComparison.Step, _ trees: Forest, _ nowNs: UInt64
    ) throws(PurgeBlocker) -> [PurgeAction] {
        let index = comparison(with: response.node)
        return try comparisons[index].note(response, to: step, trees, nowNs)
    }

    private func comparison(with peer: NodeNumber) -> Int {
        guard let index = comparisons.firstIndex(where: { $0.peer == peer }) else {
            fatalError("a request has outlived its comparison")
        }
        return index
    }

    // MARK: Scans

    /// A `PurgeAction.scan` has begun.
    mutating func noteScan(_ scan: BackgroundScan, of range: KeyRange, for peer: NodeNumber?) {
        if let peer { return comparisons[comparison(with: peer)].noteScan(scan) }
        deletion?.reading = (scan, range.to)
    }

    /// The round's scan with this token; nil if it has none.
    func scan(_ token: ReadToken) -> BackgroundScan? {
        let scans = comparisons.map(\.reading?.scan) + [deletion?.reading?.scan]
        return scans.compactMap(\.self).first { $0.token == token }
    }

    mutating func finishScan(
        _ token: ReadToken, _ outcome: ScanOutcome, _ changes: ChangeFilter, _ routing: Routing
    ) throws(PurgeBlocker) -> [PurgeAction] {
        if let index = comparisons.firstIndex(where: { $0.reading?.scan.token == token }) {
            return [try comparisons[index].finishScan(outcome)]
        }
        try deletion?.finishScan(outcome, changes, routing)
        return []
    }
}

// MARK: Injected bugs

extension PurgeRound {
    private func isHolder(_ node: NodeNumber) -> Bool { replicas.holderPlace(of: node) != nil }

    private mutating func skipHints() -> [PurgeAction] {
        stage = .comparing
        return []
    }
}
