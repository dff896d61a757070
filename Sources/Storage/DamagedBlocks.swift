internal import CXXHash
internal import Essentials
internal import Glibc

/// Neighbouring blocks of one table of objects whose checksums are wrong.
public struct DamagedBlocks: Sendable, Equatable {
    /// The table's file, without its directory.
    public let table: String
    /// Their records have keys from `start` on, and before `end`.
    public let start: [UInt8]
    public let end: [UInt8]
    /// Where the first of them lies in the file.
    let offset: UInt64
}

/// Where a block lies whose checksum is wrong, as RocksDB's error tells it.
///
/// A table is of no use to RocksDB as long as one of its blocks is damaged: no compaction gets past
/// it, so tables pile up above it for ever. Nor can a table be taken out of an open database. But a
/// block can be replaced, where it lies, by one of the same size that has no records:
///
///     zeros  as many as the block had bytes: the last four say that it has no restart points
///     u8     0, not compressed
///     u32    (little endian) the lower half of XXH3 of the zeros
///
/// That is RocksDB's block-based table format, version 5 with checksums of type 4, which
/// `RocksDBOptions` asks for. A test holds it against the library. If the write is torn, the block
/// is as damaged as it was.
struct BlockPlace: Equatable {
    private static let trailerSize = 5

    let table: String
    let offset: UInt64
    let size: Int

    /// Nil for any other error. The text ends: "…, type = 4 in PATH offset N size N".
    init?(error text: String) {
        let words = Array(text.split(separator: " ").suffix(5))
        guard text.hasPrefix("Corruption: block checksum mismatch"), text.contains(", type = 4 "),
            words.count == 5, words[1] == "offset", words[3] == "size",
            let name = words[0].split(separator: "/").last, name.hasSuffix(".sst"),
            let offset = UInt64(words[2]), let size = Int(words[4]), size >= 4
        else { return nil }
        (table, self.offset, self.size) = (String(name), offset, size)
    }

    var endOffset: UInt64 { offset + UInt64(size + Self.trailerSize) }

    /// Puts a block without records here, durably.
    func blank(in directory: String) throws(StorageError) {
        var block = [UInt8](repeating: 0, count: size)
        let checksum = unsafe XXH3_64bits(block, size)
        block.append(0)
        block.appendLittleEndian(UInt32(truncatingIfNeeded: checksum))
        let path = directory + "/" + table
        let file = unsafe open(path, O_WRONLY | O_CLOEXEC)
        defer { if file >= 0 { close(file) } }
        guard file >= 0, unsafe pwrite(file, block, block.count, off_t(offset)) == block.count,
            fdatasync(file) == 0
        else { throw .io(reason: "\(path): \(unsafe String(cString: strerror(errno)))") }
    }
}
