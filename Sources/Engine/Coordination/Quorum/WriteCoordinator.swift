internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// The way of writes made here to the other replicas, until all of these have settled.
///
/// A primary that cannot be reached is replaced by the next fallback, which keeps a hint for it;
/// where there is none left, or once the client has its answer, this node keeps the hint itself.
///
/// **Covering what an overwrite did not know.** A write acknowledged at w > n/2 is there at one
/// replica at least of any later one's quorum. So when an overwrite has its w answers, its
/// coordinator has heard of everything that was acknowledged before it began. Where that is
/// something which the overwrite has not covered, it is merged, the overwrite's value is lifted
/// above other values, what else there is goes by one more event, and the client is answered when w
/// replicas have that (`coverings`). In a healthy cluster coordinators know what is there, and none
/// of this happens; with two writers at once it may. While it depends on a replica that has not
/// answered whether something was acknowledged before, that one is waited for, for a moment; after
/// that the overwrite counts as the later one.
///
/// Confined to its shard.
struct WriteCoordinator: Sendable {

    /// How long an overwrite waits to hear whether what it has to remove was acknowledged: what a
    /// replica takes that is well, many times over, and no more than clients hardly notice.
    static let evidenceNs: UInt64 = 50_000_000

    /// An overwrite that nobody has to wait for any more.
    struct Release: Sendable {
        let write: UInt64
        let handle: CacheHandle
    }

    private(set) var flights = FlightTable<WriteFlight>(.write)
    private var contests = Contests()
    /// Own stores whose batches are not yet as durable as their acknowledgement needs.
    private var ownStores = OwnStores()
    private var deadlines = DeadlineWheel(tickMs: ShardContext.tickMs)
    /// Writes that their clients know of, and that some replica has not answered yet.
    private(set) var lingeringCount = 0
    private var recordBytes = 0
    /// Reads that are answered with a write.
    private var followerCount = 0
    /// What overwrites leave behind for the `Coordinator`, who knows the objects.
    private(set) var released: [Release] = []
    private(set) var coverings: [Covering] = []

    /// Commands that wait for replicas, or for others that do.
    @inline(__always)
    var waitingCount: Int {
        flights.count - lingeringCount + contests.count + followerCount
    }
    /// Those that write, or may.
    var writesCount: Int { flights.count + contests.writesCount }
    /// Of the records of all writes under way, and the values of commands that wait for them.
    var bytes: Int { recordBytes + contests.bytes }

    mutating func takeReleased() -> Release? { released.popLast() }

    mutating func takeCovering() -> Covering? { coverings.popLast() }

    // MARK: The beginning

    /// Sends a write that was made to the other replicas, and answers its client when enough have
    /// it. Returns its number, and whether others have to wait for what becomes of it; nil where
    /// this is the only replica.
    ///
    /// A write that had to wait, be it for a read, has what is left of its time.
    ///
    /// - Parameter entry: of the key's object.
    /// - Parameter isOverwrite: it has to cover what its coordinator did not know.
    mutating func replicate(
        _ record: [UInt8], _ reply: Reply, _ arrival: Arrival, _ replicas: ReplicaSet,
        _ unreached: PlaceSet, handle: CacheHandle, isOverwrite: Bool,
        _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) -> (id: UInt64, isAwaited: Bool)? {
        let bounded = arrival.request.consistency.bounded(by: replicas.primaries)
        let isPrimary = replicas.isHeldHere
        guard replicas.holders > 1 || !isPrimary else {
            let isDurable = context.settings.acknowledgesDurable || bounded.dw > 0
            if isDurable { context.syncSoon() }
            let isEarly = injected(.countsOwnEarly)
            let hold = Hold(batch: context.batches.open, isDurable: isDurable)
            shared.respond(
                to: arrival.request.origin, reply, after: isEarly ? .none : hold, &context)
            return nil
        }
        var succession = replicas.succession {
            requirement(arrival.request.consistency.bounded(by: $0))
        }
        if injected(.countsOverUnion) { succession = nil }
        if injected(.writesToFormerOnly), let absent = succession?.absent {
            succession?.absentFromOther = absent
        }
        var flight = WriteFlight(
            quorum: WriteQuorum(
                primaries: replicas.holders, requirement: requirement(bounded), succession),
            replicas: replicas, origin: arrival.request.origin, reply: reply,
            key: arrival.request.key,
            record: record, startedNs: arrival.atNs,
            deadlineNs: context.atLeastATick(arrival.deadlineNs),
            wantsUncovered: isOverwrite && isPrimary, order: context.counters.writes,
            command: WriteFlight.Command(arrival.request, beside: bytes))
        let isAwaited = isOverwrite && isPrimary && 2 * bounded.w > replicas.primaries
        if isAwaited { flight.handle = handle }
        return (launch(consume flight, unreached, &shared, &context), isAwaited)
    }

