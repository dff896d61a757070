internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// What some keys count towards a size bound.
struct BoundUsage: Sendable, Equatable {
    var bytes = 0
    var keys = 0

    mutating func add(_ new: BoundUsage, replacing old: BoundUsage = BoundUsage()) {
        bytes += new.bytes - old.bytes
        keys += new.keys - old.keys
    }
}

extension BoundUsage {
    /// Needs only the head record. An expired value counts until it is swept or evicted.
    init(_ key: ObjectKey, _ object: Object) {
        let isLive = object.lifetime != .over
        self.init(bytes: isLive ? key.bytes.count + object.payloadSize : 0, keys: isLive ? 1 : 0)
    }
}

/// How much of each size bound this shard's replicas hold: a count of the disk, kept current by
/// every store. Nothing of it survives a restart.
struct BoundAccounts: Sendable {
    /// The count of one partition, a chunk at a time. It is exact although writes continue.
    struct Counting: Sendable {
        let partition: PartitionID
        /// Whether some bound lacks the partition's usage.
        let isUrgent: Bool
        /// `found` covers the records before this name.
        var next: [UInt8]
        /// By bound.
        var found: [BoundUsage]
        /// The scan in flight.
        var token: UInt64?
        /// Keys stored since that scan began, which it may or may not see, by their records' names.
        /// Only summed, so the order does not matter.
        var stored: [[UInt8]: (bound: Int, usage: BoundUsage)] = [:]
    }

    /// By bound and partition; nil until it is counted.
    var usage: [[BoundUsage?]] = []
    var counting: Counting?
    /// Whether some partition may lack its count.
    var hasUncounted = false
    /// Whether the indexes of the previous run are deleted.
    var hasStarted = false
    var nextScanNs: UInt64 = 0
    var lastCounted = PartitionID(rawValue: 0)
    /// By cache handle: the size that is counted for a live key of a bound.
    private var sizes: [Int] = []

    /// Returns the former size.
    @discardableResult
    mutating func setSize(_ size: Int, of handle: CacheHandle) -> Int {
        sizes += repeatElement(0, count: max(0, handle.index + 1 - sizes.count))
        return exchange(&sizes[handle.index], with: size)
    }

    /// The partition's records have changed other than by stores.
    mutating func invalidate(_ partition: PartitionID) {
        for bound in usage.indices { usage[bound][partition.index] = nil }
        if counting?.partition == partition { counting = nil }
        (hasUncounted, nextScanNs) = (true, 0)
    }

    mutating func invalidateAll(_ partitioning: Partitioning) {
        (usage, counting) = (usage.map { _ in partitioning.all.map { _ in nil } }, nil)
    }

    func isCounted(_ partition: PartitionID) -> Bool {
        usage.allSatisfy { $0[partition.index] != nil }
    }
}
