internal import MartletCausality

/// The part of an object that exists once the key has held a collection, until it is purged.
///
/// Invariant: `tables` is sorted by type, without repetition, and none is empty.
struct Collections: Sendable, Equatable {
    private struct Storage: Sendable, Equatable {
        var tables: [CellTable] = []
        var isExpired = false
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

    var payloadSize: Int { tables.reduce(0) { $0 + $1.payloadSize } }

    var latestStamp: Timestamp { tables.reduce(.zero) { max($0, $1.latestStamp) } }

    /// On the wire: never change the mixing.
    var fingerprint: UInt64 {
        var hash: UInt64 = 0x4365_6C6C_7331
        for table in tables {
            for event in table.typeEntries {
                let salt = event.stamp.rawValue &* 8 &+ UInt64(table.type.rawValue)
                hash &+= event.dot.fingerprint(salt: salt)
            }
            hash &+= table.digest
        }
        return hash
    }

    func forEachEvent(_ body: (WriteEvent) -> Void) {
        for table in tables { table.forEachEvent(body) }
    }

    func containsEvent(where isWanted: (WriteEvent) -> Bool) -> Bool {
        var isFound = false
        forEachEvent { isFound = isFound || isWanted($0) }
        return isFound
    }

    /// Gives each entry the timestamp that `transform` returns, and drops it for nil.
    mutating func mapStamps(_ transform: (WriteEvent) -> Timestamp?) {
        guard containsEvent(where: { transform($0) != $0.stamp }) else { return }
        tables = tables.map { $0.mapStamps(transform) }.filter { !$0.isEmpty }
        isExpired = false
    }

    mutating func removeAll(where isRemoved: (WriteEvent) -> Bool) {
        mapStamps { isRemoved($0) ? nil : $0.stamp }
    }
}