    /// Sends out what an overwrite has removed, for the same client.
    mutating func replicate(
        _ record: [UInt8], covering flight: WriteFlight, _ unreached: PlaceSet,
        _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        var quorum = flight.quorum
        quorum.restart()
        var again = WriteFlight(
            quorum: quorum, replicas: flight.replicas, origin: flight.origin, reply: flight.reply,
            key: flight.key, record: record, startedNs: flight.startedNs,
            deadlineNs: context.atLeastATick(flight.deadlineNs), wantsUncovered: false,
            order: flight.order, command: flight.command)
        again.followers = flight.followers
        followerCount += flight.followers.count
        _ = launch(again, unreached, &shared, &context)
    }

    /// What a primary has made leaves when it is written. A stand-in's need not wait: it goes on
    /// from no dot that it remembers less well than those who were told of it.
    private mutating func launch(
        _ flight: consuming WriteFlight, _ unreached: PlaceSet, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) -> UInt64 {
        let (replicas, record) = (flight.replicas, flight.record)
        let isPrimary = replicas.isHeldHere
        let wantsDurability = flight.quorum.wantsDurability
        let isDurable = context.settings.acknowledgesDurable || wantsDurability
        if isDurable { context.syncSoon() }
        let (key, deadlineNs) = (flight.key, flight.deadlineNs)
        let wantsUncovered = flight.wantsUncovered
        let id = flights.insert(consume flight)
        let patienceMs = context.remainingMs(until: deadlineNs)
        let message = PeerMessage.write(
            id: id, key: PeerKey(key), wantsDurability: wantsDurability, record: record,
            patienceMs: patienceMs, wantsUncovered: wantsUncovered)
        recordBytes += record.count
        deadlines.schedule(id, atNs: deadlineNs, nowNs: context.now.monotonicNs)
        if isPrimary { ownStores.append(id, batch: context.batches.open, isDurable: isDurable) }
        let hold = isPrimary ? Hold(batch: context.batches.open, isDurable: false) : .none
        for place in 0..<replicas.primaries
        where place != replicas.own && !unreached.contains(place) {
            context.send(message, to: replicas.nodes[place], about: replicas, after: hold)
        }
        // What a companion has beside it the primaries have, or it has not been filled.
        for place in replicas.primaries..<replicas.holders where !unreached.contains(place) {
            let message = PeerMessage.write(
                id: id, key: PeerKey(key), wantsDurability: wantsDurability, record: record,
                patienceMs: patienceMs, wantsUncovered: false)
            context.send(message, to: replicas.nodes[place], about: replicas, after: hold)
        }
        if injected(.countsOwnEarly), isPrimary {
            settle(id, context.routing.node, isDurable: isDurable, &shared, &context)
        }
        guard !unreached.isEmpty else { return id }
        for place in 0..<replicas.holders where unreached.contains(place) {
            replace(place, of: id, &shared, &context)
        }
        return id
    }

    // MARK: Answers

