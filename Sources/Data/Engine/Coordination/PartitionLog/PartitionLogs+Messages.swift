internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Peers' messages about partition logs.
extension PartitionLogs {
    @inline(never)
    mutating func receive(
        _ message: LogMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ conditions: NodeConditions, _ storeWaiters: inout StoreWaiters, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let position = Position(rawValue: message.position)
        let partition = context.routing.partitioning.partition(of: position)
        prepare(context.routing.partitioning)
        // Quorums of topologies that are further apart need not intersect.
        let isCurrent =
            header.epoch >= context.routing.logEpoch(of: partition)
            && context.routing.epoch >= header.fence
        guard
            !message.isRequest
                || isCurrent && !conditions.isSuspended
                    && context.routing.logReplicas(of: partition).isStoredHere
        else { return answer(.rejection(promised: .none), partition, link, &context) }
        let index = partition.index
        switch message.body {
        case .canvass:
            all[index].heard = (node, context.now.monotonicNs)
            object(to: node, partition, link, conditions, &context)
            noteCanvass(of: partition, by: node, link: link, &queues, &replies, &context)
        case .canvassed(let promised):
            all[index].candidate?.noteCanvassed(node, promised: promised)
            advanceElection(partition, &queues, &store, &context)
        case .prepare(let ballot):
            guard yield(partition, to: ballot, link, &queues, &replies, &context) else { return }
            all[index].replica.promise(ballot, &context)
            let promise = makePromise(partition, context)
            answer(.promise(promise), partition, link, after: context.holdForSync(), &context)
        case .promise(let promise):
            notePeerCounter(promise.counter, &context)
            all[index].candidate?.note(promise, from: node)
            advanceElection(partition, &queues, &store, &context)
        case .append(let append):
            guard yield(partition, to: append.ballot, link, &queues, &replies, &context) else {
                return
            }
            accept(append, partition, link, &storeWaiters, &queues, &replies, &store, &context)
        case .acknowledgement(let ack):
            if let advice = LogAdvice(ack) {
                return take(advice, from: node, partition, &queues, &replies, &context)
            }
            let isMatched =
                ack.digest != nil && !context.routing.isSplit(since: header)
                && ack.digest == Self.digest(of: partition, for: node, store, context)
            guard let resends = all[index].leader?.note(ack, from: node, isMatched: isMatched)
            else { return }
            if resends { replicate(partition, &context) }
            reviewLog(partition, &storeWaiters, &queues, &replies, &store, &context)
        case .rejection(let promised):
            let own = all[index].leader?.ballot ?? all[index].candidate?.ballot
            if let own, promised > own {
                stepDown(from: partition, forNs: Self.defeatNs, &queues, &replies, &context)
            }
        }
    }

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

    private mutating func notePeerCounter(_ counter: UInt64, _ context: inout ShardContext) {
        if injected(.restartsCounters) { return }
        note(counter: counter, &context)
    }

    /// Gives way to a ballot, or rejects it if a higher one was promised.
    private mutating func yield(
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

    private mutating func accept(
        _ append: LogMessage.Append, _ partition: PartitionID, _ link: LinkID,
        _ storeWaiters: inout StoreWaiters, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let index = partition.index
        context.pacer.notePeerRequest()
        // The disk is never filled. The leader sends the entries again, or does without this node.
        if !context.space.allows(.growth), !append.isSpaceLow,
            append.entries.contains(where: { $0.key != nil })
        {
            return
        }
        var ack = LogMessage.Acknowledgement()
        (ack.ballot, ack.round) = (append.ballot, append.round)
        ack.isDoubtful = context.routing.doubtsLog(of: partition)
        let isNew = append.ballot != all[index].replica.accepted
        let last = isNew ? 0 : all[index].replica.last
        guard append.previous <= max(last, append.base) else {
            ack.hasGap = true
            return answer(.acknowledgement(ack), partition, link, &context)
        }
        if isNew { all[index].replica.restart(under: append.ballot, &context) }
        all[index].replica.commit(through: append.commit)
        applyDue(partition, &storeWaiters, &queues, &replies, &store, &context)
        if append.base > max(last, 1) {
            all[partition.index].noteMissedEntries(&store, &context)
        }
        all[index].replica.drop(through: append.base, &context)
        let sinceNs = isNew ? 0 : context.now.monotonicNs
        let known = Int(all[index].replica.last - append.previous)
        for entry in append.entries.dropFirst(known) {
            all[index].replica.append(entry, sinceNs: sinceNs, &context)
        }
        all[index].replica.commit(through: append.commit)
        applyDue(partition, &storeWaiters, &queues, &replies, &store, &context)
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
    private static func digest(
        of partition: PartitionID, for node: NodeNumber, _ store: borrowing ReplicaStore,
        _ context: borrowing ShardContext
    ) -> UInt64? {
        guard !context.routing.unverified.withholds(partition) else { return nil }
        return store.trees[partition, context.routing.share(of: partition, with: node)]?.total.marks
    }
}
