internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// A committed write on its way into the store.
struct LoggedWrite: Sendable {
    /// The result of an attempt to apply it.
    enum Outcome {
        case applied, failed
        /// It is resumed when the cells arrive.
        case fetchingCells
        /// No replica has what its patch builds on.
        case baseLost
    }

    let key: ObjectKey
    let record: [UInt8]
    let ballot: LogBallot
    let index: UInt64
    /// The replicas that were asked for the cells which its patch builds on.
    var sources: [NodeNumber] = []
}

/// Applying committed entries: each is merged like any other write.
extension PartitionLogs {
    mutating func applyDue(
        _ partition: PartitionID, _ storeWaiters: inout StoreWaiters, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let ballot = all[partition.index].replica.accepted
        while let (index, key, record) = all[partition.index].replica.takeDue() {
            let write = LoggedWrite(
                key: ObjectKey(key), record: record, ballot: ballot, index: index)
            if let handle = store.find(write.key, &context) {
                let outcome = apply(write, to: handle, &storeWaiters, &store, &context)
                conclude(write, outcome, &queues, &replies, &context)
                continue
            }
            let token = storeWaiters.add(
                .logged(write), bytes: record.count, nowNs: context.now.monotonicNs
            ) {
                store.load(write.key, for: $0, &context)
            }
            if token == nil { finish(write, isApplied: false, &queues, &context) }
        }
    }

    mutating func apply(
        _ write: LoggedWrite, to handle: CacheHandle, _ storeWaiters: inout StoreWaiters,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> LoggedWrite.Outcome {
        guard context.routing.replicas(of: write.key).isStoredHere else { return .failed }
        var hasMergedSources = write.sources.isEmpty
        if let source = write.sources.last, let fetched = store.takeFetched(write.key, from: source)
        {
            hasMergedSources = store.merge(fetched, into: handle, .fetched, &context) == nil
        }
        switch store.receive(write.record, from: write.ballot.node, for: handle) {
        case .delta(var delta):
            var refusal = store.merge(delta, into: handle, .fetched, &context)
            // The common clock has gone back. The log would stand still until it has caught up.
            if refusal == .clock, context.clock.isSound, write.ballot.node == context.routing.node {
                let limit = context.clock.stampLimit(context.now)
                _ = delta.head.settleStamps(past: limit, to: context.clock.settledStamp)
                refusal = store.merge(
                    Delta(head: delta.head, headRecord: nil), into: handle, .fetched, &context)
            }
            context.work.noteStored(bytes: write.record.count)
            if refusal == nil { retractExpiry(avertedBy: write, &store, context) }
            return refusal == nil ? .applied : .failed
        case .incomplete where !hasMergedSources: return .failed
        case .incomplete: return fetchCells(for: write, handle, &storeWaiters, &store, &context)
        case .corrupt:
            // Every replica refuses it, and none may wait for it forever.
            context.counters.corruptRecords += 1
            return .applied
        }
    }

    /// What a patch builds on has left the log, so a majority stores it.
    private mutating func fetchCells(
        for write: LoggedWrite, _ handle: CacheHandle, _ storeWaiters: inout StoreWaiters,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> LoggedWrite.Outcome {
        let stamp = (try? ObjectPatch(decoding: write.record))?.head.latestStamp ?? .zero
        guard stamp > context.routing.flushStamp else { return .applied }
        let partition = context.routing.partition(of: write.key)
        // An earlier entry may bring it.
        guard write.index == all[partition.index].replica.applied + 1 else { return .failed }
        let isLeader = write.ballot.node == context.routing.node
        let members =
            isLeader ? LogQuorum(of: partition, &context.routing).members : [write.ballot.node]
        let untried = members.filter {
            $0 != context.routing.node && !write.sources.contains($0)
                && !(isLeader && context.routing.isLost($0))
        }
        guard !untried.isEmpty else {
            // A follower has merged the leader's copy, which is from after this entry.
            return isLeader ? .baseLost : .applied
        }
        var next = write
        next.sources += untried.filter(context.routing.canReach).prefix(1)
        guard next.sources.count > write.sources.count, let node = next.sources.last,
            storeWaiters.awaitCells(
                for: .logged(next), of: handle, from: node, &store, &context)
        else { return .failed }
        return .fetchingCells
    }

    mutating func conclude(
        _ write: LoggedWrite, _ outcome: LoggedWrite.Outcome, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ context: inout ShardContext
    ) {
        switch outcome {
        case .applied, .failed: finish(write, isApplied: outcome == .applied, &queues, &context)
        case .fetchingCells: break
        case .baseLost: skip(write, &queues, &replies, &context)
        }
    }

    /// Passes over a patch whose base no replica has, since it would stop the log for good.
    private mutating func skip(
        _ write: LoggedWrite, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        let partition = context.routing.partition(of: write.key)
        skippedCount += 1
        // Neither it nor what was evaluated on top of it may be acknowledged.
        if all[partition.index].state?.pending[write.key] != nil {
            stepDown(from: partition, forNs: 0, &queues, &replies, &context)
        }
        finish(write, isApplied: true, &queues, &context)
    }

    /// An entry that was not applied is tried again at the next tick.
    mutating func finish(
        _ write: LoggedWrite, isApplied: Bool, _ queues: inout KeyQueues,
        _ context: inout ShardContext
    ) {
        let partition = context.routing.partition(of: write.key)
        let index = partition.index
        guard all[index].replica.finish(write.index, of: write.ballot, isApplied: isApplied)
        else {
            if !isApplied {
                notices.post(.missedWrite(write.key, target: write.ballot.node), &context)
            }
            return
        }
        guard isApplied, let pending = all[index].look({ $0.state?.pending[write.key] }),
            pending.index == write.index
        else { return }
        all[index].state?.pending[write.key] = nil
        if pending.object == nil { wakeLog(partition, &queues, &context) }
    }
}
