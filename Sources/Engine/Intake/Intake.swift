internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Takes commands in, and decides of each when it is carried out, and by whom: now or in a later
/// pass, here or by another node.
///
/// Confined to its shard.
struct Intake: Sendable {
    /// Stable, since clients act on it.
    private static let loopBehind = Reply.error(
        "OVERLOADED", .notDone, "this shard is too far behind to begin more")

    var coordinator: Coordinator
    private(set) var forwards = ForwardCoordinator()
    private var forwardsTaken = ForwardsTaken()
    private(set) var transactions = Transactions()
    private(set) var heavy = HeavyWork()
    private(set) var standing: Standing
    private(set) var endings = Endings()
    var admission = Admission()
    /// What clients are told while this node must not serve.
    private(set) var suspension: Reply?
    /// Whether this node's own clock can be trusted with coordinating.
    var clockJudgement = ClockJudgement.sound
    /// Whether clients' writes wait for a decision about the members.
    private(set) var areWritesHeld = false
    private var heldWrites = HeldWrites()
    var isLeaving = false
    /// The last time from which on a command that was taken is too old to be begun: none is after.
    private(set) var latestBeginNs: UInt64 = 0
    /// Until when somebody may wait for what this node does in want of a primary.
    var standInsUntilNs: UInt64 = 0

    init(_ settings: ShardSettings, _ partitioning: Partitioning) {
        coordinator = Coordinator(settings, partitioning)
        standing = Standing(
            isNeeded: settings.confirmsEpoch && settings.bug != .servesUnconfirmed)
        if settings.waitsForClock { clockJudgement = .unknown }
    }

    /// Requests that wait for replicas, for the disk's sake, or for others. Inlined: a call that
    /// only looks at so large a value is handed a copy of it.
    @inline(__always)
    var waitingCount: Int {
        coordinator.waitingCount + forwards.flights.count + transactions.waitingCount + heavy.count
            + heldWrites.count
    }

    /// Those that write, or may. Looks at all of them.
    var writesCount: Int { coordinator.writesCount + forwards.writesCount + heavy.writesCount }

    /// When something is due for the sake of a command; .max for never.
    var wakeNs: UInt64 {
        transactions.hasMore
            ? 0 : min(coordinator.reads.wakeNs, forwards.wakeNs, heavy.wakeNs, endings.wakeNs)
    }

    // MARK: The beginning

    mutating func judge(_ judgement: ClockJudgement, _ scope: inout Scope) {
        clockJudgement = judgement
        scope.dots.isClockSound = judgement == .sound
    }

    /// What was read at once says nothing about the disk.
    mutating func noteLoad(_ waiting: [ParkedEvents.Waiter], _ now: Now) {
        guard let first = waiting.first, first.sinceNs < now.monotonicNs else { return }
        admission.noteLoad(ns: now.monotonicNs - first.sinceNs, nowNs: now.monotonicNs)
    }

    /// Begins what a client wants, or has a peer's client want, if the shard keeps up, and knows by
    /// what it has to serve.
    mutating func admit(
        _ request: consuming Request, _ keeper: inout HintKeeper, _ scope: inout Scope
    ) {
        guard standing.isSure(&scope) else { return standing.hold(request, &scope) }
        guard !admission.isLoopBehind else {
            scope.counters.delayRefusals += 1
            return refuse(request, Self.loopBehind, &scope)
        }
        if areWritesHeld, heldWrites.hold(request, &scope) { return }
        begin(request, &keeper, &scope)
    }

    mutating func holdWrites(_ areHeld: Bool, _ scope: inout Scope) {
        areWritesHeld = areHeld
        if !areHeld { heldWrites.release(&scope) }
    }

    /// A peer that has handed the command over may try another replica.
    func refuse(_ request: Request, _ reply: Reply, _ scope: inout Scope) {
        scope.counters.overloads += 1
        scope.refuse(request, reply, .overloaded)
    }

