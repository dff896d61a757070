internal import MartletEssentials

/// The fields by which release 0.4.0 learns the outcome of a forwarded write. They are ignored.
extension ByteReader {
    mutating func skipReceipts() throws(DecodingError) {
        for _ in 0..<(try readCount()) {
            try skipTicket()
            _ = try readSized()
        }
    }

    /// A ticket, a node (u16), and a byte that is 1 if two varints follow.
    mutating func skipInquiry() throws(DecodingError) {
        try skipTicket()
        try skip(2)
        if try readFlag() { _ = (try readVarint(), try readVarint()) }
    }

    /// A node (u16), a varint and a time (u64).
    private mutating func skipTicket() throws(DecodingError) {
        try skip(2)
        _ = try readVarint()
        try skip(8)
    }
}

extension [UInt8] {
    /// The shortest that `skipInquiry` accepts.
    mutating func appendEmptyInquiry() { self += repeatElement(0, count: 14) }
}
