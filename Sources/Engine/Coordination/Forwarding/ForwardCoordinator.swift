internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Commands on keys that this node does not hold: a replica coordinates them.
///
/// A command that writes is carried out at most once. It goes to another coordinator only when the
/// one that had it has refused it; where a connection breaks, or a node is judged dead, nobody
/// knows whether it ran, so it goes nowhere else. And it is never begun after this node has given
/// it up: it carries a time by its coordinator's own clock from which on it is too old
/// (`ClockBounds`), and is given up no earlier than that.
///
/// Those of one connection on one key keep their order, whoever coordinates them: see
/// `ForwardLane`. Those that were handed over together run in their order at their coordinator.
/// When one is refused and one after it is not, its turn is over: it ends with an error, not begun.
/// When all after it are refused as well, they go to the next coordinator together, in their order.
/// One whose outcome nobody will tell keeps all after it waiting until it can no longer begin.
///
/// Confined to its shard.
struct ForwardCoordinator: Sendable {
    private(set) var flights = FlightTable<ForwardFlight>(.forward)
    private(set) var lanes = ForwardLanes()
    /// Whether some lanes were begun under another placement.
    private(set) var areLanesOld = false
    private var clockBounds = ClockBounds()
    private var paces = PeerPaces()
    private var hedging = HedgeBudget()
    private var deadlines = DeadlineWheel(tickMs: ShardContext.tickMs)
    /// When coordinators may be late: as finely as timers go.
    private var late = DeadlineWheel(tickMs: 1)
    /// Counts what was forwarded, and what was handed over.
    private var begunCount: UInt64 = 0
    private var lastSequence: UInt64 = 0
    /// Lanes that wait for writes which this node has coordinated itself.
    private(set) var blocked: [ForwardLanes.Name] = []

    /// When a coordinator may be late; .max while none was asked.
    var wakeNs: UInt64 { flights.count == 0 ? .max : late.nextNs }

    /// Of the commands, those that write, or may. Looks at all of them.
    var writesCount: Int {
        flights.ids.count { id in
            flights.look(id) { $0?.arrival.request.operation.kind ?? .read } != .read
        }
    }

    // MARK: Peers

    mutating func open(_ node: NodeNumber) {
        clockBounds.forget(node)
        paces.open(node)
    }

    mutating func close(_ node: NodeNumber) { clockBounds.forget(node) }

    mutating func noteClock(_ node: NodeNumber, remoteNs: UInt64, atNs: UInt64) {
        clockBounds.note(node, remoteNs: remoteNs, atNs: atNs)
    }

    // MARK: Handing over

    /// Whether the command has to wait for those of its connection on its key that were forwarded
    /// when this node was no replica of it.
    mutating func mustWait(_ request: Request) -> Bool {
        guard !lanes.isEmpty else {
            areLanesOld = false
            return false
        }
        return lanes[ForwardLanes.Name(request)] != nil
    }

    func isForwarding(before request: Request) -> Bool {
        lanes[ForwardLanes.Name(request)] != nil
    }

    /// Lets the command take its turn among those of its connection on its key.
    @inline(never)
    mutating func forward(
        _ request: Request, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        context.counters.forwards += 1
        hedging.noteRead()
        let name = ForwardLanes.Name(request)
        begunCount += 1
        let id = flights.insert(
            ForwardFlight(
                arrival: Arrival(request: request, atNs: context.now.monotonicNs),
                order: begunCount))
        let entry: ForwardLanes.Decision =
            injected(.forwardsOutOfOrder)
            ? .handOver : lanes.enter(id, name, pass: context.pass)
        switch entry {
        case .wait: awaitDeadline(of: id, &context)
        case .join:
            // Where the one before it has just gone: in the same frame.
            guard let node = lastAsked(in: name, &context) else {
                lanes.wait(id, name)
                return awaitDeadline(of: id, &context)
            }
            handOver(id, to: node, isFirst: false, &context)
        case .handOver:
            let replicas = context.routing.replicas(of: request.key)
            guard let node = coordinator(of: id, replicas, after: nil, &context) else {
                return reject(id, &shared, &context)
            }
            handOver(id, to: node, isFirst: true, &context)
        }
    }

    /// The replicas in the order in which one of them is asked to coordinate a command: primaries,
    /// and fallbacks only where no primary can be reached.
    private func order(_ replicas: ReplicaSet, _ context: inout ShardContext) -> PlaceList {
        var list = paces.order(of: replicas, from: 0, doesFade: true, &context)
        if list.count == 0 {
            for place in context.routing.reachableFallbacks(of: replicas) { list.append(place) }
        }
        return list
    }

