internal import MartletObjects

// A bitmap of Redis 8.12, which becomes the string that has the same bits. Redis defines the first
// line, and the Roaring format specification the rest. Its numbers are little-endian.
//
//     the string's length; a string with the offsets of the bits that are set:
//     buckets      their number (8); each: the upper 32 bits of its offsets (4), header, containers
//       header     12346 (4) and the number of containers (4); or 12347 (2), that number - 1 (2),
//                  and a bit for each container that has runs
//                  for each container: the next 16 bits of its offsets (2), their number - 1 (2)
//                  where each container starts (4), unless there are fewer than 4 after 12347
//       container  runs: their number (2); each: the first offset (2), the length - 1 (2)
//                  or up to 4,096 offsets (2 each); or else 65,536 bits, the lowest first

extension RDBInput {
    private static let invalidBitmap = RDBError.corrupt("invalid bitmap")
    private static let containerSize = 8192
    private static let listedCountMax = 4096
    private static let (plainCookie, runCookie) = (12346, 12347)

    mutating func readBitmap(within budget: inout ValueBudget) throws -> RDBContents {
        let length = try readLength()
        guard let bytes = try budget.readContainer(from: &self) else { return .tooLarge }
        guard length <= SparseString.sizeMax else { return .unsupported("bitmap above 512 MiB") }
        var (roaring, string, size) = (RDBInput(bytes), SparseString(), Int(length))
        // As for any string, the zeros of a short one count.
        let isDense = size <= SparseString.denseSizeMax
        guard try budget.spend(bytes: isDense ? size : 0) else { return .tooLarge }
        do {
            try roaring.readBuckets { offset, bits in
                let inside = bits.prefix(max(0, size - offset))
                guard offset >= string.count, bits[inside.endIndex...].allSatisfy({ $0 == 0 })
                else { throw Self.invalidBitmap }
                let before = string.pages.count
                string.append(inside, at: offset)
                let added = (string.pages.count - before) * SparseString.pageSize
                return try isDense || budget.spend(bytes: added)
            }
        } catch RDBError.truncated {
            // The bitmap ended, not the file.
            throw Self.invalidBitmap
        }
        if budget.isExceeded { return .tooLarge }
        if string.count < size { string.append([0], at: size - 1) }
        return .value(isDense ? .string(string.bytes) : .sparseString(string))
    }

    /// Passes the bytes of each container and their offset in the string, until `take` returns
    /// false.
    private mutating func readBuckets(_ take: (Int, [UInt8]) throws -> Bool) throws {
        for _ in 0..<(try readUnsigned(size: 8)) {
            let (bucket, cookie) = (try readNumber(size: 4), try readNumber(size: 4))
            let hasRuns = cookie & 0xFFFF == Self.runCookie
            guard hasRuns || cookie == Self.plainCookie else { throw Self.invalidBitmap }
            let count = hasRuns ? cookie >> 16 + 1 : try readNumber(size: 4)
            guard count <= 1 << 16 else { throw Self.invalidBitmap }
            let runFlags = hasRuns ? try readBytes(UInt64(count + 7) / 8) : []
            let headers = try (0..<count).map { _ in
                (key: try readNumber(size: 2), count: try readNumber(size: 2) + 1)
            }
            if !hasRuns || count >= 4 { try skip(4 * UInt64(count)) }
            for (index, header) in headers.enumerated() {
                let isRuns = hasRuns && runFlags[index / 8] >> (index % 8) & 1 == 1
                let bits = try readContainer(isRuns: isRuns, count: header.count)
                let offset = (bucket << 16 | header.key) * Self.containerSize
                guard try take(offset, bits) else { return }
            }
        }
        guard try isAtEnd() else { throw Self.invalidBitmap }
    }

    /// In a string, the first bit of a byte is its highest.
    private mutating func readContainer(isRuns: Bool, count: Int) throws -> [UInt8] {
        if !isRuns, count > Self.listedCountMax {
            return try readBytes(UInt64(Self.containerSize)).map { byte in
                (0..<8).reduce(0) { (reversed: UInt8, bit: UInt8) in reversed << 1 | byte >> bit & 1
                }
            }
        }
        var (bytes, end) = ([UInt8](repeating: 0, count: Self.containerSize), 0)
        for _ in 0..<(isRuns ? try readNumber(size: 2) : count) {
            let start = try readNumber(size: 2)
            guard start >= end else { throw Self.invalidBitmap }
            end = start + 1 + (isRuns ? try readNumber(size: 2) : 0)
            guard end <= 8 * Self.containerSize else { throw Self.invalidBitmap }
            for index in start / 8...(end - 1) / 8 {
                bytes[index] |= 0xFF >> max(0, start - 8 * index) & ~(0xFF >> (end - 8 * index))
            }
        }
        return bytes
    }

    private mutating func readNumber(size: Int) throws -> Int { Int(try readUnsigned(size: size)) }
}
