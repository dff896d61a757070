internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Quorum reads: asking replicas, until enough of them hold what is to be answered.
///
/// Where the copies were equal, that is the object as it was when the replicas were asked; writes
/// that came since belong to later reads. Where they differed, it is the merged object. Replicas
/// that answered with less are sent it (read repair): where r is a quorum, the client waits until r
/// replicas hold it; below a quorum nobody waits. A repair takes no new dot and knows no size
/// limit, those are for clients' writes. It goes to primaries only: a fallback keeps what it was
/// given for somebody else. At most one repair of a key is under way.
///
/// Replicas are chosen by how fast each has been answering, and helped out by others when they are
/// late. What a read asks beyond its r replicas comes from one budget.
///
/// Where the primaries that can be reached do not suffice, fallbacks answer from the hints that
/// they keep: they count for r and never for pr.
///
/// Confined to its shard.
struct ReadCoordinator: Sendable {
    /// After how long a read asks again for a share of the budget.
    static let deniedPauseNs: UInt64 = 2_000_000

    private var table = ReadTable()
    private var hedging = HedgeBudget()
    private var deadlines = DeadlineWheel(tickMs: DataPlane.tickMs)
    /// When reads are to be looked at since those who were asked may be late: as finely as timers
    /// go.
    private var late = DeadlineWheel(tickMs: 1)

    /// Requests that reads serve or let wait.
    @inline(__always)
    var requestCount: Int { table.requestCount }
    var bytes: Int { table.bytes }

    /// Of these, those that write, or may. Looks at all of them.
    var writesCount: Int { table.writesCount }

    /// When a read may be late; .max while none is under way that anybody waits for.
    var wakeNs: UInt64 { table.isAwaited ? late.nextNs : .max }

    func holds(_ id: UInt64) -> Bool { table.flights.holds(id) }

    func flight(_ id: UInt64) -> ReadFlight? { table.flights[id] }

    var flights: [ReadFlight] { table.flights.ids.compactMap(flight) }

    /// See `Coordinator.oldestEpoch`. Those that serve nobody any more do no harm.
    var oldestEpoch: UInt64 {
        table.flights.least { $0.isDetached ? .max : $0.replicas.view.epoch }
    }

    /// Whether a request from `origin` would overtake one from the same source that the read serves
    /// or lets wait.
    mutating func isAhead(_ id: UInt64, of origin: Request.Origin) -> Bool {
        table.isAhead(id, of: origin)
    }

    mutating func open(_ node: NodeNumber) { table.paces.open(node) }

    // MARK: The beginning

    /// How many replicas a read needs.
    private func required(_ count: Int, _ bug: DeliberateBug) -> Int {
        bug == .readsBelowQuorum && count > 1 ? count - 1 : count
    }

