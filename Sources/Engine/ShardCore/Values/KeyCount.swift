public import MartletRESP

/// How many keys some partitions have, as far as they were counted.
public struct KeyCount: Sendable, Equatable {
    /// Keys in the counted partitions, at the time of their count.
    public internal(set) var counted = 0
    /// Expired keys among them, keys with a TTL, and the sum of those TTLs.
    public internal(set) var expired = 0
    public internal(set) var expiring = 0
    public internal(set) var leftMs = 0
    /// The change since each partition's count, or since startup if it has none.
    public internal(set) var change = 0
    public internal(set) var partitionsCounted = 0
    public internal(set) var partitionsHeld = 0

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

    /// Extrapolates from the counted partitions to the whole ring.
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

    public struct Estimate {
        public var live = 0
        /// Keys with a TTL, and their mean TTL.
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

    /// Parses a member's reply; nil if it is malformed.
    init?(_ reply: Reply?) {
        self.init()
        guard case .array(let parts) = reply, parts.count == Self.fields.count else { return nil }
        for (field, part) in zip(Self.fields, parts) {
            // Bounded, so that the sum over all members cannot overflow.
            guard case .integer(let value) = part, let value = Int(exactly: value),
                value.magnitude <= 1 << 46 || field == \.leftMs
            else { return nil }
            self[keyPath: field] = value
        }
    }

    public var reply: Reply { .array(Self.fields.map { .integer(Int64(self[keyPath: $0])) }) }
}