    /// Who is to coordinate the command: the best replica that can be reached and has not refused
    /// it; the one that has coordinated what came before it, where that is one of them.
    private func coordinator(
        of id: UInt64, _ replicas: ReplicaSet, after previous: NodeNumber?,
        _ context: inout ShardContext
    ) -> NodeNumber? {
        let refusedBy = flights.look(id) { $0?.refusedBy ?? [] }
        var order = order(replicas, &context)
        if flights.look(id, { $0?.arrival.request.operation.isTransaction }) ?? false {
            // By one coordinator, so that none comes between the commands of another.
            order = order.inPreferenceOrder
        }
        var best: NodeNumber?
        for index in 0..<order.count {
            let node = replicas.nodes[order[index]]
            guard !refusedBy.contains(node) else { continue }
            if node == previous { return node }
            if best == nil { best = node }
        }
        return best
    }

    /// Whom the commands that the lane's last one joins were handed to; nil if that one cannot be
    /// reached any more.
    private func lastAsked(
        in name: ForwardLanes.Name, _ context: inout ShardContext
    ) -> NodeNumber? {
        guard let first = lanes[name]?.sent.first, let flight = flights[first],
            flight.late == nil, let node = flight.last?.node, context.routing.canReach(node)
        else { return nil }
        return node
    }

    /// Hands the command to `node`.
    ///
    /// - Parameter isFirst: whether it is the first of its lane; others are not hedged.
    private mutating func handOver(
        _ id: UInt64, to node: NodeNumber, isFirst: Bool, _ context: inout ShardContext
    ) {
        guard let flight = flights[id] else { return }
        let nowNs = context.now.monotonicNs
        let arrival = flight.arrival
        let isRead = arrival.request.operation.kind == .read
        let replicas = context.routing.replicas(of: arrival.request.key)
        var consistency = arrival.request.consistency
            .forPeer(replicas, timeoutMs: context.remainingMs(until: arrival.deadlineNs))
        var endsNs = nowNs
        // Reads, too: one that came twice would show what was written behind it.
        lastSequence += 1
        consistency.sequence = lastSequence
        if !isRead {
            let portionNs = Self.portionNs(of: arrival.deadlineNs - min(nowNs, arrival.deadlineNs))
            // Zero has always passed: it is refused, and with that the node's clock is known.
            let leastNs = clockBounds.leastNs(node, nowNs: nowNs)
            consistency.beginByNs = leastNs.map { $0 + portionNs } ?? 0
            if leastNs != nil { endsNs += portionNs }
        }
        _ = flights.update(id) { flight in
            flight.late = flight.last
            flight.last = .init(node: node, atNs: nowNs, isSecondTry: flight.wasLate)
            flight.endsNs = endsNs
        }
        let message = PeerMessage.forward(
            id: flight.wasLate ? id | ForwardFlight.secondTry : id, consistency: consistency,
            arguments: KeyRequest(
                key: arrival.request.key.bytes, operation: arrival.request.operation
            ).arguments)
        context.send(message, to: node, about: replicas)
        let lateNs = nowNs + paces.noteAsked(node, nowNs: nowNs)
        guard isRead, isFirst else { return awaitDeadline(of: id, &context) }
        late.schedule(id, atNs: min(lateNs, arrival.deadlineNs), nowNs: nowNs)
    }

    /// How much of the time that is left one coordinator has for beginning a write: not all, so
    /// that another one may have it if this one comes to it too late; and no more than that a
    /// broken connection leaves its client waiting for.
    private static func portionNs(of leftNs: UInt64) -> UInt64 {
        min(leftNs - leftNs / 4, 5_000_000_000)
    }

    private mutating func awaitDeadline(of id: UInt64, _ context: inout ShardContext) {
        let deadlineNs = flights.update(id) { flight -> UInt64? in
            guard !flight.hasDeadline else { return nil }
            flight.hasDeadline = true
            return flight.arrival.deadlineNs
        }
        guard let deadlineNs = deadlineNs ?? nil else { return }
        deadlines.schedule(id, atNs: deadlineNs, nowNs: context.now.monotonicNs)
    }

