internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// What a leader does to its log, its locks and its knowledge of the store.
extension PartitionLogs {
    private static let recoveryPauseNs: UInt64 = 4_000_000_000

    /// The write's counter is its fencing token. Following the clock keeps it rising also when all
    /// replicas are restored from a backup.
    @discardableResult
    mutating func stage(
        _ mutation: ObjectMutation, in staged: inout StagedObject, nowMs: UInt64,
        _ context: inout ShardContext
    ) -> Dot {
        let known = max(counter, staged.entry.object.context.highestCounter(of: .log), 1)
        note(counter: max(known + 1, context.now.wallMs * 1000), &context)
        let nowMs = context.ttlClockMs(at: nowMs)
        return staged.write(mutation, counter: counter, nowMs: nowMs, &context)
    }

    /// Appends the staged writes, and returns the entry's index; nil if a page is corrupt or the
    /// record too large to send.
    mutating func log(
        _ staged: StagedObject, record: [UInt8]? = nil, sinceNs: UInt64? = nil,
        _ partition: PartitionID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> UInt64? {
        guard let record = record ?? ReplicaStore.record(of: staged),
            record.count <= context.settings.recordSizeMax
        else { return nil }
        let key = staged.entry.key
        context.counters.writes += 1
        context.counters.logWrites += 1
        context.work.noteStored(bytes: record.count)
        let index = append(
            .write(PeerKey(key), record: record), to: partition, sinceNs: sinceNs, &context)
        if context.feed.isOn, let expiry = staged.avertedExpiry {
            all[partition.index].state?.avertedExpiries[index] = expiry
        }
        all[partition.index].state?.pending[key] = (staged.entry.object, index)
        if injected(.appliesUncommitted) { applyEarly(staged, &store, &context) }
        return index
    }

    /// The entry is sent with all others of this pass, once their batch is written.
    ///
    /// - Parameter sinceNs: when its write began, if that was earlier.
    @discardableResult
    mutating func append(
        _ entry: LogEntry, to partition: PartitionID, sinceNs: UInt64? = nil,
        _ context: inout ShardContext
    ) -> UInt64 {
        let index = partition.index
        invariant(all[index].leader != nil, "only a leader creates entries")
        all[index].replica.append(entry, sinceNs: sinceNs ?? context.now.monotonicNs, &context)
        bytes += entry.size
        context.batches.noteStore()
        activate(partition)
        if !exchange(&all[index].isUnsent, with: true) { unsent.append(partition) }
        return all[index].replica.last
    }

    mutating func replicate(_ partition: PartitionID, _ context: inout ShardContext) {
        all[partition.index].update { [counter] in $0.replicate($1, counter: counter, &context) }
    }

    mutating func announceCommits(_ isOn: Bool, _ context: inout ShardContext) {
        announcesCommits = isOn
        for partition in active where isOn { announce(partition, &context) }
    }

    mutating func announce(_ partition: PartitionID, _ context: inout ShardContext) {
        all[partition.index].update { [counter] in $0.announce($1, counter: counter, &context) }
    }

    /// Counts the leader's own copy as it is now, once that is durable.
    mutating func mark(_ partition: PartitionID, _ context: inout ShardContext) {
        guard let ballot = all[partition.index].look({ $0.leader?.ballot }) else { return }
        var ack = LogMessage.Acknowledgement()
        (ack.ballot, ack.stored) = (ballot, all[partition.index].replica.last)
        ack.applied = all[partition.index].replica.applied
        marks.append(.init(batch: context.holdForSync().batch, partition: partition, ack: ack))
        all[partition.index].marked = ack.applied
    }

    mutating func retractExpiry(
        avertedBy write: LoggedWrite, _ store: inout ReplicaStore, _ context: borrowing ShardContext
    ) {
        let index = context.routing.partition(of: write.key).index
        guard all[index].replica.accepted == write.ballot,
            let expiry = all[index].state?.avertedExpiries.removeValue(forKey: write.index)
        else { return }
        store.expiries.retract(expiry)
    }

    /// The node may have missed messages, or restarted.
    mutating func noteReachable(_ node: NodeNumber, _ partitioning: Partitioning) {
        for partition in partitioning.all.prefix(all.count)
        where all[partition.index].leader != nil {
            all[partition.index].leader?.noteReachable(node)
            activate(partition)
        }
    }

    // MARK: Locks

    func hasLock(for request: Request, _ partition: PartitionID) -> Bool {
        guard lockCount > 0, request.continuesBranch,
            let id = all[partition.index].state?.locks[request.key]?.id
        else { return false }
        return id == request.operation.transactionStep?.id
    }

    mutating func recover(
        _ lock: LeaderState.Lock, _ partition: PartitionID, _ context: inout ShardContext
    ) {
        invariant(lock.isPrepared, "only a prepared lock needs recovery")
        context.counters.recoveries += 1
        all[partition.index].state?.locks[lock.key]?.isRecovering = true
        all[partition.index].state?.locks[lock.key]?.expiresNs =
            context.now.monotonicNs + Self.recoveryPauseNs
        context.effects.append(.recoverTransaction(lock.id))
    }

    /// Ends the leases of matching transactions at the next tick.
    mutating func expireLocks(where isConcerned: (TransactionID) -> Bool) {
        for (lock, partition) in locks where isConcerned(lock.id) {
            all[partition.index].state?.locks[lock.key]?.expiresNs = 0
        }
    }

    mutating func renewLocks(of id: TransactionID, untilNs: UInt64) {
        for partition in active where lockCount > 0 {
            all[partition.index].state?.renewLocks(of: id, untilNs: untilNs)
        }
    }

    var locks: [(LeaderState.Lock, PartitionID)] {
        guard lockCount > 0 else { return [] }
        return active.flatMap { partition in
            (all[partition.index].state?.sortedLocks ?? []).map { ($0, partition) }
        }
    }

    // MARK: Writes that have left the log

    /// Whether this leader's store has the key's writes of earlier ballots. Otherwise a quorum read
    /// finds them, since a majority has applied what is in no log any more.
    mutating func isCurrent(
        _ key: ObjectKey, _ partition: PartitionID, _ context: inout ShardContext
    ) -> Bool {
        let index = partition.index
        if all[index].state?.repairs != context.counters.recordsRepaired {
            distrustStore(of: partition, &context)
        }
        return all[index].leader.map { $0.isComplete || $0.quorum.readCount <= 1 } == true
            || all[index].state?.currentKeys.contains(key) == true
    }

    /// The disk has lost records of the partition.
    mutating func distrustStore(of partition: PartitionID, _ context: inout ShardContext) {
        guard !all.isEmpty, var state = all[partition.index].state.take() else { return }
        lastSerial += 1
        (state.serial, state.repairs, state.currentKeys) = (
            lastSerial, context.counters.recordsRepaired, []
        )
        all[partition.index].state = state
        all[partition.index].leader?.distrustStore()
    }

    /// The quorums of the read that makes a key current; nil if the key is not linearizable.
    @inline(never)
    mutating func consistency(ofLogged request: Request, _ context: inout ShardContext)
        -> Consistency?
    {
        guard context.routing.access(to: request.key).isLogged,
            let count = all[context.routing.partition(of: request.key).index].leader?.quorum
                .readCount
        else { return nil }
        return Consistency(r: count, w: count, pr: count, timeoutMs: request.consistency.timeoutMs)
    }

    /// A read that began under this `serial` has made the key current.
    @inline(never)
    mutating func noteCurrent(_ key: ObjectKey, serial: UInt64, _ context: inout ShardContext) {
        let index = context.routing.partition(of: key).index
        if all[index].state?.serial == serial { all[index].state?.noteCurrent(key) }
    }
}

// MARK: Injected bugs

extension PartitionLogs {
    private func applyEarly(
        _ staged: StagedObject, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let handle = store.peek(staged.entry.key) else { return }
        let delta = Delta(head: staged.entry.object, headRecord: nil)
        _ = store.merge(delta, into: handle, .fetched, &context)
    }
}
