internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A leader's loop: append, replicate, commit, apply, reply, and drop what a majority has applied.
extension Coordination {

    /// More batches are written, or durable.
    @inline(never)
    mutating func noteLogsStored(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for partition in exchange(&logs.unsent, with: []) {
            logs.all[partition.index].isUnsent = false
            logs.replicate(partition, &context)
            logs.mark(partition, &context)
        }
        while let first = logs.marks.first, first.batch <= context.batches.durable {
            _ = logs.marks.popFirst()
            _ = logs.all[first.partition.index].leader?.note(
                first.ack, from: context.routing.node, isMatched: false)
            reviewLog(first.partition, &store, &context)
        }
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
        let (wasFull, counter) = (logs.all[index].isFull, logs.counter)
        logs.all[index].update { leader, replica in
            replica.drop(through: min(releasable, leader.drained(replica)), &context)
            leader.confirm(replica, counter: counter, &context)
        }
        if logs.announcesCommits { logs.announce(partition, &context) }
        if wasFull, !logs.all[index].isFull { wakeLog(partition, &context) }
        resignIfDue(partition, &context)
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
