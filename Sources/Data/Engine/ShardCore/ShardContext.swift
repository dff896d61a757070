internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// What every part of a shard is handed with an event: the time, the settings, the routing and the
/// list of effects. It has no logic of any feature.
struct ShardContext: Sendable {
    /// The interval of ticks in ms, and so the resolution of timeouts.
    static let tickMs: UInt64 = 10

    var now = Now(monotonicNs: 0, wallMs: 0)
    var clock: ShardClock
    var settings: ShardSettings
    var routing: Routing
    var confirmation: TopologyConfirmation
    var counters = ShardCounters()
    var batches = Batches()
    var work: WorkMeter
    var pacer = Pacer()
    var branchBudget = BranchBudget()
    var peerClocks = ClockBounds()
    var slowPeers = SlowPeers()
    /// When each peer last became unreachable. Looked up and never iterated.
    var lostNs: [NodeNumber: UInt64] = [:]
    private var proposalSequence: UInt64 = 0
    var replySources = ReplySources()
    var precomputed = PrecomputedResults()
    var effects: [ShardEffect] = []
    var notices = NoticeCount()
    /// Counts the passes of the event loop.
    var pass: UInt64 = 0
    var space = DiskSpace()
    var disk = DiskWatch()
    var silentMembers = SilentMembers()
    var fullPeers = FullPeers()
    var feed = FeedInterest.none
    /// See `noteRead`.
    var readsBeforeExpiry = ExpiryTimers()
    var bounds = ShardBounds()
    /// Hashes whose expired fields the next tick removes.
    var hashesToSweep: [ExpiredHash] = []
    static let hashesToSweepMax = 32
    /// See `CutState`.
    var preparedWrites: [NodeNumber: Int] = [:]
    var logSkips: [NodeNumber: Int] = [:]
    private var timeouts = PeerTimeouts()

    init(_ settings: ShardSettings, _ routing: Routing) {
        self.settings = settings
        self.routing = routing
        clock = ShardClock(settings, flushStamp: routing.flushStamp)
        confirmation = TopologyConfirmation(isRequired: settings.confirmsEpoch)
        work = WorkMeter(settings.heavyWork)
    }

    /// An admin has changed the limits.
    mutating func limit(driftMsMax: UInt64, valueSizeMax: Int) {
        clock.limit(driftMsMax: driftMsMax)
        (settings.driftMsMax, settings.valueSizeMax) = (driftMsMax, valueSizeMax)
    }

    func isOfThisShard(_ partition: PartitionID) -> Bool {
        routing.partitioning.shard(of: partition, among: settings.shards) == settings.shard
    }

    /// Whether commands on the key take locks. A linearizable key's do if its mode changes while
    /// they wait.
    @inline(__always)
    func isOrdered(_ key: ObjectKey) -> Bool {
        routing.keyspaces.mode(of: key.bytes) ?? settings.mode != .available
    }

    /// What the key's commands do without a majority of its primaries.
    func atomicity(of key: ObjectKey) -> Keyspace.Atomicity {
        if routing.isFollowing { return .strict }
        guard key.database != .system, isOrdered(key) else { return .available }
        return routing.keyspaces.atomicity(of: key.bytes) ?? routing.atomicity
    }

    var usesPages: Bool { settings.pageStorage != nil }

    // MARK: Time

    /// The time left until `deadlineNs`, at least 1 ms.
    func remainingMs(until deadlineNs: UInt64) -> UInt32 {
        let leftMs = (deadlineNs - min(now.monotonicNs, deadlineNs)) / 1_000_000
        return UInt32(clamping: max(1, leftMs))
    }

    func deadlineNs(timeoutMs: UInt32) -> UInt64 {
        guard timeoutMs != PeerMessage.unlimitedPatienceMs else { return .max }
        return now.monotonicNs + UInt64(timeoutMs) * 1_000_000
    }

    /// How long a command waits for replicas that its quorum does not need. The other half of its
    /// timeout is for running without them.
    static func replicaWaitNs(timeoutMs: UInt32) -> UInt64 {
        UInt64(max(5, min(timeoutMs / 2, 1000))) * 1_000_000
    }

    /// Gives a new write at least one tick, within which healthy replicas respond.
    func atLeastATick(_ deadlineNs: UInt64) -> UInt64 {
        max(deadlineNs, now.monotonicNs + ShardContext.tickMs * 1_000_000)
    }

    /// The current time for expiry; 0 while the common time is unknown.
    var expiredMs: UInt64 { clock.isSound ? ttlClockMs : 0 }

    // MARK: Peers

    /// Whether a request with this header may be served: see `Routing.accepts`.
    mutating func accepts(_ header: PeerFrameHeader, about key: ObjectKey) -> Bool {
        guard !confirmation.isSuspended else { return false }
        if injected(.ignoresEpochFence) { return true }
        if injected(.takesOldStage), header.epoch < routing.epoch { return true }
        return routing.accepts(header, about: routing.partition(of: key))
    }

