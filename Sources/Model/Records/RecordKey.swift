public import MartletEssentials
public import MartletPlacement

// The key of a RocksDB record. On disk. Never reorder or reuse.
//
//     u64  position of the key (big endian, so that records sort along the ring)
//     varint length of the key in bytes (0 to 65,536)
//     …    key
//     u8   kind: 0 head (context, deadlines, and a string's value), 1 cell
//     u64  in a cell: the generation that its head names (big endian)
//     …    in a cell: its type and name, or the number of a page (see CellRecords and
//          PagedCollection in Objects)
//
// Position first makes a slot, a partition at any Q, a tree segment and a transfer each one
// contiguous range: see docs/internals/formats.md.

/// Names of records in the objects family.
public enum RecordKey {
    static let headKind: UInt8 = 0
    private static let cellKind: UInt8 = 1

    /// The record that holds a key's context and, for a string, its value.
    public static func head(of key: ObjectKey) -> [UInt8] {
        let (position, size) = (key.position.rawValue, key.bytes.count)
        var bytes: [UInt8] = []
        bytes.append(addingCapacity: 8 + UInt64.varintSizeMax + size + 1) { head in
            head.appendLittleEndian(position.byteSwapped)
            head.appendVarint(UInt64(size))
        }
        bytes.append(contentsOf: key.bytes)
        bytes.append(headKind)
        return bytes
    }

    /// What the cell records of a head share. Those of other generations are leftovers.
    public static func cells(ofHead name: [UInt8], generation: UInt64) -> [UInt8] {
        var prefix = allCells(ofHead: name).from
        prefix.appendBigEndian(generation)
        return prefix
    }

    /// The end of the range that begins at such a prefix.
    public static func end(ofCells prefix: [UInt8]) -> [UInt8] { prefix + [0xFF] }

    /// The range of a head's cell records, of all generations.
    public static func allCells(ofHead name: [UInt8]) -> (from: [UInt8], to: [UInt8]) {
        (name.dropLast() + [cellKind], name.dropLast() + [cellKind + 1])
    }

    /// The name of the head that a cell record belongs to; nil for any other record.
    public static func head(ofCell name: Span<UInt8>) -> [UInt8]? {
        var (size, shift, next) = (0, 0, 8)
        repeat {
            guard next < name.count, shift <= 21 else { return nil }
            size |= Int(name[next] & 0x7F) << shift
            (shift, next) = (shift + 7, next + 1)
        } while name[next - 1] >= 0x80
        guard next + size < name.count - 1, name[next + size] == cellKind else { return nil }
        return (0..<next + size).map { name[$0] } + [headKind]
    }

    /// The key that a head or cell record belongs to; nil for a malformed name.
    public static func owner(of name: [UInt8]) -> ObjectKey? {
        // Callers skip or report a malformed name, whatever is wrong with it.
        try? parseHead(head(ofCell: name.span) ?? name)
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
