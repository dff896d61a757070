// Loops over whole values, written so that the compiler makes vector instructions of them: without
// an early end, and on bytes alone.

extension Span<UInt8> {
    /// Bytes taken together: enough for the loop, and few enough for 32 bits.
    private static let chunkSize = 4096

    /// How many bits are on.
    var onesCount: Int {
        var total = 0
        var start = 0
        while start < count {
            let chunk = extracting(start..<Swift.min(start + Self.chunkSize, count))
            var part: UInt32 = 0
            for index in 0..<chunk.count {
                // Pairs, fours, eights: the sums of neighbours, all within the byte.
                var sums = chunk[index]
                sums = sums &- (sums &>> 1 & 0x55)
                sums = (sums & 0x33) &+ (sums &>> 2 & 0x33)
                part &+= UInt32((sums &+ sums &>> 4) & 0x0F)
            }
            total += Int(part)
            start += Self.chunkSize
        }
        return total
    }

    /// Where the bytes that equal `byte` from `start` on come to an end.
    func end(ofRunOf byte: UInt8, from start: Int) -> Int {
        var index = start
        while index + 64 <= count {
            let chunk = extracting(index..<index + 64)
            var difference: UInt8 = 0
            for place in 0..<64 { difference |= chunk[place] ^ byte }
            guard difference == 0 else { break }
            index += 64
        }
        while index < count, self[index] == byte { index += 1 }
        return index
    }
}
