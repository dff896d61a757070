public import MartletEssentials

extension JSONText {
    /// Parses exactly one value. Of members with one name, the last value takes the first place.
    public init(parsing bytes: [UInt8]) throws(JSON.ParsingError) {
        var compactor = Compactor(scanner: JSONScanner(bytes))
        compactor.output.reserveCapacity(bytes.count)
        try compactor.copyValue(depth: 0)
        compactor.scanner.skipSpace()
        guard compactor.scanner.next == nil else {
            throw compactor.scanner.failure("more than one value")
        }
        self.init(compact: compactor.output)
    }

    /// Parses the value that is next, and leaves the scanner behind it.
    init(reading scanner: inout JSONScanner) throws(JSON.ParsingError) {
        var compactor = Compactor(scanner: scanner)
        try compactor.copyValue(depth: 0)
        (self, scanner) = (JSONText(compact: compactor.output), compactor.scanner)
    }

    /// The most arrays and objects that enclose each other in it.
    public var depth: Int {
        var (depth, deepest, isInString, index) = (0, 0, false, 0)
        while index < bytes.count {
            switch bytes[index] {
            case UInt8(ascii: "\\"): index += 1
            case UInt8(ascii: "\""): isInString.toggle()
            case UInt8(ascii: "{"), UInt8(ascii: "["): if !isInString { depth += 1 }
            case UInt8(ascii: "}"), UInt8(ascii: "]"): if !isInString { depth -= 1 }
            default: break
            }
            (deepest, index) = (max(deepest, depth), index + 1)
        }
        return deepest
    }
}

extension [UInt8] {
    /// Appends a string's contents as compact JSON has them between its quotes.
    public mutating func append(escaping text: [UInt8]) {
        let backslash = UInt8(ascii: "\\")
        for byte in text {
            switch byte {
            case UInt8(ascii: "\""), backslash: self += [backslash, byte]
            case 0x20...: append(byte)
            case 0x08...0x0A, 0x0C, 0x0D: self += [backslash, Array("btn fr".utf8)[Int(byte) - 8]]
            default: self += ((byte < 16 ? "\\u000" : "\\u00") + String(byte, radix: 16)).utf8
            }
        }
    }
}

/// Checks JSON while it copies it into the compact form.
private struct Compactor {
    /// Objects with more members are sorted to find repeated names.
    private static let pairwiseCountMax = 12

    var scanner: JSONScanner
    var output: [UInt8] = []
    /// The names in `output` of the members of all open objects.
    private var names: [Range<Int>] = []

    init(scanner: JSONScanner) { self.scanner = scanner }

    mutating func copyValue(depth: Int) throws(JSON.ParsingError) {
        scanner.skipSpace()
        let start = scanner.offset
        switch scanner.next ?? 0 {
        case UInt8(ascii: "{"): try copyContainer(closedBy: "}", depth: depth + 1)
        case UInt8(ascii: "["): try copyContainer(closedBy: "]", depth: depth + 1)
        case UInt8(ascii: "\""): try copyString()
        case UInt8(ascii: "a")...:
            try scanner.skipLiteral()
            output += scanner.bytes[start..<scanner.offset]
        default: try copyNumber()
        }
    }

    private mutating func copyContainer(closedBy end: Unicode.Scalar, depth: Int)
        throws(JSON.ParsingError)
    {
        guard depth <= JSONText.depthMax else {
            throw scanner.failure("more than \(JSONText.depthMax) levels of nesting")
        }
        let (start, firstName) = (output.count, names.count)
        output.append(scanner.bytes[scanner.offset])
        scanner.offset += 1
        scanner.skipSpace()
        while !scanner.skip(end) {
            if output.count > start + 1 {
                guard scanner.skip(",") else { throw scanner.failure("expected ',' or '\(end)'") }
                output.append(UInt8(ascii: ","))
            }
            if end == "}" { try copyName() }
            try copyValue(depth: depth)
            scanner.skipSpace()
        }
        output.append(UInt8(ascii: end))
        if hasRepeatedName(from: firstName) { removeRepeatedNames(ofObjectAt: start) }
        names.removeLast(names.count - firstName)
    }

    private mutating func copyName() throws(JSON.ParsingError) {
        scanner.skipSpace()
        guard scanner.next == UInt8(ascii: "\"") else {
            throw scanner.failure("expected a member's name")
        }
        let start = output.count
        try copyString()
        names.append(start..<output.count)
        scanner.skipSpace()
        guard scanner.skip(":") else { throw scanner.failure("expected ':'") }
        output.append(UInt8(ascii: ":"))
    }

    private mutating func copyString() throws(JSON.ParsingError) {
        let start = scanner.offset
        if scanner.skipPlainString() { return output += scanner.bytes[start..<scanner.offset] }
        output.append(UInt8(ascii: "\""))
        output.append(escaping: try scanner.readString())
        output.append(UInt8(ascii: "\""))
    }

    /// A number that a client's library could have printed as the shortest stays as it is:
    /// converting the thousands in an embedding would take most of a write's time.
    private mutating func copyNumber() throws(JSON.ParsingError) {
        let start = scanner.offset
        let form = try scanner.skipNumber()
        let text = scanner.bytes[start..<scanner.offset]
        let isShortest =
            switch form {
            case .integer:
                !text.starts(with: "-0".utf8)
                    && (text.count < 19 || Int64(decimal: Array(text)) != nil
                        || UInt64(String(decoding: text, as: UTF8.self)) != nil)
            case .fraction:
                Self.isShortest(fraction: text.span)
            case .exponent: false
            }
        output += isShortest ? text : JSONNumber.real(try scanner.number(from: start)).text[...]
    }

    /// False if it is long, ends in a needless zero, or begins with `0.00000`.
    private static func isShortest(fraction text: Span<UInt8>) -> Bool {
        let (zero, point) = (UInt8(ascii: "0"), UInt8(ascii: "."))
        guard text.count <= 24, text[text.count - 1] != zero || text[text.count - 2] == point else {
            return false
        }
        let start = text[0] == UInt8(ascii: "-") ? 1 : 0
        guard text.count >= start + 7 else { return true }
        for place in 0..<7 where text[start + place] != (place == 1 ? point : zero) { return true }
        return false
    }

    private mutating func hasRepeatedName(from first: Int) -> Bool {
        func isSame(_ left: Range<Int>, _ right: Range<Int>) -> Bool {
            left.count == right.count && output[left] == output[right]
        }
        guard names.count - first > Self.pairwiseCountMax else {
            return names.indices[first...].contains { last in
                (first..<last).contains { isSame(names[$0], names[last]) }
            }
        }
        let sorted = names[first...].sorted { output[$0].lexicographicallyPrecedes(output[$1]) }
        return zip(sorted, sorted.dropFirst()).contains(where: isSame)
    }

    private mutating func removeRepeatedNames(ofObjectAt start: Int) {
        let object = JSONText(compact: Array(output[start...]))
        var kept: [(first: JSONText.Child, last: JSONText.Child)] = []
        for member in object.sortedChildren(of: object.root) {
            if let name = kept.last?.first.name, object.bytes[name] == object.bytes[member.name] {
                kept[kept.count - 1].last = member
            } else {
                kept.append((member, member))
            }
        }
        kept.sort { $0.first.name.lowerBound < $1.first.name.lowerBound }
        output.removeLast(output.count - start - 1)
        for member in kept { output += object.bytes[member.last.whole] + [UInt8(ascii: ",")] }
        output[output.count - 1] = UInt8(ascii: "}")
    }
}
