internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// The writes in flight, with their totals and timers.
///
/// `send` replicates a write that is stored here, `noteWritten` counts the acknowledgements, and
/// `answer` replies at the w-th. A replica that fails is replaced by a fallback, or gets a hint.
/// A proposal's round waits here too, and goes on like any other once it is chosen.
struct QuorumWrites: Sendable {
    var notices = Outbox<CoordinationNotice>()
    private(set) var rounds = FlightTable<WriteRound>(.write)
    private(set) var remote = RemoteWrites()
    private var localWrites = LocalWrites()
    private var lastWrites = LastWrites()
    private var recentReplies = RecentReplies()
    private var deadlines = DeadlineWheel(tickMs: ShardContext.tickMs)
    /// The commands of the rounds that a topology change has undone, until `takeUndone`.
    private(set) var undone: [PendingCommand] = []
    /// Writes and attached reads without a reply, unless they wait for other regions.
    private(set) var commandCount = 0
    /// Rounds that have been answered, and still wait for some replica.
    private(set) var lingeringCount = 0
    /// The size of all records.
    private(set) var bytes = 0

    /// The connection and key of each write without a reply. Scans the table.
    var unanswered: [ConnectionKey] {
        rounds.ids.compactMap { rounds[$0] }.filter { !$0.isAnswered }.flatMap(\.connections)
    }

    /// Whether the connection has a write of the key without a reply. Scans the table.
    func isUnanswered(_ connection: ConnectionKey) -> Bool {
        commandCount > 0
            && rounds.least { round in
                !round.isAnswered && round.key == connection.key
                    && round.connections.contains(connection) ? 0 : .max
            } == 0
    }

    /// The write that has left the object as it is; 0 for none. It may have ended since.
    @inline(__always)
    func lastWrite(of handle: CacheHandle, _ store: inout ReplicaStore) -> UInt64 {
        lastWrites.write(of: handle, &store)
    }

    /// The overwrite that has left the object as it is, if it was made in this pass; otherwise 0.
    func unsentOverwrite(
        of handle: CacheHandle, _ store: inout ReplicaStore, _ context: borrowing ShardContext
    ) -> UInt64 {
        let id = lastWrites.write(of: handle, &store)
        return id == lastWrites.overwrite(of: handle)
            && store.batch(of: handle) == context.batches.open ? id : 0
    }

    /// A command is answered without a round.
    @inline(__always)
    mutating func noteReply(to command: borrowing PendingCommand) {
        if commandCount > 0 { recentReplies.note(to: command) }
    }

    @inline(__always)
    mutating func readFields(of id: UInt64) -> (CacheHandle?, Int)? {
        rounds.update(id) { $0.readFields() }
    }

    // MARK: Sending

    /// Replicates the write, and replies when enough replicas have it.
    @inline(__always)
    mutating func send(
        _ write: StoredWrite, for command: PendingCommand, _ handle: CacheHandle,
        _ replicas: ReplicaSet,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let bounded = command.request.consistency.bounded(by: replicas.primaries)
        // Only a round notices that a write has timed out, which `FailedWrites` must know.
        if replicas.isSole, replicas.isHeldHere, !write.needs.consumes {
            let isDurable = context.settings.acknowledgesDurable || bounded.dw > 0
            if isDurable { context.syncSoon() }
            var hold = Hold(batch: context.batches.open, isDurable: isDurable)
            if injected(.countsOwnEarly) { hold = .none }
            noteReply(to: command)
            return replies.respond(to: command.request.origin, write.reply, after: hold, &context)
        }
        var wantsReports =
            write.isOverwrite && replicas.isHeldHere
            && !command.hasSeenAll(replicas, write.unreached)
        if injected(.ignoresUncovered) { wantsReports = false }
        let pins = wantsReports && 2 * bounded.w > replicas.primaries
        let recipients = WriteRound.Recipients(
            origin: command.request.origin, reply: write.reply, arrivedNs: command.arrivedNs,
            handle: pins ? handle : nil)
        var round = WriteRound(
            write.record, for: command, recipients, replicas, untilNs: command.deadlineNs, context)
        (round.wantsReports, round.lockRound, round.isChosen) = (
            wantsReports, write.lockRound, write.isChosen
        )
        round.replay = WriteRound.Replay(command, beside: bytes)
        if ObjectPatch.isPatch(write.record) {
            round.whole = store.snapshotForHint(handle, context)
        }
        round.describe(write.needs, size: write.size, command.request, &context)
        replicate(
            round, of: handle, write.unreached, isDeferrable: write.isDeferrable, &replies, &store,
            &context)
    }

