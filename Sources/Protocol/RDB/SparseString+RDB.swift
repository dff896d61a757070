internal import MartletEssentials
internal import MartletObjects

// A long string is read in pieces and written with LZF, so that its zeros take no memory.

extension RDBInput {
    private static let pieceSize = 1 << 20
    private static let compressed: UInt8 = 0xC3

    /// The length of the next string, without consuming it; 0 for an integer.
    mutating func peekStringSize() throws -> UInt64 {
        var head = RDBInput(try peek(1 + 2 * 9))
        if case (0xC0..<Self.compressed)? = try head.peek(1).first { return 0 }
        return try head.readSizes().size
    }

    private mutating func readSizes() throws -> (compressed: UInt64?, size: UInt64) {
        guard try peek(1) == [Self.compressed] else { return (nil, try readLength()) }
        try skip(1)
        return (try readLength(), try readLength())
    }

    /// Reads a string that is not an integer, or skips it and returns nil if its pages exceed the
    /// budget.
    mutating func readSparseString(within budget: inout ValueBudget) throws -> SparseString? {
        let (compressedSize, size) = try readSizes()
        guard size <= SparseString.sizeMax, !budget.isExceeded else {
            try skip(compressedSize ?? size)
            return nil
        }
        var string = SparseString()
        func take(_ piece: ArraySlice<UInt8>) throws {
            guard !budget.isExceeded else { return }
            let before = string.pages.count
            string.append(piece)
            _ = try budget.spend(bytes: (string.pages.count - before) * SparseString.pageSize)
        }
        if let compressedSize {
            guard compressedSize / 2 <= size,
                let rest = try LZF.decompress(
                    readBytes(compressedSize), size: Int(size), pieceSize: Self.pieceSize,
                    take: take)
            else { throw RDBError.corrupt("invalid LZF data") }
            try take(rest[...])
        } else {
            for start in stride(from: 0, to: size, by: Self.pieceSize) {
                try take(readBytes(min(size - start, UInt64(Self.pieceSize)))[...])
            }
        }
        return budget.isExceeded ? nil : string
    }
}

extension [UInt8] {
    mutating func appendRDB(_ string: SparseString) {
        var (body, end) = ([UInt8](), 0)
        for page in string.pages {
            LZF.append(zeros: page.offset - end, to: &body)
            LZF.append(literally: page.bytes, to: &body)
            end = page.end
        }
        append(0xC3)
        appendRDB(length: UInt64(body.count))
        appendRDB(length: UInt64(string.count))
        self += body
    }
}

extension DumpPayload {
    /// The length that the payload of a string or a bitmap announces; nil for any other payload.
    public static func stringSize(in payload: [UInt8]) -> Int? {
        guard let type = payload.first.flatMap(TypeCode.init), type == .string || type == .bitmap
        else { return nil }
        var input = RDBInput(Array(payload.dropFirst().prefix(32)))
        return try? Int(min(input.peekStringSize(), UInt64(2 * SparseString.sizeMax)))
    }
}
