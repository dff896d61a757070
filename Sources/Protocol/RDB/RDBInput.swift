internal import MartletEssentials

/// A cursor over bytes that arrive in chunks, with the primitive encodings of the RDB format.
///
/// It holds about one chunk. Memory for a string is allocated as its bytes arrive, never by its
/// announced length.
public struct RDBInput {
    private let nextChunk: () throws -> [UInt8]
    private var chunk: [UInt8]
    private var position = 0
    /// The number of bytes before `chunk`, and their CRC-64.
    private var chunkOffset = 0
    private var chunkChecksum: UInt64 = 0

    /// - Parameter nextChunk: returns no bytes at the end. Its errors are passed on.
    public init(nextChunk: @escaping () throws -> [UInt8]) {
        self.nextChunk = nextChunk
        chunk = []
    }

    public init(_ bytes: [UInt8]) {
        nextChunk = { [] }
        chunk = bytes
    }

    /// The number of bytes consumed.
    public var offset: Int { chunkOffset + position }

    /// The CRC-64 of the bytes consumed.
    public var checksum: UInt64 {
        CRC64.checksum(chunk, in: 0..<position, continuing: chunkChecksum)
    }

    /// The next bytes, without consuming them; fewer only at the end.
    public mutating func peek(_ count: Int) throws -> [UInt8] {
        while chunk.count - position < count, try refill() {}
        return Array(chunk[position...].prefix(count))
    }

    public mutating func isAtEnd() throws -> Bool { try position == chunk.count && !refill() }

    private mutating func refill() throws -> Bool {
        let next = try nextChunk()
        guard !next.isEmpty else { return false }
        (chunkChecksum, chunkOffset) = (checksum, offset)
        chunk = position == chunk.count ? next : chunk[position...] + next
        position = 0
        return true
    }

    // MARK: Bytes

    mutating func readByte() throws -> UInt8 {
        guard try !isAtEnd() else { throw RDBError.truncated }
        position += 1
        return chunk[position - 1]
    }

    mutating func readBytes(_ count: UInt64) throws -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < count {
            let range = try advance(atMost: count - UInt64(bytes.count))
            bytes += chunk[range]
        }
        return bytes
    }

    mutating func skip(_ count: UInt64) throws {
        var rest = count
        while rest > 0 { rest -= UInt64(try advance(atMost: rest).count) }
    }

    private mutating func advance(atMost count: UInt64) throws -> Range<Int> {
        guard try !isAtEnd() else { throw RDBError.truncated }
        let start = position
        position += min(Int(clamping: count), chunk.count - position)
        return start..<position
    }

    /// A signed little-endian integer of 1 to 8 bytes.
    mutating func readInteger(size: Int) throws -> Int64 {
        var value: Int64 = 0
        for index in 0..<size { value |= Int64(try readByte()) << (8 * index) }
        let unused = 64 - 8 * size
        return (value << unused) >> unused
    }

    mutating func readUnsigned(size: Int, bigEndian: Bool = false) throws -> UInt64 {
        var value: UInt64 = 0
        for index in 0..<size {
            value |= UInt64(try readByte()) << (8 * (bigEndian ? size - 1 - index : index))
        }
        return value
    }

    // MARK: Lengths and strings

    ///     00xxxxxx            6 bits
    ///     01xxxxxx xxxxxxxx   14 bits
    ///     10000000, 10000001  4 or 8 bytes follow, big-endian
    mutating func readLength() throws -> UInt64 { try readLength(first: readByte()) }

    private mutating func readLength(first: UInt8) throws -> UInt64 {
        switch first {
        case 0x00...0x3F: UInt64(first)
        case 0x40...0x7F: UInt64(first & 0x3F) << 8 | UInt64(try readByte())
        case 0x80: try readUnsigned(size: 4, bigEndian: true)
        case 0x81: try readUnsigned(size: 8, bigEndian: true)
        default: throw RDBError.corrupt("invalid length")
        }
    }

    mutating func skipLengths(_ count: Int) throws {
        for _ in 0..<count { _ = try readLength() }
    }

    /// Reads a string, or skips it and returns nil if it is larger than `sizeMax`.
    ///
    ///     a length                      that many bytes follow
    ///     11000000, 11000001, 11000010  an integer of 1, 2 or 4 bytes
    ///     11000011                      LZF: compressed size, size, compressed bytes
    mutating func readString(sizeMax: Int) throws -> [UInt8]? {
        let first = try readByte()
        switch first {
        case 0xC0...0xC2:
            let number = try readInteger(size: 1 << Int(first & 3))
            guard sizeMax > 0 else { return nil }
            let text = [UInt8](decimal: number)
            return text.count <= sizeMax ? text : nil
        case 0xC3:
            let (compressedSize, size) = (try readLength(), try readLength())
            // No byte takes more than two in LZF.
            guard compressedSize / 2 <= size else { throw RDBError.corrupt("invalid LZF data") }
            guard size <= sizeMax else {
                try skip(compressedSize)
                return nil
            }
            guard let bytes = try LZF.decompress(readBytes(compressedSize), size: Int(size)) else {
                throw RDBError.corrupt("invalid LZF data")
            }
            return bytes
        default:
            let size = try readLength(first: first)
            guard size > sizeMax else { return try readBytes(size) }
            try skip(size)
            return nil
        }
    }

    mutating func skipString() throws { _ = try readString(sizeMax: -1) }
}
