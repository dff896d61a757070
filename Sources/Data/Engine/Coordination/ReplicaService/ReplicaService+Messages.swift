internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// Other coordinators' requests about a key, from their arrival until they are served.
extension ReplicaService {
    @inline(__always)
    mutating func serve(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ locks: inout LockService, _ waiters: inout StoreWaiters, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> (work: StoreWaiters.Work, handle: CacheHandle)? {
        guard
            let (work, request) = accept(
                message, from: node, link: link, header, &locks, &waiters, &store, &context)
        else { return nil }
        return find(for: work, request, &waiters, &store, &context).map { (work, $0) }
    }

    /// Returns what needs the key's object, and serves anything else.
    @inline(__always)
    private mutating func accept(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ locks: inout LockService, _ waiters: inout StoreWaiters, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> (StoreWaiters.Work, PeerRequest)? {
        func request(
            _ id: UInt64, _ key: PeerKey, _ timeoutMs: UInt32 = PeerMessage.unlimitedPatienceMs
        ) -> PeerRequest {
            PeerRequest(
                id: id, key: ObjectKey(key), link: link, header: header, timeoutMs: timeoutMs)
        }
        switch message {
        case .propose(let id, let key, let write):
            let request = request(id, key, write.timeoutMs)
            if let prepare = write.prepare,
                !locks.grantIfFree(request, to: write.lock, of: node, prepare.claim, &context)
            {
                return nil
            }
            return (.proposal(.init(link: link, id: id, node: node, write: write)), request)
        case .write(
            let id, let key, let wantsDurability, let record, let timeoutMs, let wantsUncovered,
            let usesReserve, let isChosen, let isSpare):
            let request = request(id, key, timeoutMs)
            if isSpare, store.awaitsRefill(request.key, context) {
                context.refuse(id, .refilling, link)
                return nil
            }
            // What lies beside the write here may have been purged long ago.
            let reports =
                wantsUncovered
                && !context.confirmation.mayBeBehindPurge(
                    context.routing.partition(of: request.key))
            let write = StoreWaiters.PeerWrite(
                link: link, id: id, record: record, node: node, wantsDurability: wantsDurability,
                wantsReport: reports, usesReserve: usesReserve, isChosen: isChosen)
            return (.write(write), request)
        case .check(let id, _, _, 0, _): context.dropLate(id, link)
        case .check(let id, let key, let fingerprint, let timeoutMs, let sinceNs):
            let request = request(id, key, timeoutMs)
            guard !store.hints.accounts.isEmpty, BackgroundRequestKind(of: id) == nil,
                store.hints.delaysRead(of: request.key, by: node, context)
            else {
                return (
                    .check(.init(link: link, id: id, fingerprint: fingerprint, sinceNs: sinceNs)),
                    request
                )
            }
            context.refuse(id, .locked, link)
        case .lock(let id, let key, let mode, let fingerprint, let timeoutMs):
            let check = KeyLocks.Check(
                node: node, fingerprint: fingerprint, header: header, ballot: mode.ballot)
            locks.request(request(id, key, timeoutMs), mode: mode, check, &context)
        case .chosen(let key, let ballot):
            waiters.mergeIntent(of: ObjectKey(key), chosenAt: ballot, &store, &context)
        case .unlock(let id, let key):
            locks.unlock(ObjectKey(key), of: .init(round: id, link: link), &context)
        case .intent(let id, let key, let transaction, let record, let wantsDurability):
            locks.store(
                record, of: transaction, request(id, key), wantsDurability: wantsDurability,
                &context)
        case .probe(let id, let key): return (.probe(link, id: id), request(id, key))
        case .cellsWanted(let id, let key, let query):
            return (.cellQuery(link, id: id, query: query), request(id, key))
        case .hint(let id, let target, let key, let wantsDurability, let record):
            keepHint(
                request(id, key), record, from: node, for: target, wantsDurability: wantsDurability,
                &store,
                &context)

        case .inquiry, .batch: message.declineForPreviousRelease(link, &context)
        case .forward, .handoff, .hintsWanted, .tree, .wait, .bound, .log, .execute, .control,
            .epochWanted,
            .wrote, .wroteBeside,
            .handedOver, .hintsKept, .treeTold, .epochTold, .shown, .outbid, .batchServed, .same,
            .differs,
            .forwarded, .executed, .refused:
            fatalError("the message is no request to a replica")
        }
        return nil
    }

    /// Serves a request whose object is in memory.
    @inline(__always)
    mutating func serve(
        _ work: StoreWaiters.Work, _ handle: CacheHandle, _ locks: inout LockService,
        _ waiters: inout StoreWaiters,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        context.pacer.notePeerRequest()
        switch work {
        case .proposal(let proposal):
            ProposalService.serve(proposal, handle, &locks, &waiters, &store, &context)
        case .write(let write): Self.serve(write, handle, &locks, &waiters, &store, &context)
        case .check(let check): serve(check, handle, &locks, &store, &context)
        case .chosen(let ballot): store.mergeIntent(chosenAt: ballot, handle, &context)
        case .cellQuery(let link, let id, let query):
            Self.sendCells(query, id, handle: handle, link: link, &store, &context)
        case .probe(let link, let id):
            context.answerOnceStored(.same(id: id), link, batch: context.batches.last)
        case .queue, .supersede, .copy, .logged: fatalError("it is no peer's request")
        }
    }

    // MARK: Checks and grants

    /// - Parameter ignoresIntent: whether the intent that it has waited for is closed.
    private mutating func serve(
        _ check: StoreWaiters.PeerCheck, ignoresIntent: Bool = false, _ handle: CacheHandle,
        _ locks: inout LockService,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (id, link) = (check.id, check.link)
        var key: ObjectKey { store.withEntry(handle) { $0.key } }
        if let refusal = Self.refusal(
            ofCheckBy: .init(round: id, link: link), handle, &locks, &store, &context)
        {
            return context.refuse(id, refusal, link)
        }
        // Its lease has ended during a load, and this replica counts as accepting its own proposal.
        if !check.ballot.isZero, case let key = key, store.blocksProposals(key) {
            return context.refuse(id, .locked, link)
        }
        var intent: AcceptedProposal?
        var looksForIntent =
            BackgroundRequestKind(of: id) == nil && !ignoresIntent && !store.acceptor.isEmpty
        if injected(.readsPassIntents), check.ballot.isZero { looksForIntent = false }
        if looksForIntent, case let key = key, let open = store.acceptor[key] {
            // Rule 7.
            if !open.isOverdue, check.ballot.isZero {
                guard parkedChecks.count < context.settings.parkedMax else {
                    return context.refuse(id, .overloaded, link)
                }
                return parkedChecks.add(
                    .init(check: check, ballot: open.proposal.ballot, scope: open.proposal.scope),
                    on: key)
            }
            intent = store.openIntent(of: handle, &context)
        }
        Self.compare(check, showing: intent, handle: handle, &store, &context)
    }

    /// The key's intent has closed, or is overdue.
    mutating func resumeChecks(
        of key: ObjectKey, _ locks: inout LockService, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        for parked in parkedChecks.take(key) {
            guard context.routing.replicas(of: key).isServedHere, let handle = store.peek(key)
            else {
                context.refuse(parked.check.id, .locked, parked.check.link)
                continue
            }
            let isClosed = store.withObject(handle) {
                $0.versions.closes(parked.ballot, in: parked.scope, of: key, context)
            }
            serve(parked.check, ignoresIntent: isClosed, handle, &locks, &store, &context)
        }
    }

    /// Grants the locks that are due. None is while an unlocked `SET` of this node is in flight: it
    /// may still have to supersede what it did not know. Nor while a write is prepared or proposed:
    /// the copy that a grant shows would lack it. Nor while an intent delays them.
    mutating func grantLocks(
        on key: ObjectKey, _ locks: inout LockService, _ waiters: inout StoreWaiters,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard locks.keyLocks.contains(key) else { return }
        defer { locks.keyLocks.trimLeases(on: key, ofAll: false, context.now) }
        var isOverwriting = store.peek(key).map { store.isWatched($0) } ?? false
        if injected(.locksBesideOverwrites) { isOverwriting = false }
        guard !isOverwriting, !store.blocksProposals(key), !locks.intents.isPrepared(key),
            !store.acceptor.delaysGrants(on: key, context)
        else { return }
        for lock in locks.keyLocks.grant(on: key, context.now) {
            let id = lock.owner.round
            guard let link = lock.owner.link, let check = lock.check else {
                notices.post(.ownLockGranted(round: id), &context)
                continue
            }
            // It would refuse the proposal. A joining replica's check does not show that.
            if context.routing.allReplicas(of: key).isUnverified {
                context.refuse(id, .unreadable, link)
                continue
            }
            // A load is never given up early: the response tells the peer that the disk works.
            let work = StoreWaiters.Work.check(
                .init(link: link, id: id, fingerprint: check.fingerprint, ballot: check.ballot))
            let request = PeerRequest(
                id: id, key: key, link: link, header: check.header,
                timeoutMs: StalledPeers.requestTimeoutMs)
            if let handle = find(for: work, request, &waiters, &store, &context) {
                serve(work, handle, &locks, &waiters, &store, &context)
            }
        }
    }
}