    /// - Parameter hasWaited: whether it was begun before, and had to wait: it goes before all that
    ///   has come since.
    mutating func begin(
        _ request: consuming Request, hasWaited: Bool = false, _ keeper: inout HintKeeper,
        _ scope: inout Scope
    ) {
        scope.inFlightCount = waitingCount
        scope.isFull =
            scope.inFlightCount >= scope.settings.inFlightMax
            || coordinator.bytes >= scope.settings.writeBytesMax
        guard !isHeld(request, &scope) else { return }
        // Before it is made: a write that is turned away later is there all the same.
        if scope.isFull, request.operation.kind != .read { return scope.turnAway(request) }
        if !transactions.isEmpty && !hasWaited || request.operation.isTransaction,
            takesTurn(request, &scope)
        {
            return
        }
        beginInTurn(request, hasWaited: hasWaited, &keeper, &scope)
    }

    /// Answers what may not be begun while the members change, or as long as it is not known by
    /// which topology to serve; false for all else.
    private func isHeld(_ request: Request, _ scope: inout Scope) -> Bool {
        if let suspension {
            scope.respond(to: request.origin, suspension)
            return true
        }
        guard areWritesHeld, request.operation.kind != .read else { return false }
        let text = "members are changing; writes are held for a moment"
        scope.respond(to: request.origin, .error("TRYAGAIN", .notDone, text))
        return true
    }

    /// Begins a command that no transaction is before.
    private mutating func beginInTurn(
        _ request: consuming Request, hasWaited: Bool = false, _ keeper: inout HintKeeper,
        _ scope: inout Scope
    ) {
        if forwards.areLanesOld, forwards.mustWait(request) {
            return scope.isFull ? scope.turnAway(request) : forward(request, &scope)
        }
        if request.operation.isTransaction, start(request, &scope) { return }
        let replicas = coordinator.replicas(of: request.key, &scope)
        guard replicas.isHeldHere else {
            return beginElsewhere(request, replicas, &keeper, &scope)
        }
        guard !replicas.hasGap else { return leaveToOthers(request, replicas, &scope) }
        guard clockJudgement == .sound else { return refuseForClock(request, &scope) }
        let found = coordinator.objects.find(request.key, &scope)
        if scope.work.isPressed || heavy.wakeNs != .max, !hasWaited,
            heavy.mustWait(request, size: found.map { coordinator.objects.size(slot: $0) }, &scope)
        {
            return heavy.postpone(request, &scope)
        }
        let arrival = Arrival(request: consume request, atNs: scope.now.monotonicNs)
        guard let slot = found else { return load(arrival, &scope) }
        coordinator.begin(consume arrival, slot: slot, replicas, &scope)
    }

    /// Lets a command wait until its key's object is in memory.
    private mutating func load(_ arrival: Arrival, _ scope: inout Scope) {
        let request = arrival.request
        guard !refusesLoads else { return refuseLoad(request, &scope) }
        // A few bytes may ask for a large value where there is none.
        scope.work.spend(request.operation.workload(onValueOf: 0))
        let isParked = coordinator.objects.park(
            .request(request), for: request.key, deadlineNs: arrival.deadlineNs, &scope)
        if !isParked { scope.refuse(request, ClientError.tooManyLoads, .overloaded) }
    }

    /// Whether nothing more is to wait for the disk of what clients begin. Not when nothing waits:
    /// then nobody would ever see that it has caught up.
    var refusesLoads: Bool {
        admission.isDiskBehind && coordinator.objects.parkedCount > 0
    }

    func refuseLoad(_ request: Request, _ scope: inout Scope) {
        scope.counters.diskRefusals += 1
        refuse(request, ClientError.diskBehind, &scope)
    }

    /// A node whose clock is wrong coordinates nothing; others may.
    @inline(never)
    func refuseForClock(_ request: Request, _ scope: inout Scope) {
        scope.counters.clockRefusals += 1
        let text = "\(clockJudgement.defect ?? ""): it does not coordinate"
        scope.refuse(request, .error("CLOCK", .notDone, text), .clock)
    }

