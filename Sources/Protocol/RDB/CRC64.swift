/// CRC-64 as Redis computes it: the Jones polynomial, reflected, starting from zero.
public enum CRC64 {
    private static let polynomial: UInt64 = 0x95AC_9329_AC4B_C9B5

    private static let table: [UInt64] = (0..<256).map { byte in
        var value = UInt64(byte)
        for _ in 0..<8 { value = value & 1 == 1 ? value >> 1 ^ polynomial : value >> 1 }
        return value
    }

    /// - Parameter previous: the checksum of the bytes that precede these.
    public static func checksum(
        _ bytes: [UInt8], in range: Range<Int>, continuing previous: UInt64 = 0
    ) -> UInt64 {
        let table = table
        var checksum = previous
        for index in range {
            checksum = table[Int((checksum ^ UInt64(bytes[index])) & 0xFF)] ^ checksum >> 8
        }
        return checksum
    }
}