    /// - Parameter handle: the entry that a command has just written; nil for a second round.
    mutating func replicate(
        _ round: consuming WriteRound, of handle: CacheHandle?, _ unreached: PlaceSet,
        isDeferrable: Bool = false,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (replicas, key, record) = (round.replicas, PeerKey(round.key), round.record)
        let (timeoutMs, wantsReports) = (
            context.remainingMs(until: round.deadlineNs), round.wantsReports
        )
        let (wantsDurability, pins) = (round.quorum.wantsDurability, round.recipients.handle != nil)
        let (usesReserve, isChosen, spare) = (
            round.usesReserve, round.isChosen, round.sparePlaces(context)
        )
        let id = insert(consume round, context)
        if let handle { lastWrites.note(id, of: handle, isAwaited: pins, &store) }
        // A primary's messages wait for its batch. A fallback's need not: it never continues from a
        // dot that it may forget.
        var hold = Hold.none
        if replicas.isHeldHere {
            hold = Hold(batch: context.batches.open, isDurable: false)
            awaitOwnCopy(of: id, wantsDurability: wantsDurability, &context)
        } else if context.settings.acknowledgesDurable || wantsDurability {
            context.syncSoon()
        }
        for place in 0..<replicas.holders where place != replicas.own && !unreached.contains(place)
        {
            // A joining replica has nothing to report that the primaries lack.
            let message = PeerMessage.write(
                id: id, key: key, wantsDurability: wantsDurability, record: record,
                patienceMs: timeoutMs,
                wantsUncovered: wantsReports && place < replicas.primaries,
                usesReserve: usesReserve, isChosen: isChosen, isSpare: spare.contains(place))
            context.send(
                message, to: replicas.nodes[place], about: replicas, after: hold,
                isDeferrable: isDeferrable)
        }
        if replicas.remote != nil { sendToRegions(id, after: hold, &replies, &store, &context) }
        let isHeld = replicas.isHeldHere
        if injected(.countsOwnEarly), isHeld { fakeAck(id, &replies, &store, &context) }
        unreached.each { replace($0, of: id, &replies, &store, &context) }
    }

    @inline(__always)
    mutating func insert(_ round: consuming WriteRound, _ context: borrowing ShardContext) -> UInt64
    {
        commandCount += round.commandCount
        bytes += round.record.count
        let id = rounds.insert(round)
        schedule(id, context)
        return id
    }

    /// This node's own copy counts once the open batch is safe: see `takeStored`.
    @inline(__always)
    mutating func awaitOwnCopy(of id: UInt64, wantsDurability: Bool, _ context: inout ShardContext)
    {
        let isDurable = context.settings.acknowledgesDurable || wantsDurability
        if isDurable { context.syncSoon() }
        localWrites.append(id, batch: context.batches.open, isDurable: isDurable)
    }

    @inline(__always)
    mutating func takeStored(_ context: borrowing ShardContext) -> (id: UInt64, isDurable: Bool)? {
        localWrites.popSafe(written: context.batches.written, durable: context.batches.durable)
    }

    /// Sends the record to a replica that the round still awaits.
    mutating func resend(
        _ id: UInt64, to node: NodeNumber, insists: Bool = false, _ context: inout ShardContext
    ) {
        guard let round = rounds[id], round.awaits(node) else { return }
        let isSpare =
            !insists && round.place(of: node).map(round.sparePlaces(context).contains) == true
        let message = round.message(
            id: id, timeoutMs: context.remainingMs(until: round.deadlineNs), isSpare: isSpare)
        context.send(message, to: node, about: round.replicas, after: context.batches.holdForStores)
    }

    @inline(never)
    private mutating func sendToRegions(
        _ id: UInt64, after hold: Hold, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let hasHints = remote.send(rounds[existing: id], as: id, after: hold, &notices, &context)
        if injected(.countsRemoteHints), hasHints { fakePeerAck(id, &replies, &store, &context) }
    }

