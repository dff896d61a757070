internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Carries out commands on keys that this node coordinates, from the moment at which the object is
/// in memory to the answer.
///
/// A command that depends on what other replicas hold begins with a read of these
/// (`ReadCoordinator`). Then it is evaluated on the object, and what it writes goes to the other
/// replicas (`WriteCoordinator`). Those two know nothing of each other, nor of what becomes of
/// their ends: that is decided here.
///
/// Confined to its shard.
struct Coordinator: Sendable {
    var objects: ObjectStore
    private(set) var reads = ReadCoordinator()
    private(set) var writes = WriteCoordinator()
    var pinned = PinnedSlots()
    private var lists = ArrivalLists()

    init(_ settings: ShardSettings, _ partitioning: Partitioning) {
        objects = ObjectStore(settings, partitioning)
    }

    /// Commands that wait for replicas, or for others that do.
    @inline(__always)
    var waitingCount: Int { reads.requestCount + writes.waitingCount }
    /// Of the values under way, and of those that wait.
    var bytes: Int { reads.bytes + writes.bytes }
    /// Those that write, or may. Looks at all of them.
    var writesCount: Int { reads.writesCount + writes.writesCount }

    /// See `ReadFlight.isAhead`.
    mutating func isAhead(_ reader: UInt64, of origin: Request.Origin) -> Bool {
        reads.isAhead(reader, of: origin)
    }

    /// The replica set for a command that begins now.
    @inline(__always)
    mutating func replicas(of key: ObjectKey, _ scope: inout Scope) -> ReplicaSet {
        if !pinned.isEmpty, let former = pinned.replicas(of: key) { return former }
        return scope.routing.replicas(of: key)
    }

    // MARK: The beginning

    /// Carries the command out on the object in `slot`, after a read where it needs one.
    mutating func begin(
        _ arrival: consuming Arrival, slot: Int, _ replicas: ReplicaSet, _ scope: inout Scope
    ) {
        start(consume arrival, slot: slot, replicas, &scope)
        settle(&scope)
    }

    private mutating func start(
        _ arrival: consuming Arrival, slot: Int, _ replicas: ReplicaSet, _ scope: inout Scope
    ) {
        let needsRead = scope.needsRead(arrival.request, replicas)
        let reader = objects.cache[slot].reader
        if reader != 0,
            needsRead
                || scope.bug != .overtakesWaiting
                    && isAhead(reader, of: arrival.request.origin)
        {
            guard !scope.isFull else { return scope.turnAway(arrival.request) }
            reads.wait(arrival, for: reader, &scope)
        } else if objects.cache[slot].isContested {
            writes.wait(arrival, for: objects.cache[slot].overwriter, &scope)
        } else if needsRead {
            if scope.batches.hasStores, follow(arrival, slot: slot, &scope) { return }
            startRead(lists.make(consume arrival), [], slot: slot, replicas, &scope)
        } else {
            act(arrival, slot: slot, replicas, &scope)
        }
    }

    private mutating func startRead(
        _ served: consuming [Arrival], _ waiting: consuming [Arrival], slot: Int,
        _ replicas: ReplicaSet, _ scope: inout Scope
    ) {
        guard !scope.isFull else {
            for arrival in served + waiting { scope.turnAway(arrival.request) }
            return
        }
        var end = reads.start(served, waiting, slot: slot, replicas, &objects, &scope)
        end?.update { carryOut(&$0, &scope) }
    }

    /// Evaluates the command on the object in `slot` and, when it writes, replicates the write.
    @inline(never)
    private mutating func act(
        _ arrival: Arrival, slot: Int, _ replicas: ReplicaSet, _ scope: inout Scope
    ) {
        guard !objects.cache[slot].isContested else {
            return writes.wait(arrival, for: objects.cache[slot].overwriter, &scope)
        }
        let evaluation = objects.evaluate(arrival.request, slot: slot, &scope)
        if objects.cache[slot].isStandIn {
            let isUnknown = objects.isUnknown(slot: slot)
            let isRefused = scope.refuseUninformed(
                arrival.request, evaluation, isUnknown: isUnknown, hasPrimary: false)
            guard !isRefused else { return }
        }
        perform(evaluation, arrival, slot: slot, replicas, &scope)
    }

