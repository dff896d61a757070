internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Adding keys to a `BatchRound`. Each method returns false if the key needs a round of its own.
///
/// A batch takes the same locks and stores the same intents as single keys do, so a key may take
/// either way in each phase. `Coordination+BatchRounds.swift` sends and ends the rounds.
extension Coordination {
    /// A larger value may be too much work for the pass in which its batch ends.
    private static let checkedSizeMax = 4096

    /// Takes an optimistic read. Its session holds back the connection's later commands.
    @inline(never)
    mutating func batch(
        read command: PendingCommand, sinceNs: UInt64, _ handle: CacheHandle,
        _ replicas: ReplicaSet, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let sizeMax = min(Self.checkedSizeMax, context.work.bounds.sizeMin)
        guard mayBatch(command, replicas, &context),
            store.withEntry(handle, { $0.spill == nil && $0.size < sizeMax })
        else { return false }
        let bounded = command.request.consistency.bounded(by: replicas.primaries)
        let count = max(bounded.r, bounded.pr) - 1
        let terms = BatchRound.Terms(
            action: .check(sinceNs: sinceNs), peerCount: count, needed: count)
        guard let id = round(on: terms, replicas, &context) else { return false }
        add(command, .check(handle), handle, replicas, to: id, &store)
        return true
    }

    /// Takes the `begin` of a key that is free here. It locks all replicas at once, which cannot
    /// deadlock since none of them makes it wait.
    @inline(never)
    mutating func batch(
        begin command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let key = command.request.key
        guard let claim = command.request.claim, !claim.mayWait,
            mayBatch(command, replicas, &context),
            context.usesMajorities(replicas),
            queues.queue(of: key) == nil, isFree(key, handle, &store, &context),
            let id = round(
                .lock(claim, sinceNs: 0), needing: replicas.primaries, of: replicas, &context)
        else { return false }
        context.counters.lockRounds += 1
        lockService.grantAtOnce(claim, on: key, to: .init(round: id, link: nil), nil, context)
        add(command, .lock(handle), handle, replicas, to: id, &store)
        return true
    }

    /// Takes a `prepare` whose intent is stored here.
    mutating func batch(
        prepare request: Request, ofBranchAt index: Int, then reply: Reply,
        _ context: inout ShardContext
    ) -> Bool {
        let command = PendingCommand(
            request: request, arrivedNs: context.now.monotonicNs, sequence: lastSequence)
        let (transaction, locks) = (
            participant.branches[at: index].id, participant.branches[at: index].locks
        )
        let (replicas, bounded) = (
            locks.replicas, request.consistency.bounded(by: locks.replicas.primaries)
        )
        guard let record = participant.branches[at: index].record,
            mayBatch(command, record, under: locks, &context),
            let id = round(
                .prepare(transaction, wantsDurability: bounded.dw > 0),
                needing: replicas.primaries / 2 + 1, of: replicas, &context)
        else { return false }
        batchRounds.add(
            .init(command: command, replicas: replicas, work: .prepare(reply)),
            KeyBatch.Item(PeerKey(request.key), record: record), to: id, size: record.count,
            batch: context.batches.last
        )
        return true
    }

    /// Takes the `commit` of a prepared branch whose write is stored here, and ends the branch.
    mutating func batch(
        commit command: PendingCommand, ofBranchAt index: Int, _ write: StoredWrite,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let key = command.request.key
        let (transaction, locks) = (
            participant.branches[at: index].id, participant.branches[at: index].locks
        )
        let (replicas, quorum) = (
            locks.replicas, command.request.writeRequirement(among: locks.replicas.primaries)
        )
        // The messages of whoever gets the key next would overtake the batch.
        guard participant.branches[at: index].isPrepared, queues.queue(of: key) == nil,
            !lockService.keyLocks.contains(on: key, where: { !$0.isGranted }),
            mayBatch(command, write.record, under: locks, &context),
            let id = round(
                .commit(transaction, wantsDurability: quorum.dw > 0),
                needing: max(quorum.w, quorum.pw, quorum.dw), of: replicas, &context)
        else { return false }
        batchRounds.add(
            .init(command: command, replicas: replicas, work: .commit(write, locks)),
            KeyBatch.Item(PeerKey(key)), to: id, size: write.record.count,
            batch: context.batches.open)
        let branch = participant.branches.remove(key)
        store.endStaging(branch.staged, mayBeMerged: false)
        unlock(key, of: .init(round: locks.round, link: nil), &store, &context)
        return true
    }