    /// Lets a reply leave with the write that it shows, if that write's quorum is also a quorum
    /// for the read. A read does not wait for other regions.
    mutating func attach(
        _ command: PendingCommand, _ evaluation: Evaluation, to id: UInt64,
        _ context: inout ShardContext
    ) -> Bool {
        guard case .reply(let reply, let isFound) = evaluation,
            command.request.operation.showsNoContext
        else { return false }
        let deadlineNs = context.atLeastATick(command.deadlineNs)
        let isAttached = rounds.update(id) { round in
            let bounded = command.request.consistency.bounded(by: round.replicas.primaries)
            guard !round.quorum.isDecided, round.deadlineNs <= deadlineNs,
                round.regionQuorum == nil,
                !command.request.needsConfirmation(in: round.replicas),
                round.quorum.isLikeRead(r: bounded.r, pr: bounded.pr)
            else { return false }
            round.recipients.attached.append(.init(command: command, reply: reply))
            return true
        }
        guard isAttached == true else { return false }
        commandCount += 1
        context.counters.reads += 1
        context.counters.noteLookup(isFound: isFound)
        return true
    }

    /// See `RemoteWrites.confirm`.
    mutating func confirm(
        _ copy: UnchangedCopy, to request: Request, _ replicas: ReplicaSet,
        _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        remote.confirm(copy, to: request, replicas, &replies, &context)
    }

    // MARK: Proposals

    /// The key of the proposal that has this round; nil once it is chosen.
    @inline(__always)
    mutating func proposedKey(of id: UInt64) -> ObjectKey? {
        rounds.update(id) { $0.isProposed ? $0.key : nil } ?? nil
    }

    /// Reads a proposal's round in place.
    @inline(__always)
    mutating func withProposed<Value>(_ id: UInt64, _ body: (inout WriteRound) -> Value) -> Value {
        guard let value = rounds.update(id, body) else {
            fatalError("a proposal has outlived its round")
        }
        return value
    }

    /// Removes a round whose commands have no reply.
    mutating func withdraw(_ id: UInt64) -> WriteRound {
        let round = remove(id)
        commandCount -= round.commandCount
        return round
    }

    /// The proposal is chosen and stored here, so the other replicas get an ordinary write.
    mutating func noteChosen(
        _ id: UInt64, by chosen: KeyRound, changesExistence: Bool, _ handle: CacheHandle,
        _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (votes, replicas) = (chosen.votes, chosen.replicas)
        let peers = votes.accepted.union(votes.awaited).subtracting(replicas.ownPlace)
        let hasBallot = !chosen.ballot.isZero
        let (requirement, key) = withProposed(id) { round in
            (round.isProposed, round.isChosen, round.hasNotices) = (false, hasBallot, hasBallot)
            if ObjectPatch.isPatch(round.record) {
                round.whole = store.snapshotForHint(handle, context)
            }
            return (round.quorum.requirement, round.key)
        }
        let unreached = context.routing.unreachedPlaces(of: replicas)
        // A read that overlaps such a quorum may be no majority, and then does not see intents.
        let readQuorum = replicas.primaries - max(requirement.w, requirement.pw, requirement.dw) + 1
        if hasBallot, 2 * readQuorum <= replicas.primaries {
            var round = withdraw(id)
            round.hasNotices = false
            return replicate(round, of: nil, unreached, &replies, &store, &context)
        }
        // Either nobody is likely to wait for them, or rounds follow each other and show the
        // intent.
        let isDeferrable = !changesExistence && (chosen.isDirect || chosen.intent != nil)
        // Also those that have yet to respond, which may only be waiting for their disks.
        (hasBallot ? peers : PlaceSet()).each {
            context.send(
                .chosen(PeerKey(key), chosen.ballot), to: replicas.nodes[$0], about: replicas,
                after: context.batches.holdForStores, isDeferrable: isDeferrable)
        }
        awaitOwnCopy(of: id, wantsDurability: requirement.dw > 0, &context)
        let rest = PlaceSet(first: replicas.holders).subtracting(peers.union(replicas.ownPlace))
        let failed = rest.intersection(unreached.union(votes.full))
        rest.subtracting(failed).each { resend(id, to: replicas.nodes[$0], &context) }
        if replicas.remote != nil {
            sendToRegions(id, after: context.batches.holdForStores, &replies, &store, &context)
        }
        failed.each { replace($0, of: id, &replies, &store, &context) }
        votes.accepted.each {
            noteWritten(
                id, by: replicas.nodes[$0], isDurable: votes.durable.contains($0), &replies, &store,
                &context)
        }
    }