    // MARK: Answering, or writing

    /// Answers the command, or makes its write and replicates it.
    private mutating func perform(
        _ evaluation: consuming Evaluation, _ arrival: Arrival, slot: Int, _ replicas: ReplicaSet,
        _ scope: inout Scope
    ) {
        switch consume evaluation {
        case .reply(let reply, let isFound):
            answer(arrival.request, reply, isFound: isFound, slot: slot, &scope)
        case .write(let reply, let mutation):
            write(mutation, reply, arrival, slot: slot, replicas, &scope)
        }
    }

    private mutating func answer(
        _ request: Request, _ reply: Reply, isFound: Bool, slot: Int, _ scope: inout Scope
    ) {
        if scope.isSpaceLow, reply == ClientError.diskFull, case .peer = request.origin {
            // Nothing has happened here: another replica may have space.
            return scope.refuse(request, reply, .diskFull)
        }
        scope.counters.reads += 1
        if request.operation.kind == .read { scope.counters.noteLookup(isFound: isFound) }
        let isDurable = scope.settings.acknowledgesDurable && scope.bug != .repliesBeforeSync
        let hold = Hold(batch: objects.cache[slot].batch, isDurable: isDurable)
        let isMadeAnew =
            !scope.remade.isEmpty && scope.remade.contains(request.origin)
            && request.operation.mayKeepValue
        // Where it was made anew, its value was there before a flush, and may have been read.
        scope.respond(
            to: request.origin, isMadeAnew ? ClientError.abandoned : reply,
            after: scope.batches.left(of: hold))
    }

    private mutating func write(
        _ mutation: ObjectMutation, _ reply: Reply, _ arrival: Arrival, slot: Int,
        _ replicas: ReplicaSet, _ scope: inout Scope
    ) {
        guard !scope.refuseTooOld(arrival.request) else { return }
        let unreached = scope.routing.unreachedPlaces(of: replicas)
        guard !writes.refuseUnattainable(arrival.request, replicas, unreached, &scope) else {
            return
        }
        scope.counters.writes += 1
        if objects.cache[slot].isStandIn { scope.counters.standInWrites += 1 }
        let isOverwrite =
            mutation.isOverwrite && scope.bug != .ignoresUncovered
            && !scope.hasSeenAll(arrival.request, replicas, unreached)
        let (record, dot) = objects.write(mutation, slot: slot, &scope)
        var reply = reply
        if case .dynamo(_, let seen) = mutation {
            let token = objects.token(
                slot: slot, seen: seen, dot, exceptionsMax: scope.settings.tokenExceptionsMax)
            reply = .bulk(token)
        }
        let write = writes.replicate(
            record, reply, arrival, replicas, unreached, slot: slot, isOverwrite: isOverwrite,
            &scope)
        if let write { objects.noteWrite(write.id, slot: slot, isAwaited: write.isAwaited) }
    }

    // MARK: Reads behind a write

    /// Lets a read be answered with the overwrite that has made the object in `slot` what it is;
    /// false where it has to ask replicas.
    ///
    /// Nothing older may be shown by it that was acknowledged before it came. After an overwrite
    /// there is nothing older: it covers all that was acknowledged before it was sent, and the read
    /// has come before that. A command that has read before it writes has seen what there was when
    /// its replicas were asked, and a read that was served with it had come by then.
    private mutating func follow(
        _ arrival: Arrival, slot: Int, _ scope: inout Scope
    ) -> Bool {
        let id = objects.cache[slot].writer
        guard id != 0, id == objects.cache[slot].overwriter,
            objects.cache[slot].batch == scope.batches.open, !scope.isFull,
            arrival.request.operation.kind == .read
        else { return false }
        return follow(
            id, arrival, objects.evaluate(arrival.request, slot: slot, &scope), &scope)
    }