    /// A replica has the write.
    ///
    /// - Parameter hasReported: it has told what it holds beside it.
    mutating func settle(
        _ id: UInt64, _ node: NodeNumber, isDurable: Bool, hasReported: Bool = false,
        _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        let own = context.routing.node
        settle(id, &shared, &context) { flight in
            guard let place = flight.place(of: node) else { return .none }
            if flight.wantsUncovered, !hasReported, node != own,
                place < flight.replicas.primaries, flight.quorum.isPending(place)
            {
                flight.plainAnswers += 1
            }
            return flight.quorum.apply(.stored(by: place, isDurable: isDurable))
        }
    }

    /// A replica has the overwrite, beside other things.
    mutating func noteBeside(
        _ id: UInt64, _ node: NodeNumber, isDurable: Bool, wasKnown: Bool, _ record: [UInt8],
        _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        guard let object = try? Object(decoding: record) else {
            context.counters.corruptRecords += 1
            return fail(id, node, &shared, &context)
        }
        _ = flights.update(id) { flight in
            guard let place = flight.place(of: node), flight.quorum.isPending(place) else { return }
            let report = WriteFlight.Report(object: object, record: record, wasKnown: wasKnown)
            flight.reports.append(report)
        }
        settle(id, node, isDurable: isDurable, hasReported: true, &shared, &context)
    }

    /// A replica does not take the write, or nobody knows whether it has.
    ///
    /// - Parameter isNoReplica: it says that it does not keep the key.
    mutating func fail(
        _ id: UInt64, _ node: NodeNumber, isNoReplica: Bool = false,
        _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        guard let place = flights.look(id, { $0?.place(of: node) }) else { return }
        if isNoReplica, let replicas = flights.look(id, { $0?.replicas }),
            replicas.primaries..<replicas.holders ~= place
        {
            // It has heard that nobody reads there any more; or it has yet to hear that it is to
            // get the key, and is compared with all others after that.
            return settle(id, &shared, &context) {
                $0.quorum.apply(.stored(by: place, isDurable: true))
            }
        }
        replace(place, of: id, &shared, &context)
    }

    /// Own stores whose batch is now safe count for their writes.
    mutating func settleOwnStores(
        _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        while let safe = ownStores.popSafe(
            written: context.batches.written, durable: context.batches.durable)
        {
            settle(safe.id, context.routing.node, isDurable: safe.isDurable, &shared, &context)
        }
    }

    /// The writes that `node` has not answered yet.
    func waiting(for node: NodeNumber) -> [UInt64] {
        flights.ids.filter { id in
            flights.look(id) { flight in
                guard let flight, let place = flight.place(of: node) else { return false }
                return flight.quorum.isPending(place)
            }
        }
    }

    /// Tells the write's quorum something, answers the client when that decides, and forgets the
    /// write when nobody is left to wait for.
    private mutating func settle(
        _ id: UInt64, _ shared: inout CoordinationContext, _ context: inout ShardContext,
        _ apply: (inout WriteFlight) -> WriteQuorum.Effect
    ) {
        let result = flights.update(id) { flight in
            let outcome = apply(&flight)
            if outcome == .acknowledge, !flight.reports.isEmpty { flight.isHeld = true }
            // Most answers decide nothing.
            let standing = outcome == .none || flight.isHeld ? nil : flight.standing
            if standing != nil { flight.followers = [] }
            return (standing, outcome, flight.isHeld, flight.quorum.isSettled)
        }
        guard let (standing, outcome, isHeld, isSettled) = result else { return }
        guard !isHeld else { return settleReports(id, isLast: isSettled, &shared, &context) }
        if let standing {
            answer(standing, outcome, &shared, &context)
            finish(id, standing, &shared, &context)
        } else if isSettled, remove(id) != nil {
            lingeringCount -= 1
        }
    }