    /// A node has handed a command over. Each is carried out at most once, and none that its sender
    /// has given up.
    ///
    /// - Parameter isServed: whether both nodes take the same ones for the key's replicas.
    mutating func takeForwarded(
        _ id: UInt64, _ consistency: PeerConsistency, _ arguments: [[UInt8]], link: LinkID,
        _ keeper: inout HintKeeper, _ scope: inout Scope,
        isServed: (ObjectKey, inout Scope) -> Bool
    ) {
        // Before anything is answered: a refusal of the second would be taken for one of the first.
        let isNew =
            consistency.sequence == 0 || scope.bug == .takesTwice
            || forwardsTaken.insert(consistency.sequence, link, nowNs: scope.now.monotonicNs)
        guard isNew else { return }
        let isTooOld =
            scope.now.monotonicNs >= consistency.beginByNs && scope.bug != .beginsLate
        guard consistency.timeoutMs > 0, !isTooOld else { return scope.dropLate(id, link) }
        let origin = Request.Origin.peer(link, id: id)
        switch Invocation.interpret(arguments: arguments) {
        case .key(let keyRequest):
            let key = ObjectKey(keyRequest.key)
            guard isServed(key, &scope) else { return scope.refuse(id, .epoch, link) }
            guard !isLeaving else { return scope.refuse(id, .leaving, link) }
            var request = Request(
                origin: origin, key: key, operation: keyRequest.operation,
                consistency: Consistency(consistency, n: scope.routing.replicaCount))
            request.beginByNs = consistency.beginByNs
            if request.beginByNs < .max { latestBeginNs = max(latestBeginNs, request.beginByNs) }
            admit(request, &keeper, &scope)
        case .failure(let reply): scope.respond(to: origin, reply)
        case .plan, .session:
            scope.respond(to: origin, .error("ERR a command without a key was forwarded"))
        }
    }

    mutating func forward(_ request: Request, _ scope: inout Scope) {
        forwards.forward(request, &scope)
    }

    /// Once the partition is verified, later commands of the connection must not overtake it.
    mutating func forwardUntilVerified(_ request: Request, _ scope: inout Scope) {
        forwards.forward(request, &scope)
        forwards.expectOwnCoordination()
    }

    // MARK: Turns

    /// Whether what was read for a command that waited is to wait for another pass.
    func mustRest(_ request: Request, size: Int, _ scope: inout Scope) -> Bool {
        heavy.mustWait(request, size: size, &scope)
    }

    /// Puts commands back that had their turn: before all that came later.
    mutating func putBack(_ arrivals: [Arrival], _ scope: inout Scope) {
        guard scope.bug != .loadsChangeOrder else {
            return arrivals.forEach { heavy.append($0, &scope) }
        }
        if !arrivals.isEmpty { heavy.putBack(arrivals, &scope) }
    }

    /// Goes on with commands on large values, as far as a pass does.
    mutating func goOnWithHeavyWork(_ keeper: inout HintKeeper, _ scope: inout Scope) {
        guard heavy.beginTurn(&scope) else { return }
        while let request = heavy.next(&coordinator.objects, &scope) {
            begin(request, hasWaited: true, &keeper, &scope)
        }
        heavy.endTurn(nowNs: scope.now.monotonicNs)
    }

    /// See `ShardEvent.diskJudged`.
    mutating func noteDisk(storingMax bytes: Int, _ scope: inout Scope) {
        guard scope.work.noteDisk(storingMax: bytes) else { return }
        heavy.noteDiskCaughtUp(nowNs: scope.now.monotonicNs)
    }

    /// Whether a command has to wait for a transaction: then it is taken care of.
    ///
    /// A transaction waits for those of its slot before it, then for what was under way on its
    /// keys, and commands on any key of the slot that come meanwhile wait for it. That holds at
    /// this coordinator; others of the slot's replicas coordinate without knowing of it, and a
    /// command that fails undoes none before it.
    @inline(never)
    private mutating func takesTurn(_ request: Request, _ scope: inout Scope) -> Bool {
        if case .transaction = request.origin { return false }
        guard transactions.holds(request.key.position.slot) else { return false }
        let areTooMany =
            scope.inFlightCount >= scope.settings.inFlightMax
            || transactions.waitingBytes >= scope.settings.parkedBytesMax
        if areTooMany {
            scope.turnAway(request)
        } else {
            let arrival = Arrival(request: request, atNs: scope.now.monotonicNs)
            transactions.wait(request, deadlineNs: arrival.deadlineNs)
        }
        return true
    }

