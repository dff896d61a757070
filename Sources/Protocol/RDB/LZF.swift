/// Decompression of LZF, which Redis uses for long strings.
enum LZF {
    /// Three bytes stand for at most 264.
    private static let ratioMax = 88

    /// Nil unless the bytes decompress to exactly `size`. Nothing is allocated by that number
    /// alone.
    ///
    ///     000nnnnn                     n + 1 bytes follow as they are
    ///     nnnooooo oooooooo            n + 2 bytes from o + 1 back, n in 1...6
    ///     111ooooo nnnnnnnn oooooooo   n + 9 bytes from o + 1 back
    static func decompress(_ bytes: [UInt8], size: Int) -> [UInt8]? {
        guard size <= ratioMax * bytes.count else { return nil }
        var output: [UInt8] = []
        output.reserveCapacity(size)
        var copied: [UInt8] = []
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
            // The source may overlap what is written, and then doubles with each round.
            let start = output.count - distance
            while length > 0 {
                copied.removeAll(keepingCapacity: true)
                copied += output[start..<min(output.count, start + length)]
                output += copied
                length -= copied.count
            }
        }
        return output.count == size ? output : nil
    }
}
