/// Decompression of LZF, which Redis uses for long strings.
enum LZF {
    /// Nil unless the bytes decompress to exactly `size`. Nothing is allocated by that number
    /// alone.
    ///
    ///     000nnnnn                     n + 1 bytes follow as they are
    ///     nnnooooo oooooooo            n + 2 bytes from o + 1 back, n in 1...6
    ///     111ooooo nnnnnnnn oooooooo   n + 9 bytes from o + 1 back
    static func decompress(_ bytes: [UInt8], size: Int) -> [UInt8]? {
        var output: [UInt8] = []
        var index = 0
        while index < bytes.count {
            let control = Int(bytes[index])
            index += 1
            if control < 32 {
                let end = index + control + 1
                guard end <= bytes.count, output.count + control + 1 <= size else { return nil }
                output.append(contentsOf: bytes[index..<end])
                index = end
                continue
            }
            var length = control >> 5
            if length == 7 {
                guard index < bytes.count else { return nil }
                length += Int(bytes[index])
                index += 1
            }
            length += 2
            guard index < bytes.count else { return nil }
            let distance = (control & 0x1F) << 8 + Int(bytes[index]) + 1
            index += 1
            guard distance <= output.count, output.count + length <= size else { return nil }
            // May overlap what it writes, so byte by byte.
            for _ in 0..<length { output.append(output[output.count - distance]) }
        }
        return output.count == size ? output : nil
    }
}
