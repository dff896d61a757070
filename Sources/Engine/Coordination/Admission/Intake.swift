internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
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

    var coordinator = Coordinator()
    private(set) var forwards = ForwardCoordinator()
    private var forwardsTaken = ForwardsTaken()
    private(set) var transactions = Transactions()
    private(set) var heavy = HeavyWork()
    private(set) var standing: EpochGate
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

    init(_ settings: ShardSettings, isConfirming: Bool) {
        standing = EpochGate(isNeeded: isConfirming)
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

    mutating func judge(_ judgement: ClockJudgement, _ context: inout ShardContext) {
        clockJudgement = judgement
        context.clock.isSound = judgement == .sound
    }

    /// Begins what a client wants, or has a peer's client want, if the shard keeps up, and knows by
    /// what it has to serve.
    mutating func admit(
        _ request: consuming Request, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard standing.isSure(&context) else { return standing.hold(request, &shared, &context) }
        guard !admission.isLoopBehind else {
            context.counters.delayRefusals += 1
            return refuse(request, Self.loopBehind, &shared, &context)
        }
        if areWritesHeld, heldWrites.hold(request, &shared, &context) { return }
        begin(request, &shared, &store, &context)
    }

    mutating func holdWrites(
        _ areHeld: Bool, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        areWritesHeld = areHeld
        if !areHeld { heldWrites.release(&shared, &context) }
    }

    /// A peer that has handed the command over may try another replica.
    func refuse(
        _ request: Request, _ reply: Reply, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        context.counters.overloads += 1
        shared.refuse(request, reply, .overloaded, &context)
    }

    /// - Parameter hasWaited: whether it was begun before, and had to wait: it goes before all that
    ///   has come since.
    mutating func begin(
        _ request: consuming Request, hasWaited: Bool = false, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        shared.inFlightCount = waitingCount
        shared.isFull =
            shared.inFlightCount >= context.settings.inFlightMax
            || coordinator.bytes >= context.settings.writeBytesMax
        guard !isHeld(request, &shared, &context) else { return }
        // Before it is made: a write that is turned away later is there all the same.
        if shared.isFull, request.operation.kind != .read {
            return shared.turnAway(request, &context)
        }
        if !transactions.isEmpty && !hasWaited || request.operation.isTransaction,
            takesTurn(request, &shared, &context)
        {
            return
        }
        beginInTurn(request, hasWaited: hasWaited, &shared, &store, &context)
    }

    /// Answers what may not be begun while the members change, or as long as it is not known by
    /// which topology to serve; false for all else.
    private func isHeld(
        _ request: Request, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) -> Bool {
        if let suspension {
            shared.respond(to: request.origin, suspension, &context)
            return true
        }
        guard areWritesHeld, request.operation.kind != .read else { return false }
        let text = "members are changing; writes are held for a moment"
        shared.respond(to: request.origin, .error("TRYAGAIN", .notDone, text), &context)
        return true
    }

    /// Begins a command that no transaction is before.
    private mutating func beginInTurn(
        _ request: consuming Request, hasWaited: Bool = false, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if forwards.areLanesOld, forwards.mustWait(request) {
            return shared.isFull
                ? shared.turnAway(request, &context) : forward(request, &shared, &context)
        }
        if request.operation.isTransaction, start(request, &shared, &context) { return }
        let replicas = coordinator.replicas(of: request.key, &context)
        guard replicas.isHeldHere else {
            return beginElsewhere(request, replicas, &shared, &store, &context)
        }
        guard !replicas.isUnverified else {
            return leaveToOthers(request, replicas, &shared, &context)
        }
        guard clockJudgement == .sound else { return refuseForClock(request, &shared, &context) }
        let found = store.find(request.key, &context)
        if context.work.isPressed || heavy.wakeNs != .max, !hasWaited,
            heavy.mustWait(request, size: found.map { store.size(of: $0) }, &context)
        {
            return heavy.postpone(request, &shared, &context)
        }
        let arrival = Arrival(request: consume request, atNs: context.now.monotonicNs)
        guard let handle = found else { return load(arrival, &shared, &store, &context) }
        coordinator.begin(consume arrival, handle: handle, replicas, &shared, &store, &context)
    }

    /// Lets a command wait until its key's object is in memory.
    private mutating func load(
        _ arrival: Arrival, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let request = arrival.request
        guard !refusesLoads(&store) else { return refuseLoad(request, &shared, &context) }
        // A few bytes may ask for a large value where there is none.
        context.work.spend(request.operation.workload(onValueOf: 0))
        let isParked = shared.parked.park(
            .request(request), for: request.key, deadlineNs: arrival.deadlineNs, &store, &context)
        if !isParked { shared.refuse(request, ClientError.tooManyLoads, .overloaded, &context) }
    }

    /// Whether nothing more is to wait for the disk of what clients begin. Not when nothing waits:
    /// then nobody would ever see that it has caught up.
    func refusesLoads(_ store: inout ReplicaStore) -> Bool {
        admission.isDiskBehind && store.loads.count > 0
    }

    func refuseLoad(
        _ request: Request, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        context.counters.diskRefusals += 1
        refuse(request, ClientError.diskBehind, &shared, &context)
    }

    /// A node whose clock is wrong coordinates nothing; others may.
    @inline(never)
    func refuseForClock(
        _ request: Request, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        context.counters.clockRefusals += 1
        let text = "\(clockJudgement.defect ?? ""): it does not coordinate"
        shared.refuse(request, .error("CLOCK", .notDone, text), .clock, &context)
    }

    /// A node has handed a command over. Each is carried out at most once, and none that its sender
    /// has given up.

    mutating func takeForwarded(
        _ id: UInt64, _ consistency: PeerConsistency, _ arguments: [[UInt8]], link: LinkID,
        _ header: PeerFrameHeader, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // Before anything is answered: a refusal of the second would be taken for one of the first.
        let isNew =
            consistency.sequence == 0 || injected(.takesTwice)
            || forwardsTaken.insert(consistency.sequence, link, nowNs: context.now.monotonicNs)
        guard isNew else { return }
        let isTooOld =
            context.now.monotonicNs >= consistency.beginByNs && !injected(.beginsLate)
        guard consistency.timeoutMs > 0, !isTooOld else {
            return shared.dropLate(id, link, &context)
        }
        let origin = Request.Origin.peer(link, id: id)
        switch Invocation.interpret(arguments: arguments) {
        case .key(let keyRequest):
            let key = ObjectKey(keyRequest.key)
            guard context.confirmation.isFresh, context.accepts(header, about: key) else {
                return shared.refuse(id, .epoch, link, &context)
            }
            guard !isLeaving else { return shared.refuse(id, .leaving, link, &context) }
            var request = Request(
                origin: origin, key: key, operation: keyRequest.operation,
                consistency: Consistency(consistency, n: context.routing.replicaCount))
            request.beginByNs = consistency.beginByNs
            if request.beginByNs < .max { latestBeginNs = max(latestBeginNs, request.beginByNs) }
            admit(request, &shared, &store, &context)
        case .failure(let reply): shared.respond(to: origin, reply, &context)
        case .plan, .session:
            shared.respond(
                to: origin, .error("ERR a command without a key was forwarded"), &context)
        }
    }

    mutating func forward(
        _ request: Request, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        forwards.forward(request, &shared, &context)
    }

    /// Once the partition is verified, later commands of the connection must not overtake it.
    mutating func forwardUntilVerified(
        _ request: Request, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        forwards.forward(request, &shared, &context)
        forwards.expectOwnCoordination()
    }

    // MARK: Turns

    /// Whether what was read for a command that waited is to wait for another pass.
    func mustRest(_ request: Request, size: Int, _ context: inout ShardContext) -> Bool {
        heavy.mustWait(request, size: size, &context)
    }

    /// Puts commands back that had their turn: before all that came later.
    mutating func putBack(_ arrivals: [Arrival], _ context: inout ShardContext) {
        guard !injected(.loadsChangeOrder) else {
            return arrivals.forEach { heavy.append($0, &context) }
        }
        if !arrivals.isEmpty { heavy.putBack(arrivals, &context) }
    }

    /// Goes on with commands on large values, as far as a pass does.
    mutating func goOnWithHeavyWork(
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard heavy.beginTurn(&context) else { return }
        while let request = heavy.next(&shared, &store, &context) {
            begin(request, hasWaited: true, &shared, &store, &context)
        }
        heavy.endTurn(nowNs: context.now.monotonicNs)
    }

    /// See `ShardEvent.diskJudged`.
    mutating func noteDisk(storingMax bytes: Int, _ context: inout ShardContext) {
        guard context.work.noteDisk(storingMax: bytes) else { return }
        heavy.noteDiskCaughtUp(nowNs: context.now.monotonicNs)
    }

    /// Whether a command has to wait for a transaction: then it is taken care of.
    ///
    /// A transaction waits for those of its slot before it, then for what was under way on its
    /// keys, and commands on any key of the slot that come meanwhile wait for it. That holds at
    /// this coordinator; others of the slot's replicas coordinate without knowing of it, and a
    /// command that fails undoes none before it.
    @inline(never)
    private mutating func takesTurn(
        _ request: Request, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) -> Bool {
        if case .transaction = request.origin { return false }
        guard transactions.holds(request.key.position.slot) else { return false }
        let areTooMany =
            shared.inFlightCount >= context.settings.inFlightMax
            || transactions.waitingBytes >= context.settings.parkedBytesMax
        if areTooMany {
            shared.turnAway(request, &context)
        } else {
            let arrival = Arrival(request: request, atNs: context.now.monotonicNs)
            transactions.wait(request, deadlineNs: arrival.deadlineNs)
        }
        return true
    }

    /// Starts a transaction that this node carries out: it holds the keys, or was handed it, or
    /// there is nobody to hand it to. False for others.
    private mutating func start(
        _ request: Request, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) -> Bool {
        guard case .transaction(let commands) = request.operation.engineOperation else {
            return false
        }
        let replicas = context.routing.replicas(of: request.key)
        guard !replicas.isUnverified else {
            leaveToOthers(request, replicas, &shared, &context)
            return true
        }
        let isOwn =
            replicas.isHeldHere
            || replicas.own != nil
                && (!request.mayBeForwarded || !context.routing.canReachPrimary(of: replicas))
        guard isOwn else { return false }
        guard clockJudgement == .sound else {
            refuseForClock(request, &shared, &context)
            return true
        }
        let arrival = Arrival(request: request, atNs: context.now.monotonicNs)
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
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard transactions.isDue, let turn = transactions.next(&shared, &store, &context) else {
            return false
        }
        switch turn {
        case .part(let request): begin(request, &shared, &store, &context)
        case .waiter(let request):
            // That may have changed while it waited.
            if !isHeld(request, &shared, &context) {
                beginInTurn(request, &shared, &store, &context)
            }
        case .unpin(let slot):
            coordinator.pinned.unpin(slot)
            stopCoordinating(where: { $0.slot == slot }, &shared, &store, &context)
        }
        return true
    }

    mutating func notePart(
        _ slot: UInt16, _ number: UInt32, _ reply: Reply, after hold: Hold
    ) {
        transactions.note(slot, number, reply, after: hold)
    }

    // MARK: Time

    mutating func tick(_ shared: inout CoordinationContext, _ context: inout ShardContext) {
        transactions.endLate(&shared, &context)
        standing.tick(&shared, &context)
        if heldWrites.untilNs <= context.now.monotonicNs { heldWrites.release(&shared, &context) }
        if !forwards.blocked.isEmpty {
            forwards.unblock(except: Set(coordinator.unansweredWrites), &shared, &context)
        }
    }

    /// Ends what is late or due.
    mutating func endDue(
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        coordinator.tick(&endings, &context)
        let (late, due) = forwards.takeDue(nowNs: context.now.monotonicNs)
        for id in late { endings.append(.late(id)) }
        for id in due { endings.append(.due(id)) }
        if endings.count > 0 { carryOutEndings(&shared, &store, &context) }
    }

    /// The shard's loop has done a pass.
    mutating func notePass(ns: UInt64, now: Now) {
        transactions.beginPass()
        admission.notePass(ns: ns, nowNs: now.monotonicNs)
    }

    // MARK: What has ended

    /// Carries out what has ended, in its order, as much as one pass may.
    private mutating func carryOutEndings(
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var left = context.settings.endingsMax
        while left > 0, let ending = endings.popFirst() {
            guard isOpen(ending) else { continue }
            left -= 1
            carryOut(ending, &shared, &store, &context)
        }
        endings.plan(nowNs: context.now.monotonicNs)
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

    private mutating func carryOut(
        _ ending: Endings.Ending, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        switch ending {
        case .late(let id):
            if FlightKind(of: id) == .read {
                coordinator.wakeRead(id, isLate: true, &shared, &store, &context)
            } else {
                forwards.help(id, &context)
            }
        case .due(let id):
            switch FlightKind(of: id) {
            case .read: coordinator.wakeRead(id, isLate: false, &shared, &store, &context)
            case .write: coordinator.wakeWrite(id, &shared, &store, &context)
            case .forward: forwards.wake(id, &shared, &context)
            case .handoff, nil: break
            }
        case .lost(let id, let node): fail(id, node, nil, &shared, &store, &context)
        case .unsettled(let flight): coordinator.writes.keepHints(of: flight, &shared, &context)
        }
    }

    /// `node` cannot do its part of request `id`, or will not.
    ///
    /// - Parameter refusal: nil: nobody knows whether it has done it.
    mutating func fail(
        _ id: UInt64, _ node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        switch FlightKind(of: id) {
        case .read: coordinator.noteAnswer(.failed, of: id, by: node, &shared, &store, &context)
        case .write:
            coordinator.failWrite(
                id, node, isNoReplica: refusal == .notReplica, &shared, &store, &context)
        case .forward: forwards.fail(id, node, refusal, &shared, &context)
        case .handoff, nil: break
        }
    }

    // MARK: Peers

    mutating func open(_ node: NodeNumber, _ context: inout ShardContext) {
        coordinator.open(node)
        forwards.open(node)
        standing.noteLink(to: node, &context)
    }

    mutating func close(_ node: NodeNumber) { forwards.close(node) }

    /// Nobody waits for answers of a node that cannot be reached any more.
    mutating func giveUp(
        on node: NodeNumber, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let waiting =
            coordinator.reads.waiting(for: node) + coordinator.writes.waiting(for: node)
            + forwards.waiting(for: node)
        for id in waiting { endings.append(.lost(id, by: node)) }
        carryOutEndings(&shared, &store, &context)
    }

    mutating func noteClock(_ node: NodeNumber, remoteNs: UInt64, atNs: UInt64) {
        forwards.noteClock(node, remoteNs: remoteNs, atNs: atNs)
    }

    /// A peer answers what it was asked for the sake of a command.
    @inline(__always)
    mutating func noteAnswer(
        _ answer: PeerMessage, from node: NodeNumber, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch answer {
        case .same(let id):
            coordinator.noteAnswer(.same, of: id, by: node, &shared, &store, &context)
        case .differs(let id, let record):
            coordinator.noteAnswer(.differs(record), of: id, by: node, &shared, &store, &context)
        case .wrote(let id, _) where FlightKind(of: id) == .read:
            coordinator.noteAnswer(.repaired, of: id, by: node, &shared, &store, &context)
        case .wrote(let id, let isDurable):
            coordinator.noteWritten(id, by: node, isDurable: isDurable, &shared, &store, &context)
        case .wroteBeside(let id, let isDurable, let wasKnown, let record):
            coordinator.noteWritten(
                id, by: node, isDurable: isDurable, wasKnown: wasKnown, beside: record, &shared,
                &store, &context)
        case .forwarded(let id, let reply): forwards.finish(id, node, reply, &shared, &context)
        case .epochTold(let id, let epoch): standing.note(id, epoch, by: node, &shared, &context)
        case .refused(let id, let refusal):
            if injected(.countsRefusals) {
                coordinator.noteWritten(id, by: node, isDurable: true, &shared, &store, &context)
            }
            context.noteRefusal(refusal, by: node)
            fail(id, node, refusal, &shared, &store, &context)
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
    mutating func interrupt(
        _ change: Routing.Change, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> [Arrival] {
        coordinator.interrupt(change, &endings, &shared, &store, &context)
    }

    mutating func takeHeavy(_ change: Routing.Change) -> [Arrival] {
        heavy.takeAll { change.concerns($0) }
    }

    /// What others have to be told of writes that go no further is told.
    mutating func finishInterrupting(
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        carryOutEndings(&shared, &store, &context)
        forwards.placementChanged()
    }

    /// Others may coordinate keys from now on, or this node: commands keep their order.
    mutating func noteOtherCoordinators() { forwards.placementChanged() }

    /// The same for a step of a move, after which this node may no longer be a primary. Running
    /// transactions finish here, and new commands on their slots wait behind them anyway.
    ///
    /// - Parameter former: the routing before the step.
    mutating func followMove(
        _ change: Routing.Change, former: Routing, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        noteOtherCoordinators()
        guard !change.demoted.isEmpty else { return }
        let demoted = context.routing.change(of: change.demoted)
        coordinator.pinned.pin(transactions.pin(demoted), to: former)
        let isDue = { [transactions] (position: Position) in
            demoted.concerns(position) && !transactions.isRunning(position.slot)
        }
        stopCoordinating(where: isDue, &shared, &store, &context)
    }

    /// New commands on these keys may be forwarded from now on. To keep the order, those that wait
    /// here go first, and a connection's commands wait for its writes that are in flight.
    private mutating func stopCoordinating(
        where isDue: (Position) -> Bool, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let waiting =
            coordinator.takeWaiting(where: isDue, &shared, &store, &context)
            + heavy.takeAll(where: isDue)
        for name in coordinator.unansweredWrites
        where isDue(name.key.position) && !context.routing.replicas(of: name.key).isHeldHere {
            if case .client = name.source { forwards.block(name) }
        }
        resume(waiting, &shared, &store, &context)
    }

    /// Begins anew what was interrupted: as much as one pass may, and the rest in later ones.
    mutating func resume(
        _ interrupted: [Arrival], _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var begun = 0
        var ahead: [Arrival] = []
        for arrival in interrupted {
            var request = arrival.request
            if case .transaction = request.origin {
                shared.respond(to: request.origin, ClientError.abandoned, &context)
            } else if transactions.holds(request.key.position.slot) {
                ahead.append(arrival)
            } else if begun >= context.settings.endingsMax,
                context.routing.replicas(of: request.key).isServedHere
            {
                // Only commands that are coordinated here queue behind postponed ones.
                heavy.append(arrival, &context)
            } else {
                begun += 1
                request.consistency.timeoutMs = context.remainingMs(until: arrival.deadlineNs)
                admit(request, &shared, &store, &context)
            }
        }
        // They came before the commands that wait for their slot's transaction.
        for arrival in ahead.reversed() {
            transactions.waitFirst([arrival], in: arrival.request.key.position.slot)
        }
    }

    /// Serves again as far as the members are.
    mutating func settleStanding(_ shared: inout CoordinationContext, _ context: inout ShardContext)
    { standing.settle(&shared, &context) }
}
