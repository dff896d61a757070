internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletRecords

/// Passing other coordinators' requests to the parts that serve them.
extension Coordination {
    @inline(__always)
    mutating func serve(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let now = context.now
        if !precomputations.isEmpty,
            holdsBack(.init(message, from: node, link: link, header, now), &store, &context)
        {
            return
        }
        if case .propose(let id, let key, let write) = message {
            guard
                !precomputes(
                    write.record, of: key,
                    .init(message, from: node, link: link, header, now), &store, &context)
            else { return }
            let request = PeerRequest(
                id: id, key: ObjectKey(key), link: link, header: header, timeoutMs: write.timeoutMs)
            serve(
                .proposal(.init(link: link, id: id, node: node, write: write)), request, &store,
                &context)
        } else if case .write(
            let id, let key, let wantsDurability, let record, let timeoutMs, let wantsUncovered,
            let usesReserve) =
            message
        {
            guard
                !precomputes(
                    record, of: key, .init(message, from: node, link: link, header, now),
                    &store, &context)
            else { return }
            let request = PeerRequest(
                id: id, key: ObjectKey(key), link: link, header: header, timeoutMs: timeoutMs)
            // What lies beside the write here may have been purged long ago.
            let reports =
                wantsUncovered
                && !context.confirmation.mayBeBehindPurge(
                    context.routing.partition(of: request.key))
            let write = StoreWaiters.PeerWrite(
                link: link, id: id, record: record, node: node, wantsDurability: wantsDurability,
                wantsReport: reports, usesReserve: usesReserve)
            serve(.write(write), request, &store, &context)
        } else if case .check(let id, let key, let fingerprint, let timeoutMs, let sinceNs) =
            message
        {
            guard timeoutMs > 0 else { return context.dropLate(id, link) }
            let request = PeerRequest(
                id: id, key: ObjectKey(key), link: link, header: header, timeoutMs: timeoutMs)
            if !store.hints.accounts.isEmpty, BackgroundRequestKind(of: id) == nil,
                store.hints.delaysRead(of: request.key, by: node, context)
            {
                return context.refuse(id, .locked, link)
            }
            serve(
                .check(.init(link: link, id: id, fingerprint: fingerprint, sinceNs: sinceNs)),
                request, &store,
                &context)
        } else if case .lock(let id, let key, let mode, let fingerprint, let timeoutMs) =
            message
        {
            let request = PeerRequest(
                id: id, key: ObjectKey(key), link: link, header: header, timeoutMs: timeoutMs)
            let check = KeyLocks.Check(
                node: node, fingerprint: fingerprint, header: header, ballot: mode.ballot)
            if lockService.request(
                request, mode: mode, check, participant.branches, &queues, &context)
            {
                grantLocks(on: request.key, &store, &context)
            }
        } else if case .chosen(let key, let ballot) = message {
            mergeIntent(of: ObjectKey(key), chosenAt: ballot, &store, &context)
        } else if case .unlock(let id, let key) = message {
            unlock(ObjectKey(key), of: KeyLocks.Owner(round: id, link: link), &store, &context)
        } else if case .intent = message {
            lockService.serveIntent(message, link: link, header, &context)
        } else if case .forward(let id, let consistency, let arguments) = message {
            let request = forwarding.receive(
                .init(
                    id: id, consistency: consistency, arguments: arguments, node: node, link: link),
                header, conditions, &replies, &context)
            if let request = consume request { receive(request, &store, &context) }
        } else {
            serveRare(message, from: node, link: link, header, &store, &context)
        }
    }

    @inline(never)
    private mutating func serveRare(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        func request(_ id: UInt64, _ key: PeerKey) -> PeerRequest {
            PeerRequest(id: id, key: ObjectKey(key), link: link, header: header)
        }
        if case .probe(let id, let key) = message {
            serve(.probe(link, id: id), request(id, key), &store, &context)
        } else if case .inquiry(let id, _) = message {
            context.refuse(id, .noReceipt, link)
        } else if case .hint(let id, let target, let name, let wantsDurability, let record) =
            message
        {
            replicaService.keepHint(
                request(id, name), record, for: target, wantsDurability: wantsDurability, &store,
                &context)
        } else if case .cellsWanted(let id, let key, let query) = message {
            serve(
                .cellQuery(link, id: id, query: query), request(id, key), &store, &context)
        } else if case .epochWanted(let id) = message {
            context.effects.append(
                .answer(link, .epochTold(id: id, epoch: context.routing.epoch), after: .none))
        }
    }

