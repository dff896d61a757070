internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// What the owners of a shard's state are handed with an event: the time, who can be reached, what
/// was set, and the list of what is to be done.
///
/// Each owner changes its own state and nobody else's. What it leaves to others stands in `errands`
/// until its part is over: nobody calls back into whoever has called it.
struct Scope: Sendable {
    var now = Now(monotonicNs: 0, wallMs: 0)
    var settings: ShardSettings
    var routing: Routing
    var counters = ShardCounters()
    var batches = Batches()
    var dots: DotSource
    var stampMark: StampMark
    var work: WorkMeter
    /// What background work of this shard goes by.
    var pacer = Pacer()
    /// What stores leave for purges, and the number of the last request that a purge has sent.
    var purgeWatch = PurgeWatch()
    var purgeCredit = PurgeCredit()
    var lastPurgeRequest: UInt32 = 0
    var effects: [ShardEffect] = []
    var errands: [Errand] = []
    /// The number of the last scan of objects.
    var lastScan: UInt64 = 0
    /// Counts the passes of the loop.
    var pass: UInt64 = 0
    var isSpaceLow = false
    /// False while what is held here may be older than what others have purged: see `Freshness`.
    var isFresh = true
    /// Requests under way when the last one was begun, and whether these are as many as there may
    /// be.
    var inFlightCount = 0
    var isFull = false
    /// Whose writes a flush has dropped, and are made anew. Looked up and never iterated.
    var remade: Set<Request.Origin> = []
    private var timeouts = PeerTimeouts()

    init(_ settings: ShardSettings, _ routing: Routing) {
        self.settings = settings
        self.routing = routing
        dots = DotSource(settings, flushStamp: routing.flushStamp)
        stampMark = StampMark(earlierMs: settings.stampsUsedMs)
        work = WorkMeter(settings.heavyWork)
    }

    var bug: DeliberateBug { settings.bug }

    /// In bytes of values: two of the largest, as `value-max` is by default. Where that is more,
    /// one value may still be as large.
    var siblingBytesMax: Int { max(32 << 20, settings.valueSizeMax) }

    /// An admin has set other limits.
    mutating func limit(driftMsMax: UInt64, valueSizeMax: Int) {
        dots.limit(driftMsMax: driftMsMax)
        (settings.driftMsMax, settings.valueSizeMax) = (driftMsMax, valueSizeMax)
    }

    func isOfThisShard(_ partition: PartitionID) -> Bool {
        routing.partitioning.shard(of: partition, among: settings.shards) == settings.shard
    }

    // MARK: Time

    /// What is left until `deadlineNs`, for a request to a peer; at least 1 ms.
    func patienceMs(until deadlineNs: UInt64) -> UInt32 {
        let leftMs = (deadlineNs - min(now.monotonicNs, deadlineNs)) / 1_000_000
        return UInt32(clamping: max(1, leftMs))
    }

    func deadlineNs(patienceMs: UInt32) -> UInt64 {
        guard patienceMs != PeerMessage.unlimitedPatienceMs else { return .max }
        return now.monotonicNs + UInt64(patienceMs) * 1_000_000
    }

    /// What was made now has a tick at least: replicas that are well answer within that.
    func atLeastATick(_ deadlineNs: UInt64) -> UInt64 {
        max(deadlineNs, now.monotonicNs + DataPlane.tickMs * 1_000_000)
    }

    // MARK: Clients

    mutating func respond(
        to origin: Request.Origin, _ reply: consuming Reply, after hold: Hold = .none
    ) {
        if !remade.isEmpty { reply = onceMore(reply, to: origin) }
        switch origin {
        case .client(let number): effects.append(.reply(number, reply, after: hold))
        case .peer(let link, let id):
            var bytes: [UInt8] = []
            ReplyEncoder(version: .three).encode(reply, into: &bytes)
            effects.append(.answer(link, .forwarded(id: id, reply: bytes), after: hold))
        case .transaction(let slot, let number):
            errands.append(.partAnswered(slot: slot, number: number, reply, after: hold))
        }
    }

    /// What the client of a command that was begun anew is told. Its first write has been there,
    /// and may have been read, before it was dropped: so no refusal says that it was not made.
    @inline(never)
    private mutating func onceMore(_ reply: Reply, to origin: Request.Origin) -> Reply {
        guard remade.remove(origin) != nil, case .error = reply else { return reply }
        return ClientError.abandoned
    }

