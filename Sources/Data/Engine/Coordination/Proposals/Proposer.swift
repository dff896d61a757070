internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// The proposals in flight, at most one for each key.
///
/// A proposal is chosen and stored, or refused and evaluated again, or it becomes a `Doubt`. At
/// feature level 5 one in doubt is sent again instead, until its coordinator gives up.
///
/// It knows no queues. A method that ends a proposal returns what is left to do for its key.
struct Proposer: Sendable {
    struct Ending {
        let key: ObjectKey
        let round: KeyRound
        /// The locks that no acceptance has released.
        let locked: PlaceSet
        /// The commands that run again, and where they wait; nil for their key.
        var repeated: [PendingCommand] = []
        var line: Line?
        var doubt: Doubt?
        /// Whether a write that the commands need first has failed, such as an adoption or the
        /// record of an expiry. Trying again at once would spin.
        let delaysQueue: Bool
    }

    /// How long a proposal without a ballot keeps other commands from its key.
    private static let doubtNs: UInt64 = 700_000_000

    var collisions = Collisions()
    /// See `ShardSettings.reportsProposals`.
    var reports: [ProposalReport] = []
    private var proposals = KeyTable<Proposal>()

    @inline(__always) var isEmpty: Bool { proposals.isEmpty }
    var keys: [ObjectKey] { proposals.keys }

    @inline(__always)
    func contains(_ key: ObjectKey) -> Bool { proposals.contains(key) }

    /// The proposal that a write round belongs to; nil once it is chosen. An index is valid until a
    /// proposal ends.
    @inline(__always)
    func index(of id: UInt64, _ writes: inout QuorumWrites) -> Int? {
        guard !isEmpty, let key = writes.proposedKey(of: id) else { return nil }
        guard let index = proposals.index(of: key) else {
            fatalError("a round has lost its proposal")
        }
        return index
    }

    // MARK: Sending

