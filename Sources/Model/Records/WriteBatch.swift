internal import MartletEssentials

/// Changes that are applied together or not at all, in their order.
///
/// A value, reused pass after pass: `clear` keeps its memory, as far as most passes need it. It is
/// a buffer in the format of RocksDB's own batches, so that building one makes no call into C and
/// handing it over is one copy.
///
///     batch  := sequence (8) = 0 | count (4) | change...         little-endian
///     change := 0x01 | key | value        put, family 0
///               0x05 | family | key | value
///               0x00 | key                delete, family 0
///               0x04 | family | key
///               0x0F | start | end        delete of start <= key < end, family 0
///               0x0E | family | start | end
///     family := varint; key, value, start, end := varint length | bytes
///
/// On disk: RocksDB appends exactly these bytes to its WAL, which it has kept readable since
/// LevelDB (`db/write_batch.cc`, `db/dbformat.h`).
public struct WriteBatch: Sendable {
    /// Puts and deletes are limited by RocksDB to 32-bit lengths; ours end far below.
    public static let entryBytesMax = 1 << 30

    private static let headerBytes = 12

    private enum Tag {
        static let put: UInt8 = 0x01
        static let putInFamily: UInt8 = 0x05
        static let delete: UInt8 = 0x00
        static let deleteInFamily: UInt8 = 0x04
        static let deleteRange: UInt8 = 0x0F
        static let deleteRangeInFamily: UInt8 = 0x0E
    }

    /// One change of one record, or of a range of them.
    public enum Change: Sendable, Equatable {
        case put(Family, key: [UInt8], value: [UInt8])
        case delete(Family, key: [UInt8])
        case deleteRange(Family, from: [UInt8], to: [UInt8])
    }

    /// A value that is only copied into RocksDB's own batch.
    private struct LargeValue {
        /// Where it belongs in `small`.
        var offset: Int
        let bytes: [UInt8]
    }

    private static let largeMin = 256 << 10

    /// The batch without its large values.
    private var small: [UInt8]
    /// In the order of their offsets.
    private var large: [LargeValue] = []

    /// The whole batch; nil when it has large values: see `forEachChange`.
    public var bytes: [UInt8]? { large.isEmpty ? small : nil }

    public private(set) var rangeDeletionCount = 0

    /// How many changes the batch holds.
    public private(set) var count = 0 {
        didSet {
            let value = UInt32(count)
            var header = small.mutableSpan
            for index in 0..<4 {
                header[8 + index] = UInt8(truncatingIfNeeded: value >> (8 * UInt32(index)))
            }
        }
    }

    public init() {
        small = Array(repeating: 0, count: Self.headerBytes)
    }

    public var isEmpty: Bool { count == 0 }

    /// What the batch takes in the WAL, but for the framing of records.
    public var byteCount: Int { large.reduce(small.count) { $0 + $1.bytes.count } }

    /// Adds a change after those before.
    public mutating func append(_ change: consuming Change) {
        switch change {
        case .put(let family, let key, let value): put(key, value, in: family)
        case .delete(let family, let key): delete(key, in: family)
        case .deleteRange(let family, let start, let end):
            deleteRange(from: start, to: end, in: family)
        }
    }

    /// Sets the value of `key`.
    public mutating func put(_ key: [UInt8], _ value: [UInt8], in family: Family) {
        append(tag: Tag.put, orInFamily: Tag.putInFamily, family)
        append(key)
        if value.count < Self.largeMin {
            append(value)
        } else {
            appendLarge(value)
        }
        count += 1
    }

    /// Removes `key`, which need not exist.
    public mutating func delete(_ key: [UInt8], in family: Family) {
        append(tag: Tag.delete, orInFamily: Tag.deleteInFamily, family)
        append(key)
        count += 1
    }

    /// Removes every key with `start <= key < end`. One record, however many keys; but each slows
    /// the reads near it until it is compacted away: for vnodes, not for a handful of keys.
    ///
    /// - Precondition: `start <= end`.
    public mutating func deleteRange(from start: [UInt8], to end: [UInt8], in family: Family) {
        invariant(!end.lexicographicallyPrecedes(start), "a range ends before it starts")
        append(tag: Tag.deleteRange, orInFamily: Tag.deleteRangeInFamily, family)
        append(start)
        append(end)
        count += 1
        rangeDeletionCount += 1
    }

    /// What a cleared batch keeps for the next one.
    private static let spareBytesMax = 1 << 20

    /// Forgets all changes and keeps the memory, unless that is much.
    public mutating func clear() {
        if small.capacity > Self.spareBytesMax {
            self = WriteBatch()
        } else {
            if !large.isEmpty { large = [] }
            small.removeLast(small.count - Self.headerBytes)
            (count, rangeDeletionCount) = (0, 0)
        }
    }

    private mutating func append(tag: UInt8, orInFamily tagInFamily: UInt8, _ family: Family) {
        if family == .objects {
            small.append(tag)
        } else {
            small.append(tagInFamily)
            small.appendVarint(UInt64(family.rawValue))
        }
    }

    private mutating func append(_ part: [UInt8]) {
        invariant(part.count <= Self.entryBytesMax, "a key or value is over entryBytesMax")
        small.appendSized(part)
    }

    private mutating func appendLarge(_ value: [UInt8]) {
        invariant(value.count <= Self.entryBytesMax, "a value is over entryBytesMax")
        small.appendVarint(UInt64(value.count))
        large.append(LargeValue(offset: small.count, bytes: value))
    }
}

extension WriteBatch {
    /// Decodes the batch, for an engine that cannot take its bytes.
    public func forEachChange(_ body: (Change) -> Void) {
        do {
            var reader = ByteReader(small, in: Self.headerBytes..<small.count)
            var large = large[...]
            for _ in 0..<count { body(try Self.readChange(&reader, &large)) }
            try reader.finish()
        } catch {
            invariant(false, "a write batch cannot be decoded: \(error)")
        }
    }

    private static func readChange(
        _ reader: inout ByteReader, _ large: inout ArraySlice<LargeValue>
    ) throws(DecodingError) -> Change {
        let tag = try reader.readByte()
        var family = Family.objects
        if [Tag.putInFamily, Tag.deleteInFamily, Tag.deleteRangeInFamily].contains(tag) {
            let id = try reader.readVarint()
            guard let known = UInt32(exactly: id).flatMap(Family.init) else {
                throw .invalid("family")
            }
            family = known
        }
        let key = try reader.readSized()
        switch tag {
        case Tag.delete, Tag.deleteInFamily: return .delete(family, key: key)
        case Tag.put, Tag.putInFamily:
            let size = Int(clamping: try reader.readVarint())
            if let value = large.first, value.offset == reader.offset {
                large.removeFirst()
                return .put(family, key: key, value: value.bytes)
            }
            return .put(family, key: key, value: try reader.readBytes(count: size))
        case Tag.deleteRange, Tag.deleteRangeInFamily:
            return .deleteRange(family, from: key, to: try reader.readSized())
        default: throw .invalid("tag")
        }
    }
}
