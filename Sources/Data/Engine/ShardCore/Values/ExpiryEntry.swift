internal import MartletAntiEntropy
internal import MartletEssentials
package import MartletObjects
internal import MartletPlacement
package import MartletRecords

// The records of the expiry index, in `Family.trees` after the secondary indexes. On disk, from
// feature level 6 on. Never reorder or reuse. Integers are big endian.
//
//     key    13 × 0xFF, 3, u16 arc, u64 time in ms since 1970, u64 position, the key's bytes
//     value  nothing
//
// An arc is a partition of the ring as it was founded. It belongs to one shard, and survives
// splits.

/// Says that a key has to be looked at, at some time.
package struct ExpiryEntry: Sendable, Equatable {
    /// Fields that expire within this time of the first are removed by one write.
    static let fieldDelayMs: UInt64 = 500
    private static let prefix = TreeLog.keysEnd + [0xFF, 0xFF, 3]

    package let key: ObjectKey
    package let dueMs: UInt64

    /// When the object or one of its fields is to be expired; .max for never.
    @inline(__always)
    package static func dueMs(
        of object: borrowing Object, _ key: @autoclosure () -> ObjectKey?, _ lifetime: Lifetime
    )
        -> UInt64
    {
        let endMs = lifetime.endMs ?? .max
        guard lifetime != .over, object.hasFieldTTLs, key()?.database != .system,
            let fieldMs = object.firstFieldExpiryMs
        else { return endMs }
        return min(endMs, min(fieldMs, .max - fieldDelayMs) + fieldDelayMs)
    }

    static func arc(of position: Position, _ partitioning: Partitioning) -> Int {
        partitioning.partition(of: position).index >> partitioning.doublings
    }

    /// The least name of an arc's entries from this time on.
    static func start(of arc: Int, atMs: UInt64 = 0) -> [UInt8] {
        var name = prefix
        name.appendBigEndian(UInt16(arc))
        name.appendBigEndian(atMs)
        return name
    }

    func name(_ partitioning: Partitioning) -> [UInt8] {
        var name: [UInt8] = []
        name.reserveCapacity(Self.prefix.count + 18 + key.bytes.count)
        name += Self.prefix
        name.appendBigEndian(UInt16(Self.arc(of: key.position, partitioning)))
        name.appendBigEndian(dueMs)
        name.appendBigEndian(key.position.rawValue)
        name += key.bytes
        return name
    }
}

extension ExpiryEntry {
    /// Nil for any other record.
    package init?(name: [UInt8]) {
        guard name.starts(with: Self.prefix), name.count >= Self.prefix.count + 18 else {
            return nil
        }
        var reader = ByteReader(name, in: Self.prefix.count + 2..<name.count)
        guard let dueMs: UInt64 = try? reader.readBigEndian(),
            let position: UInt64 = try? reader.readBigEndian()
        else { return nil }
        let bytes = Array(name[reader.offset...])
        self.init(
            key: ObjectKey(position: Position(rawValue: position), bytes: bytes), dueMs: dueMs)
    }
}

extension Lifetime {
    /// Nil without a TTL.
    @inline(__always) var endMs: UInt64? { if case .until(let ms) = self { ms } else { nil } }
}

extension KeyCensus {
    @inline(__always)
    mutating func replace(_ old: Lifetime, with new: Lifetime, in database: Database) {
        if old != .over { add(-1, in: database, expiringAtMs: old.endMs) }
        if new != .over { add(1, in: database, expiringAtMs: new.endMs) }
    }
}
