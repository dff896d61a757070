internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// What a leader knows of its keys beyond the store. It is dropped with the leadership.
struct LeaderState: Sendable {
    /// A reply that waits until all that it depends on is committed.
    struct HeldReply: Sendable {
        let origin: Request.Origin
        let position: Position
        let reply: Reply
        let index: UInt64
        /// Of a command that has written nothing; 0 for a write.
        let round: UInt64
        let deadlineNs: UInt64
        /// Its command if that has a ticket, and so can be retried; otherwise empty.
        let ticketed: [PendingCommand]
    }

    /// A key that a transaction has locked.
    struct Lock: Sendable {
        let key: ObjectKey
        let id: TransactionID
        /// Nil if an earlier leader has prepared it.
        var branch: Branch?
        var isPrepared = false
        /// Its driver has given up or gone, so it stays until the decision can be reached.
        var isRecovering = false
        var expiresNs: UInt64

        fileprivate mutating func renew(for holder: TransactionID, untilNs: UInt64) {
            if id == holder, branch != nil, expiresNs > 0 { expiresNs = max(expiresNs, untilNs) }
        }
    }

    /// An intent that must stay in the log, until its successor is committed.
    struct Intent: Sendable {
        let key: ObjectKey
        let id: TransactionID
        var index: UInt64
        var sinceNs: UInt64
        /// A copy at the end of the log, or the transaction's write.
        var successor: (index: UInt64, isWrite: Bool)?
    }

    private static let currentKeysMax = 1024

    /// Distinguishes this state from earlier ones of the shard.
    var serial: UInt64
    /// Whether the adopted log is committed and applied.
    var isServing = false
    /// The last write of each key that is not applied yet, and its result if that is known. Looked
    /// up and never iterated.
    var pending: [ObjectKey: (object: Object?, index: UInt64)] = [:]
    /// The expiries that unapplied entries have averted, by index. Looked up and never iterated.
    var avertedExpiries: [UInt64: KeyExpiry] = [:]
    var replies: [HeldReply] = []
    /// Looked up, or iterated in sorted order.
    var locks: [ObjectKey: Lock] = [:]
    var intents: [Intent] = []
    /// When to look for expired locks and old intents again.
    var nextScanNs: UInt64 = 0
    /// The keys that were read from a quorum since the election. Looked up and never iterated.
    var currentKeys: Set<ObjectKey> = []
    /// `ShardCounters.recordsRepaired` when the store was last trusted.
    var repairs: UInt64
    /// The candidates that wait for this leader to end its requests, and until when.
    var successors: [LinkID] = []
    var resignNs = UInt64.max

    /// Takes over the locks of the adopted log, whose first index is 1.
    init(serial: UInt64, adopted: [LogEntry], _ context: borrowing ShardContext) {
        (self.serial, repairs) = (serial, context.counters.recordsRepaired)
        if injected(.forgetsIntents) { return }
        let nowNs = context.now.monotonicNs
        for (offset, entry) in adopted.enumerated() {
            guard let key = entry.key.map(ObjectKey.init) else { continue }
            let earlier = locks.removeValue(forKey: key).flatMap { _ in
                intents.lastIndex { $0.key == key }
            }
            if let earlier { intents.remove(at: earlier) }
            guard case .intent(_, let id) = entry else { continue }
            locks[key] = Lock(
                key: key, id: id, isPrepared: true, expiresNs: nowNs + Branch.shortLeaseNs)
            intents.append(Intent(key: key, id: id, index: UInt64(offset) + 1, sinceNs: nowNs))
        }
    }

    var sortedLocks: [Lock] {
        locks.values.sorted {
            $0.key.position == $1.key.position
                ? $0.key.bytes.lexicographicallyPrecedes($1.key.bytes)
                : $0.key.position < $1.key.position
        }
    }

    /// The result does not depend on the order of iteration.
    mutating func renewLocks(of id: TransactionID, untilNs: UInt64) {
        var index = locks.startIndex
        while index != locks.endIndex {
            locks.values[index].renew(for: id, untilNs: untilNs)
            index = locks.index(after: index)
        }
    }

    /// Whether a successor would interrupt a client.
    var isBusy: Bool { !replies.isEmpty || locks.values.contains { $0.branch != nil } }

    mutating func noteCurrent(_ key: ObjectKey) {
        if currentKeys.count >= Self.currentKeysMax { currentKeys = [] }
        currentKeys.insert(key)
    }

    /// The last entry that no intent needs.
    mutating func releasable(commit: UInt64, nowNs: UInt64) -> UInt64 {
        guard !intents.isEmpty else { return .max }
        intents.removeAll { $0.successor.map { $0.isWrite && $0.index <= commit } ?? false }
        for place in intents.indices {
            guard let next = intents[place].successor, next.index <= commit else { continue }
            (intents[place].index, intents[place].sinceNs) = (next.index, nowNs)
            intents[place].successor = nil
        }
        return intents.map { $0.index - 1 }.min() ?? .max
    }

    mutating func narrow(to part: ClosedRange<Position>) {
        pending.keepKeys(in: part)
        locks.keepKeys(in: part)
        currentKeys = []
        replies.removeAll { !part.contains($0.position) }
        intents.removeAll { !part.contains($0.key.position) }
    }
}

extension Dictionary where Key == ObjectKey {
    /// The result does not depend on the order of iteration.
    fileprivate mutating func keepKeys(in part: ClosedRange<Position>) {
        self = filter { part.contains($0.key.position) }
    }
}
