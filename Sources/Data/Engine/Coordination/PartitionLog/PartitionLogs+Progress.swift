internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A leader's loop: append, replicate, commit, apply, reply, and drop what a majority has applied.
extension PartitionLogs {
    /// More batches are written, or durable.
    @inline(never)
    mutating func noteStored(
        _ storeWaiters: inout StoreWaiters, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for partition in exchange(&unsent, with: []) {
            all[partition.index].isUnsent = false
            replicate(partition, &context)
            mark(partition, &context)
        }
        while let first = marks.first, first.batch <= context.batches.durable {
            _ = marks.popFirst()
            _ = all[first.partition.index].leader?.note(
                first.ack, from: context.routing.node, isMatched: false)
            reviewLog(first.partition, &storeWaiters, &queues, &replies, &store, &context)
        }
    }

    /// Does all that the leader's acknowledgements allow.
    mutating func reviewLog(
        _ partition: PartitionID, _ storeWaiters: inout StoreWaiters, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (index, nowNs) = (partition.index, context.now.monotonicNs)
        var (start, wasRecovery) = (UInt64?.none, false)
        all[index].update { leader, replica in
            (start, wasRecovery) = (leader.start, leader.isRecovery)
            leader.review(&replica, nowNs: nowNs)
        }
        guard let start else { return }
        if wasRecovery, all[index].replica.commit >= start {
            context.routing.unverified.noteLogRecovered(partition)
        }
        applyDue(partition, &storeWaiters, &queues, &replies, &store, &context)
        let (applied, commit) = (all[index].replica.applied, all[index].replica.commit)
        if applied >= start, all[index].look({ $0.state?.isServing }) == false {
            all[index].state?.isServing = true
            for lock in all[index].state?.sortedLocks ?? [] {
                notices.post(.claimArrived(lock.key), &context)
            }
            wakeLog(partition, &queues, &context)
        }
        releaseReplies(partition, &queues, &replies, &context)
        let releasable = all[index].look { $0.state?.releasable(commit: commit, nowNs: nowNs) } ?? 0
        let (wasFull, counter) = (all[index].look { $0.isFull }, counter)
        all[index].update { leader, replica in
            replica.drop(through: min(releasable, leader.drained(replica)), &context)
            leader.confirm(replica, counter: counter, &context)
        }
        if announcesCommits { announce(partition, &context) }
        if wasFull, !all[index].isFull { wakeLog(partition, &queues, &context) }
        resignIfDue(partition, &queues, &replies, &context)
    }

    /// Holds a reply until the entry `index` is applied.
    ///
    /// - Parameter round: 0 only if the command has written that entry.
    mutating func hold(
        _ reply: Reply, to command: PendingCommand, until index: UInt64, round: UInt64 = 0,
        _ partition: PartitionID, _ context: inout ShardContext
    ) {
        replyCount += 1
        activate(partition)
        all[partition.index].state?.replies.append(
            .init(
                origin: command.request.origin, position: command.request.key.position,
                reply: reply,
                index: index, round: round, deadlineNs: context.atLeastATick(command.deadlineNs),
                ticketed: round == 0 && command.request.ticket != nil ? [command] : []))
    }

    /// Holds the reply of a command that has written nothing. A quorum must also confirm that no
    /// later ballot exists.
    mutating func holdRead(
        _ reply: Reply, to command: PendingCommand, until index: UInt64, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ context: inout ShardContext
    ) {
        let partition = context.routing.partition(of: command.request.key)
        let (counter, nowNs) = (counter, context.now.monotonicNs)
        var round: UInt64 = 0
        all[partition.index].update { leader, replica in
            round = leader.wantRound()
            leader.confirm(replica, counter: counter, &context)
            leader.review(&replica, nowNs: nowNs)
        }
        hold(reply, to: command, until: index, round: round, partition, &context)
        var isConfirmed = all[partition.index].leader?.confirmedRound == round
        if injected(.readsWithoutConfirming) { isConfirmed = true }
        if isConfirmed { releaseReplies(partition, &queues, &replies, &context) }
    }

    private mutating func releaseReplies(
        _ partition: PartitionID, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        let index = partition.index
        guard var state = all[index].state.take() else { return }
        let applied = all[index].replica.applied
        var confirmed = all[index].look { $0.leader?.confirmedRound } ?? 0
        if injected(.readsWithoutConfirming) { confirmed = .max }
        state.replies.removeAll { held in
            guard held.index <= applied, held.round <= confirmed else { return false }
            replyCount -= 1
            // Scans and backups read the disk.
            let hold = held.round == 0 ? context.batches.holdForStores : .none
            replies.respond(to: held.origin, held.reply, after: hold, &context)
            for command in held.ticketed where command.isLoggedPop {
                notices.post(.loggedPopEnded(command, held.reply), &context)
            }
            if case .probe = held.origin, queues.first(in: .retry) != nil {
                notices.post(.wake(.retry), &context)
            }
            return true
        }
        all[index].state = state
    }
}
