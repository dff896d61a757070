internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement

/// A `LogMessage` with its sender.
struct LogRequest {
    let message: LogMessage
    let node: NodeNumber
    let link: LinkID
    let header: PeerFrameHeader
}

/// Taking peers' messages about partition
extension PartitionLogs {
    @inline(never)
    mutating func receive(
        _ request: LogRequest, _ conditions: NodeConditions, _ storeWaiters: inout StoreWaiters,
        _ queues: inout KeyQueues,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (message, node, link, header) = (
            request.message, request.node, request.link, request.header
        )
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
            guard self.yield(partition, to: ballot, link, &queues, &replies, &context) else {
                return
            }
            all[index].replica.promise(ballot, &context)
            let promise = makePromise(partition, context)
            answer(.promise(promise), partition, link, after: context.holdForSync(), &context)
        case .promise(let promise):
            notePeerCounter(promise.counter, &context)
            all[index].candidate?.note(promise, from: node)
            advanceElection(partition, &queues, &store, &context)
        case .append(let append):
            guard self.yield(partition, to: append.ballot, link, &queues, &replies, &context) else {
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
                stepDown(
                    from: partition, forNs: Self.defeatNs, &queues, &replies, &context)
            }
        }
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
        acknowledge(append, with: &ack, partition, link, &store, &context)
    }
}
