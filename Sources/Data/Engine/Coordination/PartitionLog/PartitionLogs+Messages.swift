internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Peers' messages about partition logs.
extension Coordination {
    @inline(never)
    mutating func receive(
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
                || isCurrent && suspension == nil
                    && context.routing.logReplicas(of: partition).isStoredHere
        else { return answer(.rejection(promised: .none), partition, link, &context) }
        let index = partition.index
        switch message.body {
        case .canvass:
            logs.all[index].heard = (node, context.now.monotonicNs)
            noteCanvass(of: partition, by: node, link: link, &context)
        case .canvassed(let promised):
            logs.all[index].candidate?.noteCanvassed(node, promised: promised)
            advanceElection(partition, &store, &context)
        case .prepare(let ballot):
            guard yield(partition, to: ballot, link, &context) else { return }
            logs.all[index].replica.promise(ballot, &context)
            let promise = logs.makePromise(partition, context)
            answer(.promise(promise), partition, link, after: context.holdForSync(), &context)
        case .promise(let promise):
            notePeerCounter(promise.counter, &context)
            logs.all[index].candidate?.note(promise, from: node)
            advanceElection(partition, &store, &context)
        case .append(let append):
            guard yield(partition, to: append.ballot, link, &context) else { return }
            accept(append, partition, link, &store, &context)
        case .acknowledgement(let ack):
            let isMatched =
                ack.digest != nil && !context.routing.isSplit(since: header)
                && ack.digest == Self.digest(of: partition, for: node, store, context)
            guard let resends = logs.all[index].leader?.note(ack, from: node, isMatched: isMatched)
            else { return }
            if resends { logs.replicate(partition, &context) }
            reviewLog(partition, &store, &context)
        case .rejection(let promised):
            let own = logs.all[index].leader?.ballot ?? logs.all[index].candidate?.ballot
            if let own, promised > own { stepDown(from: partition, forNs: Self.defeatNs, &context) }
        }
    }

    mutating func answer(
        _ body: LogMessage.Body, _ partition: PartitionID, _ link: LinkID, after hold: Hold = .none,
        _ context: inout ShardContext
    ) {
        let position = logs.all[partition.index].replica.positions.lowerBound.rawValue
        context.effects.append(
            .answer(link, .log(LogMessage(position: position, body)), after: hold))
    }

    private static func holdOfAcknowledgement(_ context: inout ShardContext) -> Hold {
        if injected(.acknowledgesUnsynced) { return .none }
        return context.holdForSync()
    }

    private mutating func notePeerCounter(_ counter: UInt64, _ context: inout ShardContext) {
        if injected(.restartsCounters) { return }
        logs.note(counter: counter, &context)
    }

    /// Gives way to a ballot, or rejects it if a higher one was promised.
    private mutating func yield(
        _ partition: PartitionID, to ballot: LogBallot, _ link: LinkID,
        _ context: inout ShardContext
    ) -> Bool {
        let index = partition.index
        let promised = logs.all[index].replica.promised
        guard ballot >= promised else {
            answer(.rejection(promised: promised), partition, link, &context)
            return false
        }
        // The leader that a canvass is about to replace goes on meanwhile.
        if ballot > promised { stepDown(from: partition, forNs: Self.defeatNs, &context) }
        logs.all[index].heard = (ballot.node, context.now.monotonicNs)
        return true
    }

    private mutating func accept(
        _ append: LogMessage.Append, _ partition: PartitionID, _ link: LinkID,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let index = partition.index
        context.pacer.notePeerRequest()
        // The disk is never filled. The leader sends the entries again, or does without this node.
        if context.isSpaceLow, !append.isSpaceLow, append.entries.contains(where: { $0.key != nil })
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
            return answer(.acknowledgement(ack), partition, link, &context)
        }
        if isNew { logs.all[index].replica.restart(under: append.ballot, &context) }
        logs.all[index].replica.commit(through: append.commit)
        applyDue(partition, &store, &context)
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
        applyDue(partition, &store, &context)
        logs.all[index].replica.settledEpoch = max(
            logs.all[index].replica.settledEpoch, append.settledEpoch)
        logs.activate(partition)
        (ack.base, ack.settledEpoch) = (
            logs.all[index].replica.base, logs.all[index].replica.settledEpoch
        )
        if append.wantsDigest {
            ack.digest = Self.digest(of: partition, for: append.ballot.node, store, context)
        }
        var hold = Hold.none
        if append.wantsSync || !append.entries.isEmpty {
            notePeerCounter(append.counter, &context)
            (ack.stored, ack.applied) = (
                logs.all[index].replica.last, logs.all[index].replica.applied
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
