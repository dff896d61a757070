public import MartletRESP

/// How many keys some partitions have, as far as they were counted.
public struct KeyCount: Sendable, Equatable {
    /// Keys of the partitions that were counted, then.
    public internal(set) var counted = 0
    /// Keys past their deadlines that are still among them; those with a deadline to come, and how
    /// many ms they have left in all.
    public internal(set) var expired = 0
    public internal(set) var expiring = 0
    public internal(set) var leftMs = 0
    /// By how much the keys of all partitions have become more since: since their count, or since
    /// the start where they were not counted yet.
    public internal(set) var change = 0
    public internal(set) var partitionsCounted = 0
    public internal(set) var partitionsHeld = 0

    /// Of no partition.
    public static let none = KeyCount()

    public mutating func add(_ other: KeyCount) {
        counted += other.counted
        expired += other.expired
        leftMs = leftMs.addingReportingOverflow(other.leftMs).partialValue
        expiring += other.expiring
        change += other.change
        partitionsCounted += other.partitionsCounted
        partitionsHeld += other.partitionsHeld
    }

    /// The keys of a ring of `partitions` partitions, if those that were not counted, and those
    /// that this node does not hold, are like the others.
    public func estimate(partitions: Int) -> Estimate {
        guard partitionsHeld > 0 else { return Estimate() }
        let uncounted = Double(partitionsHeld) / Double(max(partitionsCounted, 1))
        let notHeld = Double(partitions) / Double(partitionsHeld)
        let live = Double(counted) * uncounted + Double(change - expired)
        return Estimate(
            live: Int((max(0, live) * notHeld).rounded()),
            expiring: Int((Double(max(0, expiring)) * uncounted * notHeld).rounded()),
            averageLeftMs: max(0, leftMs) / max(1, expiring))
    }

    /// What clients see of it.
    public struct Estimate {
        public var live = 0
        /// Those of them with a deadline, and how long they have left on average.
        public var expiring = 0
        public var averageLeftMs = 0
    }
}

extension KeyCount {
    private static var fields: [WritableKeyPath<KeyCount, Int>] {
        [
            \.counted, \.expired, \.expiring, \.leftMs, \.change, \.partitionsCounted,
            \.partitionsHeld,
        ]
    }

    /// As a member tells it; nil for anything else.
    init?(_ reply: Reply?) {
        self.init()
        guard case .array(let parts) = reply, parts.count == Self.fields.count else { return nil }
        for (field, part) in zip(Self.fields, parts) {
            // Bounded, so that the sum of all members is one.
            guard case .integer(let value) = part, let value = Int(exactly: value),
                value.magnitude <= 1 << 46 || field == \.leftMs
            else { return nil }
            self[keyPath: field] = value
        }
    }

    public var reply: Reply { .array(Self.fields.map { .integer(Int64(self[keyPath: $0])) }) }
}
