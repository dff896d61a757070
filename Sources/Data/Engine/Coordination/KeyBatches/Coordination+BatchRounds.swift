internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Sending a `BatchRound`, and ending its members: together, or each in a round of its own.
extension Coordination {
    /// Restarts the commands that have left a round, and sends the rounds of this pass.
    mutating func sendBatches(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for var command in exchange(&batchRounds.returned, with: []) {
            // It may join a lane behind commands that have arrived since.
            lastSequence += 1
            command.sequence = lastSequence
            start(command, &store, &context)
        }
        for index in batchRounds.unsent.indices {
            send(batch: batchRounds.unsent[index], &store, &context)
        }
        batchRounds.unsent.removeAll(keepingCapacity: true)
    }

    private mutating func send(
        batch id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        _ = batchRounds.rounds.update(id) { round in
            round.isSent = true
            guard case .lock = round.terms.action, context.routing.usesBallots else { return }
            round.ballot = store.acceptor.promises.draw(above: .zero, &context)
        }
        guard let round = batchRounds.rounds[id] else { return }
        let nowNs = context.now.monotonicNs
        if round.wantsDurability || context.settings.acknowledgesDurable, round.size > 0 {
            context.syncSoon()
        }
        // It must not overtake its keys' last writes, and a commit must be stored here first.
        var hold = context.batches.left(of: Hold(batch: round.batch, isDurable: false))
        for node in round.peers {
            var action = round.terms.action
            switch action {
            case .check(let sinceNs):
                action = .check(
                    sinceNs: forwarding.clocks.leastNs(node, atNs: sinceNs, nowNs: nowNs))
                reads.latencies.noteChosen(node, inPass: context.pass, nowNs: nowNs)
                let slowNs = reads.latencies.noteRequest(to: node, nowNs: nowNs)
                let dueNs = context.atLeastATick(nowNs + 2 * slowNs)
                _ = batchRounds.rounds.update(id) { $0.dueNs = min($0.dueNs, dueNs) }
            case .lock(let claim, _, _):
                let sinceNs = forwarding.clocks.leastNs(
                    node, atNs: max(1, round.startedNs), nowNs: nowNs)
                action = .lock(claim, sinceNs: sinceNs, round.ballot)
            case .prepare: hold = .none
            case .commit: break
            }
            context.effects.append(
                .send(
                    node, .batch(id: id, KeyBatch(action, round.items)), by: round.view, after: hold
                )
            )
        }
    }

    // MARK: Responses

    /// A peer has served the batch, except for the items at these indexes.
    @inline(never)
    mutating func noteBatch(
        _ id: UInt64, declined: [UInt8], by node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        let progress = batchRounds.rounds.update(id) { round -> Progress? in
            guard round.isSent, let index = round.peers.firstIndex(of: node),
                round.awaited.remove(index)
            else { return nil }
            let leaving = declined.compactMap { index in
                Int(index) < round.members.count ? round.members[Int(index)].take() : nil
            }
            let hasQuorum = round.peers.count - round.awaited.count >= round.terms.needed
            return Progress(
                leaving: leaving, askedNs: round.isCheck ? round.startedNs : nil,
                wasAnswered: round.isAnswered, hasQuorum: hasQuorum,
                isOver: round.isCommit ? round.awaited.isEmpty : hasQuorum)
        }
        // A late response.
        guard let progress = progress ?? nil else { return }
        if let askedNs = progress.askedNs {
            reads.latencies.noteResponse(node, askedNs: askedNs, nowNs: nowNs)
        }
        for member in progress.leaving {
            leave(member, of: id, isAnswered: progress.wasAnswered, &store, &context)
        }
        guard progress.hasQuorum else { return }
        if !progress.wasAnswered {
            let count = batchRounds.rounds.update(id) { $0.acknowledge(&replies, &context) }
            batchRounds.commandCount -= count ?? 0
        }
        if progress.isOver { run(batchRounds.remove(id), id, &store, &context) }
    }

    private struct Progress {
        let leaving: [BatchRound.Member]
        /// Nil unless the response shows the peer's latency for reads.
        let askedNs: UInt64?
        let wasAnswered: Bool
        let hasQuorum: Bool
        let isOver: Bool
    }

    /// Runs the reads or `begin` steps of a round that has ended.
    private mutating func run(
        _ round: consuming BatchRound, _ id: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        for index in round.members.indices {
            guard let member = round.members[index].take(), let handle = member.work.handle else {
                continue
            }
            let fingerprint = round.items[index].fingerprint
            guard store.withObject(handle, { $0.fingerprint == fingerprint }),
                run(member, of: id, at: round.ballot, on: handle, &store, &context)
            else {
                leave(member, of: id, isAnswered: false, &store, &context)
                continue
            }
            store.unpin(handle)
            batchRounds.commandCount -= 1
        }
    }

