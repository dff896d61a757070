internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// A write that its coordinator has evaluated, and has yet to store.
struct EvaluatedWrite {
    let mutation: ObjectMutation
    let reply: Reply
}

/// A write that its coordinator has stored, and has yet to replicate.
struct StoredWrite {
    let record: [UInt8]
    let reply: Reply
    let needs: WriteNeeds
    /// The key's payload size before the write.
    let size: Int
    let unreached: PlaceSet
    var isOverwrite = false
}

/// The path of a write: `write` applies it to the local copy, `replicate` sends it to the other
/// replicas, `noteWritten` counts their acknowledgements, and `answer` replies at the w-th.
///
/// Failed replicas are handled in `Coordination+WriteRecovery.swift`, and replicas that knew more
/// than the coordinator in `Coordination+Overwrite.swift`.
extension Coordination {
    mutating func write(
        _ evaluated: EvaluatedWrite, for command: PendingCommand, _ handle: CacheHandle,
        _ replicas: ReplicaSet, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let mutation = evaluated.mutation
        guard command.request.ticket == nil else {
            return refuse(command.request, CoordinationError.topologyChanging, .noReceipt, &context)
        }
        let unreached = context.routing.unreachedPlaces(of: replicas)
        let needs = WriteNeeds(mutation, of: command.request.operation)
        let size = needs.isPartial ? store.withObject(handle) { $0.payloadSize } : 0
        guard
            !replies.rejectWrite(command.request, needs, size: size, replicas, unreached, &context)
        else {
            return
        }
        if needs.consumes, replies.rejectAfterFailure(command, replicas, &context) { return }
        context.counters.writes += 1
        if store.isFallbackCopy(handle) { context.counters.fallbackWrites += 1 }
        let mayRetire = needs.isPartial && command.request.readsMajority(of: replicas)
        let (record, dot) =
            context.feed.isOn
            ? replies.applyNotingChange(
                mutation, for: command.request, handle, mayRetire: mayRetire, &store, &context)
            : store.apply(mutation, to: handle, mayRetire: mayRetire, &context)
        guard !record.isEmpty else {
            context.counters.writes -= 1
            let error =
                store.isCorrupt(handle)
                ? CoordinationError.unreadable : CoordinationError.recordTooLarge(context.settings)
            return respond(to: command.request.origin, error, &context)
        }
        var reply = evaluated.reply
        if case .dynamo(_, let seen) = mutation {
            let exceptionsMax = context.settings.tokenExceptionsMax
            reply = .bulk(
                store.withEntry(handle) {
                    Evaluator.token(of: &$0, seen: seen, dot, exceptionsMax: exceptionsMax)
                })
        }
        let stored = StoredWrite(
            record: record, reply: reply, needs: needs, size: size, unreached: unreached,
            isOverwrite: mutation.isOverwrite)
        send(stored, for: command, handle, replicas, &store, &context)
    }

    /// Replicates the write, and replies when enough replicas have it.
    @inline(__always)
    mutating func send(
        _ write: StoredWrite, for command: PendingCommand, _ handle: CacheHandle,
        _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (record, reply, unreached) = (write.record, write.reply, write.unreached)
        let bounded = command.request.consistency.bounded(by: replicas.primaries)
        // Only a round notices that a write has timed out, which `FailedWrites` must know.
        if replicas.isSole, replicas.isHeldHere, !write.needs.consumes {
            let isDurable = context.settings.acknowledgesDurable || bounded.dw > 0
            if isDurable { context.syncSoon() }
            var hold = Hold(batch: context.batches.open, isDurable: isDurable)
            if injected(.countsOwnEarly) { hold = .none }
            if writes.commandCount > 0 { recentReplies.note(to: command) }
            return respond(to: command.request.origin, reply, after: hold, &context)
        }
        var wantsReports =
            write.isOverwrite && replicas.isHeldHere
            && !command.hasSeenAll(replicas, unreached)
        if injected(.ignoresUncovered) { wantsReports = false }
        let recipients = WriteRound.Recipients(
            origin: command.request.origin, reply: reply, arrivedNs: command.arrivedNs,
            handle: wantsReports && 2 * bounded.w > replicas.primaries ? handle : nil)
        var round = WriteRound(
            record, for: command, recipients, replicas, untilNs: command.deadlineNs, context)
        (round.wantsReports, round.replay) = (
            wantsReports, WriteRound.Replay(command, beside: writes.bytes)
        )
        if ObjectPatch.isPatch(record) { round.whole = store.snapshotForHint(handle, context) }
        round.describe(write.needs, size: write.size, command.request, &context)
        replicate(round, of: handle, unreached, &store, &context)
    }

    /// - Parameter handle: the entry that a command has just written; nil for a second round.
    mutating func replicate(
        _ round: consuming WriteRound, of handle: CacheHandle?, _ unreached: PlaceSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (replicas, key, record) = (round.replicas, PeerKey(round.key), round.record)
        let (deadlineNs, wantsReports) = (round.deadlineNs, round.wantsReports)
        let (wantsDurability, pins) = (round.quorum.wantsDurability, round.recipients.handle != nil)
        let isDurable = context.settings.acknowledgesDurable || wantsDurability
        if isDurable { context.syncSoon() }
        let usesReserve = round.usesReserve
        let id = writes.insert(consume round)
        if let handle { lastWrites.note(id, of: handle, isAwaited: pins, &store) }
        writes.schedule(id, context)
        // A primary's messages wait for its batch. A fallback's need not: it never continues from a
        // dot that it may forget.
        var hold = Hold.none
        if replicas.isHeldHere {
            hold = Hold(batch: context.batches.open, isDurable: false)
            writes.localWrites.append(id, batch: hold.batch, isDurable: isDurable)
        }
        let timeoutMs = context.remainingMs(until: deadlineNs)
        for place in 0..<replicas.holders where place != replicas.own && !unreached.contains(place)
        {
            // A joining replica has nothing to report that the primaries lack.
            let message = PeerMessage.write(
                id: id, key: key, wantsDurability: wantsDurability, record: record,
                patienceMs: timeoutMs, wantsUncovered: wantsReports && place < replicas.primaries,
                usesReserve: usesReserve)
            context.send(message, to: replicas.nodes[place], about: replicas, after: hold)
        }
        if replicas.remote != nil { sendToRegions(id, after: hold, &store, &context) }
        if injected(.countsOwnEarly), replicas.isHeldHere { fakeAck(of: id, &store, &context) }
        guard !unreached.isEmpty else { return }
        for place in 0..<replicas.holders where unreached.contains(place) {
            replace(place, of: id, &store, &context)
        }
    }