    private mutating func answer(
        _ write: WriteFlight.Standing, _ outcome: WriteQuorum.Effect,
        _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        switch outcome {
        case .none: break
        case .acknowledge: acknowledge(write, &shared, &context)
        case .reject where injected(.acknowledgesAtDeadline): acknowledge(write, &shared, &context)
        case .reject(let shortfall):
            shared.reject(
                write.origin, since: write.startedNs, answered: shortfall.stored,
                required: shortfall.required, shortfall.noun, &context)
            followerCount -= write.followers.count
            for follower in write.followers {
                shared.reject(
                    follower.arrival.request.origin, since: follower.arrival.atNs,
                    answered: shortfall.stored, required: shortfall.required, shortfall.noun,
                    outcome: follower.arrival.request.operation.kind == .read ? .notDone : .unknown,
                    &context)
            }
        }
    }

    private mutating func acknowledge(
        _ write: WriteFlight.Standing, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        shared.respond(to: write.origin, write.reply, &context)
        if !write.followers.isEmpty { answer(write.followers, &shared, &context) }
    }

    /// The client has its answer, or will have it from another write. This one stays while replicas
    /// have to settle.
    private mutating func finish(
        _ id: UInt64, _ standing: WriteFlight.Standing, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        if let handle = standing.handle {
            released.append(Release(write: id, handle: handle))
        }
        guard !standing.isSettled else {
            _ = remove(id)
            return
        }
        lingeringCount += 1
        // A replica that stands still must not fill the memory with large values until it times
        // out.
        let isTooMuch =
            lingeringCount > context.settings.lingeringMax
            || bytes > context.settings.writeBytesMax / 2
        guard isTooMuch, let flight = remove(id) else { return }
        lingeringCount -= 1
        keepHints(of: flight, &shared, &context)
    }

    @inline(__always)
    private mutating func remove(_ id: UInt64) -> WriteFlight? {
        guard let flight = flights.remove(id) else { return nil }
        recordBytes -= flight.record.count
        return flight
    }

    // MARK: What others hold beside it

    /// Enough replicas have the overwrite: answers it, once nothing of what they reported is left.
    ///
    /// - Parameter isLast: nobody is waited for any more.
    private mutating func settleReports(
        _ id: UInt64, isLast: Bool, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        guard let flight = flights[id] else { return }
        let findings = flight.findings(by: context.routing.node)
        let mayWait = !isLast && !flight.quorum.isSettled && !injected(.coversAtOnce)
        if findings.isOpen, mayWait {
            guard flight.evidenceNs == 0 else { return }
            let atNs = context.now.monotonicNs + Self.evidenceNs
            _ = flights.update(id) { $0.evidenceNs = atNs }
            return deadlines.schedule(id, atNs: atNs, nowNs: context.now.monotonicNs)
        }
        _ = flights.update(id) { flight in
            flight.isHeld = false
            flight.followers = []
        }
        if findings.rest.isEmpty {
            acknowledge(flight.standing, &shared, &context)
        } else {
            followerCount -= flight.followers.count
            coverings.append(
                Covering(flight: flight, rest: findings.rest, leavesValue: findings.leavesValue))
        }
        finish(id, flight.standing, &shared, &context)
    }

    // MARK: Reads that are answered with a write

    /// Lets a read be answered with the write `id`, by `reply`; false where it has to ask replicas.
    ///
    /// In a pipeline of `SET` and `GET` in turn, each read would be a round to the replicas, and a
    /// wait for their disks. But what it shows is what the write before it has left, and where a
    /// read needs as many replicas as a write, they hold that once the write is acknowledged.
    mutating func follow(
        _ id: UInt64, _ arrival: Arrival, _ reply: Reply, _ context: inout ShardContext
    ) -> Bool {
        let latestNs = context.atLeastATick(arrival.deadlineNs)
        let isFollowing = flights.update(id) { flight in
            let bounded = arrival.request.consistency.bounded(by: flight.replicas.primaries)
            guard !flight.quorum.isDecided, flight.deadlineNs <= latestNs,
                flight.quorum.isLikeRead(r: bounded.r, pr: bounded.pr)
            else { return false }
            flight.followers.append(WriteFlight.Follower(arrival: arrival, reply: reply))
            return true
        }
        guard isFollowing ?? false else { return false }
        followerCount += 1
        return true
    }

