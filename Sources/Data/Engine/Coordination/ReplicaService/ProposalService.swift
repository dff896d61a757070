internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// A replica's side of one proposal, once the key's object is in memory.
///
/// It accepts if the proposer still has the lock here, or if the key is free and the proposal has
/// seen everything in this copy. That makes coordinators take turns, and the `Acceptor` keeps them
/// safe. At feature level 5 there are no ballots, and a replica merges what it accepts.
struct ProposalService {
    private var proposal: StoreWaiters.PeerProposal
    private let key: ObjectKey
    private let handle: CacheHandle
    private let hasLock: Bool

    private var write: ProposedWrite { @inline(__always) _read { yield proposal.write } }
    private var owner: KeyLocks.Owner { .init(round: write.lock, link: proposal.link) }

    static func serve(
        _ proposal: StoreWaiters.PeerProposal, _ handle: CacheHandle, _ locks: inout LockService,
        _ waiters: inout StoreWaiters, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let key = store.withEntry(handle) { entry in
            entry.noteShared(context.now)
            return entry.key
        }
        // Rule 3: a proposal is the notice of its base.
        if let terms = proposal.write.terms {
            store.mergeIntent(chosenAt: terms.base, handle, &context)
        }
        let hasLock =
            proposal.write.lock != 0
            && locks.keyLocks.isHeld(
                by: .init(round: proposal.write.lock, link: proposal.link), on: key)
        var service = ProposalService(
            proposal: proposal, key: key, handle: handle, hasLock: hasLock)
        if let prepare = proposal.write.prepare {
            service.serve(prepare, &locks, &store, &context)
        } else {
            service.serve(&locks, &waiters, &store, &context)
        }
    }

    private mutating func serve(
        _ locks: inout LockService, _ waiters: inout StoreWaiters, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var outcome = refusal(&locks, &store, &context).map(Outcome.contended)
        while outcome == nil {
            outcome =
                write.terms.map { accept(on: $0, &store, &context) } ?? merge(&store, &context)
            if outcome == .lacksBase { outcome = fetchBase(&waiters, &store, &context) }
        }
        switch outcome {
        case .accepted where hasLock && !write.keepsLock: locks.unlock(key, of: owner, &context)
        // This node's own round may be waiting for the lock that the proposer keeps.
        case .accepted where !hasLock && write.isResent: locks.revokeOwn(on: key, &context)
        case .contended(let refusal):
            if write.lock == 0 { locks.notices.post(.collided(key), &context) }
            answer(.refused(id: proposal.id, refusal), &context)
        case .accepted, .answered, .lacksBase, nil: break
        }
    }

    private enum Outcome: Equatable {
        case accepted
        case contended(PeerMessage.Refusal)
        /// It has had another response, or gets one after a fetch.
        case answered
        /// It is a patch whose base this copy lacks.
        case lacksBase
    }

