public import MartletPlacement
public import MartletRESP

/// How many keys some partitions have, as far as they were counted.
public struct KeyCount: Sendable, Equatable {
    /// The keys of one database, or of several.
    public struct Tally: Sendable, Equatable {
        /// Keys in the counted partitions, at the time of their count.
        public package(set) var counted: Int
        /// Expired keys among them, keys with a TTL, and the sum of those TTLs.
        public package(set) var expired: Int
        public package(set) var expiring: Int
        public package(set) var leftMs: Int
        /// From a node of an earlier release: the change since each partition's count.
        public package(set) var change: Int

        package init(
            counted: Int = 0, expired: Int = 0, expiring: Int = 0, leftMs: Int = 0, change: Int = 0
        ) {
            (self.counted, self.expired, self.expiring) = (counted, expired, expiring)
            (self.leftMs, self.change) = (leftMs, change)
        }

        package mutating func add(_ other: Tally) {
            counted += other.counted
            expired += other.expired
            leftMs = leftMs.addingReportingOverflow(other.leftMs).partialValue
            expiring += other.expiring
            change += other.change
        }
    }

    public struct Estimate {
        public var live = 0
        /// Keys with a TTL, and their mean TTL.
        public var expiring = 0
        public var averageLeftMs = 0
    }

    /// By database, up to the last one in use. Never empty.
    package var tallies: [Tally]
    public package(set) var partitionsCounted: Int
    public package(set) var partitionsHeld: Int

    public static let none = KeyCount()

    package init(tallies: [Tally] = [Tally()], partitionsCounted: Int = 0, partitionsHeld: Int = 0)
    {
        self.tallies = tallies
        (self.partitionsCounted, self.partitionsHeld) = (partitionsCounted, partitionsHeld)
    }

    /// Of all databases.
    public var total: Tally { tallies.reduce(into: Tally()) { $0.add($1) } }

    public mutating func add(_ other: KeyCount) {
        for (index, tally) in other.tallies.enumerated() { add(tally, at: index) }
        partitionsCounted += other.partitionsCounted
        partitionsHeld += other.partitionsHeld
    }

    package mutating func add(_ tally: Tally, at index: Int) {
        while tallies.count <= index { tallies.append(Tally()) }
        tallies[index].add(tally)
    }

    /// Extrapolates from the counted partitions to the whole ring.
    ///
    /// - Parameter database: nil for all.
    public func estimate(partitions: Int, in database: Database? = nil) -> Estimate {
        guard partitionsHeld > 0, database?.index ?? 0 < tallies.count else { return Estimate() }
        let keys = database.map { tallies[$0.index] } ?? total
        let uncounted = Double(partitionsHeld) / Double(max(partitionsCounted, 1))
        let notHeld = Double(partitions) / Double(partitionsHeld)
        let live = Double(keys.counted) * uncounted + Double(keys.change - keys.expired)
        // TTLs that were set since startup are known for all partitions.
        let withTTL =
            Double(keys.expiring) + Double(min(keys.expiring, keys.counted)) * (uncounted - 1)
        return Estimate(
            live: Int((max(0, live) * notHeld).rounded()),
            expiring: Int((max(0, withTTL) * notHeld).rounded()),
            averageLeftMs: max(0, keys.leftMs) / max(1, keys.expiring))
    }
}

/// Between members a count is an array of integers: the tally of database 0, the partitions counted
/// and held, and then the tallies of further databases.
extension KeyCount {
    private static var fields: [WritableKeyPath<Tally, Int>] {
        [\.counted, \.expired, \.expiring, \.leftMs, \.change]
    }

    /// Parses a member's reply; nil if it is malformed.
    init?(_ reply: Reply?) {
        let size = Self.fields.count
        guard case .array(var parts) = reply, parts.count % size == 2,
            (1...Database.count).contains(parts.count / size),
            let counted = Self.number(parts.remove(at: size)),
            let held = Self.number(parts.remove(at: size))
        else { return nil }
        self.init(
            tallies: Array(repeating: Tally(), count: parts.count / size),
            partitionsCounted: counted, partitionsHeld: held)
        for (index, part) in parts.enumerated() {
            let field = Self.fields[index % size]
            guard let value = Self.number(part, isBounded: field != \.leftMs) else { return nil }
            tallies[index / size][keyPath: field] = value
        }
    }

    /// Bounded, so that the sum over all members cannot overflow.
    private static func number(_ part: Reply, isBounded: Bool = true) -> Int? {
        guard case .integer(let value) = part, !isBounded || value.magnitude <= 1 << 46 else {
            return nil
        }
        return Int(exactly: value)
    }

    public var reply: Reply {
        var numbers = tallies.flatMap { tally in Self.fields.map { tally[keyPath: $0] } }
        numbers.insert(contentsOf: [partitionsCounted, partitionsHeld], at: Self.fields.count)
        return .array(numbers.map { .integer(Int64($0)) })
    }
}
