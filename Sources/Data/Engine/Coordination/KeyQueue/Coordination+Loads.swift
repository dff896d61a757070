internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// Resuming what has waited for the store: see `StoreWaiters`.
extension Coordination {
    /// A large collection is being loaded. Its commands get the time that this takes, and the other
    /// replicas are asked about the key, so that they load it meanwhile and not afterwards.
    mutating func noteAssembly(of key: ObjectKey, cellCount: Int, _ context: inout ShardContext) {
        let extraMs = UInt32(clamping: cellCount / Self.cellsLoadedPerMs)
        guard extraMs >= 100, let queue = queues.queue(of: key) else { return }
        for id in queues.waitingLanes(of: queue).flatMap(queues.commands(in:)) {
            queues.update(id) { $0.consistency.timeoutMs += extraMs }
        }
        let replicas = context.routing.allReplicas(of: key)
        let fetch = FetchRequest(PeerKey(key), timeoutMs: extraMs)
        for node in replicas.nodes[..<replicas.holders]
        where node != context.routing.node && context.routing.canReach(node) {
            context.send(
                fetch.message(id: BackgroundRequestKind.inquiry.id(0)), to: node, about: replicas)
        }
    }

    /// A quarter of the usual rate.
    private static let cellsLoadedPerMs = 250

    /// Tells admission control how long a load took. One that was served at once says nothing.
    mutating func noteLoad(sinceNs: UInt64, _ now: Now) {
        if sinceNs < now.monotonicNs {
            admission.noteLoad(ns: now.monotonicNs - sinceNs, nowNs: now.monotonicNs)
        }
    }

    /// The first timeout among the requests behind these waiters.
    func firstDeadlineNs(of waiters: [LoadWaiter]) -> UInt64 {
        waiters.flatMap { waiter -> [UInt64] in
            guard case .queue(let queue) = storeWaiters[waiter.token]?.work,
                queues[queue].state == .loading(waiter.token)
            else { return [storeWaiters[waiter.token]?.deadlineNs ?? .max] }
            return queues.waitingLanes(of: queue).flatMap(queues.commands(in:))
                .map { queues[$0].command.deadlineNs }
        }.min() ?? .max
    }

    /// A waiter's object is in memory, and pinned.
    mutating func resume(
        _ token: WaiterToken, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let waiter = storeWaiters.take(token)
        switch waiter.work {
        case .queue(let queue): resume(queue, token, handle, &store, &context)
        case .supersede(let overwrite): supersede(overwrite, handle, &store, &context)
        case .logged(let write):
            let outcome = logs.apply(write, to: handle, &storeWaiters, &store, &context)
            logs.conclude(write, outcome, &queues, &replies, &context)
            logs.reviewLog(
                context.routing.partition(of: write.key), &storeWaiters, &queues, &replies, &store,
                &context)
        case .check where waiter.deadlineNs <= context.now.monotonicNs: timeOut(waiter, &context)
        // A late write is applied, since the costly part is done.
        case .write, .check, .cellQuery, .proposal, .chosen, .probe:
            serve(waiter.work, handle, &store, &context)
        case .copy(let copy):
            // A long copy must not be lost because its read has timed out.
            if reads.rounds[copy.read]?.isDetached != false, !store.copies.incoming.isEmpty,
                case let key = store.withEntry(handle, { $0.key }),
                let delta = store.takeFetched(key, from: copy.node),
                store.copies.complete(holding: delta.head) != nil
            {
                _ = store.merge(delta, into: handle, .pushed, &context)
            }
            mergeCopy(copy, &store, &context)
        }
    }

    mutating func mergeCopy(
        _ copy: StoreWaiters.PeerCopy, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        conclude(reads.merge(copy, &locks, &storeWaiters, &store, &context), &store, &context)
    }

    /// Starts an overwrite's second round, after loading its object if need be.
    mutating func supersede(
        _ overwrite: IncompleteOverwrite, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let round = overwrite.round
        if let handle = store.find(round.key, &context) {
            return supersede(overwrite, handle, &store, &context)
        }
        let token = storeWaiters.add(
            .supersede(overwrite), bytes: round.record.count,
            deadlineNs: round.deadlineNs + IncompleteOverwrite.reportWaitNs,
            nowNs: context.now.monotonicNs
        ) { store.load(round.key, for: $0, &context) }
        if token == nil { overwrite.fail(&replies, &context) }
    }

