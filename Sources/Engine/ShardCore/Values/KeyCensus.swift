public import MartletCausality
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
        while tallies.count <= database.index {
            tallies.append(Tally(deadlines: ExpiryHistogram(nowMs: nowMs)))
        }
        tallies[database.index].live += 1
        if case .until(let ms) = lifetime { tallies[database.index].deadlines.add(at: ms) }
    }
}

struct DatabaseSet: Sendable {
    static let all = DatabaseSet(bits: .max)

    private(set) var bits: UInt16 = 0

    func contains(_ database: Database) -> Bool { bits & 1 << database.number != 0 }

    mutating func insert(_ database: Database) { bits |= 1 << database.number }

    mutating func formUnion(_ other: DatabaseSet) { bits |= other.bits }
}