    /// Hands over what waits in a lane, to one node.
    private mutating func dispatch(
        _ name: ForwardLanes.Name, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        while let lane = lanes[name], lane.sent.isEmpty, let first = lane.waiting.first {
            let replicas = context.routing.replicas(of: name.key)
            let mayCoordinate =
                replicas.isServedHere
                || !replicas.isHeldHere && replicas.own != nil
                    && !context.routing.canReachPrimary(of: replicas)
            guard !mayCoordinate else {
                for id in lanes.takeAll(name) { giveBack(id, &shared, &context) }
                return
            }
            let next = coordinator(of: first, replicas, after: lane.node, &context)
            guard let node = next else {
                lanes.update(name) { lane in lane.waiting.removeFirst() }
                _ = end(first, &shared, &context)
                continue
            }
            let lot = lane.waiting.prefix(ForwardLanes.lotMax).prefix { id in
                flights.look(id) { $0.map { !$0.refusedBy.contains(node) } ?? true }
            }
            let pass = context.pass
            lanes.update(name) { lane in
                for id in lot { lane.sent.append(id) }
                lane.waiting.removeFirst(lot.count)
                lane.pass = pass
                lane.isClosed = false
            }
            for (index, id) in lot.enumerated() {
                handOver(id, to: node, isFirst: index == 0, &context)
            }
            return
        }
    }

    /// This node is the one to carry out a command that was to be forwarded.
    private mutating func giveBack(
        _ id: UInt64, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        guard let flight = flights.remove(id) else { return }
        forgetPending(of: flight, &context)
        var request = flight.arrival.request
        request.consistency.timeoutMs = context.remainingMs(until: flight.arrival.deadlineNs)
        shared.notices.post(.begin(request), &context)
    }

    /// Other nodes hold other keys from now on: what was refused may be taken now.
    mutating func placementChanged() {
        areLanesOld = !lanes.isEmpty
        for id in flights.ids { _ = flights.update(id) { $0.refusedBy = [] } }
    }

    /// This node may become the coordinator of keys whose commands are forwarded now.
    mutating func expectOwnCoordination() { areLanesOld = !lanes.isEmpty }

    /// Keeps a connection's next commands on a key from being forwarded. Their coordinator would
    /// not see its earlier write, which this node has made as a primary and has yet to replicate.
    mutating func block(_ name: ForwardLanes.Name) {
        if lanes.block(name) { blocked.append(name) }
    }

    /// Goes on with the blocked lanes, except those that still have an unanswered write.
    mutating func unblock(
        except writing: Set<ForwardLanes.Name>, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        let free = blocked.filter { !writing.contains($0) }
        blocked.removeAll { !writing.contains($0) }
        for name in free { follow(lanes.unblock(name), name, &shared, &context) }
    }

    // MARK: Late and failed ones

    /// The commands whose coordinators may be late, and those whose time is over.
    mutating func takeDue(nowNs: UInt64) -> (late: [UInt64], due: [UInt64]) {
        (
            late.advance(toNs: nowNs).filter { flights.holds($0) },
            deadlines.advance(toNs: nowNs).filter { flights.holds($0) }
        )
    }

    /// The replica that was asked to coordinate a read is later than it usually is: another is
    /// asked, too. Writes are not: two coordinators would make two of them. Nor are reads with a
    /// write of their connection before them on its way.
    mutating func help(_ id: UInt64, _ context: inout ShardContext) {
        awaitDeadline(of: id, &context)
        guard let flight = flights[id], let asked = flight.last, flight.late == nil,
            flight.refusedBy.isEmpty, isAlone(id, of: flight)
        else { return }
        let replicas = context.routing.replicas(of: flight.arrival.request.key)
        let order = order(replicas, &context)
        let node = (0..<order.count).lazy.map { replicas.nodes[order[$0]] }
            .first { $0 != asked.node }
        guard let node else { return }
        guard hedging.spend() else {
            context.counters.hedgesDenied += 1
            let againNs = context.now.monotonicNs + ReadCoordinator.deniedPauseNs
            return late.schedule(id, atNs: againNs, nowNs: context.now.monotonicNs)
        }
        context.counters.hedges += 1
        holdBackReads(behind: id, of: flight, &context)
        handOver(id, to: node, isFirst: true, &context)
    }