    private mutating func follow(
        _ id: UInt64, _ arrival: Arrival, _ evaluation: Evaluation, _ scope: inout Scope
    ) -> Bool {
        guard case .reply(let reply, let isFound) = evaluation,
            arrival.request.operation.showsNoContext, writes.follow(id, arrival, reply, &scope)
        else { return false }
        scope.counters.reads += 1
        scope.counters.noteLookup(isFound: isFound)
        return true
    }

    // MARK: The end of a read

    private mutating func carryOut(_ end: inout ReadCoordinator.End, _ scope: inout Scope) {
        switch end.outcome {
        case .finished(let isHeld): answer(&end.flight, isHeld: isHeld, &scope)
        case .missed(let shortfall):
            for arrival in takeDependent(of: &end.flight, &scope) {
                end.flight.reject(arrival, shortfall, &scope)
            }
            resume(&end.flight, &scope)
        case .unattainable(let reply):
            for arrival in takeDependent(of: &end.flight, &scope) {
                scope.counters.quorumFailures += 1
                scope.respond(to: arrival.request.origin, reply)
            }
            resume(&end.flight, &scope)
        }
    }

    /// Of those that a read has served, returns the requests that cannot be answered without it.
    /// The others go on with what has waited.
    private func takeDependent(
        of flight: inout ReadFlight, _ scope: inout Scope
    ) -> [Arrival] {
        let (served, replicas) = (flight.served, flight.replicas)
        flight.served = []
        flight.waiting =
            served.filter { !scope.needsRead($0.request, replicas) } + flight.waiting
        return served.filter { scope.needsRead($0.request, replicas) }
    }

    /// Answers what the read was for. A reply shows what enough replicas hold, and nothing newer.
    private mutating func answer(
        _ flight: inout ReadFlight, isHeld: Bool, _ scope: inout Scope
    ) {
        guard !objects.cache[flight.slot].isContested, !flight.isOverruled else {
            flight.waiting = flight.served + flight.waiting
            return resume(&flight, &scope)
        }
        leaveHeavyWork(of: &flight, &scope)
        let rest = isHeld ? answerReads(of: &flight, &scope) : flight.served
        if !rest.isEmpty {
            let deferred = act(rest, of: &flight, isHeld: isHeld, &scope)
            if !deferred.isEmpty { flight.waiting = deferred + flight.waiting }
        }
        resume(&flight, &scope)
    }

    /// Answers the requests that only read, as if they had come before the writes of others that
    /// are served with them, and returns what is left: writes, and what follows one of its own
    /// source.
    private mutating func answerReads(
        of flight: inout ReadFlight, _ scope: inout Scope
    ) -> [Arrival] {
        let shown = flight.shown
        var served = exchange(&flight.served, with: [])
        var rest: [Arrival] = []
        // From the back, since the last is moved out of the list and not copied.
        if served.count > 1 { served.reverse() }
        while let arrival = served.popLast() {
            let isLater =
                arrival.request.operation.kind != .read
                || !rest.isEmpty && rest.contains { $0.isWrite(before: arrival.request) }
                    && scope.bug != .readsOvertakeWrites
            if isLater {
                rest.append(consume arrival)
                continue
            }
            let evaluation = objects.evaluate(arrival.request, slot: flight.slot, as: shown, &scope)
            guard !refuse(arrival.request, evaluation, of: &flight, as: shown, &scope) else {
                continue
            }
            perform(evaluation, arrival, slot: flight.slot, flight.replicas, &scope)
        }
        lists.giveBack(consume served)
        return rest
    }

