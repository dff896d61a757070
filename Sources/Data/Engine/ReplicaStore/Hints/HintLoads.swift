internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// Work that needs a key's hints in memory.
enum HintTask: Sendable {
    /// A waiter to notify when the hint is stored.
    struct Receipt: Sendable {
        let token: WaiterToken
        let wantsDurability: Bool
        /// This node has made the write, so its hint is stored even on a nearly full disk.
        let isLocalWrite: Bool
        /// The write's coordinator is no replica, so it may be acknowledged with hints alone.
        let isSoleCopy: Bool
    }

    case keep(record: [UInt8], target: NodeNumber, for: Receipt?)
    /// Reports the key's hints.
    case read(WaiterToken)
    /// Corrects timestamps that the target has refused.
    case settle

    /// Whether a refusal can be reported to someone.
    fileprivate var hasWaiter: Bool {
        if case .keep(_, _, nil) = self { false } else { true }
    }

    fileprivate var size: Int {
        if case .keep(let record, _, _) = self { record.count } else { 0 }
    }
}

/// Reads of hints in flight, by key, with the tasks that wait for them in their order.
struct HintLoads: Sendable {
    struct Load: Sendable {
        let key: ObjectKey
        /// The targets whose hints are read, ascending.
        let targets: [NodeNumber]
        var tasks: [HintTask]
    }

    /// Looked up by key and never iterated.
    private var tokens: [ObjectKey: UInt64] = [:]
    /// Looked up by token and never iterated.
    private var loads: [UInt64: Load] = [:]
    private(set) var lastToken: UInt64 = 0
    /// The number of waiting tasks, and the bytes of their records.
    private(set) var count = 0
    private(set) var bytes = 0
    /// Loads that storage rejected as overloaded, in retry order.
    private(set) var postponed: [UInt64] = []
    /// Loads up to this token may return dropped hints.
    private var staleToken: UInt64 = 0

    func isLoading(_ key: ObjectKey) -> Bool { tokens[key] != nil }

    func isAwaited(_ token: UInt64) -> Bool { loads[token] != nil }

    /// Adds a task to the key's load; false if none is in flight.
    mutating func join(_ key: ObjectKey, _ task: HintTask) -> Bool {
        guard let token = tokens[key] else { return false }
        loads[token]?.tasks.append(task)
        count += 1
        bytes += task.size
        return true
    }

    /// Returns the new load's token.
    mutating func begin(_ key: ObjectKey, _ targets: [NodeNumber], _ tasks: [HintTask]) -> UInt64 {
        invariant(tokens[key] == nil, "a key has two hint loads in flight")
        lastToken += 1
        tokens[key] = lastToken
        loads[lastToken] = Load(key: key, targets: targets, tasks: tasks)
        count += tasks.count
        for task in tasks { bytes += task.size }
        return lastToken
    }

    mutating func end(_ token: UInt64) -> (load: Load, isStale: Bool)? {
        guard let load = loads.removeValue(forKey: token) else { return nil }
        tokens[load.key] = nil
        count -= load.tasks.count
        for task in load.tasks { bytes -= task.size }
        invariant(count >= 0 && bytes >= 0, "more hint tasks left than arrived")
        return (load, token <= staleToken)
    }

    /// Queues an overloaded load for retry, keeping only the tasks without a waiter.
    ///
    /// - Returns: the others, which are refused.
    mutating func postpone(_ token: UInt64) -> (refused: [HintTask], key: ObjectKey)? {
        guard let load = loads[token] else { return nil }
        let refused = load.tasks.filter(\.hasWaiter)
        loads[token]?.tasks.removeAll(where: \.hasWaiter)
        for task in refused { (count, bytes) = (count - 1, bytes - task.size) }
        if refused.count == load.tasks.count {
            _ = end(token)
        } else {
            postponed.append(token)
        }
        return (refused, load.key)
    }

    mutating func takePostponed(max: Int) -> [(token: UInt64, load: Load)] {
        let due = postponed.prefix(max)
        postponed.removeFirst(due.count)
        return due.compactMap { token in loads[token].map { (token, $0) } }
    }

    /// Cancels all loads. Their results are then ignored.
    mutating func takeAll() -> [Load] {
        let all = loads.keys.sorted().compactMap { loads[$0] }
        (tokens, loads, postponed) = ([:], [:], [])
        (count, bytes) = (0, 0)
        return all
    }

    /// Marks the loads in flight as stale.
    mutating func makeStale() { staleToken = lastToken }
}

/// The result of a `HintTask`.
enum HintOutcome: Sendable {
    case stored(isDurable: Bool)
    case read(HintCache.KeyHints)
    case refused(StoreRefusal)
}

enum HintStoreEvent: Sendable {
    case finished(WaiterToken, HintOutcome)
    /// A bound has dropped the node's hints of the partition.
    case dropped(NodeNumber, PartitionID)
}
