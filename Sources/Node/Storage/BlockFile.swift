internal import Glibc
internal import MartletCRocksDBEvents
internal import MartletEssentials

/// Where a block lies in an SST file. The size excludes its trailer.
struct BlockHandle: Equatable {
    let offset: UInt64
    let size: UInt64

    var end: UInt64 { offset + size + UInt64(martlet_block_trailer_size) }
}

extension BlockHandle {
    init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(offset: try reader.readVarint(), size: try reader.readVarint())
        guard max(offset, size) < 1 << 48 else { throw .invalid("block handle") }
    }
}

/// An SST file as a sequence of blocks, each followed by its checksum, and a footer.
final class BlockFile {
    private static let pageSize = 4096

    private let descriptor: Int32
    private let size: UInt64

    /// Nil if it cannot be opened.
    init?(_ path: String) {
        guard let size = DataDirectory.size(of: path) else { return nil }
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        (self.descriptor, self.size) = (descriptor, size)
    }

    deinit { _ = close(descriptor) }

    /// Nil if it is unreadable or invalid.
    var footer: (metaindex: BlockHandle, index: BlockHandle)? {
        let offset = size - min(size, UInt64(martlet_footer_size))
        var (metaindex, index) = (martlet_block_handle_t(), martlet_block_handle_t())
        guard let bytes = read(at: offset, count: martlet_footer_size),
            unsafe martlet_footer_decode(bytes, offset, &metaindex, &index) != 0
        else { return nil }
        return (
            BlockHandle(offset: metaindex.offset, size: metaindex.size),
            BlockHandle(offset: index.offset, size: index.size)
        )
    }

    /// The uncompressed contents; nil if the block is unreadable or corrupt.
    func block(_ handle: BlockHandle) -> TableBlock? {
        guard handle.end <= size,
            var bytes = read(at: handle.offset, count: Int(handle.end - handle.offset)),
            unsafe martlet_block_is_sound(bytes, bytes.count) != 0
        else { return nil }
        let compression = bytes[Int(handle.size)]
        bytes.removeLast(martlet_block_trailer_size)
        guard compression != 0 else { return TableBlock(bytes) }
        var reader = ByteReader(bytes)
        guard let count = try? reader.readVarint(), count <= Int32.max,
            let source = try? reader.readBytes(count: reader.remaining)
        else { return nil }
        var contents = [UInt8](repeating: 0, count: Int(count))
        let isDone = unsafe martlet_block_decompress(
            compression, source, source.count, &contents, Int(count))
        return isDone != 0 ? TableBlock(contents) : nil
    }

    /// The data blocks in key order; nil if a part of the index is unreadable.
    var dataBlocks: [BlockHandle]? {
        guard let top = footer.flatMap({ block($0.index)?.handles }) else { return nil }
        // Data begins the file. An index that points elsewhere lists its own partitions.
        guard top.first.map({ $0.offset > 0 }) == true else { return top }
        let partitions = top.compactMap { block($0)?.handles }
        return partitions.count == top.count ? Array(partitions.joined()) : nil
    }

    /// The partitions of the filter that are unreadable. RocksDB's own verification skips them.
    var corruptFilters: [BlockHandle] {
        let metaindex = footer.flatMap { block($0.metaindex)?.fields }
        var reader = ByteReader(
            metaindex?.first { $0.key.hasPrefix("partitionedfilter.") }?.value ?? [])
        let top = (try? BlockHandle(from: &reader)).flatMap { block($0)?.handles }
        return top?.filter { block($0) == nil } ?? []
    }

    /// Finds the blocks without footer or index, by their checksums: from the start of the file up
    /// to the first one that is damaged. Holds the whole file in memory.
    func walk() -> [BlockHandle] {
        let bytes = read(at: 0, count: Int(size)) ?? readUpToError()
        var found: [BlockHandle] = []
        var offset = 0
        while true {
            let count = unsafe bytes.withUnsafeBytes { bytes in
                unsafe martlet_block_measure(
                    bytes.baseAddress?.advanced(by: offset), bytes.count - offset)
            }
            guard count > 0 else { return found }
            found.append(
                BlockHandle(
                    offset: UInt64(offset), size: UInt64(count - martlet_block_trailer_size)))
            offset += count
        }
    }

    private func readUpToError() -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < size,
            let page = read(
                at: UInt64(bytes.count), count: min(Self.pageSize, Int(size) - bytes.count))
        {
            bytes += page
        }
        return bytes
    }

    private func read(at offset: UInt64, count: Int) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: count)
        return unsafe pread(descriptor, &bytes, count, off_t(offset)) == count ? bytes : nil
    }
}