    /// Carries out the requests in their order, and returns those that have to read again: their
    /// replies would show what not enough replicas hold yet. A write builds on all that this node
    /// knows; it needs no repair before it, since it carries the merged object to every replica.
    private mutating func act(
        _ rest: [Arrival], of flight: inout ReadFlight, isHeld: Bool, _ scope: inout Scope
    ) -> [Arrival] {
        let (shown, slot, replicas) = (flight.shown, flight.slot, flight.replicas)
        var hasWritten = !isHeld
        var writer: UInt64 = 0
        for (index, arrival) in rest.enumerated() {
            let request = arrival.request
            var evaluation = objects.evaluate(request, slot: slot, &scope)
            guard !refuse(request, evaluation, of: &flight, as: nil, &scope) else { continue }
            if case .reply = evaluation, scope.needsRead(request, replicas) {
                let isFollowing =
                    writer != 0 && writer == objects.cache[slot].writer
                    && follow(writer, arrival, evaluation, &scope)
                if isFollowing { continue }
                guard !hasWritten else { return Array(rest[index...]) }
                if let shown {
                    // The object has changed since the replicas were asked.
                    evaluation = objects.evaluate(request, slot: slot, as: shown, &scope)
                    guard case .reply = evaluation else { return Array(rest[index...]) }
                }
            } else {
                hasWritten = true
            }
            perform(evaluation, arrival, slot: slot, replicas, &scope)
            if hasWritten { writer = objects.cache[slot].writer }
        }
        return []
    }

    /// Refuses what a stand-in knows too little for at the end of a read.
    ///
    /// - Parameter shown: the object that it shows; nil: the one in the slot.
    private mutating func refuse(
        _ request: Request, _ evaluation: Evaluation, of flight: inout ReadFlight,
        as shown: ReadObject?, _ scope: inout Scope
    ) -> Bool {
        guard objects.cache[flight.slot].isStandIn else { return false }
        let isUnknown = shown?.object.isUnknown ?? objects.isUnknown(slot: flight.slot)
        return scope.refuseUninformed(
            request, evaluation, isUnknown: isUnknown, hasPrimary: flight.hasPrimary)
    }

    /// Of the requests that a read has served, leaves those to it that this pass still has room
    /// for. The others have another turn, and all that came after them.
    private mutating func leaveHeavyWork(of flight: inout ReadFlight, _ scope: inout Scope) {
        let size = objects.size(slot: flight.slot)
        // A small value may become a large one.
        guard scope.work.isSpent || size >= scope.work.bounds.sizeMin else { return }
        var planned = scope.work.spent
        let end = flight.served.firstIndex { arrival in
            let work = arrival.request.operation.workload(onValueOf: size)
            guard work >= scope.work.bounds.workMin else { return false }
            defer { planned += work }
            return planned >= scope.work.bounds.passMax
        }
        guard let end else { return }
        scope.errands.append(.putBack(Array(flight.served[end...]) + flight.waiting))
        flight.served.removeSubrange(end...)
        flight.waiting = []
    }

    /// Goes on with the requests that waited for a read to end: one more read serves them all, up
    /// to one that needs other numbers.
    private mutating func resume(_ flight: inout ReadFlight, _ scope: inout Scope) {
        let slot = flight.slot
        defer { objects.unpin(slot) }
        guard flight.waiting.count > 0 else { return }
        let waiting = flight.waiting
        // Others may hold the key by now.
        let replicas = replicas(of: flight.key, &scope)
        guard replicas.isHeldHere == flight.replicas.isHeldHere else {
            for arrival in waiting { scope.errands.append(.begin(arrival.request)) }
            return
        }
        guard !objects.cache[slot].isContested else {
            let id = objects.cache[slot].overwriter
            for arrival in waiting { writes.wait(arrival, for: id, &scope) }
            return
        }
        var index = 0
        while index < waiting.count {
            let (arrival, request) = (waiting[index], waiting[index].request)
            if scope.batches.hasStores, follow(arrival, slot: slot, &scope) {
                index += 1
                continue
            }
            guard scope.needsRead(request, replicas) else {
                act(arrival, slot: slot, replicas, &scope)
                index += 1
                continue
            }
            var end = index + 1
            while end < waiting.count {
                let other = waiting[end].request
                guard
                    other.consistency.readsLike(request.consistency)
                        || !scope.needsRead(other, replicas)
                else { break }
                end += 1
            }
            return startRead(
                Array(waiting[index..<end]), Array(waiting[end...]), slot: slot, replicas, &scope)
        }
    }

