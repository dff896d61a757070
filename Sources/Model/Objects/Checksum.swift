internal import MartletEssentials
internal import MartletHashing

// Every record ends with the low half of XXH3-64 of the bytes before, little endian.

extension [UInt8] {
    @inline(__always)
    mutating func appendChecksum() { appendLittleEndian(UInt32(truncatingIfNeeded: xxh3(self))) }
}

extension ByteReader {
    static let checksumSize = 4

    /// A reader of the record at `range` without its checksum, which must be right.
    @inline(__always)
    init(checking bytes: [UInt8], in range: Range<Int>) throws(DecodingError) {
        let body = try Self.body(ofChecked: bytes.span.extracting(range))
        self.init(bytes, in: range.prefix(body.count))
    }

    /// The range before the checksum, which must be right.
    @inline(__always)
    static func body(ofChecked record: Span<UInt8>) throws(DecodingError) -> Range<Int> {
        guard record.count > checksumSize else { throw .truncated }
        let body = 0..<record.count - checksumSize
        var stored: UInt32 = 0
        for offset in 0..<checksumSize {
            stored |= UInt32(record[body.count + offset]) << (8 * offset)
        }
        guard UInt32(truncatingIfNeeded: xxh3(record.extracting(body))) == stored else {
            throw .invalid("object checksum")
        }
        return body
    }
}