    // MARK: Acknowledgements

    /// A replica has stored the write.
    ///
    /// - Parameter report: what it has beside an overwrite.
    mutating func noteWritten(
        _ id: UInt64, by node: NodeNumber, isDurable: Bool, report: WriteRound.Report? = nil,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if !remote.isEmpty, remote.note(id, isStored: true, by: node, &notices, &replies, &context)
        {
            return
        }
        let progress = rounds.update(id) { round in
            round.progress(
                round.noteStored(by: node, isDurable: isDurable, report: report, &context))
        }
        proceed(id, progress, &replies, &store, &context)
    }

    @inline(__always)
    private mutating func apply(
        _ event: WriteQuorum.Event, to id: UInt64, _ replies: inout Replies,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        proceed(
            id, rounds.update(id) { $0.progress($0.quorum.apply(event)) }, &replies, &store,
            &context)
    }

    /// Answers the client if the round is decided.
    ///
    /// - Parameter progress: nil after a late response.
    @inline(__always)
    private mutating func proceed(
        _ id: UInt64, _ progress: WriteRound.Progress?, _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let (outcome, isHeld, isSettled) = progress else { return }
        if isHeld {
            reviewReports(of: id, mayWait: !isSettled, &replies, &store, &context)
        } else if outcome != .none {
            answer(id, outcome, &replies, &store, &context)
        } else if isSettled {
            lingeringCount -= 1
            remove(id)
        }
    }

    /// Replies to the write and its attached commands. The round stays while replicas are pending.
    ///
    /// - Parameter outcome: `.none` if a second round replies instead.
    private mutating func answer(
        _ id: UInt64, _ outcome: WriteQuorum.Effect, _ replies: inout Replies,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let taken = rounds.update(id) { round in
            defer { round.recipients.attached = [] }
            return (round.recipients, round.quorum.isSettled, round.key.position, round.sequence)
        }
        guard let (recipients, isSettled, position, sequence) = taken else {
            fatalError("the write has ended")
        }
        commandCount -= 1 + recipients.attached.count
        if commandCount > 0, outcome != .none {
            recentReplies.note(to: recipients.origin, on: position, sequence: sequence)
            for one in recipients.attached { recentReplies.note(to: one.command) }
        }
        var outcome = outcome
        if injected(.acknowledgesAtDeadline), case .reject = outcome { outcome = .acknowledge }
        if !remote.isEmpty,
            remote.takeReply(
                of: id, to: recipients, isAcknowledged: outcome == .acknowledge, &notices, &replies,
                &context)
        {
            outcome = .none
        }
        switch outcome {
        case .none: break
        case .acknowledge: replies.acknowledge(recipients, &context)
        case .reject(let shortfall):
            replies.reject(recipients, shortfall, of: rounds[id]?.failureSubject, &context)
        }
        if let handle = recipients.handle { endOverwrite(id, handle, &store, &context) }
        if isSettled {
            remove(id)
        } else if lingeringCount < context.settings.lingeringMax,
            bytes <= context.settings.writeBytesMax / 2
        {
            lingeringCount += 1
        } else {
            // A stalled replica must not fill the memory until its writes time out.
            keepHints(of: remove(id), &context)
        }
    }

    @inline(__always) @discardableResult
    private mutating func remove(_ id: UInt64) -> WriteRound {
        guard let round = rounds.remove(id) else { fatalError("a write has ended twice") }
        bytes -= round.record.count
        invariant(commandCount >= 0 && lingeringCount >= 0, "a write was answered twice")
        return round
    }

    // MARK: Overwrites

