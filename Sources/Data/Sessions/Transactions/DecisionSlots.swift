internal import MartletEssentials

/// Chooses the partitions of a loop's decisions.
///
/// A decision lies with the replicas of one of its transaction's keys, so that it needs no further
/// node. Among the partitions of those replicas, it takes the one that was used last and is free.
/// That hash is in memory, and the write that adds a decision removes the one before it.
struct DecisionSlots {
    private static let countMax = 1024

    /// By a digest of their replicas. Looked up and never iterated.
    private var free: [UInt64: [UInt16]] = [:]
    private var count = 0
    private var epoch: UInt64 = 0

    /// Nil if no slot of these replicas is free.
    mutating func take(replicas: UInt64, epoch: UInt64) -> UInt16? {
        if epoch != self.epoch { (free, count, self.epoch) = ([:], 0, epoch) }
        guard let slot = free[replicas]?.popLast() else { return nil }
        count -= 1
        return slot
    }

    mutating func release(_ slot: UInt16, replicas: UInt64, epoch: UInt64) {
        guard epoch == self.epoch, count < Self.countMax, free[replicas]?.contains(slot) != true
        else { return }
        free[replicas, default: []].append(slot)
        count += 1
    }
}
