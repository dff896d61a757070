internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Passing peers' messages to `PartitionLogs`.
extension Coordination {
    @inline(never)
    mutating func receiveLogMessage(
        _ message: LogMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let position = Position(rawValue: message.position)
        let partition = context.routing.partitioning.partition(of: position)
        logs.prepare(context.routing.partitioning)
        // Quorums of topologies that are further apart need not intersect.
        let isCurrent =
            header.epoch >= context.routing.logEpoch(of: partition)
            && context.routing.epoch >= header.fence
        guard
            !message.isRequest
                || isCurrent && !conditions.isSuspended
                    && context.routing.logReplicas(of: partition).isStoredHere
        else { return logs.answer(.rejection(promised: .none), partition, link, &context) }
        let index = partition.index
        switch message.body {
        case .canvass:
            logs.all[index].heard = (node, context.now.monotonicNs)
            logs.object(to: node, partition, link, conditions, &context)
            logs.noteCanvass(of: partition, by: node, link: link, &queues, &replies, &context)
        case .canvassed(let promised):
            logs.all[index].candidate?.noteCanvassed(node, promised: promised)
            logs.advanceElection(partition, &queues, &store, &context)
        case .prepare(let ballot):
            guard logs.yield(partition, to: ballot, link, &queues, &replies, &context) else {
                return
            }
            logs.all[index].replica.promise(ballot, &context)
            let promise = logs.makePromise(partition, context)
            logs.answer(.promise(promise), partition, link, after: context.holdForSync(), &context)
        case .promise(let promise):
            logs.notePeerCounter(promise.counter, &context)
            logs.all[index].candidate?.note(promise, from: node)
            logs.advanceElection(partition, &queues, &store, &context)
        case .append(let append):
            guard logs.yield(partition, to: append.ballot, link, &queues, &replies, &context) else {
                return
            }
            accept(append, partition, link, &store, &context)
        case .acknowledgement(let ack):
            if let advice = LogAdvice(ack) {
                return logs.take(advice, from: node, partition, &queues, &replies, &context)
            }
            let isMatched =
                ack.digest != nil && !context.routing.isSplit(since: header)
                && ack.digest == PartitionLogs.digest(of: partition, for: node, store, context)
            guard let resends = logs.all[index].leader?.note(ack, from: node, isMatched: isMatched)
            else { return }
            if resends { logs.replicate(partition, &context) }
            logs.reviewLog(partition, &storeWaiters, &queues, &replies, &store, &context)
        case .rejection(let promised):
            let own = logs.all[index].leader?.ballot ?? logs.all[index].candidate?.ballot
            if let own, promised > own {
                logs.stepDown(
                    from: partition, forNs: PartitionLogs.defeatNs, &queues, &replies, &context)
            }
        }
    }

    private mutating func accept(
        _ append: LogMessage.Append, _ partition: PartitionID, _ link: LinkID,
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
        let isNew = append.ballot != logs.all[index].replica.accepted
        let last = isNew ? 0 : logs.all[index].replica.last
        guard append.previous <= max(last, append.base) else {
            ack.hasGap = true
            return logs.answer(.acknowledgement(ack), partition, link, &context)
        }
        if isNew { logs.all[index].replica.restart(under: append.ballot, &context) }
        logs.all[index].replica.commit(through: append.commit)
        logs.applyDue(partition, &storeWaiters, &queues, &replies, &store, &context)
        if append.base > max(last, 1) {
            logs.all[partition.index].noteMissedEntries(&store, &context)
        }
        logs.all[index].replica.drop(through: append.base, &context)
        let sinceNs = isNew ? 0 : context.now.monotonicNs
        let known = Int(logs.all[index].replica.last - append.previous)
        for entry in append.entries.dropFirst(known) {
            logs.all[index].replica.append(entry, sinceNs: sinceNs, &context)
        }
        logs.all[index].replica.commit(through: append.commit)
        logs.applyDue(partition, &storeWaiters, &queues, &replies, &store, &context)
        logs.acknowledge(append, with: &ack, partition, link, &store, &context)
    }
}
