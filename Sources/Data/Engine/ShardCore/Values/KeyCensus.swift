public import MartletCausality
internal import MartletEssentials
internal import MartletObjects
public import MartletPlacement

/// The keys found by a scan of one partition.
public struct KeyCensus: Sendable {
    struct Tally: Sendable {
        /// Keys with a value, expired or not.
        var live = 0
        var deadlines: ExpiryHistogram
    }

    private let flushed: Timestamp
    private let nowMs: UInt64
    /// By database, up to the last one that has a record.
    private(set) var tallies: [Tally] = []
    /// The databases that have records, or may have.
    private(set) var databases = DatabaseSet()

    /// - Parameter flushed: values up to this timestamp are ignored.
    public init(flushed: Timestamp, nowMs: UInt64) {
        self.flushed = flushed
        self.nowMs = nowMs
    }

    /// Counts a record, unless it is corrupt.
    public mutating func add(_ record: [UInt8], in database: Database) {
        guard var object = try? Object(head: record) else { return add(.over, in: database) }
        object.dropEntries(upTo: flushed)
        add(object.lifetime, in: database)
    }

    /// The scan has skipped unreadable records, which may be of any database.
    public mutating func noteGap() { databases = .all }

    mutating func add(_ lifetime: Lifetime, in database: Database) {
        guard database != .system else { return }
        databases.insert(database)
        guard lifetime != .over else { return }
        grow(to: database.index + 1)
        tallies[database.index].live += 1
        if case .until(let ms) = lifetime { tallies[database.index].deadlines.add(at: ms) }
    }

    mutating func add(_ other: KeyCensus) {
        databases.formUnion(other.databases)
        grow(to: other.tallies.count)
        for (index, tally) in other.tallies.enumerated() {
            tallies[index].live += tally.live
            tallies[index].deadlines.add(tally.deadlines)
        }
    }

    private mutating func grow(to count: Int) {
        while tallies.count < count {
            tallies.append(Tally(deadlines: ExpiryHistogram(nowMs: nowMs)))
        }
    }

    /// On the wire: u16 the databases that have records, a varint count of databases, and for each
    /// a varint of its live keys and its `ExpiryHistogram`.
    func encode(into bytes: inout [UInt8]) {
        bytes.appendLittleEndian(databases.bits)
        bytes.appendVarint(UInt64(tallies.count))
        for tally in tallies {
            bytes.appendVarint(UInt64(tally.live))
            tally.deadlines.encode(into: &bytes)
        }
    }

    /// Adds an encoded census.
    mutating func add(from reader: inout ByteReader) throws(DecodingError) {
        databases.formUnion(DatabaseSet(bits: try reader.readLittleEndian()))
        let count = try reader.readCount(max: Database.count)
        grow(to: count)
        for index in 0..<count {
            guard let live = UInt32(exactly: try reader.readVarint()) else {
                throw .invalid("key count")
            }
            tallies[index].live += Int(live)
            try tallies[index].deadlines.add(from: &reader)
        }
    }
}

struct DatabaseSet: Sendable {
    static let all = DatabaseSet(bits: .max)

    private(set) var bits: UInt16 = 0

    func contains(_ database: Database) -> Bool { bits & 1 << database.number != 0 }

    mutating func insert(_ database: Database) { bits |= 1 << database.number }

    mutating func formUnion(_ other: DatabaseSet) { bits |= other.bits }
}
