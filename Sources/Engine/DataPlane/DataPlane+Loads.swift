internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
public import MartletRecords

/// What waits until its key's object is in memory, and what comes of it.
extension DataPlane {
    /// Whether anybody still waits for what is read.
    public mutating func readAwaits(_ token: ReadToken) -> Bool {
        switch token.family {
        case .objects: intake.coordinator.objects.isAwaited(load: token.number)
        case .hints: keeper.isAwaited(load: token.number)
        case .meta, .trees: false
        }
    }

    mutating func park(
        _ event: ParkedEvents.Event, for key: ObjectKey, deadlineNs: UInt64 = .max
    ) {
        let isParked = intake.coordinator.objects.park(
            event, for: key, deadlineNs: deadlineNs, &scope)
        if !isParked { turnAway(event, ClientError.tooManyLoads, .overloaded) }
    }

    mutating func finishRead(_ token: ReadToken, _ outcome: ReadOutcome) {
        guard token.family == .objects else {
            return keeper.finishLoad(token.number, outcome, &scope)
        }
        switch intake.coordinator.objects.finishLoad(token.number, outcome, &scope) {
        case .ready(let slot, let waiting):
            // Large records wait for each other, and say nothing of how long a small one takes.
            if outcome.size < scope.work.bounds.workMin { intake.noteLoad(waiting, scope.now) }
            serve(waiting, slot: slot)
            intake.coordinator.objects.unpin(slot)
        case .unreadable(let key, let waiting):
            intake.noteLoad(waiting, scope.now)
            rescue(key, for: waiting)
        case .refused(let waiting):
            intake.noteLoad(waiting, scope.now)
            for waiter in waiting {
                turnAway(waiter.event, ClientError.tooManyReads, .overloaded)
            }
        case nil: break
        }
    }

    /// Hints of the key are known now: goes on with the commands that waited for them.
    mutating func goOnAsStandIn(_ key: ObjectKey, token: UInt64) {
        let waiting = intake.coordinator.objects.takeWaiting(forHintsOf: key, token: token)
        guard let waiting else { return }
        intake.noteLoad(waiting, scope.now)
        let slot = intake.openStandIn(of: key, &keeper, &scope)
        serve(waiting, slot: slot)
        intake.coordinator.objects.unpin(slot)
    }

    // MARK: Serving

    /// Serves what waited for its object, which is in memory now: the first command at once,
    /// however much work that is, since the object may be gone at the next turn. From the first on
    /// that has to wait for one, all commands do: before those that wait there already, which came
    /// later.
    mutating func serve(_ waiters: [ParkedEvents.Waiter], slot: Int) {
        let nowNs = scope.now.monotonicNs
        var hasServed = false
        var rest: [Arrival] = []
        for waiter in waiters {
            guard case .request(var request) = waiter.event, waiter.deadlineNs > nowNs else {
                serve(waiter, slot: slot)
                continue
            }
            let size = intake.coordinator.objects.size(slot: slot)
            let mustRest =
                !rest.isEmpty
                || (hasServed || scope.work.isDiskBehind)
                    && intake.mustRest(request, size: size, &scope)
            if mustRest {
                request.consistency.timeoutMs = scope.patienceMs(until: waiter.deadlineNs)
                rest.append(Arrival(request: request, atNs: nowNs))
            } else {
                serve(waiter, slot: slot)
                hasServed = true
            }
        }
        intake.putBack(rest, &scope)
    }

    private mutating func serve(_ waiter: ParkedEvents.Waiter, slot: Int) {
        let isLate = waiter.deadlineNs <= scope.now.monotonicNs
        switch waiter.event {
        case .check where isLate, .request where isLate: giveUp(waiter)
        case .request(var request):
            request.consistency.timeoutMs = scope.patienceMs(until: waiter.deadlineNs)
            intake.begin(request, hasWaited: true, &keeper, &scope)
        case .check, .write, .describe, .expiry, .shedding, .restoration, .handoff, .tombstone,
            .past, .cover:
            serve(waiter.event, slot: slot)
        }
    }

