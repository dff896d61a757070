internal import MartletEssentials
public import MartletPlacement

/// The keys of one partition that have a value, expired or not, by database.
public struct KeyCensus: Sendable, Equatable {
    public struct Tally: Sendable, Equatable {
        public fileprivate(set) var keys = 0
        /// Those with a TTL.
        public fileprivate(set) var expiring = 0
        /// The sum of their expiry times, and a time by which all have expired.
        fileprivate var sumMs: Int128 = 0
        fileprivate var latestMs: UInt64 = 0

        /// The sum of the TTLs that are left; nil if all of them have run out.
        public func remainingMs(nowMs: UInt64) -> Int? {
            latestMs > nowMs ? Int(clamping: sumMs &- Int128(expiring) * Int128(nowMs)) : nil
        }
    }

    /// By database, up to the last one in use.
    public private(set) var tallies: [Tally] = []
    /// False for an estimate, and while the expiry index may lack keys of the partition.
    public var isExact: Bool
    /// No key that was added in this run expires earlier.
    public private(set) var earliestMs = UInt64.max
    /// One bit for each database that has had a key. A miscount cannot clear it.
    private var databases: UInt16 = 0

    public init(isExact: Bool) { self.isExact = isExact }

    /// False only if the database has no key with a value.
    public func mayHaveKeys(in database: Database) -> Bool {
        !isExact || databases & 1 << database.number != 0
    }

    /// A count has skipped unreadable records, which may be of any database.
    public mutating func noteUnreadable() { databases = .max }

    /// - Parameter count: negative to remove keys.
    public mutating func add(_ count: Int, in database: Database, expiringAtMs: UInt64? = nil) {
        guard database != .system else { return }
        let index = database.index
        while tallies.count <= index { tallies.append(Tally()) }
        databases |= 1 << database.number
        tallies[index].keys += count
        guard let atMs = expiringAtMs else { return }
        if tallies[index].expiring == 0 { tallies[index].latestMs = 0 }
        tallies[index].expiring += count
        tallies[index].sumMs &+= Int128(count) * Int128(atMs)
        guard count > 0 else { return }
        tallies[index].latestMs = max(tallies[index].latestMs, atMs)
        earliestMs = min(earliestMs, atMs)
    }

    public mutating func add(_ other: KeyCensus) {
        while tallies.count < other.tallies.count { tallies.append(Tally()) }
        (databases, earliestMs) = (databases | other.databases, min(earliestMs, other.earliestMs))
        for (index, tally) in other.tallies.enumerated() {
            tallies[index].keys += tally.keys
            tallies[index].expiring += tally.expiring
            tallies[index].sumMs &+= tally.sumMs
            tallies[index].latestMs = max(tallies[index].latestMs, tally.latestMs)
        }
    }

    /// An estimate for one of `count` equal parts of the partition. The parts add up to the whole.
    func share(_ place: Int, of count: Int) -> KeyCensus {
        func share(_ all: Int) -> Int { all / count + (place == 0 ? all % count : 0) }
        var part = self
        part.isExact = false
        part.tallies = tallies.map { tally in
            let expiring = share(tally.expiring)
            return Tally(
                keys: share(tally.keys), expiring: expiring,
                sumMs: tally.sumMs / Int128(max(1, tally.expiring)) &* Int128(expiring),
                latestMs: tally.latestMs)
        }
        return part
    }

    /// On disk. Never reorder or reuse: u8 whether it is exact, u16 the databases (little endian),
    /// and then varints: the number of tallies, and for each its keys and those that expire. If any
    /// do, the high and the low half of the sum of their expiry times, and the latest.
    func encode(into bytes: inout [UInt8]) {
        bytes.append(isExact ? 1 : 0)
        bytes.appendLittleEndian(databases)
        bytes.appendVarint(UInt64(tallies.count))
        for tally in tallies {
            // A record that the disk has lost can make a count negative.
            bytes.appendVarint(UInt64(clamping: tally.keys))
            bytes.appendVarint(UInt64(clamping: tally.expiring))
            guard tally.expiring > 0 else { continue }
            bytes.appendVarint(UInt64(truncatingIfNeeded: tally.sumMs >> 64))
            bytes.appendVarint(UInt64(truncatingIfNeeded: tally.sumMs))
            bytes.appendVarint(tally.latestMs)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        isExact = try reader.readByte() == 1
        databases = try reader.readLittleEndian()
        for _ in 0..<(try reader.readCount(max: Database.count)) {
            guard let keys = UInt32(exactly: try reader.readVarint()),
                let expiring = UInt32(exactly: try reader.readVarint())
            else { throw .invalid("key count") }
            var tally = Tally(keys: Int(keys), expiring: Int(expiring))
            if expiring > 0 {
                tally.sumMs = Int128(try reader.readVarint()) &<< 64
                tally.sumMs |= Int128(try reader.readVarint())
                tally.latestMs = try reader.readVarint()
            }
            tallies.append(tally)
        }
    }
}