    /// More batches are written or durable, so this node's own copies count.
    mutating func noteStored(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        if !precomputations.isEmpty { storePrecomputed(&store, &context) }
        if !logs.all.isEmpty { logs.noteStored(&storeWaiters, &queues, &replies, &store, &context) }
        while let (id, isDurable) = writes.localWrites.popSafe(
            written: context.batches.written, durable: context.batches.durable)
        {
            noteWritten(id, by: context.routing.node, isDurable: isDurable, &store, &context)
        }
    }

    /// A replica has stored the write.
    mutating func noteWritten(
        _ id: UInt64, by node: NodeNumber, isDurable: Bool, hasReported: Bool = false,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if let index = proposalIndex(of: id) {
            return noteAcceptance(
                ofProposalAt: index, by: node, isDurable: isDurable, &store, &context)
        }
        if !remoteWrites.isEmpty, noteInRegions(id, isStored: true, by: node, &context) { return }
        notifyIfChosen(id, acceptedBy: node, &context)
        let isPlain = !hasReported && node != context.routing.node
        let hasFallbacks = writes.rounds.update(id) { $0.fallbacks.isEmpty } == false
        let counts = !hasFallbacks || countIfFallback(node, in: id, &context)
        updateWrite(id, &store, &context) { round in
            guard let place = round.place(of: node) else { return .none }
            guard counts else { return round.quorum.apply(.failed(place)) }
            if isPlain, place < round.replicas.primaries, round.quorum.isPending(place) {
                round.plainAcknowledgements += 1
            }
            return round.quorum.apply(.stored(by: place, isDurable: isDurable))
        }
    }

    /// Applies an event to the round's quorum, and answers the client if that decides it.
    @inline(__always)
    mutating func updateWrite(
        _ id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext,
        _ apply: (inout WriteRound) -> WriteQuorum.Effect
    ) {
        let progress = writes.rounds.update(id) { round in
            let outcome = apply(&round)
            if outcome == .acknowledge, !round.reports.isEmpty { round.isHeld = true }
            return (outcome, round.isHeld, round.quorum.isSettled)
        }
        // A late response.
        guard let (outcome, isHeld, isSettled) = progress else { return }
        if isHeld {
            reviewReports(of: id, mayWait: !isSettled, &store, &context)
        } else if outcome != .none {
            answer(id, outcome, &store, &context)
        } else if isSettled {
            writes.lingeringCount -= 1
            writes.remove(id)
        }
    }

    /// Replies to the write and its attached commands. The round stays while replicas are pending.
    ///
    /// - Parameter outcome: `.none` if a second round replies instead.
    mutating func answer(
        _ id: UInt64, _ outcome: WriteQuorum.Effect, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let taken = writes.rounds.update(id) { round in
            defer { round.recipients.attached = [] }
            return (round.recipients, round.quorum.isSettled, round.key.position, round.sequence)
        }
        guard let (recipients, isSettled, position, sequence) = taken else {
            fatalError("the write has ended")
        }
        writes.commandCount -= 1 + recipients.attached.count
        if writes.commandCount > 0, outcome != .none {
            recentReplies.note(to: recipients.origin, on: position, sequence: sequence)
            for one in recipients.attached { recentReplies.note(to: one.command) }
        }
        var outcome = outcome
        if injected(.acknowledgesAtDeadline), case .reject = outcome { outcome = .acknowledge }
        if !remoteWrites.isEmpty,
            waitsForRegions(id, recipients, isAcknowledged: outcome == .acknowledge, &context)
        {
            outcome = .none
        }
        switch outcome {
        case .none: break
        case .acknowledge: acknowledge(recipients, &context)
        case .reject(let shortfall):
            noteFailedWrite(id, context.now)
            reject(recipients, shortfall, &context)
        }
        if let handle = recipients.handle { endOverwrite(id, handle, &store, &context) }
        if isSettled {
            writes.remove(id)
        } else if writes.lingeringCount < context.settings.lingeringMax,
            writes.bytes <= limits.bytes / 2
        {
            writes.lingeringCount += 1
        } else {
            // A stalled replica must not fill the memory until its writes time out.
            keepHints(of: writes.remove(id), &context)
        }
    }

    @inline(__always)
    mutating func acknowledge(
        _ recipients: WriteRound.Recipients, after hold: Hold = .none, _ context: inout ShardContext
    ) {
        respond(to: recipients.origin, recipients.reply, after: hold, &context)
        if case .probe = recipients.origin { wakeRetries(&context) }
        for one in recipients.attached {
            respond(to: one.command.request.origin, one.reply, after: hold, &context)
        }
    }
}

// MARK: Injected bugs

extension Coordination {
    mutating func fakeAck(
        of id: UInt64, by node: NodeNumber? = nil, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        noteWritten(id, by: node ?? context.routing.node, isDurable: true, &store, &context)
    }
}