    /// Answers the reads that have waited for a write, each by what it was to show.
    @inline(never)
    private mutating func answer(
        _ followers: [WriteFlight.Follower], _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        followerCount -= followers.count
        for follower in followers {
            shared.respond(to: follower.arrival.request.origin, follower.reply, &context)
        }
    }

    // MARK: Commands that wait for an overwrite

    /// Apart, so that those that need not wait are not copied for it.
    @inline(never)
    mutating func wait(
        _ arrival: Arrival, for id: UInt64, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        guard !shared.isFull else { return shared.turnAway(arrival.request, &context) }
        append(arrival, for: id, &context)
    }

    private mutating func append(_ arrival: Arrival, for id: UInt64, _ context: inout ShardContext)
    {
        guard contests.append(arrival, for: id) else { return }
        deadlines.schedule(id, atNs: arrival.deadlineNs, nowNs: context.now.monotonicNs)
    }

    mutating func takeWaiting(for id: UInt64) -> [Arrival] { contests.take(for: id) }

    /// The same for all overwrites of these keys.
    mutating func takeContesting(where isDue: (Position) -> Bool) -> [Arrival] {
        guard contests.count > 0 else { return [] }
        return flights.ids.flatMap { id in
            let isConcerned = flights.look(id) { $0.map { isDue($0.key.position) } ?? false }
            return isConcerned ? contests.take(for: id) : []
        }
    }

    /// Gives up those whose time is over before the overwrite's.
    private mutating func expireContest(
        of id: UInt64, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        guard contests.isDue(id, nowNs: context.now.monotonicNs) else { return }
        for arrival in contests.take(for: id) {
            if arrival.deadlineNs > context.now.monotonicNs {
                append(arrival, for: id, &context)
            } else {
                shared.reject(arrival.request, since: arrival.atNs, &context)
            }
        }
    }

    // MARK: Those who do not take it

    /// Lets the next fallback stand in for the replica at `place`, or this node itself when the
    /// client has its answer or nobody is left.
    private mutating func replace(
        _ place: Int, of id: UInt64, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        guard let flight = flights[id], flight.quorum.isPending(place) else { return }
        let target = flight.target(at: place)
        if !flight.quorum.isDecided, let fallback = nextFallback(for: flight, &context) {
            context.counters.sloppyWrites += 1
            let standIn = flight.replicas.holders + flight.standIns.count
            let isForAll = injected(.countsStandInsForAll)
            _ = flights.update(id) { flight in
                flight.standIns.append(WriteFlight.StandIn(node: fallback, target: target))
                let replaced = flight.replicas.holderPlace(of: target) ?? place
                flight.quorum.add(fallback: standIn, for: isForAll ? standIn : replaced)
            }
            let wantsDurability = flight.quorum.wantsDurability
            if fallback == context.routing.node {
                shared.notices.post(
                    .keepHint(
                        flight.key, record: flight.record, target: target,
                        write: (id, wantsDurability)), &context)
            } else {
                let message = PeerMessage.hint(
                    id: id, target: target, key: PeerKey(flight.key),
                    wantsDurability: wantsDurability, record: flight.record)
                context.send(
                    message, to: fallback, about: flight.replicas,
                    after: context.batches.holdForStores)
            }
        } else if !injected(.keepsNothingAfterAnswer) {
            keepHint(of: flight, for: target, &shared, &context)
        }
        settle(id, &shared, &context) { $0.quorum.apply(.failed(place)) }
    }

    /// The coordinator first, where it is a fallback: so it always keeps what it has made.
    private func nextFallback(
        for flight: WriteFlight, _ context: inout ShardContext
    ) -> NodeNumber? {
        guard flight.replicas.holders + flight.standIns.count < PlaceSet.placesMax else {
            return nil
        }
        let free = flight.replicas.fallbacks.filter { node in
            !flight.standIns.contains { $0.node == node }
        }
        let own = context.routing.node
        return free.contains(own) ? own : free.first { context.routing.canReach($0) }
    }

