internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// Ending a proposal. It is chosen and stored, or refused and evaluated again, or it becomes a
/// `Doubt`.
///
/// At feature level 5 a proposal in doubt is sent again instead, until its coordinator gives up.
extension Coordination {
    /// How long a proposal in doubt keeps other commands from its key.
    private static let doubtNs: UInt64 = 700_000_000

    /// The proposal that a write round belongs to; nil once it is chosen.
    @inline(__always)
    mutating func proposalIndex(of id: UInt64) -> Int? {
        guard !proposals.isEmpty,
            let key = writes.rounds.update(id, { $0.isProposed ? $0.key : nil }) ?? nil
        else { return nil }
        guard let index = proposals.table.index(of: key) else {
            fatalError("a round has lost its proposal")
        }
        return index
    }

    mutating func noteAcceptance(
        ofProposalAt index: Int, by node: NodeNumber, isDurable: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let place = proposals.table.values[index].votes.replicas.holderPlace(of: node) else {
            return
        }
        proposals.table.values[index].votes.noteAccepted(by: place, isDurable: isDurable)
        review(proposalAt: index, &store, &context)
    }

    /// - Parameter refusal: nil if the connection broke.
    mutating func noteFailure(
        ofProposalAt index: Int, at node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let place = proposals.table.values[index].votes.replicas.holderPlace(of: node) else {
            return
        }
        proposals.table.values[index].votes.noteFailure(at: place, refusal)
        review(proposalAt: index, &store, &context)
    }

    mutating func review(
        proposalAt index: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch proposals.table.values[index].update({ $0.votes.verdict }) {
        case .chosen: choose(proposals.table.remove(at: index), &store, &context)
        case .refused: withdraw(proposals.table.remove(at: index), &store, &context)
        case .defeated: abandon(proposals.table.remove(at: index), &store, &context)
        case .lacksOwn: acceptOwn(proposalAt: index, &store, &context)
        case .open:
            if case let votes = proposals.table.values[index].votes, votes.isStored {
                let peers = context.routing.peers(in: votes.replicas, asFitAs: .stalled)
                send(
                    proposalAt: index, to: peers.subtracting(votes.asked), isResent: false, &store,
                    &context)
            }
            if proposals.table.values[index].update({ $0.terms != nil && $0.votes.awaited.isEmpty })
            {
                abandon(proposals.table.remove(at: index), &store, &context)
            }
        }
    }

    /// Stores the proposal as this replica's intent. A merge would let others learn of it before
    /// this acceptance is durable.
    @inline(never)
    private mutating func acceptOwn(
        proposalAt index: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let proposal = proposals.table.values[index]
        guard let terms = proposal.terms, let record = writes.rounds[proposal.id]?.record else {
            fatalError("only a proposal with a ballot is stored as an intent")
        }
        guard proposal.isCurrent(&store) else {
            return abandon(proposals.table.remove(at: index), &store, &context)
        }
        let accepted = AcceptedProposal(ballot: terms.ballot, scope: terms.scope, record: record)
        store.acceptor.accept(accepted, nil, of: proposal.key, from: context.routing.node, &context)
        context.syncSoon()
        proposals.table.values[index].votes.noteSent(to: proposal.votes.replicas.ownPlace)
        writes.localWrites.append(proposal.id, batch: context.batches.open, isDurable: true)
    }

    // MARK: Chosen

