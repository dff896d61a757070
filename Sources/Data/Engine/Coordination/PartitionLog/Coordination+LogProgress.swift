internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A leader's loop: append, replicate, commit, apply, reply, and drop what a majority has applied.
extension Coordination {
    /// Beyond these, writes wait until a partition's log is shorter.
    static let logCountMax = 4096
    static let logBytesMax = 8 << 20

    /// The entry is sent with all others of this pass, once their batch is written.
    ///
    /// - Parameter sinceNs: when its write began, if that was earlier.
    @discardableResult
    mutating func append(
        _ entry: LogEntry, to partition: PartitionID, sinceNs: UInt64? = nil,
        _ context: inout ShardContext
    ) -> UInt64 {
        let index = partition.index
        invariant(logs.all[index].leader != nil, "only a leader creates entries")
        logs.all[index].replica.append(entry, sinceNs: sinceNs ?? context.now.monotonicNs, &context)
        logs.bytes += entry.size
        context.batches.noteStore()
        logs.activate(partition)
        if !exchange(&logs.all[index].isUnsent, with: true) { logs.unsent.append(partition) }
        return logs.all[index].replica.last
    }

    mutating func replicate(_ partition: PartitionID, _ context: inout ShardContext) {
        let counter = logs.counter
        logs.all[partition.index].update { $0.replicate($1, counter: counter, &context) }
    }

    /// More batches are written, or durable.
    @inline(never)
    mutating func noteLogsStored(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for partition in exchange(&logs.unsent, with: []) {
            logs.all[partition.index].isUnsent = false
            replicate(partition, &context)
            mark(partition, &context)
        }
        while let first = logs.marks.first, first.batch <= context.batches.durable {
            _ = logs.marks.popFirst()
            _ = logs.all[first.partition.index].leader?.note(
                first.ack, from: context.routing.node, isMatched: false)
            reviewLog(first.partition, &store, &context)
        }
    }

    /// Counts the leader's own copy as it is now, once that is durable.
    mutating func mark(_ partition: PartitionID, _ context: inout ShardContext) {
        guard let ballot = logs.all[partition.index].leader?.ballot else { return }
        var ack = LogMessage.Acknowledgement()
        (ack.ballot, ack.stored) = (ballot, logs.all[partition.index].replica.last)
        ack.applied = logs.all[partition.index].replica.applied
        logs.marks.append(.init(batch: context.holdForSync().batch, partition: partition, ack: ack))
        logs.all[partition.index].marked = ack.applied
    }

    /// Does all that the leader's acknowledgements allow.
    mutating func reviewLog(
        _ partition: PartitionID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (index, nowNs) = (partition.index, context.now.monotonicNs)
        guard let start = logs.all[index].leader?.start else { return }
        let wasRecovery = logs.all[index].leader?.isRecovery == true
        logs.all[index].update { $0.review(&$1, nowNs: nowNs) }
        if wasRecovery, logs.all[index].replica.commit >= start {
            context.routing.unverified.noteLogRecovered(partition)
        }
        applyDue(partition, &store, &context)
        let (applied, commit) = (logs.all[index].replica.applied, logs.all[index].replica.commit)
        if applied >= start, logs.all[index].state?.isServing == false {
            logs.all[index].state?.isServing = true
            for lock in logs.all[index].state?.sortedLocks ?? [] {
                notices.post(.claimArrived(lock.key), &context)
            }
            wakeLog(partition, &context)
        }
        releaseReplies(partition, &context)
        let releasable = logs.all[index].state?.releasable(commit: commit, nowNs: nowNs) ?? 0
        let (wasFull, counter) = (isLogFull(partition), logs.counter)
        logs.all[index].update { leader, replica in
            replica.drop(through: min(releasable, leader.drained(replica)), &context)
            leader.confirm(replica, counter: counter, &context)
        }
        if wasFull, !isLogFull(partition) { wakeLog(partition, &context) }
        resignIfDue(partition, &context)
    }

    @inline(__always)
    func isLogFull(_ partition: PartitionID) -> Bool {
        logs.all[partition.index].replica.count >= Self.logCountMax
            || logs.all[partition.index].replica.bytes >= Self.logBytesMax
    }

    /// Holds a reply until the entry `index` is applied. Unless the command has written that entry,
    /// a quorum must also confirm that no later ballot exists.
    mutating func hold(
        _ reply: Reply, to command: PendingCommand, until index: UInt64, isWrite: Bool,
        _ partition: PartitionID, _ context: inout ShardContext
    ) {
        var round: UInt64 = 0
        if !isWrite {
            let (counter, nowNs) = (logs.counter, context.now.monotonicNs)
            logs.all[partition.index].update { leader, replica in
                round = leader.wantRound()
                leader.confirm(replica, counter: counter, &context)
                leader.review(&replica, nowNs: nowNs)
            }
        }
        logs.replyCount += 1
        logs.activate(partition)
        logs.all[partition.index].state?.replies.append(
            .init(
                origin: command.request.origin, position: command.request.key.position,
                reply: reply,
                index: index, round: round, deadlineNs: context.atLeastATick(command.deadlineNs)))
        var isConfirmed = logs.all[partition.index].leader?.confirmedRound == round
        if injected(.readsWithoutConfirming) { isConfirmed = true }
        if !isWrite, isConfirmed { releaseReplies(partition, &context) }
    }

    private mutating func releaseReplies(_ partition: PartitionID, _ context: inout ShardContext) {
        let index = partition.index
        guard var state = logs.all[index].state.take() else { return }
        let applied = logs.all[index].replica.applied
        var confirmed = logs.all[index].leader?.confirmedRound ?? 0
        if injected(.readsWithoutConfirming) { confirmed = .max }
        state.replies.removeAll { held in
            guard held.index <= applied, held.round <= confirmed else { return false }
            logs.replyCount -= 1
            // Scans and backups read the disk.
            let hold = held.round == 0 ? context.batches.holdForStores : .none
            respond(to: held.origin, held.reply, after: hold, &context)
            return true
        }
        logs.all[index].state = state
    }
}
