internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Responding to peers' messages about partition logs.
extension PartitionLogs {
    mutating func answer(
        _ body: LogMessage.Body, _ partition: PartitionID, _ link: LinkID, after hold: Hold = .none,
        _ context: inout ShardContext
    ) {
        let position = all[partition.index].replica.positions.lowerBound.rawValue
        context.effects.append(
            .answer(link, .log(LogMessage(position: position, body)), after: hold))
    }

    private static func holdOfAcknowledgement(_ context: inout ShardContext) -> Hold {
        if injected(.acknowledgesUnsynced) { return .none }
        return context.holdForSync()
    }

    mutating func notePeerCounter(_ counter: UInt64, _ context: inout ShardContext) {
        if injected(.restartsCounters) { return }
        note(counter: counter, &context)
    }

    /// Gives way to a ballot, or rejects it if a higher one was promised.
    mutating func yield(
        _ partition: PartitionID, to ballot: LogBallot, _ link: LinkID, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ context: inout ShardContext
    ) -> Bool {
        let index = partition.index
        let promised = all[index].replica.promised
        guard ballot >= promised else {
            answer(.rejection(promised: promised), partition, link, &context)
            return false
        }
        // The leader that a canvass is about to replace goes on meanwhile.
        if ballot > promised {
            all[index].choice.noteBallot(of: ballot.node)
            stepDown(from: partition, forNs: Self.defeatNs, &queues, &replies, &context)
        }
        all[index].heard = (ballot.node, context.now.monotonicNs)
        return true
    }

    /// Call once the entries are in the log.
    mutating func acknowledge(
        _ append: LogMessage.Append, with ack: inout LogMessage.Acknowledgement,
        _ partition: PartitionID, _ link: LinkID, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let index = partition.index
        all[index].replica.settledEpoch = max(
            all[index].replica.settledEpoch, append.settledEpoch)
        activate(partition)
        (ack.base, ack.settledEpoch) = (
            all[index].replica.base, all[index].replica.settledEpoch
        )
        if append.wantsDigest {
            ack.digest = Self.digest(of: partition, for: append.ballot.node, store, context)
        }
        var hold = Hold.none
        if append.wantsSync || !append.entries.isEmpty {
            notePeerCounter(append.counter, &context)
            (ack.stored, ack.applied) = (
                all[index].replica.last, all[index].replica.applied
            )
            hold = Self.holdOfAcknowledgement(&context)
        }
        answer(.acknowledgement(ack), partition, link, after: hold, &context)
    }

    /// Of the keys that both nodes store; nil if it is unknown or proves nothing.
    static func digest(
        of partition: PartitionID, for node: NodeNumber, _ store: borrowing ReplicaStore,
        _ context: borrowing ShardContext
    ) -> UInt64? {
        let share = context.routing.share(of: partition, with: node)
        guard !context.routing.unverified.withholds(partition),
            !store.trees.isLossy(partition, share)
        else { return nil }
        return store.trees[partition, share]?.total.marks
    }
}
