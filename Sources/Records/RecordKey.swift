public import MartletEssentials
public import MartletPlacement

// The key of a RocksDB record. On disk. Never reorder or reuse.
//
//     u64  position of the key (big endian, so that records sort along the ring)
//     varint length of the key in bytes (0 to 65,536)
//     …    key
//     u8   kind: 0 head (context, deadlines, and a string's value); 1 is kept for cells
//     …    name of the cell (kind 1)
//
// Position first makes a slot, a partition at any Q, a tree segment and a transfer each one
// contiguous range: see docs/internals/formats.md.

/// Names of records in the objects family.
public enum RecordKey {
    static let headKind: UInt8 = 0

    /// The record that holds a key's context and, for a string, its value.
    public static func head(of key: ObjectKey) -> [UInt8] {
        let (position, size) = (key.position.rawValue, key.bytes.count)
        var bytes = [UInt8](capacity: 8 + UInt64.varintSizeMax + size + 1) { head in
            head.appendLittleEndian(position.byteSwapped)
            head.appendVarint(UInt64(size))
        }
        bytes.append(contentsOf: key.bytes)
        bytes.append(headKind)
        return bytes
    }

    /// The least record key at or after `position`.
    public static func first(at position: Position) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendBigEndian(position.rawValue)
        return bytes
    }

    /// A key greater than every record key at `position` and none at a later one.
    public static func end(of position: Position) -> [UInt8] {
        guard position.rawValue < .max else { return [UInt8](repeating: 0xFF, count: 16) }
        return first(at: Position(rawValue: position.rawValue + 1))
    }

    /// The deletion of every object of a partition.
    public static func deletion(
        of partition: PartitionID, _ partitioning: Partitioning
    ) -> WriteBatch.Change {
        let positions = partitioning.positions(of: partition)
        return .deleteRange(
            .objects, from: first(at: positions.lowerBound), to: end(of: positions.upperBound))
    }

    /// The position with which a record's key begins; the first one for what is no record's key.
    public static func position(of name: [UInt8]) -> Position {
        var reader = ByteReader(name)
        return Position(rawValue: (try? reader.readBigEndian()) ?? 0)
    }

    /// The position of the head record whose key lies at `range`; nil for anything else.
    public static func position(ofHeadIn bytes: [UInt8], at range: Range<Int>) -> Position? {
        var reader = ByteReader(bytes, in: range)
        guard let position: UInt64 = try? reader.readBigEndian(),
            let size = try? reader.readVarint(), Int(clamping: size) == reader.remaining - 1,
            bytes[range.upperBound - 1] == headKind
        else { return nil }
        return Position(rawValue: position)
    }

    /// The database of a head record's key; meaningless for anything else.
    public static func database(ofHead name: Span<UInt8>) -> Database {
        guard name.count >= 10 else { return .zero }
        var (position, start): (UInt64, Int) = (0, 8)
        for index in 0..<start { position = position << 8 | UInt64(name[index]) }
        // Skip the key's length.
        while start < name.count - 2, name[start] >= 0x80 { start += 1 }
        let key = name.extracting(start + 1..<name.count - 1)
        return Position(rawValue: position).database(of: key)
    }

    /// Reads back the key of a head record; nil for records of other kinds.
    public static func parseHead(_ bytes: [UInt8]) throws(DecodingError) -> ObjectKey? {
        var reader = ByteReader(bytes)
        let position: UInt64 = try reader.readBigEndian()
        let key = try reader.readSized()
        guard try reader.readByte() == headKind else { return nil }
        try reader.finish()
        return ObjectKey(position: Position(rawValue: position), bytes: key)
    }
}