    /// The overwrite has its quorum and some reports: replies, waits, or starts a second round.
    private mutating func reviewReports(
        of id: UInt64, mayWait: Bool, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (round, nowNs) = (rounds[existing: id], context.now.monotonicNs)
        let findings = round.findings(by: context.routing.node)
        var waits = mayWait && findings.isUncertain
        if injected(.coversAtOnce) { waits = false }
        if waits {
            // It waits already.
            guard round.heldUntilNs == 0 else { return }
            let untilNs = nowNs + round.reportWaitNs(context)
            rounds[existing: id].heldUntilNs = untilNs
            return deadlines.schedule(id, atNs: untilNs, nowNs: nowNs)
        }
        if findings.isUncertain, round.heldUntilNs != 0, context.isOrdered(round.key) {
            for node in round.awaitedPrimaries(except: context.routing.node) {
                context.counters.lockTimeouts += 1
                notices.post(.peerStalled(node, owing: id, round.key), &context)
            }
        }
        rounds[existing: id].isHeld = false
        if !findings.rest.isEmpty {
            let overwrite = IncompleteOverwrite(
                round: round, rest: findings.rest, leavesValue: findings.leavesValue)
            notices.post(.supersede(overwrite), &context)
        }
        answer(id, findings.rest.isEmpty ? .acknowledge : .none, &replies, &store, &context)
    }

    /// Unpins the overwrite's entry, and wakes what has waited for its outcome.
    @inline(__always)
    private mutating func endOverwrite(
        _ id: UInt64, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let key = store.withEntry(handle) { $0.key }
        if lastWrites.release(id, of: handle, &store) { notices.post(.writeEnded(key), &context) }
        notices.post(.grantLocks(key), &context)
    }

    // MARK: Failures

    /// - Parameter refusal: nil if the connection broke.
    mutating func noteFailure(
        of id: UInt64, at node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if refusal != nil, let round = rounds[id], round.lockRound != 0, round.awaits(node) {
            context.send(
                .unlock(round.lockRound, PeerKey(round.key)), to: node, about: round.replicas)
        }
        // The proposal has been chosen without it.
        if refusal?.isContention == true || refusal == .fenced {
            return resend(id, to: node, &context)
        }
        // A move's companion that does not hold the key knows that nobody reads from it any more,
        // or it has yet to join and be verified.
        let isNoReplica = refusal == .notReplica
        if !remote.isEmpty,
            remote.note(
                id, isStored: isNoReplica && remote[id]?.replicas.remote?.companion == node,
                by: node,
                &notices, &replies, &context)
        {
            return
        }
        // A late response.
        guard let round = rounds[id], let place = round.place(of: node) else { return }
        if refusal == .refilling {
            // It needs no hint, since it is compared with the others afterwards.
            var without = round.quorum
            if case .reject = without.apply(.failed(place)) {
                return resend(id, to: node, insists: true, &context)
            }
            return apply(.failed(place), to: id, &replies, &store, &context)
        }
        guard isNoReplica, round.replicas.primaries..<round.replicas.holders ~= place else {
            return replace(place, of: id, &replies, &store, &context)
        }
        apply(.stored(by: place, isDurable: true), to: id, &replies, &store, &context)
    }

    /// Asks the next fallback to keep a hint for a failed replica. This node keeps it if the client
    /// has its reply, or no fallback is left.
    private mutating func replace(
        _ place: Int, of id: UInt64, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // It has responded or failed before.
        guard rounds.look(id, { $0?.quorum.isPending(place) == true }) else { return }
        if let notice = rounds[existing: id].replace(place, as: id, &context) {
            notices.post(notice, &context)
        }
        apply(.failed(place), to: id, &replies, &store, &context)
    }

    /// Keeps a hint here for each replica that has not responded.
    mutating func keepHints(
        of round: WriteRound, hasTimedOut: Bool = false, _ context: inout ShardContext
    ) {
        if injected(.keepsNothingAtDeadline), hasTimedOut { return }
        for place in 0..<PlaceSet.placesMax where round.quorum.isPending(place) {
            let (node, target) = round.replica(at: place)
            guard node != context.routing.node else { continue }
            if hasTimedOut { context.noteTimeout(of: node) }
            notices.post(.hint(of: round.key, record: round.record, for: target), &context)
        }
    }

    // MARK: Time

    /// Sets the round's timer. During the stall wait it fires once in each timeout.
    @inline(__always)
    private mutating func schedule(_ id: UInt64, _ context: borrowing ShardContext) {
        let soonestNs = context.deadlineNs(timeoutMs: context.settings.extensionMs)
        let atNs = rounds.update(id) { min($0.deadlineNs, max($0.timeoutNs, soonestNs)) }
        guard let atNs else { fatalError("the write has ended") }
        deadlines.schedule(id, atNs: atNs, nowNs: context.now.monotonicNs)
    }