    /// Starts a transaction that this node carries out: it holds the keys, or was handed it, or
    /// there is nobody to hand it to. False for others.
    private mutating func start(_ request: Request, _ scope: inout Scope) -> Bool {
        guard case .transaction(let commands) = request.operation.engineOperation else {
            return false
        }
        let replicas = scope.routing.replicas(of: request.key)
        guard !replicas.hasGap else {
            leaveToOthers(request, replicas, &scope)
            return true
        }
        let isOwn =
            replicas.isHeldHere
            || replicas.own != nil
                && (!request.mayBeForwarded || !scope.routing.canReachPrimary(of: replicas))
        guard isOwn else { return false }
        guard clockJudgement == .sound else {
            refuseForClock(request, &scope)
            return true
        }
        let arrival = Arrival(request: request, atNs: scope.now.monotonicNs)
        transactions.start(
            Transactions.Running(
                request: request, startedNs: arrival.atNs, deadlineNs: arrival.deadlineNs,
                transaction: Transaction(commands)))
        // They have not been evaluated, and need not come before it.
        let slot = request.key.position.slot
        transactions.waitFirst(heavy.takeAll { $0.slot == slot }, in: slot)
        return true
    }

    /// Does the next thing that a transaction, or one that has waited for it, wants; false where
    /// nothing is due.
    mutating func goOnWithTransactions(
        _ keeper: inout HintKeeper, _ scope: inout Scope
    ) -> Bool {
        guard transactions.isDue, let turn = transactions.next(&coordinator.objects, &scope) else {
            return false
        }
        switch turn {
        case .part(let request): begin(request, &keeper, &scope)
        case .waiter(let request):
            // That may have changed while it waited.
            if !isHeld(request, &scope) { beginInTurn(request, &keeper, &scope) }
        case .unpin(let slot):
            coordinator.pinned.unpin(slot)
            stopCoordinating(where: { $0.slot == slot }, &keeper, &scope)
        }
        return true
    }

    mutating func notePart(
        _ slot: UInt16, _ number: UInt32, _ reply: Reply, after hold: Hold
    ) {
        transactions.note(slot, number, reply, after: hold)
    }

    // MARK: Time

    mutating func tick(_ scope: inout Scope) {
        transactions.endLate(&scope)
        standing.tick(&scope)
        if heldWrites.untilNs <= scope.now.monotonicNs { heldWrites.release(&scope) }
        if !forwards.blocked.isEmpty {
            forwards.unblock(except: Set(coordinator.unansweredWrites), &scope)
        }
    }

    /// Ends what is late or due.
    mutating func endDue(_ scope: inout Scope) {
        coordinator.tick(&endings, &scope)
        let (late, due) = forwards.takeDue(nowNs: scope.now.monotonicNs)
        for id in late { endings.append(.late(id)) }
        for id in due { endings.append(.due(id)) }
        if endings.count > 0 { carryOutEndings(&scope) }
    }

    /// The shard's loop has done a pass.
    mutating func notePass(ns: UInt64, now: Now) {
        transactions.beginPass()
        admission.notePass(ns: ns, nowNs: now.monotonicNs)
    }

    // MARK: What has ended

    /// Carries out what has ended, in its order, as much as one pass may.
    private mutating func carryOutEndings(_ scope: inout Scope) {
        var left = scope.settings.endingsMax
        while left > 0, let ending = endings.popFirst() {
            guard isOpen(ending) else { continue }
            left -= 1
            carryOut(ending, &scope)
        }
        endings.plan(nowNs: scope.now.monotonicNs)
    }