    /// Whether a worker decodes the record first, and the message is served again afterwards.
    @inline(__always)
    private mutating func precomputes(
        _ record: [UInt8], of key: PeerKey, _ message: @autoclosure () -> EarlyMessages.Waiting,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        // No changed cell takes less than a 32nd of its counted size.
        record.count > context.settings.loopSizeMax / 32
            && precomputations.precomputes(record, of: ObjectKey(key), message(), &store, &context)
    }

    /// Serves a request about a key, after loading its object if need be.
    private mutating func serve(
        _ work: StoreWaiters.Work, _ request: PeerRequest, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if let handle = replicaService.find(for: work, request, &storeWaiters, &store, &context) {
            serveLoaded(work, handle, &store, &context)
        }
    }

    @inline(__always)
    mutating func serveLoaded(
        _ work: StoreWaiters.Work, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        context.pacer.notePeerRequest()
        switch work {
        case .proposal(let proposal): consider(proposal, handle, &store, &context)
        case .write(let write):
            ReplicaService.serve(
                write, handle, &lockService.intents, &storeWaiters, &store, &context)
        case .check(let check): serve(check, handle, &store, &context)
        case .chosen(let ballot): store.mergeIntent(chosenAt: ballot, handle, &context)
        case .cellQuery(let link, let id, let query):
            ReplicaService.sendCells(query, id, handle: handle, link: link, &store, &context)
        case .probe(let link, let id):
            context.answerOnceStored(.same(id: id), link, batch: context.batches.last)
        case .queue, .supersede, .copy, .logged: fatalError("it is no peer's request")
        }
    }

    // MARK: Locks
    mutating func unlock(
        _ key: ObjectKey, of owner: KeyLocks.Owner, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if lockService.unlock(key, of: owner, &context) {
            grantLocks(on: key, &store, &context)
        }
    }

    /// Grants the locks that are due. None is while an unlocked `SET` of this node is in flight: it
    /// may still have to supersede what it did not know. Nor while a write is prepared or proposed:
    /// the copy that a grant shows would lack it. Nor before the notice of an intent is overdue.
    mutating func grantLocks(
        on key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        defer { lockService.keyLocks.trimLeases(on: key, ofAll: false, context.now) }
        var isOverwriting = store.peek(key).map { lastWrites.overwrite(of: $0) != 0 } ?? false
        if injected(.locksBesideOverwrites) { isOverwriting = false }
        guard !isOverwriting, !proposals.blocks(key), !lockService.intents.isPrepared(key),
            !store.acceptor.awaitsNotice(key)
        else {
            return
        }
        for lock in lockService.keyLocks.grant(on: key, context.now) {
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
            let (fingerprint, ballot) = (check.fingerprint, check.ballot)
            serve(
                .check(.init(link: link, id: id, fingerprint: fingerprint, ballot: ballot)),
                PeerRequest(
                    id: id, key: key, link: link, header: check.header,
                    timeoutMs: StalledPeers.requestTimeoutMs), &store, &context)
        }
    }

    mutating func expireLocks(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for (key, lock) in lockService.keyLocks.expired(nowNs: context.now.monotonicNs) {
            guard lockService.expire(lock, on: key, &context) else { continue }
            if lock.owner.link == nil, !lock.isGranted {
                notices.post(.ownLockRefused(round: lock.owner.round), &context)
            }
            unlock(key, of: lock.owner, &store, &context)
        }
    }

    /// Releases the locks that came through a connection which has closed. Their rounds have
    /// failed with it, so that each would be held until its lease ends.
    mutating func dropLocks(
        through link: LinkID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // Those that wait go first, or each would be granted in turn.
        let locks = lockService.keyLocks.all.filter {
            $0.lock.owner.link == link
        }
        for (key, lock) in locks.filter({ !$0.lock.isGranted }) + locks.filter(\.lock.isGranted)
        where lockService.revoke(lock, on: key, &context) {
            unlock(key, of: lock.owner, &store, &context)
        }
    }

    /// Releases the locks of a node that has become unreachable.
    mutating func dropLocks(
        of node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        stalledPeers.remove(node, &context)
        dropBranches(ofDriver: node, &store, &context)

        for (key, lock) in lockService.keyLocks.all
        where lock.check?.node == node || lock.claim?.id.driver == node {
            guard lockService.revoke(lock, on: key, &context),
                lock.isGranted || lock.check?.node == node
            else { continue }
            unlock(key, of: lock.owner, &store, &context)
        }
    }
}