    mutating func takeDue(nowNs: UInt64) -> [UInt64] { deadlines.advance(toNs: nowNs) }

    /// The round's timer has fired. Returns false if it is that of a proposal which has timed out.
    mutating func wake(
        _ id: UInt64, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let (round, nowNs) = (rounds[existing: id], context.now.monotonicNs)
        if nowNs >= (round.isAnswered ? round.timeoutNs : round.deadlineNs) {
            guard !round.isProposed else { return false }
            keepHints(of: round, hasTimedOut: true, &context)
            apply(.deadlinePassed, to: id, &replies, &store, &context)
            return true
        }
        // It waits for a stall or beyond the wheel, or the wait for reports is over.
        schedule(id, context)
        if round.isHeld, nowNs >= round.heldUntilNs {
            reviewReports(of: id, mayWait: false, &replies, &store, &context)
        }
        return true
    }

    mutating func tickRegions(_ replies: inout Replies, _ context: inout ShardContext) {
        remote.tick(&notices, &replies, &context)
    }

    // MARK: Topology changes

    /// Ends the writes that the change concerns, once their proposals have ended. Returns those
    /// that some replicas may lack.
    mutating func interrupt(
        _ change: Routing.Change, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> [WriteRound] {
        let concerned = rounds.ids.filter {
            rounds.look($0) { $0.map { change.concerns($0.replicas) } == true }
        }
        var interrupted: [WriteRound] = []
        for id in concerned {
            let round = remove(id)
            invariant(!round.isProposed, "a proposal has outlived a topology change")
            if !change.isFlush { interrupted.append(round) }
            guard !round.isAnswered else {
                lingeringCount -= 1
                continue
            }
            commandCount -= round.commandCount
            if let handle = round.recipients.handle { endOverwrite(id, handle, &store, &context) }
            // It is chosen once this replica has stored it.
            if round.hasNotices, !change.isFlush, round.regionQuorum == nil,
                !round.quorum.wantsDurability
            {
                replies.acknowledge(
                    round.recipients, after: context.batches.holdForStores, &context)
            } else {
                undo(round, isDropped: change.isFlush, &replies, &context)
            }
        }
        remote.interrupt(change, &notices, &replies, &context)
        return interrupted
    }

    /// A write that a flush has dropped everywhere runs again; any other has an unknown outcome.
    /// The attached reads run again in both cases. See `RecentReplies` for the exception.
    mutating func undo(
        _ round: WriteRound, isDropped: Bool, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        for one in round.recipients.attached {
            guard !one.writes || isDropped && round.replay != nil else {
                recentReplies.note(to: one.command)
                replies.respond(
                    to: one.command.request.origin, CoordinationError.abandoned, &context)
                continue
            }
            if one.writes { replies.noteRepeated(one.command.request.origin) }
            undone.append(one.command)
        }
        guard isDropped, let command = round.command else {
            let origin = round.recipients.origin
            recentReplies.note(to: origin, on: round.key.position, sequence: round.sequence)
            return replies.respond(to: origin, CoordinationError.abandoned, &context)
        }
        replies.noteRepeated(command.request.origin)
        undone.append(command)
    }

    /// The commands that run again, latest first. Those that were overtaken are rejected.
    mutating func takeUndone(_ replies: inout Replies, _ context: inout ShardContext)
        -> [PendingCommand]
    {
        let commands = exchange(&undone, with: []).sorted { $0.sequence > $1.sequence }
        return zip(commands, recentReplies.overtake(commands)).compactMap { command, isOvertaken in
            guard isOvertaken else { return command }
            replies.respond(
                to: command.request.origin, CoordinationError.topologyChanging, &context)
            return nil
        }
    }

    // MARK: Injected bugs

    private mutating func fakeAck(
        _ id: UInt64, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        noteWritten(id, by: context.routing.node, isDurable: true, &replies, &store, &context)
    }

    private mutating func fakePeerAck(
        _ id: UInt64, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let node = rounds[id]?.awaitedPrimaries(except: context.routing.node).first else {
            return
        }
        noteWritten(id, by: node, isDurable: true, &replies, &store, &context)
    }
}
