internal import Glibc
internal import MartletCRocksDBEvents
public import MartletRecords

/// Neighbouring data blocks of one SST file that cannot be read, or a block of its index.
public struct DamagedBlocks: Sendable, Hashable {
    public let family: Family
    /// The table's file, without its directory.
    public let table: String
    /// Their records have keys from `start` on, and before `end`.
    public let start: [UInt8]
    public let end: [UInt8]
    /// Where the first of them lies in the file.
    let offset: UInt64
}

/// Where a block lies that cannot be read, as the error tells it.
///
/// A table is of no use to RocksDB as long as one of its blocks is damaged: no compaction gets past
/// it, so tables pile up above it for ever. Nor can a table be taken out of an open database. But a
/// block can be replaced, where it lies, by one of the same size that has no entries (blocks.h). A
/// test holds that against the library. If the write is torn, the block is as damaged as it was.
struct BlockPlace: Equatable {
    let table: String
    let offset: UInt64
    let size: Int
}

extension BlockPlace {
    /// Nil for any other error. The text ends: "… in PATH offset N size N".
    init?(error text: String) {
        let words = Array(text.split(separator: " ").suffix(5))
        let isMismatch =
            text.hasPrefix("Corruption: block checksum mismatch") && text.contains(", type = 4 ")
        guard isMismatch || text.hasPrefix("Corruption: unreadable block"),
            words.count == 5, words[1] == "offset", words[3] == "size",
            let name = words[0].split(separator: "/").last, name.hasSuffix(".sst"),
            let offset = UInt64(words[2]), let size = Int(words[4]), size >= 4
        else { return nil }
        self.init(table: String(name), offset: offset, size: size)
    }

    /// Puts an empty block here, durably. A bad sector may refuse the write, or stay unreadable
    /// after it: the block then reads as empty until the database is closed.
    func blank(in directory: String) throws(StorageError) {
        let count = size + martlet_block_trailer_size
        var block = [UInt8](repeating: 0, count: count)
        unsafe martlet_block_make_empty(&block, count)
        let path = directory + "/" + table
        unsafe martlet_files_mask_block(path, offset, count)
        let file = unsafe open(path, O_WRONLY | O_CLOEXEC)
        defer { if file >= 0 { close(file) } }
        let isWritten =
            unsafe file >= 0 && pwrite(file, block, count, off_t(offset)) == count
            && fdatasync(file) == 0
        guard isWritten || errno == EIO else {
            throw .io(reason: DataDirectory.failure("write", path))
        }
    }
}