    /// Whether a lock of the key would be granted at once, and would show this copy.
    @inline(__always)
    mutating func isFree(
        _ key: ObjectKey, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        !lockService.keyLocks.contains(key) && !participant.branches.contains(key)
            && isSettled(key, handle, &store, &context)
    }

    /// Whether this replica knows of no write of the key that its copy lacks.
    @inline(__always)
    mutating func isSettled(
        _ key: ObjectKey, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        !lockService.intents.contains(key) && !proposals.table.contains(key)
            && !store.acceptor.contains(key)
            && lastWrites.overwrite(of: handle) == 0 && !store.isCorrupt(handle)
            && !store.hasMergedRemoteValue(handle)
            && !(store.hasLaggingKeys && store.mayLackWrite(of: key, context))
    }

    /// Moves, regions, logs and fallback nodes are left to the rounds of single keys.
    @inline(__always)
    private mutating func mayBatch(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> Bool {
        !command.lock.isAlone
            && replicas.isServedHere && replicas.holders == replicas.primaries
            && replicas.remote == nil && replicas.view.epoch == context.routing.epoch
            && !(context.routing.linearizable.isUsed
                && context.routing.access(to: command.request.key).isLogged)
            && !context.space.isLow && !isFull
            && batchRounds.keyCount < context.settings.lingeringMax
            && batchRounds.bytes < limits.bytes / 4
    }

    /// The same for a record that a replica merges at once, and without asking for anything.
    private mutating func mayBatch(
        _ command: PendingCommand, _ record: [UInt8], under locks: HeldLocks,
        _ context: inout ShardContext
    ) -> Bool {
        locks.isOfMajority && locks.places.count == locks.replicas.primaries
            && record.count <= context.settings.loopSizeMax / 32 && !ObjectPatch.isPatch(record)
            && mayBatch(command, locks.replicas, &context)
    }

    /// A round that goes to all other primaries.
    ///
    /// - Parameter count: how many primaries must serve a key, this node included.
    @inline(__always)
    private mutating func round(
        _ action: KeyBatch.Action, needing count: Int, of replicas: ReplicaSet,
        _ context: inout ShardContext
    ) -> UInt64? {
        let terms = BatchRound.Terms(
            action: action, peerCount: replicas.primaries - 1, needed: count - 1)
        return round(on: terms, replicas, &context)
    }

    /// An unsent round that the key can join, or a new one. Nil if too few peers are serving.
    private mutating func round(
        on terms: BatchRound.Terms, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> UInt64? {
        if let id = batchRounds.round(on: terms, for: replicas, context.routing.partitioning) {
            return id
        }
        let start = (replicas.own ?? 0) + 1 + Int(truncatingIfNeeded: context.pass & 1)
        let order = reads.latencies.order(of: replicas, from: start, doesFade: false, &context)
        let peers = (0..<min(order.count, terms.peerCount)).map { replicas.nodes[order[$0]] }
        guard terms.needed > 0, peers.count == terms.peerCount,
            peers.allSatisfy({ context.routing.fitness(of: $0) == .serving })
        else { return nil }
        return batchRounds.open(terms, with: peers, view: replicas.view, context.now)
    }

    /// Adds a key whose copies the peers compare with this one.
    @inline(__always)
    private mutating func add(
        _ command: PendingCommand, _ work: BatchRound.Work, _ handle: CacheHandle,
        _ replicas: ReplicaSet, to id: UInt64, _ store: inout ReplicaStore
    ) {
        store.pin(handle)
        let item = KeyBatch.Item(
            PeerKey(command.request.key), fingerprint: store.withObject(handle) { $0.fingerprint })
        batchRounds.add(
            .init(command: command, replicas: replicas, work: work), item, to: id,
            batch: store.batch(of: handle))
    }
}