    // MARK: What peers answer

    /// What a peer has answered to a read.
    enum ReadAnswer {
        case same
        case differs([UInt8])
        case repaired
        case failed
    }

    mutating func noteAnswer(
        _ answer: ReadAnswer, of id: UInt64, by node: NodeNumber, _ scope: inout Scope
    ) {
        var end =
            switch answer {
            case .same: reads.settle(id, node, &objects, &scope) { $0.takesSame(from: $1) }
            case .repaired: reads.settle(id, node, &objects, &scope) { .repaired($1) }
            case .differs(let record): reads.merge(id, node, record, &objects, &scope)
            case .failed: reads.fail(id, node, &objects, &scope)
            }
        end?.update { carryOut(&$0, &scope) }
        settle(&scope)
    }

    /// A replica has the write; or, without the coordinator's own batch, this node has.
    mutating func noteWritten(
        _ id: UInt64, by node: NodeNumber, isDurable: Bool, _ scope: inout Scope
    ) {
        writes.settle(id, node, isDurable: isDurable, &scope)
        settle(&scope)
    }

    mutating func noteWritten(
        _ id: UInt64, by node: NodeNumber, isDurable: Bool, wasKnown: Bool, beside record: [UInt8],
        _ scope: inout Scope
    ) {
        writes.noteBeside(id, node, isDurable: isDurable, wasKnown: wasKnown, record, &scope)
        settle(&scope)
    }

    mutating func failWrite(
        _ id: UInt64, _ node: NodeNumber, isNoReplica: Bool = false, _ scope: inout Scope
    ) {
        writes.fail(id, node, isNoReplica: isNoReplica, &scope)
        settle(&scope)
    }

    /// More batches are written, or durable.
    mutating func settleOwnStores(_ scope: inout Scope) {
        writes.settleOwnStores(&scope)
        settle(&scope)
    }

    // MARK: What overwrites leave behind

    /// Carries out what writes that have just ended leave to be done.
    @inline(__always)
    private mutating func settle(_ scope: inout Scope) {
        if !writes.coverings.isEmpty || !writes.released.isEmpty { settleWrites(&scope) }
    }

    private mutating func settleWrites(_ scope: inout Scope) {
        while true {
            if let covering = writes.takeCovering() {
                cover(covering, &scope)
            } else if let release = writes.takeReleased() {
                let wasContested = objects.letGo(of: release.slot, release.write)
                if wasContested { endContest(release, &scope) }
            } else {
                return
            }
        }
    }

    /// Goes on with the commands that had to wait for what becomes of an overwrite.
    @inline(never)
    private mutating func endContest(
        _ release: WriteCoordinator.Release, _ scope: inout Scope
    ) {
        let slot = release.slot
        objects.pin(slot)
        defer { objects.unpin(slot) }
        // A read that is older than the contest serves none of those, but may serve later ones of
        // their connections: only what needs no read has come here beside it.
        let isBeside = objects.cache[slot].reader != 0
        for arrival in writes.takeWaiting(for: release.write) {
            let replicas = replicas(of: arrival.request.key, &scope)
            if !replicas.isHeldHere {
                scope.errands.append(.begin(arrival.request))
            } else if isBeside {
                act(arrival, slot: slot, replicas, &scope)
            } else {
                start(arrival, slot: slot, replicas, &scope)
            }
        }
    }