    private mutating func supersede(
        _ overwrite: IncompleteOverwrite, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let second = overwrite.supersede(handle, &store, &context) else {
            return overwrite.fail(&replies, &context)
        }
        if let queue = queues.queue(of: second.key), case .reading(let id) = queues[queue].state {
            reads.markStale(id)
        }
        writes.replicate(
            second, of: nil, context.routing.unreachedPlaces(of: second.replicas), &replies, &store,
            &context)
    }

    /// A key's hints are known, or the disk had no room to read them.
    mutating func finishHintLoad(
        _ load: UInt64, isRefused: Bool, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // None if its commands have timed out.
        for waiter in store.loads.take(load)?.waiters ?? [] {
            if isRefused {
                context.counters.overloads += 1
                fail(waiter.token, .refused, &store, &context)
            } else if case .queue(let queue) = storeWaiters.take(waiter.token).work {
                noteLoad(sinceNs: waiter.sinceNs, context.now)
                resume(queue, waiter.token, nil, &store, &context)
            }
        }
    }

    private mutating func resume(
        _ queue: QueueID, _ token: WaiterToken, _ handle: CacheHandle?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // The queue was reset while its record was being repaired.
        guard queues[queue].state == .loading(token) else { return }
        var next = queues[queue].waiting.first
        while let lane = next {
            next = queues.next(after: lane)
            rejectLateHeads(of: lane, &context)
            // A lookup counts a hit, and lets the store notice later that the clock has gone back.
            for _ in 0..<queues[lane].commands.count where handle != nil {
                _ = store.find(queues[queue].key, &context)
            }
            if queues[lane].commands.count == 0 { queues.close(lane) }
        }
        // The first command runs at once, since the object may be evicted before a later pass.
        wake(queue, Turn(handle: handle, isGranted: true), &store, &context)
    }

    mutating func fail(
        _ token: WaiterToken, _ failure: LoadFailure, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var (reply, refusal) = (CoordinationError.unreadable, PeerMessage.Refusal.unreadable)
        if case .refused = failure {
            (reply, refusal) = (CoordinationError.tooManyReads, .overloaded)
        }
        let work = storeWaiters.take(token).work
        guard case .queue(let queue) = work else { return reject(work, refusal, &context) }
        // The queue was reset while its record was being repaired.
        guard queues[queue].state == .loading(token) else { return }
        for lane in queues.waitingLanes(of: queue) {
            while let head = queues[lane].commands.first, queues.isCleared(head) {
                let request = dequeue(head).request
                if case .unrepaired(let object, let copies) = failure, request.mayBeForwarded,
                    !context.routing.access(to: request.key).isLogged
                {
                    replies.answerUnreadable(request, from: object, copies: copies, &context)
                } else {
                    replies.refuse(request, reply, refusal, &context)
                }
            }
        }
        wake(queue, Turn(), &store, &context)
    }

    /// A topology change has cancelled the waiter. Peers retry.
    mutating func cancel(_ token: WaiterToken, isFlush: Bool, _ context: inout ShardContext) {
        let work = storeWaiters.take(token).work
        switch work {
        case .queue(let queue):
            guard queues[queue].state == .loading(token) else { return }
            for lane in queues.waitingLanes(of: queue) { queues.park(lane, .line(.restart)) }
            queues.endState(of: queue)
        case .supersede(let overwrite):
            writes.undo(overwrite.round, isDropped: isFlush, &replies, &context)
        case .write, .check, .cellQuery, .proposal, .chosen, .probe, .copy, .logged:
            reject(work, .epoch, &context)
        }
    }

    mutating func timeOut(_ waiter: StoreWaiters.Waiter, _ context: inout ShardContext) {
        context.counters.lateDrops += 1
        reject(waiter.work, .late, &context)
    }

    private mutating func reject(
        _ work: StoreWaiters.Work, _ refusal: PeerMessage.Refusal, _ context: inout ShardContext
    ) {
        switch work {
        case .queue: fatalError("a queue's commands are rejected one by one")
        case .write(let write): context.refuse(write.id, refusal, write.link)
        case .proposal(let proposal): context.refuse(proposal.id, refusal, proposal.link)
        case .check(let check): context.refuse(check.id, refusal, check.link)
        // The intent is finished later.
        case .chosen: break
        case .cellQuery(let link, let id, _), .probe(let link, let id):
            context.refuse(id, refusal, link)
        case .copy(let copy): notices.post(.copyFailed(read: copy.read, copy.node), &context)
        case .logged(let write): logs.finish(write, isApplied: false, &queues, &context)
        case .supersede(let overwrite): overwrite.fail(&replies, &context)
        }
    }
}
