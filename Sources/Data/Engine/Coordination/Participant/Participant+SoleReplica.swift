internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Transactions on keys of which this shard is the only replica. A lock needs no round, and one
/// RocksDB batch is an atomic commit.
extension Participant {
    /// Grants the lock of a `begin` at once. Returns nil if it needs a round after all.
    mutating func lockAlone(
        for command: PendingCommand, _ replicas: ReplicaSet, _ lockService: inout LockService,
        _ queues: inout KeyQueues, _ context: inout ShardContext
    ) -> FullGrant? {
        let key = command.request.key
        guard replicas.isSole, let claim = command.request.claim,
            !lockService.keyLocks.contains(key),
            command.request.mayBeForwarded, !branches.contains(key)
        else { return nil }
        // No read round has an ID of this kind.
        let round = command.sequence << 36 | FlightKind.intent.rawValue << 32
        lockService.grantAtOnce(claim, on: key, to: .init(round: round, link: nil), nil, context)
        if queues.queue(of: key) != nil { lockService.notices.post(.claimArrived(key), &context) }
        let locks = HeldLocks(round: round, replicas: replicas, places: PlaceSet(first: 1))
        return FullGrant(heldLocks: locks)
    }

    /// The key's entry, if its branch can be stored there at once and nowhere else.
    mutating func soleEntry(
        of key: ObjectKey, _ id: TransactionID, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> CacheHandle? {
        let replicas = context.routing.replicas(of: key)
        guard replicas.isSole, replicas.isServedHere, let index = branches.index(of: key, id),
            store.isUndisturbed(key), let handle = store.peek(key),
            store.canCommit(branches[at: index].staged, to: handle, &context)
        else { return nil }
        return handle
    }

    /// Stores one branch of a `commitTogether` step, and updates the step's hold. Returns false if
    /// the store has refused it.
    static func commitAlone(
        _ branch: Branch, to handle: CacheHandle, for request: Request, _ hold: inout Hold,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard branch.hasWrites else { return true }
        let size = store.commit(branch.staged, record: nil, to: handle, &context).count
        context.counters.writes += 1
        context.work.noteStored(bytes: size)
        hold = Hold(
            batch: context.batches.open, isDurable: hold.isDurable || branch.wantsDurability)
        if context.feed.isOn {
            var change = KeyChange(key: branch.key, events: context.feed.wanted(branch.events))
            if case .client(let number) = request.origin { change.client = number }
            context.emit(change, after: hold)
        }
        return size > 0
    }
}