    /// Stores the proposal, and lets its round go on as that of an ordinary write.
    private mutating func choose(
        _ proposal: consuming Proposal, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (id, votes, replicas) = (proposal.id, proposal.votes, proposal.votes.replicas)
        guard let record = writes.rounds.update(id, { $0.record }) else {
            fatalError("a proposal has outlived its round")
        }
        guard votes.isChosenByOthers || proposal.isCurrent(&store),
            commit(proposal, record: record, &store, &context)
        else {
            return abandon(proposal, &store, &context)
        }
        let whole =
            ObjectPatch.isPatch(record) ? store.snapshotForHint(proposal.handle, context) : nil
        let peers = votes.accepted.union(votes.awaited).subtracting(replicas.ownPlace)
        let requirement = writes.rounds.update(id) { round in
            (round.isProposed, round.whole, round.lockRound) = (false, whole, proposal.lockRound)
            round.chosen = proposal.terms.map { ($0.ballot, peers) }
            return round.quorum.requirement
        }
        guard let requirement else { fatalError("a proposal has outlived its round") }
        // A read that overlaps such a quorum may be no majority, and then does not see intents.
        if proposal.terms != nil,
            2 * (replicas.primaries - max(requirement.w, requirement.pw, requirement.dw) + 1)
                <= replicas.primaries
        {
            var round = writes.remove(id)
            writes.commandCount -= round.commandCount
            (round.chosen, round.lockRound) = (nil, 0)
            replicate(
                round, of: nil, context.routing.unreachedPlaces(of: replicas), &store, &context)
            return end(proposal, mayBeMerged: false, &store, &context)
        }
        let isDurable = context.settings.acknowledgesDurable || requirement.dw > 0
        if isDurable { context.syncSoon() }
        writes.localWrites.append(id, batch: context.batches.open, isDurable: isDurable)
        var (rest, failed) = (PlaceSet(first: replicas.holders), PlaceSet())
        rest = rest.subtracting(votes.accepted.union(votes.awaited).union(replicas.ownPlace))
        if !rest.isEmpty {
            failed = rest.intersection(
                context.routing.unreachedPlaces(of: replicas).union(votes.full))
            rest.subtracting(failed).each {
                sendAsOrdinaryWrite(id, to: replicas.nodes[$0], &context)
            }
        }
        if replicas.remote != nil {
            sendToRegions(id, after: context.batches.holdForStores, &store, &context)
        }
        end(proposal, mayBeMerged: false, keeping: votes.awaited, &store, &context)
        failed.each { replace($0, of: id, &store, &context) }
        votes.accepted.each {
            noteWritten(
                id, by: replicas.nodes[$0], isDurable: votes.durable.contains($0), &store, &context
            )
        }
    }

    /// Returns false if this replica cannot store it.
    private mutating func commit(
        _ proposal: borrowing Proposal, record: [UInt8], _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard store.commitOrMerge(proposal.staged, record: record, to: proposal.handle, &context)
        else { return false }
        // A repair may have brought the record already, in a batch that is written.
        context.batches.noteStore()
        context.counters.writes += proposal.writeCount
        context.counters.proposedWrites += proposal.writeCount
        noteChanges(of: proposal, context)
        if proposal.staged.isAdopted, context.feed.isOn {
            context.emit(
                KeyChange(key: proposal.key, events: []), after: context.batches.holdForStores)
        }
        return true
    }

    /// Tells a replica that the proposal which it has accepted is chosen.
    @inline(__always)
    mutating func notifyIfChosen(
        _ id: UInt64, acceptedBy node: NodeNumber, _ context: inout ShardContext
    ) {
        _ = writes.rounds.update(id) { round in
            guard let ballot = round.chosen?.ballot,
                let place = round.replicas.holderPlace(of: node),
                round.chosen?.unnotified.remove(place) == true
            else { return }
            context.send(
                .chosen(PeerKey(round.key), ballot), to: node, about: round.replicas,
                after: context.batches.holdForStores)
        }
    }

    private mutating func noteChanges(
        of proposal: borrowing Proposal, _ context: borrowing ShardContext
    ) {
        for (origin, events) in proposal.changes {
            replies.unansweredChanges[origin] = KeyChange(
                key: proposal.key, events: context.feed.wanted(events))
        }
    }

    /// Sends a chosen proposal to a replica that has not accepted it.
    mutating func sendAsOrdinaryWrite(
        _ id: UInt64, to node: NodeNumber, _ context: inout ShardContext
    ) {
        guard let round = writes.rounds[id], round.awaits(node) else { return }
        let message = PeerMessage.write(
            id: id, key: PeerKey(round.key), wantsDurability: round.quorum.wantsDurability,
            record: round.record, patienceMs: context.remainingMs(until: round.deadlineNs),
            usesReserve: round.usesReserve)
        context.send(message, to: node, about: round.replicas, after: context.batches.holdForStores)
    }

    // MARK: Refused