    /// Asks as many replicas as the first of `served` needs besides the copy in `slot`, which stays
    /// pinned until the end is carried out.
    mutating func start(
        _ served: consuming [Arrival], _ waiting: consuming [Arrival], slot: Int,
        _ replicas: ReplicaSet, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> End? {
        let (nowNs, bounded) = (
            scope.now.monotonicNs, served[0].request.consistency.bounded(by: replicas.primaries)
        )
        let key = served[0].request.key
        let (order, count) = plan(
            served, r: bounded.r, isUnknown: objects.isUnknown(slot: slot), replicas, &scope)
        // A stand-in's own copy is a fallback's: it helps out where there are too few primaries.
        let primaries =
            replicas.isHeldHere
            ? bounded.pr
            : max(bounded.pr, min(bounded.r, order.count(below: replicas.primaries)))
        var quorum = ReadQuorum(
            own: replicas.own ?? 0, order: order, primaries: replicas.primaries,
            r: required(count, scope.bug),
            pr: scope.bug == .ignoresPr ? 0 : required(primaries, scope.bug))
        var asked = PlaceSet()
        var next = quorum.advance()
        while case .ask(let place) = next {
            asked.insert(place)
            next = quorum.advance()
        }
        let (firstNs, deadlineNs) = scope.times(of: served, waiting, replicas)
        let fingerprint = objects.fingerprint(slot: slot)
        let flight = ReadFlight(
            quorum: quorum, key: key, replicas: replicas, slot: slot, askedAtStart: asked,
            startedNs: nowNs, deadlineNs: deadlineNs, comparedFingerprint: fingerprint,
            served: served, waiting: waiting, lookNs: min(firstNs, nowNs + ReplicaPace.lateNsMax))
        objects.pin(slot)
        if case .reject = next {
            let reply = Self.unattainable(bounded, order, replicas)
            return End(flight: consume flight, outcome: .unattainable(reply))
        }
        let id = table.insert(consume flight)
        objects.beginRead(id, slot: slot)
        hedging.noteRead()
        var lateNs = firstNs
        let message = PeerMessage.check(
            id: id, key: PeerKey(key), fingerprint: fingerprint,
            patienceMs: scope.patienceMs(until: deadlineNs))
        let hold = orderHold(slot: slot, &objects, &scope)
        for index in 0..<order.count where asked.contains(order[index]) {
            let node = replicas.nodes[order[index]]
            lateNs = min(lateNs, nowNs + table.paces.noteAsked(node, nowNs: nowNs))
            scope.send(message, to: node, about: replicas, after: hold)
        }
        // A stand-in's hints may be all that is asked for.
        if case .merge = next { return finish(id, isHeld: true, &objects, &scope) }
        late.schedule(id, atNs: lateNs, nowNs: nowNs)
        guard let avoided = avoided(replicas, order, nowNs: nowNs) else { return nil }
        return probe(avoided, of: id, &objects, &scope)
    }

    private static func unattainable(
        _ bounded: Consistency, _ order: PlaceList, _ replicas: ReplicaSet
    ) -> Reply {
        guard 1 + order.count >= bounded.r else {
            return .error(
                "NOQUORUM", .notDone, "\(1 + order.count) of \(bounded.r) replicas can be reached")
        }
        let count = order.count(below: replicas.primaries) + (replicas.isHeldHere ? 1 : 0)
        return .error("NOQUORUM", .notDone, "\(count) of \(bounded.pr) primaries can be reached")
    }

    /// Whom a read may ask, and how many copies it needs, the coordinator's among them.
    private func plan(
        _ served: [Arrival], r: Int, isUnknown: Bool, _ replicas: ReplicaSet,
        _ scope: inout Scope
    ) -> (order: PlaceList, required: Int) {
        // Neighbours of a position start with different replicas.
        let position = served[0].request.key.position.rawValue
        let start = (replicas.own ?? 0) + 1 + Int(truncatingIfNeeded: position & 1)
        var order = table.paces.order(of: replicas, from: start, doesFade: false, &scope)
        var required = r
        if !replicas.isHeldHere {
            // One that stands in looks at somebody else's copy, too, where it knows nothing itself,
            // and at a primary's, if one can be reached, where the object may have to be covered.
            let mayCover = served.contains { $0.request.operation.kind != .read }
            let wantsOther = isUnknown || mayCover && order.count > 0
            required = max(r, wantsOther ? 2 : 1)
        }
        if 1 + order.count < required {
            for fallback in scope.routing.reachableFallbacks(of: replicas) {
                order.append(fallback)
            }
            required = max(r, min(required, 1 + order.count))
        }
        return (order, required)
    }

    /// What a question about the object in `slot` waits for: not to overtake the write that made it
    /// what it is, or the replicas would differ for nothing.
    private func orderHold(
        slot: Int, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> Hold {
        scope.batches.left(of: Hold(batch: objects.cache[slot].batch, isDurable: false))
    }

    /// The place of a replica that reads have been avoiding for long.
    @inline(__always)
    private func avoided(_ replicas: ReplicaSet, _ order: PlaceList, nowNs: UInt64) -> Int? {
        // Where fallbacks have to help there is no replica left to avoid.
        guard order.count > 1, case let last = order[order.count - 1], last < replicas.primaries
        else { return nil }
        let (node, better) = (replicas.nodes[last], replicas.nodes[order[0]])
        return table.paces.isWorthAProbe(node, besides: better, nowNs: nowNs) ? last : nil
    }

    /// Asks it beside those that the read needs, so that it is noticed when it is well again.
    private mutating func probe(
        _ last: Int, of id: UInt64, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> End? {
        guard table.flights.look(id, { $0?.quorum.isAsked(last) }) == false, hedging.spend()
        else { return nil }
        scope.counters.probes += 1
        let next = table.flights.update(id) { flight -> ReadQuorum.Effect in
            flight.probe = last
            return flight.quorum.askAlso(last)
        }
        return next.flatMap { carryOut($0, of: id, &objects, &scope) }
    }

    // MARK: Asking more

    /// Carries out what the read's quorum wants next, until it waits or is done.
    private mutating func carryOut(
        _ first: ReadQuorum.Effect, of id: UInt64, _ objects: inout ObjectStore,
        _ scope: inout Scope
    ) -> End? {
        var next = first
        while case .ask(let place) = next {
            let isAsked = ask(place, of: id, &objects, &scope)
            if !isAsked { addFallbacks(to: id, &scope) }
            let further = table.flights.update(id) { flight in
                isAsked ? flight.quorum.advance() : flight.quorum.apply(.failed(place))
            }
            next = further ?? .none
        }
        switch next {
        case .none, .ask: return nil
        case .merge: return mergeCopies(id, &objects, &scope)
        case .answer: return finish(id, isHeld: true, &objects, &scope)
        case .reject(let shortfall):
            guard let flight = table.remove(id, &objects, &scope) else { return nil }
            return End(flight: consume flight, outcome: .missed(shortfall))
        }
    }

    /// Asks one replica more than at the start; false when it cannot be reached any more.
    private mutating func ask(
        _ place: Int, of id: UInt64, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> Bool {
        guard let flight = table.flights[id] else { return false }
        let (node, nowNs) = (flight.replicas.nodes[place], scope.now.monotonicNs)
        guard node != scope.routing.node, scope.routing.canReach(node) else { return false }
        _ = table.flights.update(id) { flight in
            flight.lastAsked = (place, nowNs)
            if flight.merged != nil { flight.askedWithMerged.insert(place) }
        }
        let check = PeerMessage.check(
            id: id, key: PeerKey(flight.key),
            fingerprint: flight.merged?.fingerprint ?? flight.comparedFingerprint,
            patienceMs: scope.patienceMs(until: flight.deadlineNs))
        let hold = orderHold(slot: flight.slot, &objects, &scope)
        scope.send(check, to: node, about: flight.replicas, after: hold)
        late.schedule(id, atNs: nowNs + table.paces.noteAsked(node, nowNs: nowNs), nowNs: nowNs)
        return true
    }

    /// A replica of the read has failed: where no other primary is left to be asked, fallbacks may
    /// be.
    private mutating func addFallbacks(to id: UInt64, _ scope: inout Scope) {
        let replicas = table.flights.look(id) { flight -> ReplicaSet? in
            guard let flight, !flight.isDetached, !flight.hasFallbacks, !flight.quorum.canAskMore
            else { return nil }
            return flight.replicas
        }
        guard let replicas else { return }
        let places = scope.routing.reachableFallbacks(of: replicas)
        _ = table.flights.update(id) { flight in
            flight.hasFallbacks = true
            for place in places { flight.quorum.append(place) }
        }
    }

    /// The replicas of a read may be later than they usually are: one more is asked.
    mutating func help(
        _ id: UInt64, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> End? {
        guard let flight = table.flights[id], !flight.isDetached, flight.quorum.canAskMore else {
            return nil
        }
        let nowNs = scope.now.monotonicNs
        let dueNs = flight.lateNs(table.paces)
        guard nowNs >= dueNs else {
            late.schedule(id, atNs: dueNs, nowNs: nowNs)
            return nil
        }
        guard scope.bug != .answersLateReads else {
            return finish(id, isHeld: true, &objects, &scope)
        }
        guard hedging.spend() else {
            scope.counters.hedgesDenied += 1
            late.schedule(id, atNs: nowNs + Self.deniedPauseNs, nowNs: nowNs)
            return nil
        }
        let next = table.flights.update(id) { flight -> ReadQuorum.Effect in
            let next = flight.quorum.apply(.slow)
            if case .ask(let place) = next { flight.hedge = place }
            return next
        }
        guard let next else { return nil }
        scope.counters.hedges += 1
        return carryOut(next, of: id, &objects, &scope)
    }

    // MARK: Answers

    /// What one event has changed about a read.
    private struct Settlement {
        var next = ReadQuorum.Effect.none
        var event: ReadQuorum.Event
        var wasPending: Bool
        var wasRepairing: Bool
        var askedNs: UInt64?
        /// No replica has differed.
        var areEqual: Bool
        /// Nobody waits for the read, and no replica owes it an answer.
        var isOver = false
    }

    /// A replica that was asked, or sent the merged object, has answered or failed.
    mutating func settle(
        _ id: UInt64, _ node: NodeNumber, _ objects: inout ObjectStore, _ scope: inout Scope,
        _ event: (ReadFlight, Int) -> ReadQuorum.Event
    ) -> End? {
        let settlement = table.flights.update(id) { flight -> Settlement? in
            guard let place = flight.replicas.readPlace(of: node) else { return nil }
            let event = event(flight, place)
            var settlement = Settlement(
                event: event, wasPending: flight.quorum.isPending(place),
                wasRepairing: flight.quorum.isRepairing(place), askedNs: flight.askedNs(place),
                areEqual: flight.differing.isEmpty)
            if case .failed = event, !flight.replicas.isHeldHere { flight.failPrimary(place) }
            settlement.next = flight.quorum.apply(event)
            if place < flight.replicas.primaries, event.isAnswer { flight.hasPrimary = true }
            settlement.isOver = flight.isDetached && flight.quorum.isQuiet
            return settlement
        }
        guard let settlement = settlement ?? nil else { return nil }
        note(settlement, of: id, node, &objects, &scope)
        if settlement.isOver {
            table.forget(id, &scope)
            return nil
        }
        if case .merge = settlement.next, settlement.areEqual {
            return finish(id, isHeld: true, &objects, &scope)
        }
        return carryOut(settlement.next, of: id, &objects, &scope)
    }

    private mutating func note(
        _ settlement: Settlement, of id: UInt64, _ node: NodeNumber,
        _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        let nowNs = scope.now.monotonicNs
        if case .failed = settlement.event {
            if settlement.wasPending { table.paces.noteSettled(node, askedNs: nil, nowNs: nowNs) }
            if settlement.wasRepairing { scope.counters.repairsFailed += 1 }
            return
        }
        guard settlement.wasPending else { return }
        table.paces.noteSettled(node, askedNs: settlement.askedNs, nowNs: nowNs)
        // One more replica is behind what the client is to see.
        if case .behind(let place) = settlement.event, let merged = table.flights[id]?.merged {
            var behind = PlaceSet()
            behind.insert(place)
            send(merged, to: behind, of: id, &objects, &scope)
            scope.counters.repairs += 1
        }
    }

    /// A replica does not answer. Nobody knows why.
    mutating func fail(
        _ id: UInt64, _ node: NodeNumber, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> End? {
        addFallbacks(to: id, &scope)
        return settle(id, node, &objects, &scope) { .failed($1) }
    }

    /// A replica held another object than it was asked to compare with: the read's answer is their
    /// merge.
    mutating func merge(
        _ id: UInt64, _ node: NodeNumber, _ record: [UInt8], _ objects: inout ObjectStore,
        _ scope: inout Scope
    ) -> End? {
        guard let flight = table.flights[id] else { return nil }
        guard !flight.isDetached else {
            return settle(id, node, &objects, &scope) { .answered(by: $1) }
        }
        scope.counters.mismatches += 1
        var theirs = Object().fingerprint
        if !record.isEmpty {
            guard let object = try? Object(decoding: record) else {
                scope.counters.corruptRecords += 1
                return fail(id, node, &objects, &scope)
            }
            theirs = object.fingerprint
            let refusal = objects.merge(object, record, from: node, for: flight, &scope)
            guard refusal == nil else { return fail(id, node, &objects, &scope) }
        }
        if let place = flight.replicas.readPlace(of: node) {
            _ = table.flights.update(id) { $0.differing.append((place, theirs)) }
        }
        return settle(id, node, &objects, &scope) { $0.takes(theirs, from: $1) }
    }

    /// The reads that wait for something of `node`.
    func waiting(for node: NodeNumber) -> [UInt64] {
        table.flights.ids.filter { id in
            table.flights.look(id) { $0?.isWaiting(for: node) ?? false }
        }
    }

    // MARK: Repairing

    /// Enough replicas have answered, and some of them differed.
    private mutating func mergeCopies(
        _ id: UInt64, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> End? {
        guard let flight = table.flights[id] else { return nil }
        let first = flight.served.first { scope.needsRead($0.request, flight.replicas) }
        guard let first else { return nil }
        objects.forgetCompared(slot: flight.slot)
        // The sweeper may have been at theirs and not here yet. Not before all copies are merged:
        // a value that lives longer keeps those beside it, and who holds it has kept them.
        objects.expire(slot: flight.slot, &scope)
        let merged = ReadObject(objects.copy(slot: flight.slot))
        let behind = flight.behind(merged)
        guard !behind.isEmpty, scope.bug != .skipsReadRepair else {
            return finish(id, isHeld: true, &objects, &scope)
        }
        if case .write = objects.evaluate(first.request, slot: flight.slot, &scope) {
            return finish(id, isHeld: false, &objects, &scope)
        }
        let r = first.request.consistency.bounded(by: flight.replicas.primaries).r
        guard 2 * r > flight.replicas.primaries, scope.bug != .repairsAfterAnswer else {
            repairInBackground(id, flight.key, behind, merged, &objects, &scope)
            return finish(id, isHeld: true, &objects, &scope)
        }
        table.endRepair(of: flight.key, &scope)
        let nowNs = scope.now.monotonicNs
        let next = table.flights.update(id) { flight -> ReadQuorum.Effect in
            flight.merged = merged
            flight.settlingNs = nowNs
            return flight.quorum.settle(behind: behind)
        }
        send(merged, to: behind, of: id, &objects, &scope)
        scope.counters.repairs += UInt64(behind.count)
        late.schedule(id, atNs: nowNs + ReadFlight.lateRepairNs, nowNs: nowNs)
        return next.flatMap { carryOut($0, of: id, &objects, &scope) }
    }

    private mutating func repairInBackground(
        _ id: UInt64, _ key: ObjectKey, _ behind: PlaceSet, _ merged: ReadObject,
        _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        guard table.beginRepair(of: key, by: id) else { return }
        _ = table.flights.update(id) { $0.quorum.end(behind: behind) }
        send(merged, to: behind, of: id, &objects, &scope)
        scope.counters.backgroundRepairs += UInt64(behind.count)
    }

    private func send(
        _ merged: ReadObject, to behind: PlaceSet, of id: UInt64, _ objects: inout ObjectStore,
        _ scope: inout Scope
    ) {
        guard let flight = table.flights[id] else { return }
        let message = PeerMessage.write(
            id: id, key: PeerKey(flight.key), wantsDurability: false,
            record: merged.object.encoded())
        let hold = Hold(batch: objects.cache[flight.slot].batch, isDurable: false)
        for place in 0..<flight.replicas.primaries where behind.contains(place) {
            scope.send(
                message, to: flight.replicas.nodes[place], about: flight.replicas, after: hold)
        }
    }

    // MARK: Time

    /// Lets a request wait for the end of the read of its key that is under way.
    mutating func wait(_ arrival: Arrival, for id: UInt64, _ scope: inout Scope) {
        let deadlineNs = arrival.deadlineNs
        let isFirst = table.flights.update(id) { flight -> Bool in
            flight.waiting.append(arrival)
            return deadlineNs < flight.lookNs
        }
        table.noteWaiting(arrival.request)
        if isFirst == true { planLook(at: id, deadlineNs, &scope) }
    }

    private mutating func planLook(at id: UInt64, _ dueNs: UInt64, _ scope: inout Scope) {
        deadlines.schedule(id, atNs: dueNs, nowNs: scope.now.monotonicNs)
        let lookNs = deadlines.turnNs(atNs: dueNs)
        _ = table.flights.update(id) { flight in
            flight.lookNs = lookNs
            flight.isLookPlanned = true
        }
    }

    /// The reads whose replicas may be late, and those whose requests may have to end.
    mutating func takeDue(nowNs: UInt64) -> (late: [UInt64], due: [UInt64]) {
        (
            late.advance(toNs: nowNs).filter { table.flights.holds($0) },
            deadlines.advance(toNs: nowNs).filter { table.flights.holds($0) }
        )
    }

    /// Requests that go on by themselves, since those that they had to wait for have ended; and the
    /// end of the read, if that is all.
    struct Look {
        var goOn: [Arrival] = []
        var end: End?
    }

    /// Ends the requests of a read whose time is over, and the read when none is left that it is
    /// for; plans the next look otherwise.
    ///
    /// Each request ends by its own time-out: one that is patient holds up nobody else on its key,
    /// and one that is not ends the read only when nobody is left who needs it. A request that
    /// needs no read, and only waits so as not to overtake others of its source, goes on when they
    /// have ended.
    ///
    /// - Parameter isLate: the look is due for the sake of the replicas: it may not be planned.
    mutating func look(
        at id: UInt64, isLate: Bool, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> Look {
        let nowNs = scope.now.monotonicNs
        guard let flight = table.flights[id],
            // An earlier look was planned since this one was.
            flight.lookNs <= nowNs || isLate && !flight.isLookPlanned
        else { return Look() }
        guard !flight.isDetached else {
            guard nowNs < flight.deadlineNs else {
                return Look(end: timeOut(id, &objects, &scope))
            }
            planLook(at: id, flight.deadlineNs, &scope)
            return Look()
        }
        var split = DueRequests(nowNs: nowNs)
        for arrival in flight.served {
            let needsRead = scope.needsRead(arrival.request, flight.replicas)
            split.add(arrival, needsRead, isServed: true)
        }
        let servedDueCount = split.due.count
        for arrival in flight.waiting {
            let needsRead = scope.needsRead(arrival.request, flight.replicas)
            split.add(arrival, needsRead, isServed: false)
        }
        guard !split.due.isEmpty else {
            planLook(at: id, split.nextNs, &scope)
            return Look()
        }
        table.noteEnded(split.due)
        let (served, waiting) = (split.served, split.waiting)
        table.keep(id, served: served, waiting: waiting)
        if servedDueCount > 0 { flight.noteTimeouts(&scope) }
        var look = Look()
        for (index, due) in split.due.enumerated() {
            if scope.needsRead(due.request, flight.replicas) {
                flight.reject(due, isServed: index < servedDueCount, &scope)
            } else {
                look.goOn.append(due)
            }
        }
        if served.contains(where: { scope.needsRead($0.request, flight.replicas) }) {
            planLook(at: id, split.nextNs, &scope)
        } else {
            look.end = timeOut(id, &objects, &scope)
        }
        return look
    }

    /// Not enough replicas have answered, or acknowledged, in the time of those whom the read was
    /// for.
    private mutating func timeOut(
        _ id: UInt64, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> End? {
        guard let flight = table.flights[id] else { return nil }
        if flight.isDetached { flight.noteTimeouts(&scope) }
        for place in 0..<flight.replicas.primaries where flight.quorum.isRepairing(place) {
            scope.counters.repairsFailed += 1
        }
        guard !flight.isDetached else {
            table.forget(id, &scope)
            return nil
        }
        table.forgetPending(of: flight, &scope)
        let next = table.flights.update(id) { $0.quorum.apply(.deadlinePassed) }
        return next.flatMap { carryOut($0, of: id, &objects, &scope) }
    }

    // MARK: The end

    @inline(__always)
    private mutating func finish(
        _ id: UInt64, isHeld: Bool, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> End? {
        guard let flight = table.finish(id, &objects, &scope) else { return nil }
        return End(flight: consume flight, outcome: .finished(isHeld: isHeld))
    }

    /// Ends the reads whose replica sets are no more, and returns their requests.
    mutating func interrupt(
        where isConcerned: (ReadFlight) -> Bool, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> [Arrival] {
        table.interrupt(where: isConcerned, &objects, &scope)
    }
}