    /// Whether there is anything left to do: most requests are over long before their deadlines.
    private func isOpen(_ ending: Endings.Ending) -> Bool {
        switch ending {
        case .late(let id), .due(let id), .lost(let id, _):
            switch FlightKind(of: id) {
            case .read: coordinator.reads.holds(id)
            case .write: coordinator.writes.isUnderWay(id)
            case .forward: forwards.flights.holds(id)
            case .handoff, nil: false
            }
        case .unsettled: true
        }
    }

    private mutating func carryOut(_ ending: Endings.Ending, _ scope: inout Scope) {
        switch ending {
        case .late(let id):
            if FlightKind(of: id) == .read {
                coordinator.wakeRead(id, isLate: true, &scope)
            } else {
                forwards.help(id, &scope)
            }
        case .due(let id):
            switch FlightKind(of: id) {
            case .read: coordinator.wakeRead(id, isLate: false, &scope)
            case .write: coordinator.wakeWrite(id, &scope)
            case .forward: forwards.wake(id, &scope)
            case .handoff, nil: break
            }
        case .lost(let id, let node): fail(id, node, nil, &scope)
        case .unsettled(let flight): coordinator.writes.keepHints(of: flight, &scope)
        }
    }

    /// `node` cannot do its part of request `id`, or will not.
    ///
    /// - Parameter refusal: nil: nobody knows whether it has done it.
    mutating func fail(
        _ id: UInt64, _ node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ scope: inout Scope
    ) {
        switch FlightKind(of: id) {
        case .read: coordinator.noteAnswer(.failed, of: id, by: node, &scope)
        case .write:
            coordinator.failWrite(id, node, isNoReplica: refusal == .notReplica, &scope)
        case .forward: forwards.fail(id, node, refusal, &scope)
        case .handoff, nil: break
        }
    }

    // MARK: Peers

    mutating func open(_ node: NodeNumber, _ scope: inout Scope) {
        coordinator.open(node)
        forwards.open(node)
        standing.noteLink(to: node, &scope)
    }

    mutating func close(_ node: NodeNumber) { forwards.close(node) }

    /// Nobody waits for answers of a node that cannot be reached any more.
    mutating func giveUp(on node: NodeNumber, _ scope: inout Scope) {
        let waiting =
            coordinator.reads.waiting(for: node) + coordinator.writes.waiting(for: node)
            + forwards.waiting(for: node)
        for id in waiting { endings.append(.lost(id, by: node)) }
        carryOutEndings(&scope)
    }

    mutating func noteClock(_ node: NodeNumber, remoteNs: UInt64, atNs: UInt64) {
        forwards.noteClock(node, remoteNs: remoteNs, atNs: atNs)
    }

    /// A peer answers what it was asked for the sake of a command.
    @inline(__always)
    mutating func noteAnswer(_ answer: PeerMessage, from node: NodeNumber, _ scope: inout Scope) {
        switch answer {
        case .same(let id): coordinator.noteAnswer(.same, of: id, by: node, &scope)
        case .differs(let id, let record):
            coordinator.noteAnswer(.differs(record), of: id, by: node, &scope)
        case .wrote(let id, _) where FlightKind(of: id) == .read:
            coordinator.noteAnswer(.repaired, of: id, by: node, &scope)
        case .wrote(let id, let isDurable):
            coordinator.noteWritten(id, by: node, isDurable: isDurable, &scope)
        case .wroteBeside(let id, let isDurable, let wasKnown, let record):
            coordinator.noteWritten(
                id, by: node, isDurable: isDurable, wasKnown: wasKnown, beside: record, &scope)
        case .forwarded(let id, let reply): forwards.finish(id, node, reply, &scope)
        case .epochTold(let id, let epoch): standing.note(id, epoch, by: node, &scope)
        case .refused(let id, let refusal):
            if scope.bug == .countsRefusals {
                coordinator.noteWritten(id, by: node, isDurable: true, &scope)
            }
            scope.noteRefusal(refusal, by: node)
            fail(id, node, refusal, &scope)
        // Others' answers, and questions.
        case .handedOver, .hintsKept, .treeTold, .write, .check, .forward, .hint, .handoff,
            .hintsWanted, .tree, .epochWanted, .control, .execute, .executed:
            break
        }
    }

