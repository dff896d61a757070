/// Reads small text files as editors on any system write them.
public enum TextFile {
    /// Stops a wrong path, such as a device or a data file, from filling the memory.
    public static let bytesMax = 16 << 20

    public static func lines(at path: String) throws(PlatformError) -> [String] {
        guard let lines = lines(of: try FileSystem.read(path, bytesMax: bytesMax)) else {
            throw .failed(operation: "reading", subject: path, reason: "not valid UTF-8 text")
        }
        return lines
    }

    /// The lines without their ends, or nil if the bytes are not text.
    ///
    /// The encoding is UTF-8, or UTF-16 if a byte order mark says so. LF, CRLF and CR end a line.
    public static func lines(of bytes: [UInt8]) -> [String]? {
        guard let text = decode(bytes)?.unicodeScalars, !text.contains("\0") else { return nil }
        let ends = lineEnds(in: text)
        var lines: [String] = []
        var line = ""
        var previous: Unicode.Scalar?
        for scalar in text {
            defer { previous = scalar }
            if !ends.contains(scalar) {
                line.unicodeScalars.append(scalar)
            } else if scalar != "\n" || previous != "\r" {
                lines.append(line)
                line = ""
            }
        }
        return line.isEmpty ? lines : lines + [line]
    }

    /// Values may contain Unicode's other line separators, so these end lines only in a file that
    /// has no ordinary line end and evidently uses them instead.
    private static func lineEnds(in text: String.UnicodeScalarView) -> [Unicode.Scalar] {
        let ordinary: [Unicode.Scalar] = ["\n", "\r"]
        let others: [Unicode.Scalar] = ["\u{B}", "\u{C}", "\u{85}", "\u{2028}", "\u{2029}"]
        guard !text.contains(where: ordinary.contains) else { return ordinary }
        return text.first == "#" || others.contains(text.last ?? " ") ? others : ordinary
    }

    private static func decode(_ bytes: [UInt8]) -> String? {
        if bytes.starts(with: [0xEF, 0xBB, 0xBF]) {
            return String(validating: bytes.dropFirst(3), as: UTF8.self)
        }
        let isLittleEndian = bytes.starts(with: [0xFF, 0xFE])
        guard isLittleEndian || bytes.starts(with: [0xFE, 0xFF]) else {
            return String(validating: bytes, as: UTF8.self)
        }
        guard bytes.count.isMultiple(of: 2) else { return nil }
        let units = stride(from: 2, to: bytes.count, by: 2).map { index in
            let unit = UInt16(bytes[index]) << 8 | UInt16(bytes[index + 1])
            return isLittleEndian ? unit.byteSwapped : unit
        }
        return String(validating: units, as: UTF16.self)
    }
}