    /// The replica refused, or its connection broke.
    ///
    /// - Parameter refusal: nil: nobody knows whether it took effect.
    mutating func fail(
        _ number: UInt64, _ node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        let id = number & ~ForwardFlight.secondTry
        guard refusal == nil || flights[id]?.expects(number, from: node) ?? false else { return }
        guard flights.update(id, { $0.remove(node) }) ?? nil != nil else { return }
        paces.noteSettled(node, askedNs: nil, nowNs: context.now.monotonicNs)
        // Else another one is at it.
        guard let flight = flights[id], flight.last == nil else { return }
        let mayRunAgain =
            refusal != nil || flight.arrival.request.operation.kind == .read
            || injected(.forwardsTwice)
        guard mayRunAgain else { return lose(id, flight, &shared, &context) }
        _ = flights.update(id) { flight in
            // One that came too late is welcome to a second try: its clock was not known well, or
            // this node's topology was too old.
            if refusal == .late || refusal == .epoch, !flight.wasLate {
                flight.wasLate = true
            } else {
                flight.refusedBy.append(node)
            }
        }
        stepBack(id, flight, &shared, &context)
    }

    /// Nobody will tell whether the command took effect; it may until the time that it carries. So
    /// long its client waits, and what comes after it.
    private mutating func lose(
        _ id: UInt64, _ flight: ForwardFlight, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        closeLane(of: flight)
        _ = flights.update(id) { $0.isLost = true }
        guard context.now.monotonicNs < flight.endsNs else { return reject(id, &shared, &context) }
        deadlines.schedule(
            id, atNs: min(flight.endsNs, flight.arrival.deadlineNs),
            nowNs: context.now.monotonicNs)
    }

    mutating func wake(
        _ id: UInt64, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        guard let flight = flights[id] else { return }
        let deadlineNs = flight.arrival.deadlineNs
        let dueNs = flight.isLost ? min(flight.endsNs, deadlineNs) : deadlineNs
        guard context.now.monotonicNs >= dueNs else {
            return deadlines.schedule(id, atNs: dueNs, nowNs: context.now.monotonicNs)
        }
        for asked in [flight.last, flight.late] {
            if let asked { context.noteTimeout(of: asked.node) }
        }
        reject(id, &shared, &context)
    }

    /// The commands that `node` was asked to coordinate.
    func waiting(for node: NodeNumber) -> [UInt64] {
        flights.ids.filter { id in flights.look(id) { $0?.isPending(node) ?? false } }
    }

    // MARK: The end

    private mutating func reject(
        _ id: UInt64, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        guard let flight = end(id, &shared, &context) else { return }
        leaveLane(id, flight, answeredBy: nil, &shared, &context)
    }

    /// Tells the client that nobody has answered.
    private mutating func end(
        _ id: UInt64, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) -> ForwardFlight? {
        guard let flight = flights.remove(id) else { return nil }
        forgetPending(of: flight, &context)
        shared.reject(
            flight.arrival.request, since: flight.arrival.atNs,
            mayHaveRun: flight.isLost || flight.last != nil, &context)
        return flight
    }

    /// `node` has answered the client.
    mutating func finish(
        _ number: UInt64, _ node: NodeNumber, _ bytes: [UInt8], _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        let id = number & ~ForwardFlight.secondTry
        guard var flight = flights.remove(id) else { return }
        let origin = flight.arrival.request.origin
        if let askedNs = flight.remove(node) {
            paces.noteSettled(node, askedNs: askedNs, nowNs: context.now.monotonicNs)
            if let other = flight.last, other.atNs < askedNs { context.counters.hedgesWon += 1 }
        }
        forgetPending(of: flight, &context)
        var parser = ReplyParser.betweenNodes
        parser.append(bytes)
        if case .reply(let reply) = parser.next() {
            shared.respond(to: origin, reply.withOutcomes, &context)
        } else {
            shared.respond(
                to: origin, .error("ERR", .unknown, "a peer's answer was malformed"), &context)
        }
        leaveLane(id, flight, answeredBy: node, &shared, &context)
    }

    /// The command ends while replicas that were asked have not answered.
    private mutating func forgetPending(of flight: ForwardFlight, _ context: inout ShardContext) {
        for asked in [flight.last, flight.late] {
            guard let asked else { continue }
            paces.noteUnanswered(
                asked.node, askedNs: asked.atNs, nowNs: context.now.monotonicNs)
        }
    }

    // MARK: Lanes: what ends, and what goes back

    /// A command has ended; goes on with what waited for that.
    ///
    /// - Parameter node: who has answered it; nil: nobody.
    private mutating func leaveLane(
        _ id: UInt64, _ flight: ForwardFlight, answeredBy node: NodeNumber?,
        _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        let name = ForwardLanes.Name(flight.arrival.request)
        // Where nobody knows whether it has run, what was before it must not run after it either.
        let mayHaveRun =
            flight.isLost || flight.last != nil && flight.arrival.request.operation.kind != .read
        let hasPassed = node != nil || mayHaveRun
        if hasPassed, let refused = lanes.refused(name) {
            for other in refused where flights[other].map({ $0.order < flight.order }) ?? false {
                rejectOvertaken(other, name, &shared, &context)
            }
        }
        let departure = lanes.leave(id, name, node, passing: hasPassed ? flight.order : 0)
        follow(departure, name, &shared, &context)
    }

