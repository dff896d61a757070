/// CRC-64 as Redis computes it: the Jones polynomial, reflected, starting from zero.
public enum CRC64 {
    private static let polynomial: UInt64 = 0x95AC_9329_AC4B_C9B5

    /// Eight tables of 256, for eight bytes at a time. In table `n`, `n` zeros follow the byte.
    private static let table: [UInt64] = (0..<8 * 256).map { index in
        var value = UInt64(index % 256)
        for _ in 0..<8 * (1 + index / 256) {
            value = value & 1 == 1 ? value >> 1 ^ polynomial : value >> 1
        }
        return value
    }

    /// - Parameter previous: the checksum of the bytes that precede these.
    public static func checksum(
        _ bytes: [UInt8], in range: Range<Int>, continuing previous: UInt64 = 0
    ) -> UInt64 {
        let table = table
        var checksum = previous
        let rest = range.suffix(range.count % 8)
        for start in stride(from: range.lowerBound, to: rest.lowerBound, by: 8) {
            var next: UInt64 = 0
            for place in 0..<8 {
                let byte = UInt8(truncatingIfNeeded: checksum >> (8 * place)) ^ bytes[start + place]
                next ^= table[(7 - place) << 8 | Int(byte)]
            }
            checksum = next
        }
        for index in rest {
            checksum = table[Int((checksum ^ UInt64(bytes[index])) & 0xFF)] ^ checksum >> 8
        }
        return checksum
    }
}
