// Rules, names and patterns are byte strings, not necessarily UTF-8.

extension [UInt8] {
    init(_ text: String) { self.init(text.utf8) }

    var text: String { String(decoding: self, as: UTF8.self) }

    var asciiLowercased: [UInt8] { map { 0x41...0x5A ~= $0 ? $0 + 0x20 : $0 } }

    /// Whether it would not stay one word in the description of a user.
    var hasSpaceOrNull: Bool { contains { $0 == 0 || $0.isSpace } }

    /// Two lower-case digits for each byte.
    public var hexadecimal: [UInt8] {
        var digits: [UInt8] = []
        for byte in self { digits.appendHexadecimal(byte) }
        return digits
    }

    mutating func appendHexadecimal(_ byte: UInt8) {
        func digit(_ value: UInt8) -> UInt8 { value + (value < 10 ? 0x30 : 0x57) }
        append(digit(byte >> 4))
        append(digit(byte & 15))
    }
}

extension UInt8 {
    var isSpace: Bool { self == 0x20 || 0x09...0x0D ~= self }

    var character: Unicode.Scalar { Unicode.Scalar(self) }
}

extension [[UInt8]] {
    var joinedBySpaces: [UInt8] { [UInt8](joined(separator: [0x20])) }
}