    private mutating func follow(
        _ departure: ForwardLanes.Departure, _ name: ForwardLanes.Name,
        _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        switch departure {
        case .nothing: break
        case .dispatch: dispatch(name, &shared, &context)
        case .first(let id):
            guard let flight = flights[id], let asked = flight.last,
                flight.arrival.request.operation.kind == .read
            else { return }
            let nowNs = context.now.monotonicNs
            let lateNs = nowNs + paces.lateNs(of: asked.node)
            late.schedule(id, atNs: min(lateNs, flight.arrival.deadlineNs), nowNs: nowNs)
        }
    }

    /// The command has not run, and one after it has, or may have.
    private mutating func rejectOvertaken(
        _ id: UInt64, _ name: ForwardLanes.Name, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        guard let flight = flights.remove(id) else { return }
        lanes.update(name) { lane in lane.refused.removeAll { $0 == id } }
        context.counters.overloads += 1
        let text =
            "the command was not carried out, and those after it may have been"
        shared.respond(
            to: flight.arrival.request.origin, .error("OVERLOADED", .notDone, text), &context)
    }

    /// A command has not run, or may run again: it is handed to the next one, once it is known what
    /// became of those that went with it.
    private mutating func stepBack(
        _ id: UInt64, _ flight: ForwardFlight, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        let name = ForwardLanes.Name(flight.arrival.request)
        let order = flight.order
        if let lane = lanes[name], order < lane.passedOrder {
            rejectOvertaken(id, name, &shared, &context)
            return follow(lanes.leave(id, name, nil, passing: 0), name, &shared, &context)
        }
        let before = lanes.refused(name)?.firstIndex { other in
            flights.look(other) { $0.map { $0.order > order } ?? false }
        }
        let isDue = lanes.update(name) { lane -> Bool in
            lane.sent.removeAll { $0 == id }
            lane.refused.insert(id, at: before ?? lane.refused.count)
            lane.isClosed = true
            return lane.rewind()
        }
        guard let isDue else { return reject(id, &shared, &context) }
        if isDue { dispatch(name, &shared, &context) }
    }

    /// Nothing joins those that were handed over.
    private mutating func closeLane(of flight: ForwardFlight) {
        lanes.update(ForwardLanes.Name(flight.arrival.request)) { $0.isClosed = true }
    }

    // MARK: Hedging

    /// Whether another coordinator may be asked as well: the command is the first of those that
    /// were handed over, and they only read. Where one behind it has ended, it has run.
    private func isAlone(_ id: UInt64, of flight: ForwardFlight) -> Bool {
        let name = ForwardLanes.Name(flight.arrival.request)
        guard let lane = lanes[name], lane.sent.first == id, flight.order > lane.passedOrder
        else { return false }
        return lane.sent.allSatisfy { other in
            flights.look(other) { $0?.arrival.request.operation.kind ?? .read } == .read
        }
    }

    /// Another coordinator is asked for the first of some reads: the others wait for its answer, or
    /// they might show less than it. What is answered to them meanwhile is passed over.
    private mutating func holdBackReads(
        behind id: UInt64, of flight: ForwardFlight, _ context: inout ShardContext
    ) {
        let name = ForwardLanes.Name(flight.arrival.request)
        guard let sent = lanes[name]?.sent, sent.count > 1 else {
            return closeLane(of: flight)
        }
        var held: [UInt64] = []
        for other in sent where other != id {
            guard var flight = flights.remove(other) else { continue }
            forgetPending(of: flight, &context)
            (flight.last, flight.late, flight.hasDeadline) = (nil, nil, true)
            let deadlineNs = flight.arrival.deadlineNs
            let renamed = flights.insert(flight)
            held.append(renamed)
            deadlines.schedule(renamed, atNs: deadlineNs, nowNs: context.now.monotonicNs)
        }
        // Some that came after them may have been refused meanwhile.
        let line = (held + (lanes.refused(name) ?? [])).map { other in
            (id: other, order: flights.look(other) { $0?.order ?? 0 })
        }.sorted { $0.order < $1.order }
        lanes.update(name) { lane in
            lane.sent.removeAll { $0 != id }
            lane.refused = line.map(\.id)
            lane.isClosed = true
        }
    }
}