    /// Every replica that was asked has refused the proposal, so nothing has happened.
    private mutating func withdraw(
        _ proposal: Proposal, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let round = writes.remove(proposal.id)
        writes.commandCount -= round.commandCount
        context.counters.proposalsRefused += 1
        if context.settings.reportsProposals, proposal.writeCount > 0 {
            proposals.reports.append(.withdrawn(proposal.key))
        }
        let refusal = proposal.votes.refusal
        if refusal?.isContention == true { collisions.contended.note(proposal.key, context.now) }
        var repeated: [PendingCommand] = []
        for command in [proposal.first] + round.recipients.attached.map(\.command) {
            let request = command.request
            replies.unansweredChanges[request.origin] = nil
            if case .recovery = request.origin {
                rejectForQuorum(request.origin, CoordinationError.stillFailing, &context)
            } else if request.kind == .step {
                respond(to: request.origin, TransactionStep.lost, &context)
            } else if refusal == .diskFull, request.operation.kind != .read {
                refuse(request, CoordinationError.diskFull, .diskFull, &context)
            } else if refusal == .fenced || refusal == .epoch || refusal?.isContention == true
                || request.operation.kind == .read,
                context.now.monotonicNs < command.deadlineNs || request.operation.kind == .read
            {
                repeated.append(command)
            } else {
                reject(refused: command, round.replicas, &context)
            }
        }
        // The topology that the replicas have is on its way. A second refusal in spite of locks may
        // have a lasting cause too, and trying again at once would spin.
        var waits = refusal == .epoch
        for index in repeated.indices where proposal.lockRound != 0 {
            if exchange(&repeated[index].lock.wasOutvoted, with: true) { waits = true }
        }
        requeue(repeated, in: waits ? .retry : nil, &context)
        if proposal.staged.isAdopted { delayLanes(of: proposal.key, &context) }
        end(proposal, mayBeMerged: false, &store, &context)
    }

    private mutating func reject(
        refused command: PendingCommand, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) {
        let required = command.request.consistency.withMajorities(of: replicas).bounded(
            by: replicas.primaries
        ).w
        let error = CoordinationError.noQuorum(
            1, of: max(required, 2), arePrimaries: false,
            ns: context.now.monotonicNs - command.arrivedNs, mayHaveRun: false)
        rejectForQuorum(command.request.origin, error, &context)
    }

    /// Puts commands back, in their order and ahead of what their connections have sent since.
    /// Their writes lock a majority next.
    ///
    /// - Parameter line: nil to wait for the key, which `end` wakes.
    mutating func requeue(
        _ commands: [PendingCommand], in line: Line?, _ context: inout ShardContext
    ) {
        for var command in commands.reversed() {
            if command.request.operation.kind == .blindWrite, command.lock.need == .none {
                command.lock.need = .behindLock
            }
            let lane = queues.lane(for: command.request) ?? queues.openLane(for: command.request)
            queues.add(command, to: lane, atFront: true)
            switch queues[lane].wait {
            case .read, .forwardedBatch:
                fatalError("a command has overtaken a proposal of its connection")
            case .nothing, .key: queues.park(lane, line.map { .line($0) } ?? .key)
            case .line: break
            }
        }
    }

    // MARK: In doubt

    /// Looks after the proposals whose replicas are slow or gone.
    mutating func reviewProposals(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for key in proposals.table.keys {
            guard let index = proposals.table.index(of: key) else { continue }
            let votes = proposals.table.values[index].votes
            let ageNs = context.now.monotonicNs - proposals.table.values[index].startedNs
            let peers = context.routing.peers(in: votes.replicas, asFitAs: .stalled)
            let responsive = context.routing.peers(in: votes.replicas, asFitAs: .noSpace)
            if ageNs >= StalledPeers.silenceNs {
                votes.awaited.subtracting(votes.replicas.ownPlace).each {
                    stalledPeers.probe(votes.replicas.nodes[$0], about: key, &context)
                }
            }
            guard votes.awaited.intersection(responsive).isEmpty else { continue }
            let proposal = proposals.table.values[index]
            if proposal.terms != nil {
                // Without a majority that responds, nothing could be learned sooner.
                if votes.replicas.isMajority(responsive.union(votes.replicas.ownPlace)),
                    votes.awaited.intersection(votes.replicas.ownPlace).isEmpty
                {
                    abandon(proposals.table.remove(at: index), &store, &context)
                }
                continue
            }
            if let dot = proposal.staged.lastDot,
                store.withObject(proposal.handle, { $0.context.contains(dot) })
            {
                proposals.table.values[index].votes.noteSpread()
            }
            guard proposals.table.values[index].votes.verdict == .open else {
                review(proposalAt: index, &store, &context)
                continue
            }
            let silenceMs = proposal.first.request.consistency.silenceMs
            let hasMajority =
                votes.replicas.isMajority(responsive.union(votes.replicas.ownPlace))
                && !(context.disk.isStalled && silenceMs > 0)
            if !hasMajority, silenceMs > 0 {
                proposals.table.values[index].stalledNs = context.now.monotonicNs
            }
            let isInTheWay =
                queues.queue(of: key) != nil
                || lockService.keyLocks.contains(on: key) { !$0.isGranted }
            // Without a majority that responds, the other commands could not run either.
            let isBlocking =
                isInTheWay && hasMajority
                && context.now.monotonicNs
                    >= max(proposal.startedNs, proposal.stalledNs) + Self.doubtNs
                    + context.diskAllowanceNs
            if !isBlocking, context.expectsMajority(of: votes.replicas, forMs: silenceMs) {
                send(proposalAt: index, to: peers, isResent: true, &store, &context)
            } else {
                abandon(proposals.table.remove(at: index), &store, &context)
            }
        }
    }

