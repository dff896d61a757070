internal import MartletEssentials

/// One entry of an SST file, as RocksDB stores it.
struct TableEntry: Equatable {
    let key: [UInt8]
    let sequence: UInt64
    /// Nil for a deletion; for a range deletion, the end of the range.
    let value: [UInt8]?
}

/// The uncompressed contents of a block of an SST file:
///
///     entries  each: varint bytes shared with the previous key, varint other bytes of the key,
///              varint bytes of the value (not in an index), the rest of the key, the value
///     u32…     offsets of the restart points
///     u32      how many those are (little endian)
///
/// In data and range deletion blocks a key ends with a u64: the sequence number and, in its lowest
/// byte, the type.
struct TableBlock {
    private static let deletionType: UInt8 = 0
    private static let valueType: UInt8 = 1
    private static let rangeDeletionType: UInt8 = 0x0F

    private let bytes: [UInt8]

    init(_ bytes: [UInt8]) { self.bytes = bytes }

    /// Of a data block; nil if this is none.
    var records: [TableEntry]? { try? entries(of: [Self.valueType, Self.deletionType]) }

    /// Of a range deletion block; nil if this is none.
    var rangeDeletions: [TableEntry]? { try? entries(of: [Self.rangeDeletionType]) }

    /// Of a metaindex or properties block; nil if this is none.
    var fields: [String: [UInt8]]? {
        (try? pairs()).map { pairs in
            Dictionary(pairs.map { (String(decoding: $0.key, as: UTF8.self), $0.value) }) { $1 }
        }
    }

    /// Of an index block in which every entry is a restart point, which is RocksDB's default.
    var handles: [BlockHandle]? {
        do throws(DecodingError) {
            var reader = try entryReader()
            var found: [BlockHandle] = []
            while !reader.isAtEnd {
                guard try reader.readVarint() == 0 else { return nil }
                try reader.skip(try reader.readCount())
                found.append(try BlockHandle(from: &reader))
            }
            return found
        } catch {
            return nil
        }
    }

    private func entries(of types: [UInt8]) throws(DecodingError) -> [TableEntry] {
        var found: [TableEntry] = []
        for (key, value) in try pairs() {
            guard key.count >= 8 else { throw .invalid("internal key") }
            var reader = ByteReader(key, in: key.count - 8..<key.count)
            let tag: UInt64 = try reader.readLittleEndian()
            let type = UInt8(truncatingIfNeeded: tag)
            guard types.contains(type) else { throw .invalid("entry type") }
            found.append(
                TableEntry(
                    key: Array(key[..<(key.count - 8)]), sequence: tag >> 8,
                    value: type == Self.deletionType ? nil : value))
        }
        return found
    }

    private func pairs() throws(DecodingError) -> [(key: [UInt8], value: [UInt8])] {
        var reader = try entryReader()
        var found: [(key: [UInt8], value: [UInt8])] = []
        var key: [UInt8] = []
        while !reader.isAtEnd {
            let shared = try reader.readVarint()
            let (keySize, valueSize) = (try reader.readCount(), try reader.readCount())
            guard shared <= key.count else { throw .invalid("shared prefix") }
            key.removeLast(key.count - Int(shared))
            key += try reader.readBytes(count: keySize)
            found.append((key, try reader.readBytes(count: valueSize)))
        }
        return found
    }

    private func entryReader() throws(DecodingError) -> ByteReader {
        guard bytes.count >= 4 else { throw .invalid("block size") }
        var reader = ByteReader(bytes, in: bytes.count - 4..<bytes.count)
        let restarts = Int(try reader.readLittleEndian(UInt32.self))
        let end = bytes.count - 4 * (restarts + 1)
        guard end >= 0 else { throw .invalid("restart points") }
        // A block that was blanked has none.
        return ByteReader(bytes, in: 0..<(restarts == 0 ? 0 : end))
    }
}