    /// Tells the client how many replicas had answered.
    ///
    /// - Parameter outcome: never `notDone` for a write that a peer has forwarded. A peer of
    ///   release fe9185f passes this error on for a whole `MSET`, also after writing other keys.
    mutating func reject(
        _ origin: Request.Origin, since startedNs: UInt64, answered: Int, required: Int,
        _ noun: String = "replicas", outcome: ErrorOutcome = .unknown
    ) {
        counters.quorumFailures += 1
        let ms = (now.monotonicNs - startedNs) / 1_000_000
        let text = "\(answered) of \(required) \(noun) answered in \(ms) ms"
        respond(to: origin, .error("NOQUORUM", outcome, text))
    }

    /// The same for a command that nobody was asked about.
    mutating func reject(_ request: Request, since startedNs: UInt64, mayHaveRun: Bool = true) {
        let isRead = request.operation.kind == .read
        reject(
            request.origin, since: startedNs, answered: 0,
            required: isRead ? request.consistency.r : request.consistency.w,
            outcome: isRead || !mayHaveRun ? .notDone : .unknown)
    }

    /// So much is under way that nothing is begun.
    mutating func turnAway(_ request: Request) {
        counters.overloads += 1
        let text = "\(inFlightCount) requests are under way on this shard"
        respond(to: request.origin, .error("OVERLOADED", .notDone, text))
    }

    /// Refuses a command that was not begun: a node that handed it over has other replicas to ask.
    mutating func refuse(_ request: Request, _ reply: Reply, _ refusal: PeerMessage.Refusal) {
        guard case .peer(let link, let id) = request.origin else {
            return respond(to: request.origin, reply)
        }
        refuse(id, refusal, link)
    }

    /// Up to when values are past their deadlines, in ms since 1970.
    var expiredMs: UInt64 { dots.isClockSound ? now.wallMs : 0 }

    /// Merges a peer's object into a replica's, and says whether that changed it.
    @inline(__always)
    func merge(_ incoming: Object, into object: inout Object) -> Bool {
        if bug != .none, let hasChanged = bug.merge(incoming, into: &object) { return hasChanged }
        return object.merge(incoming, nowMs: expiredMs)
    }

    // MARK: Peers

    /// Whether a request with this header may be served: see `Routing.accepts`.
    mutating func accepts(_ header: PeerFrameHeader, about key: ObjectKey) -> Bool {
        routing.accepts(header, about: routing.partition(of: key)) || bug == .ignoresEpochFence
            || bug == .takesOldStage && header.epoch < routing.epoch
    }

    mutating func refuse(_ id: UInt64, _ refusal: PeerMessage.Refusal, _ link: LinkID) {
        counters.refusals += 1
        tell(id, refusal, link)
    }

    /// Nobody waits any more for what was asked.
    mutating func dropLate(_ id: UInt64, _ link: LinkID) {
        counters.lateDrops += 1
        tell(id, .late, link)
    }

    /// A peer that hears of a refusal may have the command carried out elsewhere: not one that had
    /// written before a flush, and was seen.
    private mutating func tell(
        _ id: UInt64, _ refusal: PeerMessage.Refusal, _ link: LinkID
    ) {
        let origin = Request.Origin.peer(link, id: id)
        if !remade.isEmpty, remade.contains(origin) {
            return respond(to: origin, ClientError.abandoned)
        }
        effects.append(.answer(link, .refused(id: id, refusal), after: .none))
    }

    /// Asks a node for something about a key that these replicas hold.
    mutating func send(
        _ message: PeerMessage, to node: NodeNumber, about replicas: ReplicaSet,
        after hold: Hold = .none
    ) {
        effects.append(.send(node, message, by: replicas.view, after: hold))
    }

    /// `node` does not do what it was asked.
    mutating func noteRefusal(_ refusal: PeerMessage.Refusal, by node: NodeNumber) {
        counters.refusals += 1
        if refusal == .leaving { routing.setReachable(node, false) }
    }

    /// `node` has not answered a request in its time.
    mutating func noteTimeout(of node: NodeNumber) {
        guard node != routing.node, timeouts.note(node, nowNs: now.monotonicNs) else { return }
        effects.append(.peerTimedOut(node))
    }

    /// Whoever asked for durability that the policy would not give soon has it soon.
    mutating func syncSoon() {
        if !settings.acknowledgesDurable { effects.append(.requestSync) }
    }
}