    mutating func refuse(_ id: UInt64, _ refusal: PeerMessage.Refusal, _ link: LinkID) {
        counters.refusals += 1
        effects.append(.answer(link, .refused(id: id, refusal), after: .none))
    }

    /// Responds once the batch is as durable as an acknowledged write.
    mutating func answerOnceStored(_ response: PeerMessage, _ link: LinkID, batch: UInt64) {
        let hold = Hold(batch: batch, isDurable: settings.acknowledgesDurable)
        effects.append(.answer(link, response, after: batches.left(of: hold)))
    }

    /// Refuses a request whose sender has stopped waiting.
    mutating func dropLate(_ id: UInt64, _ link: LinkID) {
        counters.lateDrops += 1
        effects.append(.answer(link, .refused(id: id, .late), after: .none))
    }

    /// Sends a request about a key that these replicas hold.
    mutating func send(
        _ message: PeerMessage, to node: NodeNumber, about replicas: ReplicaSet,
        after hold: Hold = .none, isDeferrable: Bool = false
    ) {
        effects.append(
            .send(node, message, by: replicas.view, after: hold, isDeferrable: isDeferrable))
    }

    /// How many primaries other than this node are reachable and above their disk floor.
    func countPeersWithSpace(in replicas: ReplicaSet) -> Int {
        replicas.nodes[..<replicas.primaries].count {
            routing.canReach($0) && !routing.state(of: $0).lacksSpace
        }
    }

    /// Call when `space` or `fullPeers` has changed.
    mutating func noteSpace() {
        routing.set(\.lacksSpace, for: fullPeers.low + (space.isLow ? [routing.node] : []))
    }

    /// `node` has refused a request.
    mutating func noteRefusal(_ refusal: PeerMessage.Refusal, by node: NodeNumber) {
        counters.refusals += 1
        if refusal == .leaving { routing.noteRefusal(by: node) }
    }

    mutating func noteTimeout(of node: NodeNumber) {
        if node != routing.node, timeouts.note(node, nowNs: now.monotonicNs) {
            effects.append(.peerTimedOut(node))
        }
    }

    /// Requests an fsync, unless every batch gets one anyway.
    mutating func syncSoon() {
        disk.awaitedSync = batches.last
        if !settings.acknowledgesDurable { effects.append(.requestSync) }
    }

    /// Adds to this pass's batch.
    mutating func write(_ change: WriteBatch.Change) {
        batches.noteStore()
        effects.append(.write(change))
    }

    /// Whether background work may run now. If not, lowers `wakeNs` to when it may.
    mutating func mayWorkInBackground(orWakeAt wakeNs: inout UInt64) -> Bool {
        if pacer.grant(nowNs: now.monotonicNs) > 0 { return true }
        wakeNs = min(wakeNs, pacer.nextGrantNs(nowNs: now.monotonicNs))
        return false
    }

    /// Nothing is streamed in or dropped before a majority has confirmed the topology: a corrupt
    /// disk may have brought back an older one.
    var mayStoreStreams: Bool {
        confirmation.isConfirmed && routing.unverified.topologyState == .current
    }

    /// Nil where the feature level has no step that fetches sums.
    func exchangeThresholds(mayStream: Bool) -> Exchange.Thresholds? {
        var thresholds = settings.exchangeThresholds
        if !mayStream { thresholds.streamKeys = nil }
        return routing.level >= .sixth ? thresholds : nil
    }

    /// Like `mayWorkInBackground`, for a chunk of a stream.
    func mayStream(orWakeAt wakeNs: inout UInt64) -> Bool {
        if pacer.streamDueNs <= now.monotonicNs { return true }
        wakeNs = min(wakeNs, max(pacer.streamDueNs, now.monotonicNs + 1_000_000))
        return false
    }

}

extension ShardContext {
    /// See `ProposedWrite.sequence`.
    mutating func nextProposalSequence() -> UInt64 {
        proposalSequence += 1
        return proposalSequence
    }

    /// Whether the node has been reachable since then. A driver that has restarted while its
    /// command waited would never end its branch.
    @inline(__always)
    func isPresent(_ node: NodeNumber, since ns: UInt64) -> Bool {
        node == routing.node || ns >= lostNs[node] ?? 0 && routing.canReach(node)
    }

    /// Confirms an intent, once all that is stored so far is as durable as it has to be.
    mutating func acknowledge(_ id: UInt64, _ link: LinkID, wantsDurability: Bool) {
        let isDurable = settings.acknowledgesDurable || wantsDurability
        if isDurable { syncSoon() }
        var hold = Hold(batch: batches.last, isDurable: isDurable)
        if injected(.answersBeforeSync) { hold.isDurable = false }
        effects.append(
            .answer(link, .wrote(id: id, isDurable: isDurable), after: batches.left(of: hold)))
    }
}
