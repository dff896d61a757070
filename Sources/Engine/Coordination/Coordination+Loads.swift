internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// What becomes of `ParkedWork`.
extension Coordination {
    /// Tells admission control how long the disk took. What was read at once says nothing.
    mutating func noteLoad(sinceNs: UInt64, _ now: Now) {
        if sinceNs < now.monotonicNs {
            admission.noteLoad(ns: now.monotonicNs - sinceNs, nowNs: now.monotonicNs)
        }
    }

    func firstDeadlineNs(of waiters: [LoadWaiter]) -> UInt64 {
        shared.parked.firstDeadlineNs(of: waiters)
    }

    /// Resumes one waiter of a load; `finishResuming` follows the last.
    ///
    /// The first command runs at once, since the object may be evicted before its next turn. Once a
    /// command has to wait for another pass, all later ones do.
    mutating func resume(
        _ token: WaiterToken, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (item, nowNs) = (shared.parked.take(token), context.now.monotonicNs)
        guard case .request(var request) = item.event else {
            if item.event.isCheck, item.deadlineNs <= nowNs { return giveUp(item, &context) }
            return serve(item.event, handle, &store, &context)
        }
        guard item.deadlineNs > nowNs else { return giveUp(item, &context) }
        request.consistency.timeoutMs = context.remainingMs(until: item.deadlineNs)
        let mustRest =
            !turn.rest.isEmpty
            || (turn.hasServed || context.work.isDiskBehind)
                && intake.mustRest(request, size: store.size(of: handle), &context)
        guard !mustRest else { return turn.rest.append(Arrival(request: request, atNs: nowNs)) }
        intake.begin(request, hasWaited: true, &shared, &store, &context)
        turn.hasServed = true
    }

    mutating func finishResuming(_ context: inout ShardContext) {
        intake.putBack(turn.rest, &context)
        turn = (false, [])
    }

    /// The key's hints are known: resumes the commands that have not timed out meanwhile.
    mutating func resumeAsFallback(
        _ load: UInt64, _ key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let waiters = store.loads.take(load)?.waiters else { return }
        noteLoad(sinceNs: waiters[0].sinceNs, context.now)
        let handle = store.openFallbackCopy(of: key, &context)
        for waiter in waiters { resume(waiter.token, handle, &store, &context) }
        finishResuming(&context)
        store.unpin(handle)
    }

    mutating func serve(
        _ event: ParkedWork.Event, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        switch event {
        case .write(let link, let id, let wantsDurability, let record, let overwriter):
            context.pacer.notePeerRequest()
            ReplicaService.takeWrite(
                id, record, handle: handle, wantsDurability: wantsDurability,
                overwriter: overwriter, link: link, &store, &context)
        case .check(let link, let id, let fingerprint):
            context.pacer.notePeerRequest()
            ReplicaService.compare(fingerprint, id, handle: handle, link: link, &store, &context)
        case .request(let request): intake.begin(request, &shared, &store, &context)
        case .cover(let covering):
            intake.coordinator.goOn(covering, handle: handle, &shared, &store, &context)
        }
    }

    mutating func fail(_ token: WaiterToken, _ failure: LoadFailure, _ context: inout ShardContext)
    {
        let event = shared.parked.take(token).event
        switch failure {
        case .refused: reject(event, ClientError.tooManyReads, .overloaded, &context)
        case .unreadable: reject(event, .null, .unreadable, &context)
        case .unrepaired(let object, let copies):
            // The copies that arrived may be enough for a client's read.
            if case .request(let request) = event, case .client = request.origin {
                return shared.answerUnread(request, object, answered: copies, &context)
            }
            let text = "this replica's copy cannot be read"
            reject(event, .error("NOQUORUM", .notDone, text), .unreadable, &context)
        }
    }

    /// A topology change has cancelled the waiter. Returns the commands to restart; peers retry.
    mutating func cancel(_ token: WaiterToken, isFlush: Bool, _ context: inout ShardContext)
        -> [Arrival]
    {
        let item = shared.parked.take(token)
        switch item.event {
        case .request(let request): return [Arrival(request: request, atNs: item.sinceNs)]
        case .cover(let covering):
            return intake.coordinator.writes.undo(
                covering.flight, isDropped: isFlush, &shared, &context)
        case .write, .check:
            reject(item.event, ClientError.abandoned, .epoch, &context)
            return []
        }
    }

    mutating func giveUp(_ item: ParkedWork.Item, _ context: inout ShardContext) {
        context.counters.lateDrops += 1
        let nowNs = context.now.monotonicNs
        let text =
            "the disk has not answered in \((nowNs - min(item.sinceNs, nowNs)) / 1_000_000) ms"
        reject(item.event, .error("OVERLOADED", .notDone, text), .late, &context)
    }

    /// Clients get the reply, and peers the refusal.
    mutating func reject(
        _ event: ParkedWork.Event, _ reply: Reply, _ refusal: PeerMessage.Refusal,
        _ context: inout ShardContext
    ) {
        switch event {
        case .request(let request): shared.refuse(request, reply, refusal, &context)
        case .write(let link, let id, _, _, _), .check(let link, let id, _):
            context.refuse(id, refusal, link)
        case .cover(let covering): shared.fail(covering, &context)
        }
    }
}
