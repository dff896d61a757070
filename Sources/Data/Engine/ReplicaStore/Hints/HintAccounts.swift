internal import MartletEssentials
internal import MartletPlacement

/// Hint totals by target and partition, for enforcing bounds, locating hints and statistics.
///
/// Each account is stored in the batch that changes its hints, so it is exact after a crash and
/// startup need not read the hints. Only the parts of a split partition overcount, until delivery.
///
/// Confined to its shard.
struct HintAccounts: Sendable {
    struct Account: Sendable, Equatable {
        var records = 0
        /// Of keys and values, as they are stored.
        var bytes = 0
        /// Monotonic time of the oldest hint, if any. It may be negative after a restart.
        var oldestMs: Int64 = 0
        /// Monotonic time of the account's last write.
        var storedMs: Int64 = 0
        /// When hints for the target were first dropped; 0 if none were.
        var dirtySinceMs: UInt64 = 0
        /// The writes since then that have no hint. Only statistics use them; they are not stored.
        var missedRecords = 0
        var missedBytes = 0
        /// Whether some of the hints may be patches.
        var hasPatches = false
        /// Whether some may have acknowledged writes that no replica has. No bound drops those.
        var hasSoleCopies = false

        var isBlank: Bool { records == 0 && dirtySinceMs == 0 }

        fileprivate var pinnedBytes: Int { hasSoleCopies ? bytes : 0 }

        mutating func removeHints() {
            (records, bytes, oldestMs, hasPatches, hasSoleCopies) = (0, 0, 0, false, false)
        }

        /// Adds the account of a partition that was split into `parts`.
        mutating func add(_ other: Account, parts: Int) {
            oldestMs = records > 0 ? min(oldestMs, other.oldestMs) : other.oldestMs
            storedMs = other.storedMs
            records += other.records
            bytes += other.bytes / parts
            dirtySinceMs = max(dirtySinceMs, other.dirtySinceMs)
            missedRecords += other.missedRecords / parts
            missedBytes += other.missedBytes / parts
            hasPatches = hasPatches || other.hasPatches
            hasSoleCopies = hasSoleCopies || other.hasSoleCopies
        }
    }

    private struct Queue {
        let target: NodeNumber
        /// By partition.
        var accounts: [Account]
        var records = 0
        var bytes = 0
    }

    /// Ascending by target.
    private var queues: [Queue] = []
    private(set) var records = 0
    private(set) var bytes = 0
    /// The part of `bytes` in accounts with sole copies.
    private(set) var pinnedBytes = 0

    var isEmpty: Bool { records == 0 }

    /// Ascending. Stored, because every tick reads it.
    private(set) var targets: [NodeNumber] = []

    /// The nodes that have hints in `partition`, ascending.
    func targets(in partition: PartitionID) -> [NodeNumber] {
        guard records > 0 else { return [] }
        return queues.compactMap { $0.accounts[partition.index].records > 0 ? $0.target : nil }
    }

    func records(of target: NodeNumber) -> Int { queue(of: target)?.records ?? 0 }

    func account(_ target: NodeNumber, _ partition: PartitionID) -> Account {
        queue(of: target)?.accounts[partition.index] ?? Account()
    }

    /// The first partition from `first` on that has hints for `target`.
    func next(_ target: NodeNumber, from first: Int) -> PartitionID? {
        guard let queue = queue(of: target), queue.records > 0, first < queue.accounts.count
        else { return nil }
        for index in first..<queue.accounts.count where queue.accounts[index].records > 0 {
            return PartitionID(rawValue: UInt16(index))
        }
        return nil
    }

    /// The account with the oldest hints that may be dropped.
    var oldest: (target: NodeNumber, partition: PartitionID, account: Account)? {
        var found: (target: NodeNumber, partition: PartitionID, account: Account)?
        for queue in queues where queue.records > 0 {
            for (index, account) in queue.accounts.enumerated()
            where account.records > 0 && !account.hasSoleCopies {
                if let found, found.account.oldestMs <= account.oldestMs { continue }
                found = (queue.target, PartitionID(rawValue: UInt16(index)), account)
            }
        }
        return found
    }

    /// Changes an account and updates the totals.
    ///
    /// - Parameter partitions: how many there are.
    mutating func update(
        _ target: NodeNumber, _ partition: PartitionID, partitions: Int,
        _ change: (inout Account) -> Void
    ) {
        let index = open(target, partitions: partitions)
        let before = queues[index].accounts[partition.index]
        change(&queues[index].accounts[partition.index])
        let after = queues[index].accounts[partition.index]
        queues[index].records += after.records - before.records
        queues[index].bytes += after.bytes - before.bytes
        records += after.records - before.records
        bytes += after.bytes - before.bytes
        pinnedBytes += after.pinnedBytes - before.pinnedBytes
    }

    /// A non-empty account last stored before `beforeMs`. A later run knows only the stored age.
    func unstored(since beforeMs: Int64) -> (
        target: NodeNumber, partition: PartitionID, account: Account
    )? {
        for queue in queues where queue.records > 0 {
            for (index, account) in queue.accounts.enumerated()
            where account.records > 0 && account.storedMs < beforeMs {
                return (queue.target, PartitionID(rawValue: UInt16(index)), account)
            }
        }
        return nil
    }

    /// The sums over one target's partitions.
    func summary(of target: NodeNumber) -> (records: Int, bytes: Int, oldestMs: Int64?) {
        guard let queue = queue(of: target) else { return (0, 0, nil) }
        let oldestMs = queue.accounts.lazy.filter { $0.records > 0 }.map(\.oldestMs).min()
        return (queue.records, queue.bytes, oldestMs)
    }

    /// The partitions in which hints for `target` were dropped.
    func dirty(of target: NodeNumber) -> [PartitionID] {
        (queue(of: target)?.accounts ?? []).enumerated().compactMap { index, account in
            account.dirtySinceMs > 0 ? PartitionID(rawValue: UInt16(index)) : nil
        }
    }

    private func queue(of target: NodeNumber) -> Queue? {
        queues.first { $0.target == target }
    }

    private mutating func open(_ target: NodeNumber, partitions: Int) -> Int {
        let index = queues.firstIndex { $0.target >= target } ?? queues.count
        if index == queues.count || queues[index].target != target {
            let accounts = [Account](repeating: Account(), count: partitions)
            queues.insert(Queue(target: target, accounts: accounts), at: index)
            targets.insert(target, at: index)
        }
        return index
    }
}
