internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// A replica's side of a `KeyBatch`. It declines every key that would need a load, a wait or more
/// than a yes.
extension Coordination {
    @inline(never)
    mutating func serve(
        _ batch: KeyBatch, _ requester: PeerRequester, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // Messages about one of the keys may be waiting for a worker.
        guard precomputations.isEmpty, !context.space.isLow else {
            return requester.refuse(.overloaded, &context)
        }
        var (declined, lastBatch) = ([UInt8](), UInt64(0))
        for index in batch.items.indices {
            let item = batch.items[index]
            let key = ObjectKey(item.key)
            context.pacer.notePeerRequest()
            guard context.accepts(requester.header, about: key),
                case let replicas = context.routing.allReplicas(of: key), replicas.isServedHere,
                context.isOfThisShard(replicas.partition), let handle = store.peek(key),
                serve(batch.action, item, handle, requester, &store, &context)
            else {
                declined.append(UInt8(index))
                continue
            }
            lastBatch = max(lastBatch, store.batch(of: handle))
        }
        var isDurable = context.settings.acknowledgesDurable
        switch batch.action {
        case .check, .lock:
            if injected(.checksBeforeSync) { isDurable = false }
        case .prepare(_, let wantsDurability), .commit(_, let wantsDurability):
            (isDurable, lastBatch) = (isDurable || wantsDurability, context.batches.last)
            if isDurable { context.syncSoon() }
        }
        context.effects.append(
            .answer(
                requester.link, .batchServed(id: requester.id, declined: declined),
                after: store.acceptor.promises.covering(
                    context.batches.left(of: Hold(batch: lastBatch, isDurable: isDurable)), context)
            ))
    }

    /// Returns false if it declines the key.
    @inline(__always)
    private mutating func serve(
        _ action: KeyBatch.Action, _ item: KeyBatch.Item, _ handle: CacheHandle,
        _ requester: PeerRequester, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let key = ObjectKey(item.key)
        let owner = KeyLocks.Owner(round: requester.id, link: requester.link)
        if context.clock.isBehind(context.now) { store.settleStamps(handle: handle, &context) }
        switch action {
        case .check(let sinceNs):
            guard
                store.hints.accounts.isEmpty
                    || !store.hints.delaysRead(of: key, by: requester.node, context),
                ReplicaService.refusal(ofCheckBy: owner, handle, &lockService, &store, &context)
                    == nil,
                !store.acceptor.contains(key), !store.isCorrupt(handle),
                !store.mayHaveChanged(handle, sinceNs: sinceNs, &context)
            else { return false }
            return Self.isSame(handle, as: item, &store, &context)
        case .lock(let claim, let sinceNs, let ballot):
            var isSame = Self.isSame(handle, as: item, &store, &context)
            if injected(.locksDifferingCopy) { isSame = true }
            guard isSame, context.routing.canReach(requester.node), !lockService.isFull,
                isFree(key, handle, &store, &context),
                !lockService.intents.wasDropped(on: key, sinceNs: sinceNs),
                ballot.isZero || store.promise(ballot, for: handle, &context)
            else { return false }
            let check = KeyLocks.Check(
                node: requester.node, fingerprint: item.fingerprint, header: requester.header)
            lockService.grantAtOnce(claim, on: key, to: owner, check, context)
            if queues.queue(of: key) != nil { notices.post(.claimArrived(key), &context) }
            return true
        case .prepare(let id, _):
            guard !item.record.isEmpty, !lockService.intents.isFull,
                lockService.mayStoreIntent(of: id, on: key, through: requester.link)
            else { return false }
            lockService.intents.add(item.record, of: id, on: key, &context)
            return true
        case .commit(let id, _): return commit(id, on: key, handle, requester, &store, &context)
        }
    }

    @inline(__always)
    private static func isSame(
        _ handle: CacheHandle, as item: KeyBatch.Item, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard store.withObject(handle, { $0.fingerprint }) == item.fingerprint else { return false }
        context.counters.cacheHits += 1
        context.counters.replicaReads += 1
        return true
    }

    /// Merges the transaction's intent and releases its lock. A replica that lacks either must not
    /// count towards the write's quorum.
    private mutating func commit(
        _ id: TransactionID, on key: ObjectKey, _ handle: CacheHandle, _ requester: PeerRequester,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard let owner = lockService.keyLocks.owner(for: id, through: requester.link, on: key),
            let record = lockService.intents.record(of: id, on: key)
        else {
            if injected(.acknowledgesMissingIntent) { return true }
            return false
        }
        guard case .delta(let delta) = store.receive(record, from: requester.node, for: handle),
            store.merge(delta, into: handle, .pushed, &context) == nil
        else { return false }
        context.counters.replicaWrites += 1
        context.noteArrival(of: key, from: requester.node)
        lockService.intents.remove(of: id, on: key, &context)
        unlock(key, of: owner, &store, &context)
        return true
    }
}