    private func keepHint(
        of flight: WriteFlight, for target: NodeNumber, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        shared.notices.post(
            .keepHint(flight.key, record: flight.record, target: target, write: nil), &context)
    }

    /// Keeps a hint for each primary that this write may not have reached, here.
    ///
    /// - Parameter isLate: they have let its time pass.
    func keepHints(
        of flight: WriteFlight, isLate: Bool = false, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        for place in 0..<PlaceSet.placesMax where flight.quorum.isPending(place) {
            let node = flight.node(at: place)
            guard node != context.routing.node else { continue }
            if isLate { context.noteTimeout(of: node) }
            keepHint(of: flight, for: flight.target(at: place), &shared, &context)
        }
    }

    // MARK: Time

    /// The writes whose time may have come.
    mutating func takeDue(nowNs: UInt64) -> [UInt64] {
        // One that has ended may still have others wait for it.
        deadlines.advance(toNs: nowNs).filter { isUnderWay($0) }
    }

    func isUnderWay(_ id: UInt64) -> Bool { flights.holds(id) || contests.count > 0 }

    mutating func wake(
        _ id: UInt64, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        if contests.count > 0 { expireContest(of: id, &shared, &context) }
        let nowNs = context.now.monotonicNs
        let times = flights.look(id) { flight in
            flight.map { (deadlineNs: $0.deadlineNs, evidenceNs: $0.isHeld ? $0.evidenceNs : 0) }
        }
        guard let times else { return }
        guard nowNs >= times.deadlineNs else {
            guard times.evidenceNs > 0 else {
                return deadlines.schedule(id, atNs: times.deadlineNs, nowNs: nowNs)
            }
            guard nowNs >= times.evidenceNs else { return }
            return settleReports(id, isLast: true, &shared, &context)
        }
        if !injected(.keepsNothingAtDeadline), let flight = flights[id] {
            keepHints(of: flight, isLate: true, &shared, &context)
        }
        settle(id, &shared, &context) { $0.quorum.apply(.deadlinePassed) }
    }

    // MARK: Another placement

    /// Ends the writes whose replica sets are no more, and returns the commands that have done
    /// nothing, or whose writes a flush drops everywhere. What others may have missed stays to be
    /// told (`Endings`).
    mutating func interrupt(
        _ change: Routing.Change, _ endings: inout Endings, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> [Arrival] {
        var waiting: [Arrival] = []
        var written: [WriteFlight] = []
        for id in flights.ids {
            let isConcerned = flights.look(id) { flight in
                flight.map { change.concerns($0.replicas) } ?? false
            }
            guard isConcerned, let flight = remove(id) else { continue }
            waiting += contests.take(for: id)
            if !change.isFlush { endings.append(.unsettled(flight)) }
            guard !flight.isAnswered else {
                lingeringCount -= 1
                continue
            }
            followerCount -= flight.followers.count
            if let handle = flight.handle {
                released.append(Release(write: id, handle: handle))
            }
            written.append(flight)
        }
        written.sort { $0.order < $1.order }
        let isLast = change.isFlush ? written.areLast(by: context.routing.node, in: &store) : []
        return written.indices.flatMap { index in
            undo(written[index], isDropped: change.isFlush && isLast[index], &shared, &context)
        } + waiting
    }

    /// Returns the command that has made a write which is dropped everywhere, and the reads behind
    /// it; answers its client if it is not, or the command is not known any more.
    func undo(
        _ flight: WriteFlight, isDropped: Bool, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) -> [Arrival] {
        let reads = flight.followers.map(\.arrival)
        if isDropped, let arrival = flight.arrival {
            shared.remade.insert(flight.origin)
            return [arrival] + reads
        }
        shared.respond(to: flight.origin, ClientError.abandoned, &context)
        return reads
    }
}
