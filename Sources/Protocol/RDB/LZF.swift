internal import MartletEssentials

/// LZF, which Redis uses for long strings. Only zeros are compressed here.
enum LZF {
    /// Three bytes stand for at most 264.
    private static let ratioMax = 88
    private static let distanceMax = 1 << 13

    /// Nil unless the bytes decompress to exactly `size`. Nothing is allocated by that number
    /// alone.
    ///
    ///     000nnnnn                     n + 1 bytes follow as they are
    ///     nnnooooo oooooooo            n + 2 bytes from o + 1 back, n in 1...6
    ///     111ooooo nnnnnnnn oooooooo   n + 9 bytes from o + 1 back
    ///
    /// - Parameter take: gets the output whenever it exceeds `pieceSize`. The rest is returned.
    static func decompress(
        _ bytes: [UInt8], size: Int, pieceSize: Int = .max,
        take: (ArraySlice<UInt8>) throws -> Void = { _ in }
    ) rethrows -> [UInt8]? {
        guard size <= ratioMax * bytes.count else { return nil }
        var (output, size) = ([UInt8](), size)
        output.reserveCapacity(min(size, pieceSize))
        var copied: [UInt8] = []
        var index = 0
        while index < bytes.count {
            if output.count > pieceSize, case let piece = output.count - distanceMax, piece > 0 {
                try take(output[..<piece])
                output.removeFirst(piece)
                size -= piece
            }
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
            if distance == 1 {
                output += repeatElement(output[output.count - 1], count: length)
                continue
            }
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

    static func append(literally bytes: [UInt8], to output: inout [UInt8]) {
        for start in stride(from: 0, to: bytes.count, by: 32) {
            let part = bytes[start...].prefix(32)
            output.append(UInt8(part.count - 1))
            output += part
        }
    }

    static func append(zeros count: Int, to output: inout [UInt8]) {
        guard count > 0 else { return }
        append(literally: [0], to: &output)
        var rest = count - 1
        while rest >= 9 {
            let length = min(rest, 264)
            output.append(0xE0)
            output.appendLittleEndian(UInt16(length - 9))
            rest -= length
        }
        append(literally: [UInt8](repeating: 0, count: rest), to: &output)
    }
}
