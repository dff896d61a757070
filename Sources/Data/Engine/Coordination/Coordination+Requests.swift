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
        if !precomputations.isEmpty,
            holdsBack(.init(message, from: node, link: link, header, context.now), &store, &context)
        {
            return
        }
        if case .write(
            let id, let key, let wantsDurability, let record, let timeoutMs, let wantsUncovered,
            let usesReserve) =
            message
        {
            // No changed cell takes less than a 32nd of its counted size.
            if record.count > context.settings.loopSizeMax / 32,
                precomputations.precomputes(
                    record, of: ObjectKey(key),
                    .init(message, from: node, link: link, header, context.now), &store, &context)
            {
                return
            }
            // What lies beside the write here may have been purged long ago.
            let reports =
                wantsUncovered
                && !context.confirmation.mayBeBehindPurge(
                    context.routing.partition(of: ObjectKey(key)))
            let event = StoreWaiters.Work.write(
                StoreWaiters.PeerWrite(
                    link: link, id: id, record: record, node: node,
                    wantsDurability: wantsDurability,
                    wantsReport: reports, usesReserve: usesReserve))
            serve(event, id: id, ObjectKey(key), header, timeoutMs, link: link, &store, &context)
        } else if case .check(let id, let key, let fingerprint, let timeoutMs, let sinceNs) =
            message
        {
            guard timeoutMs > 0 else { return context.dropLate(id, link) }
            if !store.hints.accounts.isEmpty, BackgroundRequestKind(of: id) == nil,
                store.hints.delaysRead(of: ObjectKey(key), by: node, context)
            {
                return context.refuse(id, .locked, link)
            }
            serve(
                .check(link, id: id, fingerprint: fingerprint, sinceNs: sinceNs), id: id,
                ObjectKey(key), header,
                timeoutMs, link: link, &store, &context)
        } else if case .lock(let id, let key, let mode, let fingerprint, let timeoutMs) =
            message
        {
            let check = KeyLocks.Check(node: node, fingerprint: fingerprint, header: header)
            serveLock(
                id, on: ObjectKey(key), mode: mode, check, timeoutMs: timeoutMs, link: link, &store,
                &context)
        } else if case .unlock(let id, let key) = message {
            unlock(ObjectKey(key), of: KeyLocks.Owner(round: id, link: link), &store, &context)
        } else if case .intent = message {
            lockService.serveIntent(message, link: link, header, &context)
        } else if case .forward(let id, let consistency, let arguments) = message {
            receiveForwarded(id, consistency, arguments, link: link, header, &store, &context)
        } else if case .hint(let id, let target, let name, let wantsDurability, let record) =
            message
        {
            replicaService.keepHint(
                id, record, of: ObjectKey(name), for: target, wantsDurability: wantsDurability,
                link: link, header, &store, &context)
        } else if case .cellsWanted(let id, let key, let query) = message {
            serve(
                .cellQuery(link, id: id, query: query), id: id, ObjectKey(key), header,
                PeerMessage.unlimitedPatienceMs, link: link, &store, &context)
        } else if case .epochWanted(let id) = message {
            context.effects.append(
                .answer(link, .epochTold(id: id, epoch: context.routing.epoch), after: .none))
        }
    }

    /// The one place where `ReplicaService.serve` is inlined.
    private mutating func serve(
        _ event: StoreWaiters.Work, id: UInt64, _ key: ObjectKey, _ header: PeerFrameHeader,
        _ timeoutMs: UInt32, link: LinkID, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        replicaService.serve(
            event, id: id, key, header, timeoutMs, link: link, &lockService, &logs, &storeWaiters,
            &store, &context)
    }

    private mutating func receiveForwarded(
        _ id: UInt64, _ consistency: PeerConsistency, _ arguments: [[UInt8]], link: LinkID,
        _ header: PeerFrameHeader, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let request = forwarding.receive(
            id, consistency, arguments, link: link, header, conditions, &replies, &context)
        if let request = consume request { receive(request, &store, &context) }
    }

    // MARK: Locks

    private mutating func serveLock(
        _ id: UInt64, on key: ObjectKey, mode: LockMode, _ check: KeyLocks.Check, timeoutMs: UInt32,
        link: LinkID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let isQueued = lockService.request(
            id, on: key, mode: mode, check, timeoutMs: timeoutMs, link: link, participant.branches,
            &queues, &context)
        if isQueued { grantLocks(on: key, &store, &context) }
    }

    mutating func unlock(
        _ key: ObjectKey, of owner: KeyLocks.Owner, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if lockService.unlock(key, of: owner, &reads, &queues, &context) {
            grantLocks(on: key, &store, &context)
        }
    }

    /// Grants the locks that are due. None is while an unlocked `SET` of this node is in flight: it
    /// may still have to supersede what it did not know. Nor while a write is prepared: the arbiter
    /// may lack it.
    mutating func grantLocks(
        on key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        defer { lockService.keyLocks.trimLeases(on: key, ofAll: false, context.now) }
        var isOverwriting = store.peek(key).map { lastWrites.overwrite(of: $0) != 0 } ?? false
        if injected(.locksBesideOverwrites) { isOverwriting = false }
        guard !isOverwriting, !lockService.intents.isPrepared(key) else { return }
        for lock in lockService.keyLocks.grant(on: key) {
            let id = lock.owner.round
            guard let link = lock.owner.link, let check = lock.check else {
                notices.post(.ownLockGranted(round: id), &context)
                continue
            }
            // A load is never given up early: the response tells the peer that the disk works.
            serve(
                .check(link, id: id, fingerprint: check.fingerprint), id: id, key, check.header,
                StalledPeers.requestTimeoutMs, link: link, &store, &context)
        }
    }

    mutating func expireLocks(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for (key, lock) in lockService.keyLocks.expired(nowNs: context.now.monotonicNs) {
            guard lockService.expire(lock, on: key, &context) else { continue }
            unlock(key, of: lock.owner, &store, &context)
        }
    }

    /// Releases the locks of a node that has become unreachable.
    mutating func dropLocks(
        of node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        stalledPeers.remove(node, &context)
        dropBranches(ofDriver: node, &store, &context)
        lockService.keyLocks.forget(arbiter: node)
        for (key, lock) in lockService.keyLocks.all
        where lock.check?.node == node || lock.claim?.id.driver == node {
            if lock.claim != nil, lock.isGranted {
                lockService.recover(lock, on: key, &context)
            } else if lock.check?.node == node {
                unlock(key, of: lock.owner, &store, &context)
            }
        }
    }
}