    /// Removes what an overwrite has left beside it, and answers its client when w replicas have
    /// that.
    private mutating func cover(_ covering: Covering, _ scope: inout Scope) {
        if let slot = objects.find(covering.flight.key, &scope) {
            return cover(covering, slot: slot, &scope)
        }
        let isParked = objects.park(
            .cover(covering), for: covering.flight.key,
            deadlineNs: covering.flight.deadlineNs + WriteCoordinator.evidenceNs, &scope)
        if !isParked { scope.fail(covering) }
    }

    private mutating func cover(_ covering: Covering, slot: Int, _ scope: inout Scope) {
        let flight = covering.flight
        guard scope.now.monotonicNs < flight.coversUntilNs else { return scope.fail(covering) }
        for report in flight.reports {
            let refusal = objects.merge(
                report.object, report.record, slot: slot, isAnswer: true, &scope)
            guard refusal == nil else { return scope.fail(covering) }
        }
        scope.counters.coverings += 1
        var rest = covering.rest
        if scope.bug != .coversSuccessors {
            objects.lift(above: &rest, leavesValue: covering.leavesValue, slot: slot)
        }
        // One event in any case: it tells w replicas of what has replaced the overwrite here.
        let removal = ObjectMutation.dynamo(value: nil, seen: rest.sighting)
        let (record, _) = objects.write(removal, slot: slot, &scope)
        objects.overruleRead(slot: slot)
        let unreached = scope.routing.unreachedPlaces(of: flight.replicas)
        writes.replicate(record, covering: flight, unreached, &scope)
    }

    /// The object of an overwrite that had to wait for it is in memory.
    mutating func goOn(_ covering: Covering, slot: Int, _ scope: inout Scope) {
        cover(covering, slot: slot, &scope)
        settle(&scope)
    }

    // MARK: Time

    /// Looks which requests are late or due.
    mutating func tick(_ endings: inout Endings, _ scope: inout Scope) {
        let nowNs = scope.now.monotonicNs
        let (late, due) = reads.takeDue(nowNs: nowNs)
        for id in late { endings.append(.late(id)) }
        for id in due { endings.append(.due(id)) }
        for id in writes.takeDue(nowNs: nowNs) { endings.append(.due(id)) }
        objects.settleMemory(&scope)
    }

    /// A time has come that was planned for a read.
    ///
    /// - Parameter isLate: it is that by which its replicas should have answered.
    mutating func wakeRead(_ id: UInt64, isLate: Bool, _ scope: inout Scope) {
        if let flight = reads.flight(id) {
            var look = reads.look(at: id, isLate: isLate, &objects, &scope)
            for arrival in look.goOn {
                act(arrival, slot: flight.slot, flight.replicas, &scope)
            }
            look.end?.update { carryOut(&$0, &scope) }
        }
        if isLate {
            var end = reads.help(id, &objects, &scope)
            end?.update { carryOut(&$0, &scope) }
        }
        settle(&scope)
    }

    mutating func wakeWrite(_ id: UInt64, _ scope: inout Scope) {
        writes.wake(id, &scope)
        settle(&scope)
    }

    // MARK: Another placement

    /// Ends everything under way on keys that others hold from now on, or whose values are dropped,
    /// and returns the commands that have done nothing yet, in an order that keeps those of a
    /// connection on a key.
    mutating func interrupt(
        _ change: Routing.Change, _ endings: inout Endings, _ scope: inout Scope
    ) -> [Arrival] {
        let written = writes.interrupt(change, &endings, &objects, &scope)
        settle(&scope)
        return written + reads.interrupt(where: { change.concerns($0.replicas) }, &objects, &scope)
    }

    /// Takes the commands on these keys that have done nothing yet, in each connection's order.
    mutating func takeWaiting(where isDue: (Position) -> Bool, _ scope: inout Scope) -> [Arrival] {
        let contesting = writes.takeContesting(where: isDue)
        let reading = reads.interrupt(where: { isDue($0.key.position) }, &objects, &scope)
        return contesting + reading + objects.parked.takeCommands(where: isDue)
    }

    mutating func open(_ node: NodeNumber) { reads.open(node) }
}
