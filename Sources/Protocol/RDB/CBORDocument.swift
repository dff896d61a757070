internal import MartletDocuments

/// Turns the CBOR (RFC 8949) in which Redis 8.8 and later save a document into JSON text.
///
/// It reads what RedisJSON writes: JSON's types with definite lengths, and arrays of numbers as
/// tagged little-endian bytes (RFC 8746). Every item consumes input, which bounds the loops.
struct CBORDocument {
    enum Failure: Error, Equatable {
        case tooLarge
        /// The text says what is wrong.
        case invalid(String)
    }

    private enum Element {
        case unsigned, signed, single, double
        case half(HalfFloat)
    }

    private var input: RDBInput
    private var text: [UInt8] = []
    private let sizeMax: Int

    /// The text is not checked for invalid UTF-8 or repeated names.
    static func text(of bytes: [UInt8], sizeMax: Int) throws(Failure) -> [UInt8] {
        var document = CBORDocument(input: RDBInput(bytes), sizeMax: sizeMax)
        do {
            try document.copyItem(depth: 0)
            guard try document.input.isAtEnd() else { throw Failure.invalid("trailing bytes") }
        } catch {
            throw error as? Failure ?? .invalid("truncated")
        }
        return document.text
    }

    /// The first byte has the major type (3 bits), and the argument or its size (5 bits).
    private mutating func readHead() throws -> (type: UInt8, size: Int, argument: UInt64) {
        let first = try input.readByte()
        let (type, short) = (first >> 5, Int(first & 31))
        guard short >= 24 else { return (type, 0, UInt64(short)) }
        guard short < 28 else { throw Failure.invalid("an indefinite or reserved length") }
        let size = 1 << (short - 24)
        return (type, size, try input.readUnsigned(size: size, bigEndian: true))
    }

    private mutating func copyItem(depth: Int) throws {
        let (type, size, argument) = try readHead()
        guard depth < JSONText.depthMax || !(4...6 ~= type) else {
            throw Failure.invalid("more than \(JSONText.depthMax) levels of nesting")
        }
        switch (type, size) {
        case (0, _): try append("\(argument)")
        case (1, _) where argument <= Int64.max: try append("\(~Int64(argument))")
        case (3, _): try copyString(size: argument)
        case (4, _): try copyContainer("[", "]", argument) { try $0.copyItem(depth: depth + 1) }
        case (5, _): try copyContainer("{", "}", argument) { try $0.copyMember(depth: depth + 1) }
        case (6, _): try copyTypedArray(tag: argument)
        case (7, 0) where 20...22 ~= argument:
            try append(["false", "true", "null"][Int(argument) - 20])
        // A number by itself is a double, saved in the shortest form that is exact.
        case (7, 2): try append(real: HalfFloat.binary16.value(ofBits: argument))
        case (7, 4): try append(real: Double(Float(bitPattern: UInt32(argument))))
        case (7, 8): try append(real: Double(bitPattern: argument))
        default: throw Failure.invalid("a value that JSON lacks")
        }
    }

    private mutating func copyContainer(
        _ start: String, _ end: String, _ count: UInt64, copy: (inout Self) throws -> Void
    ) throws {
        try append(start)
        for index in 0..<count {
            if index > 0 { try append(",") }
            try copy(&self)
        }
        try append(end)
    }

    private mutating func copyMember(depth: Int) throws {
        let (type, _, size) = try readHead()
        guard type == 3 else { throw Failure.invalid("a name that is no string") }
        try copyString(size: size)
        try append(":")
        try copyItem(depth: depth)
    }

    private mutating func copyString(size: UInt64) throws {
        try append("\"")
        // In pieces, since escapes can make it six times as large.
        var rest = size
        while case let count = min(rest, 64 << 10), count > 0 {
            text.append(escaping: try input.readBytes(count))
            guard text.count <= sizeMax else { throw Failure.tooLarge }
            rest -= count
        }
        try append("\"")
    }

    /// Its numbers get the digits that `JSON.GET` shows: as few as their precision needs.
    private mutating func copyTypedArray(tag: UInt64) throws {
        let (element, width) = try Self.element(ofTag: tag)
        let (type, _, size) = try readHead()
        guard type == 2, size.isMultiple(of: UInt64(width)) else {
            throw Failure.invalid("a malformed typed array")
        }
        try copyContainer("[", "]", size / UInt64(width)) { document in
            let bits = try document.input.readUnsigned(size: width)
            let unused = 64 - 8 * width
            switch element {
            case .unsigned: try document.append("\(bits)")
            case .signed: try document.append("\(Int64(bitPattern: bits << unused) >> unused)")
            case .half(let half): try document.append(real: half.shortest(half.value(ofBits: bits)))
            case .single: try document.append(real: Float(bitPattern: UInt32(bits)))
            case .double: try document.append(real: Double(bitPattern: bits))
            }
        }
    }

    private static func element(ofTag tag: UInt64) throws -> (Element, width: Int) {
        switch tag {
        case 64, 69...71: (.unsigned, 1 << (tag & 3))
        case 72, 77...79: (.signed, 1 << (tag & 3))
        case 84: (.half(.binary16), 2)
        case 85: (.single, 4)
        case 86: (.double, 8)
        // RedisJSON's own, since the standard has none.
        case 0x10000: (.half(.bfloat16), 2)
        default: throw Failure.invalid("the unknown tag \(tag)")
        }
    }

    /// Redis too loads an infinity or a NaN as null.
    private mutating func append(real: some FloatingPoint & CustomStringConvertible) throws {
        try append(real.isFinite ? real.description : "null")
    }

    private mutating func append(_ token: String) throws {
        text += token.utf8
        guard text.count <= sizeMax else { throw Failure.tooLarge }
    }
}
