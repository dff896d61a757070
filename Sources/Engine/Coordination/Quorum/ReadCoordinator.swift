internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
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
    private var deadlines = DeadlineWheel(tickMs: ShardContext.tickMs)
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

    /// An overwrite has superseded something since the read began.
    mutating func overrule(_ id: UInt64) { _ = table.flights.update(id) { $0.isOverruled = true } }

    // MARK: The beginning

    /// How many replicas a read needs.
    private func required(_ count: Int) -> Int {
        injected(.readsBelowQuorum) && count > 1 ? count - 1 : count
    }

    /// Asks as many replicas as the first of `served` needs besides the copy in `handle`, which stays
    /// pinned until the end is carried out.
    mutating func start(
        _ served: consuming [Arrival], _ waiting: consuming [Arrival], handle: CacheHandle,
        _ replicas: ReplicaSet, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> End? {
        let (nowNs, bounded) = (
            context.now.monotonicNs, served[0].request.consistency.bounded(by: replicas.primaries)
        )
        let key = served[0].request.key
        let (isUnknown, fingerprint) = store.withObject(handle) { ($0.isUnknown, $0.fingerprint) }
        let (order, count) = plan(served, r: bounded.r, isUnknown: isUnknown, replicas, &context)
        // A stand-in's own copy is a fallback's: it helps out where there are too few primaries.
        let primaries =
            replicas.isHeldHere
            ? bounded.pr
            : max(bounded.pr, min(bounded.r, order.count(below: replicas.primaries)))
        var quorum = ReadQuorum(
            own: replicas.own ?? 0, order: order, primaries: replicas.primaries,
            r: required(count),
            pr: injected(.ignoresPr) ? 0 : required(primaries))
        var asked = PlaceSet()
        var next = quorum.advance()
        while case .ask(let place) = next {
            asked.insert(place)
            next = quorum.advance()
        }
        let (firstNs, deadlineNs) = ReadFlight.times(of: served, waiting, replicas)

        let flight = ReadFlight(
            quorum: quorum, key: key, replicas: replicas, handle: handle, askedAtStart: asked,
            startedNs: nowNs, deadlineNs: deadlineNs, comparedFingerprint: fingerprint,
            served: served, waiting: waiting, lookNs: min(firstNs, nowNs + ReplicaPace.lateNsMax))
        store.pin(handle)
        if case .reject = next {
            let reply = Self.unattainable(bounded, order, replicas)
            return End(flight: consume flight, outcome: .unattainable(reply))
        }
        let id = table.insert(consume flight)
        shared.keys.beginRead(id, handle, &store)
        hedging.noteRead()
        var lateNs = firstNs
        let message = PeerMessage.check(
            id: id, key: PeerKey(key), fingerprint: fingerprint,
            patienceMs: context.remainingMs(until: deadlineNs))
        let hold = orderHold(handle: handle, &store, &context)
        for index in 0..<order.count where asked.contains(order[index]) {
            let node = replicas.nodes[order[index]]
            lateNs = min(lateNs, nowNs + table.paces.noteAsked(node, nowNs: nowNs))
            context.send(message, to: node, about: replicas, after: hold)
        }
        // A stand-in's hints may be all that is asked for.
        if case .merge = next { return finish(id, isHeld: true, &shared, &store, &context) }
        late.schedule(id, atNs: lateNs, nowNs: nowNs)
        guard let avoided = avoided(replicas, order, nowNs: nowNs) else { return nil }
        return probe(avoided, of: id, &shared, &store, &context)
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
        _ context: inout ShardContext
    ) -> (order: PlaceList, required: Int) {
        // Neighbours of a position start with different replicas.
        let position = served[0].request.key.position.rawValue
        let start = (replicas.own ?? 0) + 1 + Int(truncatingIfNeeded: position & 1)
        var order = table.paces.order(of: replicas, from: start, doesFade: false, &context)
        var required = r
        if !replicas.isHeldHere {
            // One that stands in looks at somebody else's copy, too, where it knows nothing itself,
            // and at a primary's, if one can be reached, where the object may have to be covered.
            let mayCover = served.contains { $0.request.operation.kind != .read }
            let wantsOther = isUnknown || mayCover && order.count > 0
            required = max(r, wantsOther ? 2 : 1)
        }
        if 1 + order.count < required {
            for fallback in context.routing.reachableFallbacks(of: replicas) {
                order.append(fallback)
            }
            required = max(r, min(required, 1 + order.count))
        }
        return (order, required)
    }

    /// What a question about the object in `handle` waits for: not to overtake the write that made it
    /// what it is, or the replicas would differ for nothing.
    private func orderHold(
        handle: CacheHandle, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Hold {
        context.batches.left(of: Hold(batch: store.batch(of: handle), isDurable: false))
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
        _ last: Int, of id: UInt64, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> End? {
        guard table.flights.look(id, { $0?.quorum.isAsked(last) }) == false, hedging.spend()
        else { return nil }
        context.counters.probes += 1
        let next = table.flights.update(id) { flight -> ReadQuorum.Effect in
            flight.probe = last
            return flight.quorum.askAlso(last)
        }
        return next.flatMap { carryOut($0, of: id, &shared, &store, &context) }
    }

    // MARK: Asking more

    /// Carries out what the read's quorum wants next, until it waits or is done.
    private mutating func carryOut(
        _ first: ReadQuorum.Effect, of id: UInt64, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> End? {
        var next = first
        while case .ask(let place) = next {
            let isAsked = ask(place, of: id, &store, &context)
            if !isAsked { addFallbacks(to: id, &context) }
            let further = table.flights.update(id) { flight in
                isAsked ? flight.quorum.advance() : flight.quorum.apply(.failed(place))
            }
            next = further ?? .none
        }
        switch next {
        case .none, .ask: return nil
        case .merge: return mergeCopies(id, &shared, &store, &context)
        case .answer: return finish(id, isHeld: true, &shared, &store, &context)
        case .reject(let shortfall):
            guard let flight = table.remove(id, &shared, &store, &context) else { return nil }
            return End(flight: consume flight, outcome: .missed(shortfall))
        }
    }

    /// Asks one replica more than at the start; false when it cannot be reached any more.
    private mutating func ask(
        _ place: Int, of id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard let flight = table.flights[id] else { return false }
        let (node, nowNs) = (flight.replicas.nodes[place], context.now.monotonicNs)
        guard node != context.routing.node, context.routing.canReach(node) else { return false }
        _ = table.flights.update(id) { flight in
            flight.lastAsked = (place, nowNs)
            if flight.merged != nil { flight.askedWithMerged.insert(place) }
        }
        let check = PeerMessage.check(
            id: id, key: PeerKey(flight.key),
            fingerprint: flight.merged?.fingerprint ?? flight.comparedFingerprint,
            patienceMs: context.remainingMs(until: flight.deadlineNs))
        let hold = orderHold(handle: flight.handle, &store, &context)
        context.send(check, to: node, about: flight.replicas, after: hold)
        late.schedule(id, atNs: nowNs + table.paces.noteAsked(node, nowNs: nowNs), nowNs: nowNs)
        return true
    }

    /// A replica of the read has failed: where no other primary is left to be asked, fallbacks may
    /// be.
    private mutating func addFallbacks(to id: UInt64, _ context: inout ShardContext) {
        let replicas = table.flights.look(id) { flight -> ReplicaSet? in
            guard let flight, !flight.isDetached, !flight.hasFallbacks, !flight.quorum.canAskMore
            else { return nil }
            return flight.replicas
        }
        guard let replicas else { return }
        let places = context.routing.reachableFallbacks(of: replicas)
        _ = table.flights.update(id) { flight in
            flight.hasFallbacks = true
            for place in places { flight.quorum.append(place) }
        }
    }

    /// The replicas of a read may be later than they usually are: one more is asked.
    mutating func help(
        _ id: UInt64, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> End? {
        guard let flight = table.flights[id], !flight.isDetached, flight.quorum.canAskMore else {
            return nil
        }
        let nowNs = context.now.monotonicNs
        let dueNs = flight.lateNs(table.paces)
        guard nowNs >= dueNs else {
            late.schedule(id, atNs: dueNs, nowNs: nowNs)
            return nil
        }
        guard !injected(.answersLateReads) else {
            return finish(id, isHeld: true, &shared, &store, &context)
        }
        guard hedging.spend() else {
            context.counters.hedgesDenied += 1
            late.schedule(id, atNs: nowNs + Self.deniedPauseNs, nowNs: nowNs)
            return nil
        }
        let next = table.flights.update(id) { flight -> ReadQuorum.Effect in
            let next = flight.quorum.apply(.slow)
            if case .ask(let place) = next { flight.hedge = place }
            return next
        }
        guard let next else { return nil }
        context.counters.hedges += 1
        return carryOut(next, of: id, &shared, &store, &context)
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
        _ id: UInt64, _ node: NodeNumber, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext,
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
        note(settlement, of: id, node, &store, &context)
        if settlement.isOver {
            table.forget(id, &context)
            return nil
        }
        if case .merge = settlement.next, settlement.areEqual {
            return finish(id, isHeld: true, &shared, &store, &context)
        }
        return carryOut(settlement.next, of: id, &shared, &store, &context)
    }

    private mutating func note(
        _ settlement: Settlement, of id: UInt64, _ node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        if case .failed = settlement.event {
            if settlement.wasPending { table.paces.noteSettled(node, askedNs: nil, nowNs: nowNs) }
            if settlement.wasRepairing { context.counters.repairsFailed += 1 }
            return
        }
        guard settlement.wasPending else { return }
        table.paces.noteSettled(node, askedNs: settlement.askedNs, nowNs: nowNs)
        // One more replica is behind what the client is to see.
        if case .behind(let place) = settlement.event, let merged = table.flights[id]?.merged {
            var behind = PlaceSet()
            behind.insert(place)
            send(merged, to: behind, of: id, &store, &context)
            context.counters.repairs += 1
        }
    }

    /// A replica does not answer. Nobody knows why.
    mutating func fail(
        _ id: UInt64, _ node: NodeNumber, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> End? {
        addFallbacks(to: id, &context)
        return settle(id, node, &shared, &store, &context) { .failed($1) }
    }

    /// A replica held another object than it was asked to compare with: the read's answer is their
    /// merge.
    mutating func merge(
        _ id: UInt64, _ node: NodeNumber, _ record: [UInt8], _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> End? {
        guard let flight = table.flights[id] else { return nil }
        guard !flight.isDetached else {
            return settle(id, node, &shared, &store, &context) { .answered(by: $1) }
        }
        context.counters.mismatches += 1
        var theirs = Object().fingerprint
        if !record.isEmpty {
            guard let object = try? Object(decoding: record) else {
                context.counters.corruptRecords += 1
                return fail(id, node, &shared, &store, &context)
            }
            theirs = object.fingerprint
            var delta = Delta(head: object, headRecord: record)
            // A fallback answers from its hints, and those of a restored directory may hold purged values.
            if flight.replicas.isHeldHere, flight.replicas.holderPlace(of: node) == nil {
                store.dropPurged(of: &delta, handle: flight.handle, context)
            }
            let refusal = store.merge(delta, into: flight.handle, .fetched, &context)
            guard refusal == nil else { return fail(id, node, &shared, &store, &context) }
        }
        if let place = flight.replicas.readPlace(of: node) {
            _ = table.flights.update(id) { $0.differing.append((place, theirs)) }
        }
        return settle(id, node, &shared, &store, &context) { $0.takes(theirs, from: $1) }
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
        _ id: UInt64, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> End? {
        guard let flight = table.flights[id] else { return nil }
        let first = flight.served.first { $0.request.needsRead(flight.replicas) }
        guard let first else { return nil }
        store.discardSnapshot(flight.handle)
        // The sweeper may have been at theirs and not here yet. Not before all copies are merged:
        // a value that lives longer keeps those beside it, and who holds it has kept them.
        store.expire(handle: flight.handle, &context)
        let merged = ObjectSnapshot(store.copy(of: flight.handle))
        let behind = flight.behind(merged)
        guard !behind.isEmpty, !injected(.skipsReadRepair) else {
            return finish(id, isHeld: true, &shared, &store, &context)
        }
        if case .write = Evaluator.evaluate(first.request, handle: flight.handle, &store, &context)
        {
            return finish(id, isHeld: false, &shared, &store, &context)
        }
        let r = first.request.consistency.bounded(by: flight.replicas.primaries).r
        guard 2 * r > flight.replicas.primaries, !injected(.repairsAfterAnswer) else {
            repairInBackground(id, flight.key, behind, merged, &store, &context)
            return finish(id, isHeld: true, &shared, &store, &context)
        }
        table.endRepair(of: flight.key, &context)
        let nowNs = context.now.monotonicNs
        let next = table.flights.update(id) { flight -> ReadQuorum.Effect in
            flight.merged = merged
            flight.settlingNs = nowNs
            return flight.quorum.settle(behind: behind)
        }
        send(merged, to: behind, of: id, &store, &context)
        context.counters.repairs += UInt64(behind.count)
        late.schedule(id, atNs: nowNs + ReadFlight.lateRepairNs, nowNs: nowNs)
        return next.flatMap { carryOut($0, of: id, &shared, &store, &context) }
    }

    private mutating func repairInBackground(
        _ id: UInt64, _ key: ObjectKey, _ behind: PlaceSet, _ merged: ObjectSnapshot,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard table.beginRepair(of: key, by: id) else { return }
        _ = table.flights.update(id) { $0.quorum.end(behind: behind) }
        send(merged, to: behind, of: id, &store, &context)
        context.counters.backgroundRepairs += UInt64(behind.count)
    }

    private func send(
        _ merged: ObjectSnapshot, to behind: PlaceSet, of id: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let flight = table.flights[id] else { return }
        let message = PeerMessage.write(
            id: id, key: PeerKey(flight.key), wantsDurability: false,
            record: merged.object.encoded())
        let hold = Hold(batch: store.batch(of: flight.handle), isDurable: false)
        for place in 0..<flight.replicas.primaries where behind.contains(place) {
            context.send(
                message, to: flight.replicas.nodes[place], about: flight.replicas, after: hold)
        }
    }

    // MARK: Time

    /// Lets a request wait for the end of the read of its key that is under way.
    mutating func wait(_ arrival: Arrival, for id: UInt64, _ context: inout ShardContext) {
        let deadlineNs = arrival.deadlineNs
        let isFirst = table.flights.update(id) { flight -> Bool in
            flight.waiting.append(arrival)
            return deadlineNs < flight.lookNs
        }
        table.noteWaiting(arrival.request)
        if isFirst == true { planLook(at: id, deadlineNs, &context) }
    }

    private mutating func planLook(at id: UInt64, _ dueNs: UInt64, _ context: inout ShardContext) {
        deadlines.schedule(id, atNs: dueNs, nowNs: context.now.monotonicNs)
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
        at id: UInt64, isLate: Bool, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Look {
        let nowNs = context.now.monotonicNs
        guard let flight = table.flights[id],
            // An earlier look was planned since this one was.
            flight.lookNs <= nowNs || isLate && !flight.isLookPlanned
        else { return Look() }
        guard !flight.isDetached else {
            guard nowNs < flight.deadlineNs else {
                return Look(end: timeOut(id, &shared, &store, &context))
            }
            planLook(at: id, flight.deadlineNs, &context)
            return Look()
        }
        var split = DueRequests(nowNs: nowNs)
        for arrival in flight.served {
            let needsRead = arrival.request.needsRead(flight.replicas)
            split.add(arrival, needsRead, isServed: true)
        }
        let servedDueCount = split.due.count
        for arrival in flight.waiting {
            let needsRead = arrival.request.needsRead(flight.replicas)
            split.add(arrival, needsRead, isServed: false)
        }
        guard !split.due.isEmpty else {
            planLook(at: id, split.nextNs, &context)
            return Look()
        }
        table.noteEnded(split.due)
        let (served, waiting) = (split.served, split.waiting)
        table.keep(id, served: served, waiting: waiting)
        if servedDueCount > 0 { flight.noteTimeouts(&context) }
        var look = Look()
        for (index, due) in split.due.enumerated() {
            if due.request.needsRead(flight.replicas) {
                flight.reject(due, isServed: index < servedDueCount, &shared, &context)
            } else {
                look.goOn.append(due)
            }
        }
        if served.contains(where: { $0.request.needsRead(flight.replicas) }) {
            planLook(at: id, split.nextNs, &context)
        } else {
            look.end = timeOut(id, &shared, &store, &context)
        }
        return look
    }

    /// Not enough replicas have answered, or acknowledged, in the time of those whom the read was
    /// for.
    private mutating func timeOut(
        _ id: UInt64, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> End? {
        guard let flight = table.flights[id] else { return nil }
        if flight.isDetached { flight.noteTimeouts(&context) }
        for place in 0..<flight.replicas.primaries where flight.quorum.isRepairing(place) {
            context.counters.repairsFailed += 1
        }
        guard !flight.isDetached else {
            table.forget(id, &context)
            return nil
        }
        table.forgetPending(of: flight, &context)
        let next = table.flights.update(id) { $0.quorum.apply(.deadlinePassed) }
        return next.flatMap { carryOut($0, of: id, &shared, &store, &context) }
    }

    // MARK: The end

    @inline(__always)
    private mutating func finish(
        _ id: UInt64, isHeld: Bool, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> End? {
        guard let flight = table.finish(id, &shared, &store, &context) else { return nil }
        return End(flight: consume flight, outcome: .finished(isHeld: isHeld))
    }

    /// Ends the reads whose replica sets are no more, and returns their requests.
    mutating func interrupt(
        where isConcerned: (ReadFlight) -> Bool, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> [Arrival] {
        table.interrupt(where: isConcerned, &shared, &store, &context)
    }
}