    /// Ends a proposal whose outcome is unknown. The reads that have shared it run again. Without a
    /// ballot its record is stored if a replica has it, and its writes fail.
    @inline(never)
    mutating func abandon(
        _ proposal: Proposal, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if proposal.terms == nil { noteFailedWrite(proposal.id, context.now) }
        var round = writes.remove(proposal.id)
        writes.commandCount -= round.commandCount
        let votes = proposal.votes
        if context.now.monotonicNs >= round.deadlineNs {
            votes.awaited.each { context.noteTimeout(of: votes.replicas.nodes[$0]) }
        }
        if proposal.terms != nil { return doubt(proposal, round.recipients, &store, &context) }
        let isStored = votes.isStored && commit(proposal, record: round.record, &store, &context)
        if isStored {
            votes.accepted.each { _ = round.quorum.apply(.stored(by: $0, isDurable: false)) }
            keepHints(of: round, &context)
        }
        let required = max(round.quorum.requirement.w, 2)
        let shortfall = WriteQuorum.Shortfall(
            stored: min(1 + votes.accepted.count, required - 1), required: required)
        requeue(round.takeRepeatableReads(), in: nil, &context)
        drop(proposal, isStored: isStored, &store, &context)
        reject(round.recipients, shortfall, &context)
    }

    /// Ends a proposal that a replica may have accepted, or may yet.
    mutating func drop(
        _ proposal: Proposal, isStored: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        context.counters.proposalsAbandoned += 1
        noteChanges(of: proposal, context)
        end(proposal, mayBeMerged: !isStored, &store, &context)
    }

    private mutating func doubt(
        _ proposal: Proposal, _ recipients: WriteRound.Recipients, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var members =
            [WriteRound.Attached(command: proposal.first, reply: recipients.reply)]
            + recipients.attached
        noteChanges(of: proposal, context)
        // Whoever has asked for a recovery asks again.
        for member in members where member.command.request.isRecovery {
            rejectForQuorum(member.command.request.origin, CoordinationError.stillFailing, &context)
        }
        members.removeAll { $0.command.request.isRecovery }
        if let dot = proposal.staged.lastDot {
            store.dots.noteUndecided(dot, of: proposal.key)
            if members.isEmpty {
                store.dots.retireUndecided(of: proposal.key)
            } else {
                doubts.add(
                    Doubt(
                        .proposal(dot), askedBy: Settlement.operation(about: dot), members))
            }
        } else {
            requeue(members.map(\.command), in: .retry, &context)
            if proposal.staged.isAdopted { delayLanes(of: proposal.key, &context) }
        }
        end(proposal, mayBeMerged: false, &store, &context)
    }

    /// Releases what a proposal holds, and wakes the commands that have waited for it.
    ///
    /// - Parameter kept: the places at which the proposal may yet release the lock itself.
    mutating func end(
        _ proposal: borrowing Proposal, mayBeMerged: Bool, keeping kept: PlaceSet = PlaceSet(),
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (key, votes) = (proposal.key, proposal.votes)
        var mayBeMerged = mayBeMerged
        if injected(.reusesDoubtfulDots) { mayBeMerged = false }
        store.endStaging(proposal.staged, mayBeMerged: mayBeMerged)
        store.unpin(proposal.handle)
        if proposal.lockRound != 0 {
            let places = votes.locked.subtracting(votes.accepted.union(kept)).union(
                votes.replicas.ownPlace)
            notices.post(
                .release(
                    HeldLocks(round: proposal.lockRound, replicas: votes.replicas, places: places),
                    key), &context)
        } else if lockService.keyLocks.contains(key) {
            notices.post(.grantLocks(key), &context)
        }
        if queues.queue(of: key) != nil { notices.post(.writeEnded(key), &context) }
    }
}

extension Proposal {
    /// False if this replica has merged a higher version, and so can no longer accept it.
    fileprivate func isCurrent(_ store: inout ReplicaStore) -> Bool {
        guard let terms else { return true }
        return store.withObject(handle) { $0.versions[terms.scope] <= terms.ballot }
    }
}
