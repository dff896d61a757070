internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// A replica's side of proposals.
///
/// It accepts one if the proposer still has the lock here, or if the key is free and the proposal
/// has seen everything in this copy. That makes coordinators take turns, and the `Acceptor` keeps
/// them safe. At feature level 5 there are no ballots, and a replica merges what it accepts.
extension Coordination {
    /// Whether the message is a second copy of a proposal. It gets no response.
    @inline(__always)
    mutating func isDuplicate(_ message: PeerMessage, link: LinkID, _ now: Now) -> Bool {
        guard case .propose(_, _, let write) = message else { return false }
        return !proposals.received.insert(write.sequence, link, nowNs: now.monotonicNs)
    }

    mutating func consider(
        _ proposal: StoreWaiters.PeerProposal, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (write, key) = (proposal.write, store.withEntry(handle) { $0.key })
        let owner = KeyLocks.Owner(round: write.lock, link: proposal.link)
        store.withEntry(handle) { $0.noteShared(context.now) }
        if let terms = write.terms { store.mergeIntent(chosenAt: terms.base, handle, &context) }
        let hasLock = write.lock != 0 && lockService.keyLocks.isHeld(by: owner, on: key)
        if let refusal = refusal(of: proposal, hasLock: hasLock, handle, &store, &context) {
            return refuse(proposal, refusal, on: key, &context)
        }
        if let terms = write.terms {
            guard accept(proposal, on: terms, hasLock: hasLock, handle, &store, &context) else {
                return
            }
            if hasLock { unlock(key, of: owner, &store, &context) }
            return
        }
        let delta: Delta
        switch ReplicaService.receive(
            write.record, from: proposal.node, for: handle, &store, &context)
        {
        case .delta(let received): delta = received
        case .incomplete: return complete(proposal, hasLock: hasLock, handle, &store, &context)
        case .corrupt:
            context.counters.corruptRecords += 1
            return context.refuse(proposal.id, .corrupt, proposal.link)
        }
        guard hasLock || Self.hasSeenCopy(Self.head(of: write, delta), handle, &store) else {
            return refuse(proposal, .conflict, on: key, &context)
        }
        context.counters.replicaWrites += 1
        let accepted = StoreWaiters.PeerWrite(
            link: proposal.link, id: proposal.id, record: write.record, node: proposal.node,
            wantsDurability: write.wantsDurability, wantsReport: false,
            usesReserve: write.usesReserve)
        guard ReplicaService.merge(delta, of: accepted, handle: handle, &store, &context) else {
            return
        }
        if hasLock {
            if !write.keepsLock { unlock(key, of: owner, &store, &context) }
        } else if write.isResent {
            restartOwnRound(on: key)
        }
    }