    /// Runs a read or a `begin` on the copy that the peers have too. Returns false if it may not.
    @inline(__always)
    private mutating func run(
        _ member: BatchRound.Member, of id: UInt64, at ballot: Ballot, on handle: CacheHandle,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let key = member.command.request.key
        guard isSettled(key, handle, &store, &context) else { return false }
        guard case .lock = member.work else {
            evaluate(member.command, on: handle, member.replicas, &store, &context)
            return true
        }
        guard hasOwnLock(ofRound: id, on: key),
            ballot.isZero || store.promise(ballot, for: handle, &context)
        else { return false }
        var locks = Self.locks(of: member, id)
        locks.isProposing =
            ballot.isZero || locksMajority(member.command.request, member.replicas, context)
        if locks.isProposing { locks.ballot = ballot }
        let grant = FullGrant(heldLocks: locks)
        if !participant.beginBranch(for: member.command, handle, grant, &replies, &store, &context)
        {
            release(grant.heldLocks, on: key, &store, &context)
        }
        return true
    }

    private static func locks(of member: BatchRound.Member, _ id: UInt64) -> HeldLocks {
        HeldLocks(
            round: id, replicas: member.replicas,
            places: PlaceSet(first: member.replicas.primaries),
            isOfMajority: true)
    }

    // MARK: Leaving

    /// Continues a member on its own. No command runs before `sendBatches`.
    @inline(never)
    private mutating func leave(
        _ member: BatchRound.Member, of id: UInt64, isAnswered: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var command = member.command
        let key = command.request.key
        context.counters.unbatchedKeys += 1
        if !isAnswered { batchRounds.commandCount -= 1 }
        switch member.work {
        case .check(let handle), .lock(let handle):
            if case .lock = member.work {
                release(Self.locks(of: member, id), on: key, &store, &context)
            }
            store.unpin(handle)
            command.lock.isAlone = true
            batchRounds.returned.append(command)
        case .prepare(let reply):
            guard let transaction = command.request.operation.transactionStep?.id,
                let index = participant.branches.index(of: key, transaction)
            else { return respond(to: command.request.origin, TransactionStep.lost, &context) }
            participant.sendIntent(
                of: participant.branches[at: index], then: reply, to: command.request, &replies,
                &context)
        case .commit(let write, let locks):
            replicate(again: write, for: command, member.replicas, isAnswered, &store, &context)
            let peers = locks.places.subtracting(member.replicas.ownPlace)
            release(
                HeldLocks(round: locks.round, replicas: locks.replicas, places: peers), on: key,
                &store, &context)
        }
    }

    /// Sends a committed record as an ordinary write, which ends with hints if need be.
    private mutating func replicate(
        again write: StoredWrite, for command: PendingCommand, _ replicas: ReplicaSet,
        _ isAnswered: Bool, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let recipients = WriteRound.Recipients(
            origin: command.request.origin, reply: write.reply, arrivedNs: command.arrivedNs)
        var round = WriteRound(
            write.record, for: command, recipients, replicas, untilNs: command.deadlineNs, context)
        if isAnswered {
            round.quorum.markDecided()
        } else {
            round.replay = WriteRound.Replay(command, beside: writes.bytes)
        }
        round.describe(write.needs, size: write.size, command.request, &context)
        // This node's own copy counts once the next batch is written.
        context.batches.noteStore()
        replicate(round, of: nil, context.routing.unreachedPlaces(of: replicas), &store, &context)
    }

    /// Lets all members leave.
    ///
    /// - Parameter node: a peer that has failed. Nothing happens if the round does not await it.
    @inline(never)
    mutating func dissolve(
        batch id: UInt64, failedAt node: NodeNumber? = nil, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let awaited = batchRounds.rounds[id]?.awaitedNodes,
            node.map(awaited.contains) != false
        else { return }
        let round = batchRounds.remove(id)
        for node in awaited where round.isCheck && round.isSent {
            reads.latencies.noteNoResponse(
                node, askedNs: round.startedNs, nowNs: context.now.monotonicNs)
        }
        for case let member? in round.members {
            leave(member, of: id, isAnswered: round.isAnswered, &store, &context)
        }
    }

    /// No round outlives its topology, so nothing else needs to know about them.
    mutating func dissolveBatches(
        failedAt node: NodeNumber? = nil, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for id in batchRounds.rounds.ids { dissolve(batch: id, failedAt: node, &store, &context) }
    }

    /// Probes the peers that are slow to respond, and stops waiting for those that have stalled.
    mutating func reviewBatches(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        for id in batchRounds.rounds.ids {
            let dueNs = batchRounds.rounds.update(id) {
                min($0.dueNs, $0.startedNs + StalledPeers.silenceNs)
            }
            guard dueNs ?? .max <= nowNs, let round = batchRounds.rounds[id] else { continue }
            let silent = round.awaitedNodes
            for node in silent where nowNs >= round.startedNs + StalledPeers.silenceNs {
                stalledPeers.probe(node, about: ObjectKey(round.items[0].key), &context)
            }
            if nowNs >= round.dueNs || silent.contains(where: stalledPeers.contains) {
                dissolve(batch: id, &store, &context)
            }
        }
    }
}