    /// Sends the draft to the replicas. It has taken over its round's locks.
    mutating func propose(
        _ draft: inout ProposalDraft, _ writes: inout QuorumWrites, _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Ending? {
        if context.settings.reportsProposals { reports += draft.reports }
        store.pin(draft.proposal.handle)
        guard let record = draft.finish(context) else {
            return discard(draft, &replies, &store, &context)
        }
        let replicas = draft.proposal.round.replicas
        var command = draft.proposal.first
        command.request.consistency = draft.consistency
        // A write that begins just before its timeout would have an unknown outcome.
        let leastNs = context.deadlineNs(
            timeoutMs: min(draft.consistency.timeoutMs, context.settings.requestTimeoutMs) / 2)
        let deadlineNs = context.atLeastATick(max(draft.deadlineNs, leastNs))
        var round = WriteRound(
            record, for: command, draft.recipients, replicas, untilNs: deadlineNs, context)
        round.describe(
            draft.proposal.needs, size: draft.proposal.staged.base.payloadSize, command.request,
            &context)
        (round.replay, round.isProposed) = (WriteRound.Replay(command, beside: writes.bytes), true)
        if draft.proposal.writeCount == 0 { round.usesReserve = true }
        let index = proposals.insert(draft.proposal, for: command.request.key)
        let (id, nowNs) = (writes.insert(round, context), context.now.monotonicNs)
        proposals.values[index].update { ($0.id, $0.startedNs) = (id, nowNs) }
        context.counters.proposals += 1
        context.work.noteStored(bytes: record.count)
        // A stalled replica that is not needed could only leave the outcome in doubt.
        var peers = context.routing.peers(in: replicas, asFitAs: .noSpace)
        if !replicas.isMajority(peers.union(replicas.ownPlace)) {
            peers = context.routing.peers(in: replicas, asFitAs: .stalled)
        }
        let asked = send(index, to: peers, isResent: false, &writes, &store, &context)
        return apply(.asked(asked), at: index, &writes, &replies, &store, &context)
    }

    /// Sends the proposal to those of the places that may have it now, and returns them.
    private mutating func send(
        _ index: Int, to places: PlaceSet, isResent: Bool, _ writes: inout QuorumWrites,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> PlaceSet {
        let (id, votes, lock, terms) = proposals.values[index].update {
            ($0.id, $0.round.votes, $0.round.id, $0.terms)
        }
        var targets = votes.targets(among: places)
        if injected(.proposesWithoutLocks), votes.asked.isEmpty { targets = places }
        guard !targets.isEmpty else { return targets }
        let sequence = context.nextProposalSequence()
        var write = writes.withProposed(id) { round in
            var write = ProposedWrite(
                record: round.record, timeoutMs: context.remainingMs(until: round.deadlineNs),
                sequence: sequence)
            (write.wantsDurability, write.usesReserve) = (
                round.quorum.wantsDurability, round.usesReserve
            )
            return write
        }
        (write.lock, write.needsLock, write.isResent, write.terms) = (
            lock, votes.needsLock, isResent, terms
        )
        let message = PeerMessage.propose(id: id, key: PeerKey(proposals.keys[index]), write)
        let hold = store.acceptor.promises.covering(context.batches.holdForStores, context)
        targets.each { place in
            collisions.noteProposal(to: votes.replicas.nodes[place], context.now)
            context.slowPeers.noteRequest(id, to: votes.replicas.nodes[place], context.now)
            context.send(
                message, to: votes.replicas.nodes[place], about: votes.replicas, after: hold)
        }
        return targets
    }

    // MARK: Counting

    /// - Parameter event: of the node's place.
    @inline(__always)
    mutating func note(
        _ event: (Int) -> KeyRound.Event, from node: NodeNumber, at index: Int,
        _ writes: inout QuorumWrites,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Ending? {
        guard
            let place = proposals.values[index].update({ $0.round.replicas.holderPlace(of: node) })
        else { return nil }
        return apply(event(place), at: index, &writes, &replies, &store, &context)
    }

    private mutating func apply(
        _ event: KeyRound.Event, at index: Int, _ writes: inout QuorumWrites,
        _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Ending? {
        switch proposals.values[index].update({ $0.round.apply(event) }) {
        case .none: return nil
        case .chosen:
            return choose(proposals.remove(at: index), &writes, &replies, &store, &context)
        case .refused:
            return withdraw(proposals.remove(at: index), &writes, &replies, &store, &context)
        case .resolve: return abandon(index, &writes, &replies, &store, &context)
        case .storeOwn: return acceptOwn(index, &writes, &replies, &store, &context)
        case .askMore:
            let votes = proposals.values[index].round.votes
            let peers = context.routing.peers(in: votes.replicas, asFitAs: .stalled).subtracting(
                votes.asked)
            let asked = send(index, to: peers, isResent: false, &writes, &store, &context)
            return apply(.asked(asked), at: index, &writes, &replies, &store, &context)
        case .lock, .merge, .restart, .adopt, .evaluate, .prepared:
            fatalError("the round is not proposing")
        }
    }

    /// Stores the proposal as this replica's intent. A merge would let others learn of it before
    /// this acceptance is durable.
    @inline(never)
    private mutating func acceptOwn(
        _ index: Int, _ writes: inout QuorumWrites, _ replies: inout Replies,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Ending? {
        let proposal = proposals.values[index]
        guard let terms = proposal.terms else {
            fatalError("only a proposal with a ballot is stored as an intent")
        }
        guard proposal.isCurrent(&store) else {
            return abandon(index, &writes, &replies, &store, &context)
        }
        let record = writes.withProposed(proposal.id) { $0.record }
        let accepted = AcceptedProposal(ballot: terms.ballot, scope: terms.scope, record: record)
        store.acceptor.accept(accepted, nil, of: proposal.key, from: context.routing.node, &context)
        writes.awaitOwnCopy(of: proposal.id, wantsDurability: true, &context)
        return apply(
            .asked(proposal.round.replicas.ownPlace), at: index, &writes, &replies, &store, &context
        )
    }

    // MARK: Ending

    /// Stores the proposal, and lets its round go on as that of an ordinary write.
    private mutating func choose(
        _ proposal: consuming Proposal, _ writes: inout QuorumWrites, _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Ending {
        let record = writes.withProposed(proposal.id) { $0.record }
        guard proposal.round.votes.isChosenByOthers || proposal.isCurrent(&store),
            proposal.commit(record, &replies, &store, &context)
        else { return abandon(proposal, &writes, &replies, &store, &context) }
        writes.noteChosen(
            proposal.id, by: proposal.round, changesExistence: proposal.staged.changesExistence,
            proposal.handle, &replies, &store, &context)
        return end(proposal, isChosen: true, &store)
    }

    /// Every replica that was asked has refused the proposal, so nothing has happened.
    private mutating func withdraw(
        _ proposal: Proposal, _ writes: inout QuorumWrites, _ replies: inout Replies,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Ending {
        let (round, refusal) = (writes.withdraw(proposal.id), proposal.round.votes.refusal)
        invariant(
            !proposal.round.votes.isStored && proposal.round.votes.doubted.isEmpty,
            "rule 8: a proposal that a replica may have counts as not done")
        context.counters.proposalsRefused += 1
        if context.settings.reportsProposals, proposal.writeCount > 0 {
            reports.append(.withdrawn(proposal.key))
        }
        if refusal?.isContention == true { collisions.contended.note(proposal.key, context.now) }
        let mayRepeat = refusal == .fenced || refusal == .epoch || refusal?.isContention == true
        var ending = end(proposal, &store)
        // The topology that the replicas have is on its way.
        if refusal == .epoch { ending.line = .retry }
        for var command in [proposal.first] + round.recipients.attached.map(\.command) {
            let (request, isRead) = (command.request, command.request.operation.kind == .read)
            replies.unansweredChanges[request.origin] = nil
            if case .recovery = request.origin {
                replies.rejectForQuorum(request.origin, CoordinationError.stillFailing, &context)
            } else if request.continuesBranch {
                replies.respond(to: request.origin, TransactionStep.lost, &context)
            } else if refusal == .diskFull, !isRead {
                replies.refuse(request, CoordinationError.diskFull, .diskFull, &context)
            } else if isRead || mayRepeat && context.now.monotonicNs < command.deadlineNs {
                // A second refusal in spite of locks may have a lasting cause.
                if proposal.round.id != 0, exchange(&command.lock.wasOutvoted, with: true) {
                    ending.line = .retry
                }
                ending.repeated.append(command)
            } else {
                replies.rejectWithoutMajority(command, round.replicas, mayHaveRun: false, &context)
            }
        }
        return ending
    }

    /// The draft has no record. Each of its commands tries alone.
    @inline(never)
    private mutating func discard(
        _ draft: ProposalDraft, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Ending {
        let proposal = draft.proposal
        if context.settings.reportsProposals, proposal.writeCount > 0 {
            reports.append(.withdrawn(proposal.key))
        }
        var ending = end(proposal, &store)
        guard !draft.recipients.attached.isEmpty else {
            replies.rejectUnstored(
                draft.recipients.origin, isCorrupt: proposal.staged.isCorrupt, &context)
            return ending
        }
        ending.repeated = [proposal.first] + draft.recipients.attached.map(\.command)
        for index in ending.repeated.indices { ending.repeated[index].lock.isAlone = true }
        return ending
    }

    /// Ends a proposal whose outcome is unknown.
    mutating func abandon(
        _ index: Int, _ writes: inout QuorumWrites, _ replies: inout Replies,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Ending {
        abandon(proposals.remove(at: index), &writes, &replies, &store, &context)
    }

    @inline(never)
    private mutating func abandon(
        _ proposal: Proposal, _ writes: inout QuorumWrites, _ replies: inout Replies,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Ending {
        let (round, votes) = (writes.withdraw(proposal.id), proposal.round.votes)
        if context.now.monotonicNs >= round.deadlineNs {
            votes.awaited.each { context.noteTimeout(of: votes.replicas.nodes[$0]) }
        }
        proposal.noteChanges(&replies, context)
        guard proposal.terms != nil else {
            return giveUp(proposal, round, &writes, &replies, &store, &context)
        }
        var members =
            [WriteRound.Attached(command: proposal.first, reply: round.recipients.reply)]
            + round.recipients.attached
        // Whoever has asked for a recovery asks again.
        for member in members where member.command.request.isRecovery {
            replies.rejectForQuorum(
                member.command.request.origin, CoordinationError.stillFailing, &context)
        }
        members.removeAll { $0.command.request.isRecovery }
        var ending = end(proposal, &store)
        guard let dot = proposal.staged.lastDot else {
            (ending.repeated, ending.line) = (members.map(\.command), .retry)
            return ending
        }
        store.dots.noteUndecided(dot, of: proposal.key)
        if members.isEmpty {
            store.dots.retireUndecided(of: proposal.key)
        } else {
            ending.doubt = Doubt(.proposal(dot), askedBy: Settlement.operation(about: dot), members)
        }
        return ending
    }

    /// Ends the key's proposal if the change concerns it.
    mutating func interrupt(
        _ key: ObjectKey, _ change: Routing.Change, _ writes: inout QuorumWrites,
        _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Ending? {
        guard let index = proposals.index(of: key),
            change.concerns(proposals.values[index].round.replicas)
        else { return nil }
        if proposals.values[index].terms != nil, !change.isFlush {
            return abandon(index, &writes, &replies, &store, &context)
        }
        let proposal = proposals.remove(at: index)
        if !change.isFlush {
            context.counters.proposalsAbandoned += 1
            proposal.noteChanges(&replies, context)
        }
        writes.undo(writes.withdraw(proposal.id), isDropped: change.isFlush, &replies, &context)
        return end(proposal, mayBeMerged: true, &store)
    }

    /// Releases the proposal's entry and dots.
    @inline(__always)
    private func end(
        _ proposal: borrowing Proposal, isChosen: Bool = false, mayBeMerged: Bool = false,
        _ store: inout ReplicaStore
    ) -> Ending {
        var mayBeMerged = mayBeMerged
        if injected(.reusesDoubtfulDots) { mayBeMerged = false }
        store.endStaging(proposal.staged, mayBeMerged: mayBeMerged)
        store.unpin(proposal.handle)
        let round = proposal.round
        let isSettlement =
            if case .recovery(0) = proposal.first.request.origin { true } else { false }
        return Ending(
            key: proposal.key, round: round,
            locked: round.places.subtracting(round.votes.accepted).union(round.replicas.ownPlace),
            delaysQueue: isSettlement && !isChosen)
    }

    // MARK: Silence

    /// Looks after the key's proposal if its replicas are slow or gone.
    ///
    /// - Parameter isAwaited: whether other commands or rounds wait for the key.
    mutating func review(
        _ key: ObjectKey, isAwaited: Bool, _ stalledPeers: inout StalledPeers,
        _ writes: inout QuorumWrites,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Ending? {
        guard let index = proposals.index(of: key) else { return nil }
        let (votes, startedNs, hasBallot, isRecovery) = proposals.values[index].update {
            (
                $0.round.votes, $0.startedNs, $0.terms != nil,
                $0.first.request.isRecovery
            )
        }
        let (replicas, own) = (votes.replicas, votes.replicas.ownPlace)
        if context.now.monotonicNs >= startedNs + StalledPeers.silenceNs {
            votes.awaited.subtracting(own).each {
                stalledPeers.probe(replicas.nodes[$0], about: key, &context)
            }
            // If only slow replicas are left, its settlement locks the quick ones.
            // A settlement gives way too, unless it has had to lock a slow one.
            if hasBallot, let quick = context.quickMajority(of: replicas),
                quick.intersection(votes.awaited).isEmpty,
                !isRecovery
                    || votes.refusal?.isContention == true
                        && quick.subtracting(votes.locked).isEmpty
            {
                return abandon(index, &writes, &replies, &store, &context)
            }
        }
        let responsive = context.routing.peers(in: replicas, asFitAs: .noSpace)
        guard votes.awaited.intersection(responsive).isEmpty else { return nil }
        let hasMajority = replicas.isMajority(responsive.union(own))
        guard hasBallot else {
            return resend(
                index, isAwaited: isAwaited, hasMajority: hasMajority, &writes, &replies, &store,
                &context)
        }
        // Without a majority that responds, nothing could be learned sooner.
        guard hasMajority, votes.awaited.intersection(own).isEmpty else { return nil }
        return abandon(index, &writes, &replies, &store, &context)
    }

    // MARK: Feature level 5

    private mutating func resend(
        _ index: Int, isAwaited: Bool, hasMajority: Bool, _ writes: inout QuorumWrites,
        _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Ending? {
        let (proposal, nowNs) = (proposals.values[index], context.now.monotonicNs)
        if let dot = proposal.staged.lastDot,
            store.withObject(proposal.handle, { $0.context.contains(dot) }),
            let ending = apply(.spread, at: index, &writes, &replies, &store, &context)
        {
            return ending
        }
        let (replicas, silenceMs) = (
            proposal.round.replicas, proposal.first.request.consistency.silenceMs
        )
        let hasMajority = hasMajority && !(context.disk.isStalled && silenceMs > 0)
        if !hasMajority, silenceMs > 0 { proposals.values[index].stalledNs = nowNs }
        // Without a majority that responds, the other commands could not run either.
        let endNs =
            max(proposal.startedNs, proposal.stalledNs) + Self.doubtNs + context.diskAllowanceNs
        guard !(isAwaited && hasMajority && nowNs >= endNs),
            context.expectsMajority(of: replicas, forMs: silenceMs)
        else { return abandon(index, &writes, &replies, &store, &context) }
        let peers = context.routing.peers(in: replicas, asFitAs: .stalled)
        let asked = send(index, to: peers, isResent: true, &writes, &store, &context)
        return apply(.asked(asked), at: index, &writes, &replies, &store, &context)
    }

    /// The record is stored if a replica has it. Its writes fail, and its reads run again.
    private mutating func giveUp(
        _ proposal: Proposal, _ round: WriteRound, _ writes: inout QuorumWrites,
        _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Ending {
        var (round, votes) = (round, proposal.round.votes)
        context.counters.proposalsAbandoned += 1
        let isStored = votes.isStored && proposal.commit(round.record, &replies, &store, &context)
        if isStored {
            votes.accepted.each { _ = round.quorum.apply(.stored(by: $0, isDurable: false)) }
            writes.keepHints(of: round, &context)
        }
        var ending = end(proposal, mayBeMerged: !isStored, &store)
        ending.repeated = round.takeRepeatableReads()
        let required = max(round.quorum.requirement.w, 2)
        let shortfall = WriteQuorum.Shortfall(
            stored: min(1 + votes.accepted.count, required - 1), required: required)
        replies.reject(round.recipients, shortfall, of: round.failureSubject, &context)
        return ending
    }
}
