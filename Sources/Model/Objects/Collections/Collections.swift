internal import MartletCausality

/// The part of an object that exists once the key has held a collection, until it is purged.
///
/// Invariant: `tables` is sorted by type, without repetition, and none is empty.
struct Collections: Sendable, Equatable {
    private struct Storage: Sendable, Equatable {
        var tables: [CellTable] = []
        var isExpired = false
        var generation: UInt64?
        var deltaCount: Int?
        var lastLife = LastLife.Cache()
    }

    /// Exactly one element: a copy-on-write box of the size of a pointer.
    private var storage = [Storage()]

    /// There are several only after a type conflict.
    var tables: [CellTable] {
        get { storage[0].tables }
        _modify { yield &storage[0].tables }
    }

    /// Whether the key was found expired with exactly the object's current context. The cells stay
    /// until the purge, since a longer TTL may yet arrive.
    var isExpired: Bool {
        get { storage[0].isExpired }
        set { if newValue != isExpired { storage[0].isExpired = newValue } }
    }

    /// Set only in an outline, where it names the cell records.
    var generation: UInt64? {
        get { storage[0].generation }
        set { storage[0].generation = newValue }
    }

    /// Set only in the outline of a `PagedCollection`.
    var deltaCount: Int? {
        get { storage[0].deltaCount }
        set { storage[0].deltaCount = newValue }
    }

    var lastLife: LastLife? {
        get { storage[0].lastLife.value }
        set { storage[0].lastLife.value = newValue }
    }

    var payloadSize: Int { sum { $0.totals.payloadSize } }

    /// By index, which copies no table.
    @inline(__always)
    func sum(_ term: (borrowing CellTable) -> Int) -> Int {
        let tables = tables
        return tables.indices.reduce(0) { $0 + term(tables[$1]) }
    }

    var latestStamp: Timestamp { tables.reduce(.zero) { max($0, $1.totals.latestStamp) } }

    func table(_ type: CollectionType) -> CellTable? {
        tables.indices.first { tables[$0].type == type }.map { tables[$0] }
    }

    /// On the wire: never change the mixing.
    var fingerprint: UInt64 {
        var hash: UInt64 = 0x4365_6C6C_7331
        for table in tables {
            for event in table.typeEntries {
                let salt = event.stamp.rawValue &* 8 &+ UInt64(table.type.rawValue)
                hash &+= event.dot.fingerprint(salt: salt)
            }
            hash &+= table.totals.digest
        }
        return hash
    }

    func forEachEvent(_ body: (WriteEvent) -> Void) {
        _ = containsEvent {
            body($0)
            return false
        }
    }

    func containsEvent(where isWanted: (WriteEvent) -> Bool) -> Bool {
        tables.contains { $0.containsEvent(where: isWanted) }
    }

    /// Takes constant time unless some event is that old, or was until lately.
    func hasEvent(upTo stamp: Timestamp) -> Bool {
        tables.contains { table in
            table.totals.earliestStamp <= stamp && table.containsEvent { $0.stamp <= stamp }
        }
    }

    /// An outline loses a table only as a whole.
    mutating func removeAll(upTo stamp: Timestamp) {
        tables.removeAll { $0.totals.latestStamp <= stamp }
        if generation == nil { removeAll { $0.stamp <= stamp } }
    }

    /// Gives each entry the timestamp that `transform` returns, and drops it for nil.
    mutating func mapStamps(_ transform: (WriteEvent) -> Timestamp?) {
        if containsEvent(where: { transform($0) != $0.stamp }) { isExpired = false }
        tables = tables.map { $0.mapStamps(transform) }.filter { !$0.isEmpty }
    }

    /// Supersedes entries by an event, which keeps their marks.
    mutating func remove(_ write: Write, where isRemoved: (WriteEvent) -> Bool) {
        guard containsEvent(where: isRemoved) else { return }
        for index in tables.indices {
            tables[index].remove(write, keepsMarks: true, where: isRemoved)
        }
        tables.removeAll(where: \.isEmpty)
    }

    mutating func removeAll(where isRemoved: (WriteEvent) -> Bool) {
        if containsEvent(where: isRemoved) { mapStamps { isRemoved($0) ? nil : $0.stamp } }
    }
}