    // MARK: Another placement

    mutating func suspend(_ reply: Reply) { suspension = reply }

    /// Commands of a transaction on what the change concerns go no further, and nobody is told of
    /// writes that are dropped.
    mutating func abandon(_ change: Routing.Change) {
        if change.isFlush { endings.forgetWrites() }
        for slot in transactions.abandon(change) { coordinator.pinned.unpin(slot) }
    }

    /// Ends what the change concerns, and returns the commands that have done nothing yet.
    mutating func interrupt(_ change: Routing.Change, _ scope: inout Scope) -> [Arrival] {
        coordinator.interrupt(change, &endings, &scope)
    }

    mutating func takeHeavy(_ change: Routing.Change) -> [Arrival] {
        heavy.takeAll { change.concerns($0) }
    }

    /// What others have to be told of writes that go no further is told.
    mutating func finishInterrupting(_ scope: inout Scope) {
        carryOutEndings(&scope)
        forwards.placementChanged()
    }

    /// Others may coordinate keys from now on, or this node: commands keep their order.
    mutating func noteOtherCoordinators() { forwards.placementChanged() }

    /// The same for a step of a move, after which this node may no longer be a primary. Running
    /// transactions finish here, and new commands on their slots wait behind them anyway.
    ///
    /// - Parameter former: the routing before the step.
    mutating func followMove(
        _ change: Routing.Change, former: Routing, _ keeper: inout HintKeeper, _ scope: inout Scope
    ) {
        noteOtherCoordinators()
        guard !change.demoted.isEmpty else { return }
        let demoted = scope.routing.change(of: change.demoted)
        coordinator.pinned.pin(transactions.pin(demoted), to: former)
        let isDue = { [transactions] (position: Position) in
            demoted.concerns(position) && !transactions.isRunning(position.slot)
        }
        stopCoordinating(where: isDue, &keeper, &scope)
    }

    /// New commands on these keys may be forwarded from now on. To keep the order, those that wait
    /// here go first, and a connection's commands wait for its writes that are in flight.
    private mutating func stopCoordinating(
        where isDue: (Position) -> Bool, _ keeper: inout HintKeeper, _ scope: inout Scope
    ) {
        let waiting = coordinator.takeWaiting(where: isDue, &scope) + heavy.takeAll(where: isDue)
        for name in coordinator.unansweredWrites
        where isDue(name.key.position) && !scope.routing.replicas(of: name.key).isHeldHere {
            if case .client = name.source { forwards.block(name) }
        }
        resume(waiting, &keeper, &scope)
    }

    /// Begins anew what was interrupted: as much as one pass may, and the rest in later ones.
    mutating func resume(
        _ interrupted: [Arrival], _ keeper: inout HintKeeper, _ scope: inout Scope
    ) {
        var begun = 0
        var ahead: [Arrival] = []
        for arrival in interrupted {
            var request = arrival.request
            if case .transaction = request.origin {
                scope.respond(to: request.origin, ClientError.abandoned)
            } else if transactions.holds(request.key.position.slot) {
                ahead.append(arrival)
            } else if begun >= scope.settings.endingsMax,
                scope.routing.replicas(of: request.key).isServedHere
            {
                // Only commands that are coordinated here queue behind postponed ones.
                heavy.append(arrival, &scope)
            } else {
                begun += 1
                request.consistency.timeoutMs = scope.patienceMs(until: arrival.deadlineNs)
                admit(request, &keeper, &scope)
            }
        }
        // They came before the commands that wait for their slot's transaction.
        for arrival in ahead.reversed() {
            transactions.waitFirst([arrival], in: arrival.request.key.position.slot)
        }
    }

    /// Serves again as far as the members are.
    mutating func settleStanding(_ scope: inout Scope) { standing.settle(&scope) }
}
