internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRecords

/// The result of loading a key for a job.
struct KeyLoad {
    enum Outcome {
        case loaded(CacheHandle)
        case failed(PeerMessage.Refusal)
    }

    /// Chosen by the job. It has the form of the job's request IDs, and is routed as they are.
    let task: UInt64
    let outcome: Outcome

    /// Starts loading a key that is not in memory; false if the store has no room for a waiter.
    ///
    /// - Parameter awaitsRepair: whether the task gives this replica what it lacks, and so is worth
    ///   repairing a corrupt record for.
    static func begin(
        _ key: ObjectKey, task: UInt64, awaitsRepair: Bool = false, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        var waiter = waiter(for: task, context.now)
        waiter.awaitsRepair = awaitsRepair
        return store.load(key, for: waiter, &context) != nil
    }

    static func waiter(for task: UInt64, _ now: Now) -> LoadWaiter {
        LoadWaiter(token: WaiterToken(owner: .maintenance, number: task), sinceNs: now.monotonicNs)
    }
}