    /// Why the proposal is refused whatever its record has seen; nil if that decides.
    @inline(__always)
    private mutating func refusal(
        of proposal: StoreWaiters.PeerProposal, hasLock: Bool, _ handle: CacheHandle,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> PeerMessage.Refusal? {
        let (write, key) = (proposal.write, store.withEntry(handle) { $0.key })
        if write.isResent, let head = try? Object(headOfSent: write.record),
            store.withObject(handle, { $0.context.includes(head.context) })
        {
            return .merged
        }
        // Its coordinator has yet to learn of the finalization.
        if write.terms == nil,
            store.acceptor.contains(key) || context.routing.usesBallots && !write.isResent
        {
            return .epoch
        }
        var isUnverified = context.routing.allReplicas(of: key).isUnverified
        if injected(.unverifiedReplicaAccepts) { isUnverified = false }
        // Its copy may lack what it has accepted before.
        if isUnverified || store.isCorrupt(handle) { return .conflict }
        if hasLock { return proposals.blocks(key) ? .locked : nil }
        if injected(.acceptsBesideLocks) { return nil }
        guard !write.needsLock, !proposals.blocks(key), !lockService.intents.contains(key) else {
            return .locked
        }
        // Its copy may lack a committed write, which the proposer need not have seen either.
        if write.terms?.isDirect != false, lockService.intents.wasDropped(on: key, sinceNs: 0) {
            return .locked
        }
        guard lockService.keyLocks.contains(key) else { return nil }
        // This node's own round may be waiting for the lock that the proposer keeps.
        let isTaken = lockService.keyLocks.contains(on: key) { [reads] lock in
            lock.isGranted
                && (lock.owner.link != nil
                    || reads.rounds.look(lock.owner.round) { $0?.isDetached != false })
        }
        return isTaken || !write.isResent ? .locked : nil
    }

    /// Nil if it is corrupt. A completed patch also has what this copy adds to it.
    private static func head(of write: ProposedWrite, _ delta: Delta) -> Object? {
        ObjectPatch.isPatch(write.record) ? try? Object(headOfSent: write.record) : delta.head
    }

    private static func hasSeenCopy(
        _ head: Object?, _ handle: CacheHandle, _ store: inout ReplicaStore
    ) -> Bool {
        if injected(.acceptsUnseenCopy) { return true }
        return store.withObject(handle) { head?.context.includes($0.context) == true }
    }

    /// Stores a proposal as the key's intent. Returns false if it has refused it, or waits for its
    /// base.
    private mutating func accept(
        _ proposal: StoreWaiters.PeerProposal, on terms: ProposalTerms, hasLock: Bool,
        _ handle: CacheHandle,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (write, id, link) = (proposal.write, proposal.id, proposal.link)
        let (key, version) = store.withEntry(handle) { ($0.key, $0.object.versions[terms.scope]) }
        store.acceptor.promises.observe(terms.ballot, &context)
        switch store.acceptor.judge(terms, on: key, version: version, hasLock: hasLock) {
        case .known: break
        case .outbid(let ballot):
            context.effects.append(.answer(link, .outbid(id: id, ballot), after: .none))
            return false
        case .conflict:
            refuse(proposal, .conflict, on: key, &context)
            return false
        case .accept:
            guard let contents = contents(of: proposal, hasLock: hasLock, handle, &store, &context)
            else { return false }
            guard !terms.isDirect || hasLock || Self.hasSeenCopy(contents.head, handle, &store)
            else {
                refuse(proposal, .conflict, on: key, &context)
                return false
            }
            let refusal =
                store.acceptor.isFull(context.settings)
                ? .overloaded
                : store.refusal(
                    toMerge: contents.head, into: handle, write.usesReserve ? .needed : .pushed,
                    &context)
            if let refusal {
                context.refuse(id, PeerMessage.Refusal(refusal), link)
                return false
            }
            context.counters.replicaWrites += 1
            let accepted = AcceptedProposal(
                ballot: terms.ballot, scope: terms.scope, record: write.record)
            store.acceptor.accept(accepted, contents, of: key, from: proposal.node, &context)
        }
        let ballot = terms.ballot
        if injected(.mergesOnAcceptance) { store.mergeIntent(chosenAt: ballot, handle, &context) }
        let isDurable = context.settings.acknowledgesDurable || write.wantsDurability
        if isDurable { context.syncSoon() }
        var hold = Hold(batch: context.batches.last, isDurable: isDurable)
        if injected(.answersBeforeSync) { hold.isDurable = false }
        context.effects.append(
            .answer(
                link, .wrote(id: id, isDurable: isDurable), after: context.batches.left(of: hold)))
        return true
    }

    /// Decodes the proposal. Nil if it is corrupt, or this copy lacks its base.
    private mutating func contents(
        of proposal: StoreWaiters.PeerProposal, hasLock: Bool, _ handle: CacheHandle,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Acceptor.Contents? {
        let record = proposal.write.record
        if ObjectPatch.isPatch(record), let patch = try? ObjectPatch(decoding: record) {
            guard store.holdsBase(of: patch, handle) else {
                complete(proposal, hasLock: hasLock, handle, &store, &context)
                return nil
            }
            // Otherwise a worker may have completed it.
            if context.precomputed.isEmpty { return .patch(patch) }
        }
        if case .delta(let delta) = ReplicaService.receive(
            record, from: proposal.node, for: handle, &store, &context)
        {
            return .whole(delta)
        }
        context.counters.corruptRecords += 1
        context.refuse(proposal.id, .corrupt, proposal.link)
        return nil
    }

    private mutating func refuse(
        _ proposal: StoreWaiters.PeerProposal, _ refusal: PeerMessage.Refusal, on key: ObjectKey,
        _ context: inout ShardContext
    ) {
        if proposal.write.lock == 0 { collisions.contended.note(key, context.now) }
        context.effects.append(
            .answer(proposal.link, .refused(id: proposal.id, refusal), after: .none))
    }

    /// The proposal is a patch whose base this copy lacks. The coordinator has stored that base.
    @inline(never)
    private mutating func complete(
        _ proposal: StoreWaiters.PeerProposal, hasLock: Bool, _ handle: CacheHandle,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let key = store.withEntry(handle) { $0.key }
        // The replicas that it has locked will do, and the ordinary write fetches the base.
        guard hasLock || proposal.write.isResent else {
            return refuse(proposal, .locked, on: key, &context)
        }
        var proposal = proposal
        proposal.fetches += 1
        if proposal.fetches <= 2 * ReplicaStore.fetchesMax {
            if let base = store.takeFetched(key, from: proposal.node),
                store.merge(base, into: handle, .needed, &context) == nil
            {
                return consider(proposal, handle, &store, &context)
            }
            if storeWaiters.awaitCells(
                for: .proposal(proposal), of: handle, from: proposal.node, &store, &context)
            {
                return
            }
        }
        store.noteLag(behind: CellSource(key: key, node: proposal.node), context)
        context.refuse(proposal.id, .overloaded, proposal.link)
    }

    /// A proposal has been accepted although this node's round has the lock.
    private mutating func restartOwnRound(on key: ObjectKey) {
        guard let queue = queues.queue(of: key), case .reading(let id) = queues[queue].state else {
            return
        }
        _ = reads.rounds.update(id) { if $0.locks.isLocking { $0.isStale = true } }
    }
}