    /// Does what was to be done on the object in `slot`.
    mutating func serve(_ event: ParkedEvents.Event, slot: Int) {
        switch event {
        case .write(let link, let id, let wantsDurability, let record, let overwriter):
            scope.pacer.notePeerRequest()
            intake.coordinator.objects.takeWrite(
                id, record, slot: slot, wantsDurability: wantsDurability, overwriter: overwriter,
                link: link, &scope)
        case .check(let link, let id, let fingerprint):
            scope.pacer.notePeerRequest()
            intake.coordinator.objects.compare(fingerprint, id, slot: slot, link: link, &scope)
        case .request(let request): intake.begin(request, &keeper, &scope)
        case .describe(let id):
            let own = intake.coordinator.objects.copy(slot: slot)
            inquiries.note(id, scope.routing.node, own.isUnknown ? .none : .object(own), &scope)
        case .expiry: intake.coordinator.objects.expire(slot: slot, &scope)
        case .shedding: intake.coordinator.objects.shed(slot: slot, &scope)
        // Whoever has read it meanwhile has had it back.
        case .restoration: break
        case .handoff(let chunk): receiver.goOn(chunk, &intake.coordinator.objects, &scope)
        case .tombstone(let task):
            healer.goOn(purging: task, &intake.coordinator.objects, &scope)
        case .past(let id): healer.goOn(settling: id, &intake.coordinator.objects, &scope)
        case .cover(let covering): intake.coordinator.goOn(covering, slot: slot, &scope)
        }
    }

    mutating func giveUp(_ waiter: ParkedEvents.Waiter) {
        scope.counters.lateDrops += 1
        let nowNs = scope.now.monotonicNs
        let ms = (nowNs - min(waiter.sinceNs, nowNs)) / 1_000_000
        let text = "the disk has not answered in \(ms) ms"
        turnAway(waiter.event, .error("OVERLOADED", .notDone, text), .late)
    }

    /// Ends what cannot be done: clients are told so in words, and peers have others to ask.
    mutating func turnAway(
        _ event: ParkedEvents.Event, _ reply: Reply, _ refusal: PeerMessage.Refusal
    ) {
        switch event {
        case .request(let request): scope.refuse(request, reply, refusal)
        case .write(let link, let id, _, _, _), .check(let link, let id, _):
            scope.counters.refusals += 1
            scope.effects.append(.answer(link, .refused(id: id, refusal), after: .none))
        case .describe(let id):
            inquiries.note(id, scope.routing.node, .unknown(.refused(refusal)), &scope)
        case .handoff(let chunk): receiver.interrupt(chunk, refusal, &scope)
        case .tombstone(let task): healer.interrupt(purging: task)
        case .past(let id): healer.interrupt(settling: id, refusal, &scope)
        case .cover(let covering): scope.fail(covering)
        case .expiry, .restoration, .shedding: break
        }
    }

    // MARK: What nobody waits for

    /// Serves an event that no client has asked for, as soon as its key's object is in memory.
    mutating func serve(_ event: ParkedEvents.Event, on key: ObjectKey) {
        guard let slot = intake.coordinator.objects.look(for: key) else {
            return park(event, for: key)
        }
        serve(event, slot: slot)
    }

    /// An admin asks what the replicas hold. Nothing is merged or repaired for that: looking at
    /// replicas must not change what they hold.
    mutating func describe(_ key: ObjectKey, token: UInt64, timeoutMs: UInt64) {
        guard let id = inquiries.begin(key, token: token, timeoutMs: timeoutMs, &scope) else {
            return
        }
        keeper.carryOut(.tell(nil, id: id), key, &scope)
        if scope.routing.replicas(of: key).isStoredHere { serve(.describe(id: id), on: key) }
    }

    // MARK: Records that cannot be read

    private mutating func rescue(_ key: ObjectKey, for waiting: [ParkedEvents.Waiter]) {
        scope.counters.corruptRecords += 1
        // If nobody can give it back, the tree must not go on speaking of it.
        scope.errands.append(.healing(.suspectTree(scope.routing.partition(of: key))))
        for waiter in waiting where !waiter.event.waitsForRescue {
            turnAway(waiter.event, .null, .unreadable)
        }
        let patient = waiting.filter(\.event.waitsForRescue)
        turnAwayUnread(rescues.begin(key, for: patient, &scope), Object(), answered: 0)
    }

    mutating func finish(_ rescue: Rescues.Rescue) {
        guard rescue.isEnough else {
            return turnAwayUnread(rescue.waiters, rescue.object, answered: rescue.answered)
        }
        let slot = intake.coordinator.objects.heal(rescue.key, rescue.object, &scope)
        serve(rescue.waiters, slot: slot)
        intake.coordinator.objects.unpin(slot)
    }

    /// Too few replicas have told what they hold. Those that did are a read's answer, if that wants
    /// no more; all else fails here, and may be tried at another replica.
    ///
    /// - Parameter object: what they hold, merged.
    private mutating func turnAwayUnread(
        _ waiters: [ParkedEvents.Waiter], _ object: Object, answered: Int
    ) {
        for waiter in waiters {
            guard case .request(let request) = waiter.event, case .client = request.origin else {
                let text = "this replica's copy cannot be read"
                turnAway(waiter.event, .error("NOQUORUM", .notDone, text), waiter.event.unreadable)
                continue
            }
            scope.answerUnread(request, object, answered: answered)
        }
    }
}