    /// Why the proposal is refused whatever its record has seen; nil if that decides.
    @inline(__always)
    private func refusal(
        _ locks: inout LockService, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> PeerMessage.Refusal? {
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
        guard isIntact(&store, &context) else { return .conflict }
        if hasLock { return store.blocksProposals(key) ? .locked : nil }
        if injected(.acceptsBesideLocks) { return nil }
        guard !write.needsLock, !store.blocksProposals(key), !locks.intents.contains(key) else {
            return .locked
        }
        // Its copy may lack a committed write, which the proposer need not have seen either.
        var isBehind =
            write.terms?.isDirect != false && locks.intents.wasDropped(on: key, sinceNs: 0)
        if injected(.directAfterDrop) { isBehind = false }
        guard !isBehind else { return .locked }
        guard locks.keyLocks.contains(key) else { return nil }
        let isTaken =
            store.isStaged(handle)
            || locks.keyLocks.contains(on: key) { $0.isGranted && $0.owner.link != nil }
        return isTaken || !write.isResent ? .locked : nil
    }

    /// False if its copy may lack what it has accepted before.
    @inline(__always)
    private func isIntact(_ store: inout ReplicaStore, _ context: inout ShardContext) -> Bool {
        var isUnverified = context.routing.allReplicas(of: key).isUnverified
        if injected(.unverifiedReplicaAccepts) { isUnverified = false }
        return !isUnverified && !store.isCorrupt(handle)
    }

    private func hasSeenCopy(_ head: Object?, _ store: inout ReplicaStore) -> Bool {
        if injected(.acceptsUnseenCopy) { return true }
        return store.withObject(handle) { head?.context.includes($0.context) == true }
    }

    private func answer(_ message: PeerMessage, _ context: inout ShardContext) {
        context.effects.append(.answer(proposal.link, message, after: .none))
    }

    private func refuse(_ refusal: PeerMessage.Refusal, _ context: inout ShardContext) -> Outcome {
        if refusal == .corrupt { context.counters.corruptRecords += 1 }
        context.refuse(proposal.id, refusal, proposal.link)
        return .answered
    }

    // MARK: With a ballot

    /// Rule 2: stores the proposal as the key's intent.
    private func accept(
        on terms: ProposalTerms, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Outcome {
        let version = store.withObject(handle) { $0.versions[terms.scope] }
        store.acceptor.promises.observe(terms.ballot, &context)
        switch store.acceptor.judge(terms, on: key, version: version, hasLock: hasLock) {
        case .known: break
        case .conflict: return .contended(.conflict)
        case .outbid(let ballot):
            answer(.outbid(id: proposal.id, ballot), &context)
            return .answered
        case .accept:
            let patch =
                ObjectPatch.isPatch(write.record) ? try? ObjectPatch(decoding: write.record) : nil
            var holdsBase = patch.map { store.holdsBase(of: $0, handle) } != false
            if injected(.acceptsWithoutBase) { holdsBase = true }
            guard holdsBase else { return .lacksBase }
            guard let contents = decode(patch, &store, &context) else {
                return refuse(.corrupt, &context)
            }
            guard !terms.isDirect || hasLock || hasSeenCopy(contents.head, &store) else {
                return .contended(.conflict)
            }
            let refusal =
                store.acceptor.isFull(context.settings)
                ? .overloaded
                : store.refusal(
                    toMerge: contents.head, into: handle, write.usesReserve ? .needed : .pushed,
                    &context)
            if let refusal { return refuse(PeerMessage.Refusal(refusal), &context) }
            context.counters.replicaWrites += 1
            let accepted = AcceptedProposal(
                ballot: terms.ballot, scope: terms.scope, record: write.record)
            store.acceptor.accept(accepted, contents, of: key, from: proposal.node, &context)
        }
        let ballot = terms.ballot
        if injected(.mergesOnAcceptance) { store.mergeIntent(chosenAt: ballot, handle, &context) }
        context.acknowledge(proposal.id, proposal.link, wantsDurability: write.wantsDurability)
        return .accepted
    }

    /// Nil if the record is corrupt.
    private func decode(
        _ patch: ObjectPatch?, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Acceptor.Contents? {
        // Otherwise a worker may have completed it.
        if let patch, context.precomputed.isEmpty { return .patch(patch) }
        guard
            case .delta(let delta) = ReplicaService.receive(
                write.record, from: proposal.node, for: handle, &store, &context)
        else { return nil }
        return .whole(delta)
    }

    /// The coordinator has stored the base. Nil once this replica has it too.
    @inline(never)
    private mutating func fetchBase(
        _ waiters: inout StoreWaiters, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Outcome? {
        // The replicas that it has locked will do, and the ordinary write fetches the base.
        guard hasLock || write.isResent else { return .contended(.locked) }
        proposal.fetches += 1
        if proposal.fetches <= 2 * ReplicaStore.fetchesMax {
            if let base = store.takeFetched(key, from: proposal.node),
                store.merge(base, into: handle, .needed, &context) == nil
            {
                return nil
            }
            if waiters.awaitCells(
                for: .proposal(proposal), of: handle, from: proposal.node, &store, &context)
            {
                return .answered
            }
        }
        store.noteLag(behind: CellSource(key: key, node: proposal.node), context)
        return refuse(.overloaded, &context)
    }

    // MARK: Transactions

    /// Stores a transaction's intent, if a locking round would have found nothing but its base
    /// here. It has taken the lock on its arrival.
    private func serve(
        _ prepare: DirectPrepare, _ locks: inout LockService, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var isSame = store.withObject(handle) { $0.fingerprint } == prepare.fingerprint
        if injected(.locksDifferingCopy) { isSame = true }
        guard hasLock, isSame, isIntact(&store, &context), let terms = write.terms,
            locks.intents.isClear(key), store.isSettled(key, handle, context)
        else { return answer(.refused(id: proposal.id, .conflict), &context) }
        var isPromised = store.promise(terms.ballot, for: handle, &context)
        if injected(.preparesBelowPromise) { isPromised = true }
        guard isPromised else {
            return answer(
                .outbid(id: proposal.id, store.highestBallot(of: handle, context)), &context)
        }
        if let refusal = locks.intents.refusal(context) {
            return context.refuse(proposal.id, refusal, proposal.link)
        }
        locks.intents.add(write.record, of: prepare.claim.id, on: key, &context)
        context.acknowledge(proposal.id, proposal.link, wantsDurability: write.wantsDurability)
    }

    // MARK: Feature level 5

    private func merge(_ store: inout ReplicaStore, _ context: inout ShardContext) -> Outcome {
        let delta: Delta
        switch ReplicaService.receive(
            write.record, from: proposal.node, for: handle, &store, &context)
        {
        case .delta(let received): delta = received
        case .incomplete: return .lacksBase
        case .corrupt: return refuse(.corrupt, &context)
        }
        // A completed patch also has what this copy adds to it.
        let head =
            ObjectPatch.isPatch(write.record) ? try? Object(headOfSent: write.record) : delta.head
        guard hasLock || hasSeenCopy(head, &store) else { return .contended(.conflict) }
        context.counters.replicaWrites += 1
        let accepted = StoreWaiters.PeerWrite(
            link: proposal.link, id: proposal.id, record: write.record, node: proposal.node,
            wantsDurability: write.wantsDurability, wantsReport: false,
            usesReserve: write.usesReserve)
        return ReplicaService.merge(delta, of: accepted, handle: handle, &store, &context)
            ? .accepted : .answered
    }
}
