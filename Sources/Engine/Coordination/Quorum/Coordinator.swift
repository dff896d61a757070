internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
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

    private(set) var reads = ReadCoordinator()
    private(set) var writes = WriteCoordinator()
    var pinned = PinnedSlots()
    private var lists = ArrivalLists()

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
    mutating func replicas(of key: ObjectKey, _ context: inout ShardContext) -> ReplicaSet {
        if !pinned.isEmpty, let former = pinned.replicas(of: key) { return former }
        return context.routing.replicas(of: key)
    }

    // MARK: The beginning

    /// Carries the command out on the object in `handle`, after a read where it needs one.
    mutating func begin(
        _ arrival: consuming Arrival, handle: CacheHandle, _ replicas: ReplicaSet,
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        start(consume arrival, handle: handle, replicas, &shared, &store, &context)
        settle(&shared, &store, &context)
    }

    private mutating func start(
        _ arrival: consuming Arrival, handle: CacheHandle, _ replicas: ReplicaSet,
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let needsRead = arrival.request.needsRead(replicas)
        let reader = shared.keys[handle].reader
        if reader != 0,
            needsRead
                || !injected(.overtakesWaiting)
                    && isAhead(reader, of: arrival.request.origin)
        {
            guard !shared.isFull else { return shared.turnAway(arrival.request, &context) }
            reads.wait(arrival, for: reader, &context)
        } else if store.hasMergedRemoteValue(handle) {
            writes.wait(arrival, for: shared.keys[handle].overwriter, &shared, &context)
        } else if needsRead {
            if context.batches.hasStores, follow(arrival, handle: handle, &shared, &store, &context)
            {
                return
            }
            startRead(
                lists.make(consume arrival), [], handle: handle, replicas, &shared, &store, &context
            )
        } else {
            act(arrival, handle: handle, replicas, &shared, &store, &context)
        }
    }

    private mutating func startRead(
        _ served: consuming [Arrival], _ waiting: consuming [Arrival], handle: CacheHandle,
        _ replicas: ReplicaSet, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard !shared.isFull else {
            for arrival in served + waiting { shared.turnAway(arrival.request, &context) }
            return
        }
        var end = reads.start(served, waiting, handle: handle, replicas, &shared, &store, &context)
        end?.update { carryOut(&$0, &shared, &store, &context) }
    }

    /// Evaluates the command on the object in `handle` and, when it writes, replicates the write.
    @inline(never)
    private mutating func act(
        _ arrival: Arrival, handle: CacheHandle, _ replicas: ReplicaSet,
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard !store.hasMergedRemoteValue(handle) else {
            return writes.wait(arrival, for: shared.keys[handle].overwriter, &shared, &context)
        }
        let evaluation = Evaluator.evaluate(arrival.request, handle: handle, &store, &context)
        if store.isFallbackCopy(handle) {
            let isUnknown = store.isUnknown(of: handle)
            let isRefused = shared.refuseUninformed(
                arrival.request, evaluation, isUnknown: isUnknown, hasPrimary: false, &context)
            guard !isRefused else { return }
        }
        perform(evaluation, arrival, handle: handle, replicas, &shared, &store, &context)
    }

    // MARK: Answering, or writing

    /// Answers the command, or makes its write and replicates it.
    private mutating func perform(
        _ evaluation: consuming Evaluation, _ arrival: Arrival, handle: CacheHandle,
        _ replicas: ReplicaSet, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        switch consume evaluation {
        case .reply(let reply, let isFound):
            answer(
                arrival.request, reply, isFound: isFound, handle: handle, &shared, &store, &context)
        case .write(let reply, let mutation):
            write(mutation, reply, arrival, handle: handle, replicas, &shared, &store, &context)
        }
    }

    private mutating func answer(
        _ request: Request, _ reply: Reply, isFound: Bool, handle: CacheHandle,
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if context.isSpaceLow, reply == ClientError.diskFull, case .peer = request.origin {
            // Nothing has happened here: another replica may have space.
            return shared.refuse(request, reply, .diskFull, &context)
        }
        context.counters.reads += 1
        if request.operation.kind == .read { context.counters.noteLookup(isFound: isFound) }
        let isDurable = context.settings.acknowledgesDurable && !injected(.repliesBeforeSync)
        let hold = Hold(batch: store.batch(of: handle), isDurable: isDurable)
        let isMadeAnew =
            !shared.remade.isEmpty && shared.remade.contains(request.origin)
            && request.operation.mayKeepValue
        // Where it was made anew, its value was there before a flush, and may have been read.
        shared.respond(
            to: request.origin, isMadeAnew ? ClientError.abandoned : reply,
            after: context.batches.left(of: hold), &context)
    }

    private mutating func write(
        _ mutation: ObjectMutation, _ reply: Reply, _ arrival: Arrival, handle: CacheHandle,
        _ replicas: ReplicaSet, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard !shared.refuseTooOld(arrival.request, &context) else { return }
        let unreached = context.routing.unreachedPlaces(of: replicas)
        guard !writes.refuseUnattainable(arrival.request, replicas, unreached, &shared, &context)
        else {
            return
        }
        context.counters.writes += 1
        if store.isFallbackCopy(handle) { context.counters.fallbackWrites += 1 }
        let isOverwrite =
            mutation.isOverwrite && !injected(.ignoresUncovered)
            && !arrival.request.hasSeenAll(replicas, unreached)
        let (record, dot) = store.apply(mutation, to: handle, &context)
        var reply = reply
        if case .dynamo(_, let seen) = mutation {
            let token = store.withEntry(handle) {
                Evaluator.token(
                    of: &$0, seen: seen, dot, exceptionsMax: context.settings.tokenExceptionsMax)
            }
            reply = .bulk(token)
        }
        let write = writes.replicate(
            record, reply, arrival, replicas, unreached, handle: handle, isOverwrite: isOverwrite,
            &shared,
            &context)
        if let write { shared.keys.noteWrite(write.id, handle, isAwaited: write.isAwaited, &store) }
    }

    // MARK: Reads behind a write

    /// Lets a read be answered with the overwrite that has made the object in `handle` what it is;
    /// false where it has to ask replicas.
    ///
    /// Nothing older may be shown by it that was acknowledged before it came. After an overwrite
    /// there is nothing older: it covers all that was acknowledged before it was sent, and the read
    /// has come before that. A command that has read before it writes has seen what there was when
    /// its replicas were asked, and a read that was served with it had come by then.
    private mutating func follow(
        _ arrival: Arrival, handle: CacheHandle, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let id = shared.keys.writer(of: handle, &store)
        guard id != 0, id == shared.keys[handle].overwriter,
            store.batch(of: handle) == context.batches.open, !shared.isFull,
            arrival.request.operation.kind == .read
        else { return false }
        return follow(
            id, arrival, Evaluator.evaluate(arrival.request, handle: handle, &store, &context),
            &context)
    }

    private mutating func follow(
        _ id: UInt64, _ arrival: Arrival, _ evaluation: Evaluation, _ context: inout ShardContext
    ) -> Bool {
        guard case .reply(let reply, let isFound) = evaluation,
            arrival.request.operation.showsNoContext, writes.follow(id, arrival, reply, &context)
        else { return false }
        context.counters.reads += 1
        context.counters.noteLookup(isFound: isFound)
        return true
    }

    // MARK: The end of a read

    private mutating func carryOut(
        _ end: inout ReadCoordinator.End, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch end.outcome {
        case .finished(let isHeld): answer(&end.flight, isHeld: isHeld, &shared, &store, &context)
        case .missed(let shortfall):
            for arrival in takeDependent(of: &end.flight, &context) {
                end.flight.reject(arrival, shortfall, &shared, &context)
            }
            resume(&end.flight, &shared, &store, &context)
        case .unattainable(let reply):
            for arrival in takeDependent(of: &end.flight, &context) {
                context.counters.quorumFailures += 1
                shared.respond(to: arrival.request.origin, reply, &context)
            }
            resume(&end.flight, &shared, &store, &context)
        }
    }

    /// Of those that a read has served, returns the requests that cannot be answered without it.
    /// The others go on with what has waited.
    private func takeDependent(
        of flight: inout ReadFlight, _ context: inout ShardContext
    ) -> [Arrival] {
        let (served, replicas) = (flight.served, flight.replicas)
        flight.served = []
        flight.waiting =
            served.filter { !$0.request.needsRead(replicas) } + flight.waiting
        return served.filter { $0.request.needsRead(replicas) }
    }

    /// Answers what the read was for. A reply shows what enough replicas hold, and nothing newer.
    private mutating func answer(
        _ flight: inout ReadFlight, isHeld: Bool, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard !store.hasMergedRemoteValue(flight.handle), !flight.isOverruled else {
            flight.waiting = flight.served + flight.waiting
            return resume(&flight, &shared, &store, &context)
        }
        leaveHeavyWork(of: &flight, &shared, &store, &context)
        let rest = isHeld ? answerReads(of: &flight, &shared, &store, &context) : flight.served
        if !rest.isEmpty {
            let deferred = act(rest, of: &flight, isHeld: isHeld, &shared, &store, &context)
            if !deferred.isEmpty { flight.waiting = deferred + flight.waiting }
        }
        resume(&flight, &shared, &store, &context)
    }

    /// Answers the requests that only read, as if they had come before the writes of others that
    /// are served with them, and returns what is left: writes, and what follows one of its own
    /// source.
    private mutating func answerReads(
        of flight: inout ReadFlight, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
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
                    && !injected(.readsOvertakeWrites)
            if isLater {
                rest.append(consume arrival)
                continue
            }
            let evaluation = Evaluator.evaluate(
                arrival.request, handle: flight.handle, as: shown, &store, &context)
            guard
                !refuse(
                    arrival.request, evaluation, of: &flight, as: shown, &shared, &store, &context)
            else {
                continue
            }
            perform(
                evaluation, arrival, handle: flight.handle, flight.replicas, &shared, &store,
                &context)
        }
        lists.giveBack(consume served)
        return rest
    }

    /// Carries out the requests in their order, and returns those that have to read again: their
    /// replies would show what not enough replicas hold yet. A write builds on all that this node
    /// knows; it needs no repair before it, since it carries the merged object to every replica.
    private mutating func act(
        _ rest: [Arrival], of flight: inout ReadFlight, isHeld: Bool,
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> [Arrival] {
        let (shown, handle, replicas) = (flight.shown, flight.handle, flight.replicas)
        var hasWritten = !isHeld
        var writer: UInt64 = 0
        for (index, arrival) in rest.enumerated() {
            let request = arrival.request
            var evaluation = Evaluator.evaluate(request, handle: handle, &store, &context)
            guard !refuse(request, evaluation, of: &flight, as: nil, &shared, &store, &context)
            else { continue }
            if case .reply = evaluation, request.needsRead(replicas) {
                let isFollowing =
                    writer != 0 && writer == shared.keys.writer(of: handle, &store)
                    && follow(writer, arrival, evaluation, &context)
                if isFollowing { continue }
                guard !hasWritten else { return Array(rest[index...]) }
                if let shown {
                    // The object has changed since the replicas were asked.
                    evaluation = Evaluator.evaluate(
                        request, handle: handle, as: shown, &store, &context)
                    guard case .reply = evaluation else { return Array(rest[index...]) }
                }
            } else {
                hasWritten = true
            }
            perform(evaluation, arrival, handle: handle, replicas, &shared, &store, &context)
            if hasWritten { writer = shared.keys.writer(of: handle, &store) }
        }
        return []
    }

    /// Refuses what a stand-in knows too little for at the end of a read.
    ///
    /// - Parameter shown: the object that it shows; nil: the one in the entry.
    private mutating func refuse(
        _ request: Request, _ evaluation: Evaluation, of flight: inout ReadFlight,
        as shown: ObjectSnapshot?, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard store.isFallbackCopy(flight.handle) else { return false }
        let isUnknown = shown?.object.isUnknown ?? store.isUnknown(of: flight.handle)
        return shared.refuseUninformed(
            request, evaluation, isUnknown: isUnknown, hasPrimary: flight.hasPrimary, &context)
    }

    /// Of the requests that a read has served, leaves those to it that this pass still has room
    /// for. The others have another turn, and all that came after them.
    private mutating func leaveHeavyWork(
        of flight: inout ReadFlight, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let size = store.size(of: flight.handle)
        // A small value may become a large one.
        guard context.work.isSpent || size >= context.work.bounds.sizeMin else { return }
        var planned = context.work.spent
        let end = flight.served.firstIndex { arrival in
            let work = arrival.request.operation.workload(onValueOf: size)
            guard work >= context.work.bounds.workMin else { return false }
            defer { planned += work }
            return planned >= context.work.bounds.passMax
        }
        guard let end else { return }
        shared.notices.post(.putBack(Array(flight.served[end...]) + flight.waiting), &context)
        flight.served.removeSubrange(end...)
        flight.waiting = []
    }

    /// Goes on with the requests that waited for a read to end: one more read serves them all, up
    /// to one that needs other numbers.
    private mutating func resume(
        _ flight: inout ReadFlight, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let handle = flight.handle
        defer { store.unpin(handle) }
        guard flight.waiting.count > 0 else { return }
        let waiting = flight.waiting
        // Others may hold the key by now.
        let replicas = replicas(of: flight.key, &context)
        guard replicas.isHeldHere == flight.replicas.isHeldHere else {
            for arrival in waiting { shared.notices.post(.begin(arrival.request), &context) }
            return
        }
        guard !store.hasMergedRemoteValue(handle) else {
            let id = shared.keys[handle].overwriter
            for arrival in waiting { writes.wait(arrival, for: id, &shared, &context) }
            return
        }
        var index = 0
        while index < waiting.count {
            let (arrival, request) = (waiting[index], waiting[index].request)
            if context.batches.hasStores, follow(arrival, handle: handle, &shared, &store, &context)
            {
                index += 1
                continue
            }
            guard request.needsRead(replicas) else {
                act(arrival, handle: handle, replicas, &shared, &store, &context)
                index += 1
                continue
            }
            var end = index + 1
            while end < waiting.count {
                let other = waiting[end].request
                guard
                    other.consistency.readsLike(request.consistency)
                        || !other.needsRead(replicas)
                else { break }
                end += 1
            }
            return startRead(
                Array(waiting[index..<end]), Array(waiting[end...]), handle: handle, replicas,
                &shared, &store, &context)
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
        _ answer: ReadAnswer, of id: UInt64, by node: NodeNumber,
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var end =
            switch answer {
            case .same: reads.settle(id, node, &shared, &store, &context) { $0.takesSame(from: $1) }
            case .repaired: reads.settle(id, node, &shared, &store, &context) { .repaired($1) }
            case .differs(let record): reads.merge(id, node, record, &shared, &store, &context)
            case .failed: reads.fail(id, node, &shared, &store, &context)
            }
        end?.update { carryOut(&$0, &shared, &store, &context) }
        settle(&shared, &store, &context)
    }

    /// A replica has the write; or, without the coordinator's own batch, this node has.
    mutating func noteWritten(
        _ id: UInt64, by node: NodeNumber, isDurable: Bool, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        writes.settle(id, node, isDurable: isDurable, &shared, &context)
        settle(&shared, &store, &context)
    }

    mutating func noteWritten(
        _ id: UInt64, by node: NodeNumber, isDurable: Bool, wasKnown: Bool, beside record: [UInt8],
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        writes.noteBeside(
            id, node, isDurable: isDurable, wasKnown: wasKnown, record, &shared, &context)
        settle(&shared, &store, &context)
    }

    mutating func failWrite(
        _ id: UInt64, _ node: NodeNumber, isNoReplica: Bool = false,
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        writes.fail(id, node, isNoReplica: isNoReplica, &shared, &context)
        settle(&shared, &store, &context)
    }

    /// More batches are written, or durable.
    mutating func settleOwnStores(
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        writes.settleOwnStores(&shared, &context)
        settle(&shared, &store, &context)
    }

    // MARK: What overwrites leave behind

    /// Carries out what writes that have just ended leave to be done.
    @inline(__always)
    private mutating func settle(
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if !writes.coverings.isEmpty || !writes.released.isEmpty {
            settleWrites(&shared, &store, &context)
        }
    }

    private mutating func settleWrites(
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        while true {
            if let covering = writes.takeCovering() {
                cover(covering, &shared, &store, &context)
            } else if let release = writes.takeReleased() {
                let wasContested = shared.keys.release(release.write, release.handle, &store)
                if wasContested { endContest(release, &shared, &store, &context) }
            } else {
                return
            }
        }
    }

    /// Goes on with the commands that had to wait for what becomes of an overwrite.
    @inline(never)
    private mutating func endContest(
        _ release: WriteCoordinator.Release, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let handle = release.handle
        store.pin(handle)
        defer { store.unpin(handle) }
        // A read that is older than the contest serves none of those, but may serve later ones of
        // their connections: only what needs no read has come here beside it.
        let isBeside = shared.keys[handle].reader != 0
        for arrival in writes.takeWaiting(for: release.write) {
            let replicas = replicas(of: arrival.request.key, &context)
            if !replicas.isHeldHere {
                shared.notices.post(.begin(arrival.request), &context)
            } else if isBeside {
                act(arrival, handle: handle, replicas, &shared, &store, &context)
            } else {
                start(arrival, handle: handle, replicas, &shared, &store, &context)
            }
        }
    }

    /// Removes what an overwrite has left beside it, and answers its client when w replicas have
    /// that.
    private mutating func cover(
        _ covering: Covering, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if let handle = store.find(covering.flight.key, &context) {
            return cover(covering, handle: handle, &shared, &store, &context)
        }
        let isParked = shared.parked.park(
            .cover(covering), for: covering.flight.key,
            deadlineNs: covering.flight.deadlineNs + WriteCoordinator.evidenceNs, &store, &context)
        if !isParked { shared.fail(covering, &context) }
    }

    private mutating func cover(
        _ covering: Covering, handle: CacheHandle, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let flight = covering.flight
        guard context.now.monotonicNs < flight.coversUntilNs else {
            return shared.fail(covering, &context)
        }
        for report in flight.reports {
            let refusal = store.merge(
                Delta(head: report.object, headRecord: report.record), into: handle, .fetched,
                &context)
            guard refusal == nil else { return shared.fail(covering, &context) }
        }
        context.counters.coverings += 1
        var rest = covering.rest
        if !injected(.coversSuccessors) {
            store.lift(above: &rest, leavesValue: covering.leavesValue, handle: handle)
        }
        // One event in any case: it tells w replicas of what has replaced the overwrite here.
        let removal = ObjectMutation.dynamo(value: nil, seen: rest.sighting)
        let (record, _) = store.apply(removal, to: handle, &context)
        reads.overrule(shared.keys[handle].reader)
        let unreached = context.routing.unreachedPlaces(of: flight.replicas)
        writes.replicate(record, covering: flight, unreached, &shared, &context)
    }

    /// The object of an overwrite that had to wait for it is in memory.
    mutating func goOn(
        _ covering: Covering, handle: CacheHandle, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        cover(covering, handle: handle, &shared, &store, &context)
        settle(&shared, &store, &context)
    }

    // MARK: Time

    /// Looks which requests are late or due.
    mutating func tick(_ endings: inout Endings, _ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        let (late, due) = reads.takeDue(nowNs: nowNs)
        for id in late { endings.append(.late(id)) }
        for id in due { endings.append(.due(id)) }
        for id in writes.takeDue(nowNs: nowNs) { endings.append(.due(id)) }

    }

    /// A time has come that was planned for a read.
    ///
    /// - Parameter isLate: it is that by which its replicas should have answered.
    mutating func wakeRead(
        _ id: UInt64, isLate: Bool, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if let flight = reads.flight(id) {
            var look = reads.look(at: id, isLate: isLate, &shared, &store, &context)
            for arrival in look.goOn {
                act(arrival, handle: flight.handle, flight.replicas, &shared, &store, &context)
            }
            look.end?.update { carryOut(&$0, &shared, &store, &context) }
        }
        if isLate {
            var end = reads.help(id, &shared, &store, &context)
            end?.update { carryOut(&$0, &shared, &store, &context) }
        }
        settle(&shared, &store, &context)
    }

    mutating func wakeWrite(
        _ id: UInt64, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        writes.wake(id, &shared, &context)
        settle(&shared, &store, &context)
    }

    // MARK: Another placement

    /// Ends everything under way on keys that others hold from now on, or whose values are dropped,
    /// and returns the commands that have done nothing yet, in an order that keeps those of a
    /// connection on a key.
    mutating func interrupt(
        _ change: Routing.Change, _ endings: inout Endings, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> [Arrival] {
        let written = writes.interrupt(change, &endings, &shared, &store, &context)
        settle(&shared, &store, &context)
        return written
            + reads.interrupt(where: { change.concerns($0.replicas) }, &shared, &store, &context)
    }

    /// Takes the commands on these keys that have done nothing yet, in each connection's order.
    mutating func takeWaiting(
        where isDue: (Position) -> Bool, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> [Arrival] {
        let contesting = writes.takeContesting(where: isDue)
        let reading = reads.interrupt(where: { isDue($0.key.position) }, &shared, &store, &context)
        return contesting + reading + shared.parked.takeCommands(where: isDue, &store)
    }

    mutating func open(_ node: NodeNumber) { reads.open(node) }
}
