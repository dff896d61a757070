internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// A replica's side of proposals.
///
/// It accepts one if the proposer still has the lock here, or if the key is free and the proposal
/// has seen everything in this copy. So of two proposals that one replica accepts, the later has
/// seen the earlier, and any two majorities have such a replica.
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
        let hasLock = write.lock != 0 && lockService.keyLocks.isHeld(by: owner, on: key)
        if let refusal = refusal(of: proposal, hasLock: hasLock, handle, &store, &context) {
            return refuse(proposal, refusal, on: key, &context)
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
        guard hasLock || Self.hasSeenCopy(write, delta, handle, &store) else {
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
        if !write.receipts.isEmpty {
            receipts.add(write, of: key, from: proposal.node, context.now)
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
        if !write.receipts.isEmpty, receipts.isFenced(write, of: key, startNs: firstLinkNs) {
            return .fenced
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
        guard lockService.keyLocks.contains(key) else { return nil }
        // This node's own round may be waiting for the lock that the proposer keeps.
        let isTaken = lockService.keyLocks.contains(on: key) { [reads] lock in
            lock.isGranted
                && (lock.owner.link != nil
                    || reads.rounds.look(lock.owner.round) { $0?.isDetached != false })
        }
        return isTaken || !write.isResent ? .locked : nil
    }

    private static func hasSeenCopy(
        _ write: ProposedWrite, _ delta: Delta, _ handle: CacheHandle, _ store: inout ReplicaStore
    ) -> Bool {
        if injected(.acceptsUnseenCopy) { return true }
        // A completed patch also has what this copy adds to it.
        let seen =
            ObjectPatch.isPatch(write.record)
            ? (try? Object(headOfSent: write.record))?.context : delta.head.context
        return store.withObject(handle) { seen?.includes($0.context) == true }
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
