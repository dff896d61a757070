internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Drops the values of keys that were deleted and purged without this replica.
///
/// A value that is older than a `WatermarkSource`'s watermark, and unknown to it, was deleted. One
/// that it knows was not, whatever it holds instead. So its object is fetched for each key, and
/// dropping and merging are one step: nothing that only this replica has is missing in between.
///
/// A source that cannot read its record says nothing about the key, so the next one is asked. If
/// none can read it, nothing of the key is dropped. It is kept if it has no value older than the
/// watermark, or if a witness knows those values: another replica that is verified, and has
/// therefore seen every deletion. Otherwise the partition stays unverified.
struct PurgeCatchUp: MaintenanceJob {
    /// Keys in which an exchange with the first source has found a difference.
    struct Batch: Sendable {
        /// Comes back in `AntiEntropy.Notice.catchUpEnded`.
        let id: UInt64
        let keys: [ObjectKey]
        var sources: [WatermarkSource]
    }

    private struct Fetch: Sendable {
        let batch: UInt64
        let key: ObjectKey
        /// Those that have not failed to respond, or else the last. Never empty.
        var sources: [WatermarkSource]
        /// Those that have not failed to respond; nil while sources are asked.
        var witnesses: [NodeNumber]?
        let deadlineNs: UInt64
        var response = FetchResponse.absent

        var source: WatermarkSource { sources[0] }
        var asked: NodeNumber { witnesses?.first ?? source.peer }
    }

    /// What each replica is given; a key gets twice that in all.
    private static let timeoutMs: UInt32 = 5000

    var outbox = Outbox<MaintenanceNotice>()
    /// Requests to replicas, and loads of the local copy as requests to this node.
    private var fetches = RequestTable<Fetch>(.past)
    /// By batch: its open keys, and whether all others were decided. Looked up, never iterated.
    private var batches: [UInt64: (open: Int, isComplete: Bool)] = [:]

    mutating func begin(_ batch: Batch, _ context: inout ShardContext) {
        invariant(!batch.keys.isEmpty && batches[batch.id] == nil, "an empty or repeated batch")
        batches[batch.id] = (batch.keys.count, true)
        let deadlineNs = context.now.monotonicNs + UInt64(Self.timeoutMs) * 2_000_000
        for key in batch.keys {
            send(
                Fetch(batch: batch.id, key: key, sources: batch.sources, deadlineNs: deadlineNs),
                &context)
        }
    }

    private mutating func send(_ fetch: Fetch, _ context: inout ShardContext) {
        let id = fetches.issue(fetch, to: [fetch.asked], deadlineNs: fetch.deadlineNs)
        let message = FetchRequest(PeerKey(fetch.key), timeoutMs: Self.timeoutMs).message(id: id)
        context.pacer.spend(Pacer.recordCost)
        context.send(message, to: fetch.asked, about: context.routing.allReplicas(of: fetch.key))
    }

    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // Late or duplicate.
        guard var fetch = fetches.accept(response.id, from: response.node)?.pending else { return }
        if let fetched = FetchResponse(response.message) {
            fetch.response = fetched
            return apply(fetch, &store, &context)
        }
        let isUnreadable = response.message.refusal == .unreadable
        if injected(.keepsUnreadable), isUnreadable { return end(fetch, isDecided: true, &context) }
        if fetch.witnesses != nil {
            fetch.witnesses?.removeFirst()
        } else if fetch.sources.count > 1 {
            fetch.sources.removeFirst()
        } else if isUnreadable {
            let replicas = context.routing.allReplicas(of: fetch.key)
            fetch.witnesses = replicas.nodes[..<replicas.primaries].filter {
                $0 != response.node && $0 != context.routing.node && context.routing.canReach($0)
            }
        } else {
            return end(fetch, isDecided: false, &context)
        }
        if fetch.witnesses == [] { apply(fetch, &store, &context) } else { send(fetch, &context) }
    }

    /// Applies the response to the local copy, once that is in memory.
    private mutating func apply(
        _ fetch: Fetch, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let handle = store.find(fetch.key, &context) else {
            guard KeyLoad.begin(fetch.key, task: fetches.nextID, &store, &context) else {
                return end(fetch, isDecided: false, &context)
            }
            _ = fetches.issue(fetch, to: [context.routing.node], deadlineNs: fetch.deadlineNs)
            return
        }
        guard let object = fetch.response.head else {
            context.counters.corruptRecords += 1
            return end(fetch, isDecided: false, &context)
        }
        let record: [UInt8] = if case .record(let record) = fetch.response { record } else { [] }
        var theirs = Delta(head: object, headRecord: record)
        if fetch.witnesses != nil {
            let own = store.copy(of: handle)
            let partition = context.routing.partition(of: fetch.key)
            let watermarkMs = max(
                fetch.source.watermarkMs, context.routing.unverified.watermarkMs(of: partition))
            let known = theirs.head.context
            if own.hasValue, own.dependsOnEntries(untilMs: watermarkMs, notIn: known) {
                context.routing.unverified.setUndecided(true, partition)
                return end(fetch, isDecided: false, &context)
            }
            if object.cellGeneration == nil {
                store.dropPurged(of: &theirs, handle: handle, context)
            }
        }
        // Only a source's response shows what was purged.
        let purgedMs = fetch.witnesses == nil ? fetch.source.watermarkMs : 0
        let isDecided = store.catchUpWithPurge(
            handle: handle, watermarkMs: purgedMs, theirs, &context)
        end(fetch, isDecided: isDecided, &context)
    }

    mutating func finishLoad(
        _ load: KeyLoad, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // It has timed out, or its source was lost.
        guard let fetch = fetches.accept(load.task, from: context.routing.node)?.pending else {
            return
        }
        switch load.outcome {
        case .loaded: apply(fetch, &store, &context)
        // An unreadable local copy cannot bring a purged value back.
        case .failed(let refusal): end(fetch, isDecided: refusal == .unreadable, &context)
        }
    }

    mutating func tick(_: Void, _: inout ReplicaStore, _ context: inout ShardContext) {
        for entry in fetches.expire(context.now.monotonicNs) {
            end(entry.pending, isDecided: false, &context)
        }
    }

    /// A lost source's watermark no longer counts, even for a response that has arrived.
    mutating func noteLost(_ node: NodeNumber, _: inout ReplicaStore, _ context: inout ShardContext)
    {
        for entry in fetches.entries
        where entry.pending.source.peer == node || entry.pending.asked == node {
            fetches.cancel(entry.id)
            end(entry.pending, isDecided: false, &context)
        }
    }

    /// - Parameter isDecided: false if another exchange has to try the key again.
    private mutating func end(_ fetch: Fetch, isDecided: Bool, _ context: inout ShardContext) {
        guard let (open, wasComplete) = batches.removeValue(forKey: fetch.batch) else {
            fatalError("a key has outlived its batch")
        }
        let isComplete = wasComplete && isDecided
        guard open == 1 else { return batches[fetch.batch] = (open - 1, isComplete) }
        outbox.post(.antiEntropy(.catchUpEnded(id: fetch.batch, isComplete: isComplete)), &context)
    }
}
