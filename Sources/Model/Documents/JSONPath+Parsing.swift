public import MartletEssentials

extension JSONPath {
    public static let sizeMax = 4 << 10

    public init(parsing text: [UInt8]) throws(JSON.ParsingError) {
        guard text.count <= Self.sizeMax else {
            throw JSON.ParsingError(offset: Self.sizeMax, reason: "the path is too long")
        }
        var parser = PathParser(scanner: JSONScanner(text))
        self.init(text: text, steps: try parser.readPath())
        filtersByRoot = parser.filtersByRoot
    }
}

private struct PathParser {
    typealias Failure = JSON.ParsingError

    /// Of filters and their parentheses, which are parsed and evaluated by recursion.
    private static let depthMax = 16
    private static let operatorBytes = Array(" \t\r\n()=!<>&|,".utf8)

    var scanner: JSONScanner
    private(set) var filtersByRoot = false
    private var depth = 0

    init(scanner: JSONScanner) { self.scanner = scanner }

    mutating func readPath() throws(Failure) -> [JSONPath.Step] {
        guard scanner.bytes != JSONPath.legacyRoot.text else { return [] }
        var steps: [JSONPath.Step] = []
        if !scanner.skip("$"), !isAtStep { steps.append(.init(selectors: [try readName()])) }
        steps += try readSteps()
        guard scanner.next == nil else { throw scanner.failure("expected '.' or '['") }
        return steps
    }

    private var isAtStep: Bool {
        scanner.next == UInt8(ascii: ".") || scanner.next == UInt8(ascii: "[")
    }

    private mutating func readSteps() throws(Failure) -> [JSONPath.Step] {
        var steps: [JSONPath.Step] = []
        while isAtStep {
            let isRecursive = scanner.skip(".") && scanner.skip(".")
            let selectors = try scanner.skip("[") ? readSelectors() : [readName()]
            steps.append(.init(isRecursive: isRecursive, selectors: selectors))
        }
        return steps
    }

    /// A name without quotes, or `*`.
    private mutating func readName() throws(Failure) -> JSONPath.Selector {
        if scanner.skip("*") { return .wildcard }
        let start = scanner.offset
        while let byte = scanner.next, !isAtStep, byte != UInt8(ascii: "]"),
            depth == 0 || !Self.operatorBytes.contains(byte)
        {
            scanner.offset += 1
        }
        let name = Array(scanner.bytes[start..<scanner.offset])
        guard !name.isEmpty, String(validating: name, as: UTF8.self) != nil else {
            throw Failure(offset: start, reason: "expected a name")
        }
        return .name(Self.escaped(name))
    }

    private static func escaped(_ text: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.append(escaping: text)
        return bytes
    }

    private var isAtQuote: Bool {
        scanner.next == UInt8(ascii: "'") || scanner.next == UInt8(ascii: "\"")
    }

    /// Skips the token and the white space around it.
    private mutating func skip(_ token: String) -> Bool {
        scanner.skipSpace()
        defer { scanner.skipSpace() }
        return scanner.skip(word: token)
    }

    // MARK: Brackets

    private mutating func readSelectors() throws(Failure) -> [JSONPath.Selector] {
        var selectors: [JSONPath.Selector] = []
        repeat { selectors.append(try readSelector()) } while skip(",")
        guard scanner.skip("]") else { throw scanner.failure("expected ']'") }
        return selectors
    }

    private mutating func readSelector() throws(Failure) -> JSONPath.Selector {
        if skip("*") { return .wildcard }
        if skip("?") { return .filter(try readFilter()) }
        if isAtQuote { return .name(Self.escaped(try scanner.readString())) }
        let start = try readInteger()
        guard skip(":") else {
            guard let start else { throw scanner.failure("expected a name, an index or a filter") }
            return .index(start)
        }
        let end = try readInteger()
        return .slice(start: start, end: end, step: try (skip(":") ? readInteger() : nil) ?? 1)
    }

    private mutating func readInteger() throws(Failure) -> Int? {
        let start = scanner.offset
        _ = scanner.skip("-")
        guard scanner.skipDigits() || scanner.offset > start else { return nil }
        guard let value = Int64(decimal: scanner.bytes, in: start..<scanner.offset),
            value.magnitude < 1 << 53
        else { throw Failure(offset: start, reason: "invalid index") }
        return Int(value)
    }

    // MARK: Filters

    private mutating func readFilter() throws(Failure) -> PathFilter {
        depth += 1
        defer { depth -= 1 }
        guard depth <= Self.depthMax else { throw scanner.failure("filters are nested too deeply") }
        var alternatives: [PathFilter] = []
        repeat {
            var conditions: [PathFilter] = []
            repeat { conditions.append(try readCondition()) } while skip("&&")
            alternatives.append(conditions.count == 1 ? conditions[0] : .all(conditions))
        } while skip("||")
        return alternatives.count == 1 ? alternatives[0] : .any(alternatives)
    }

    private mutating func readCondition() throws(Failure) -> PathFilter {
        let isNegated = skip("!")
        let condition: PathFilter
        if skip("(") {
            condition = try readFilter()
            guard skip(")") else { throw scanner.failure("expected ')'") }
        } else {
            let left = try readOperand()
            if let comparison = PathFilter.Comparison.allCases.first(where: { skip($0.rawValue) }) {
                condition = .compare(left, comparison, try readOperand())
            } else if scanner.bytes[scanner.offset...].starts(with: "=~".utf8) {
                throw scanner.failure("matching a regular expression (=~) is not supported")
            } else {
                condition = .exists(left)
            }
        }
        return isNegated ? .not(condition) : condition
    }

    private mutating func readOperand() throws(Failure) -> PathFilter.Operand {
        let (start, isAbsolute) = (scanner.offset, scanner.skip("$"))
        if isAbsolute || scanner.skip("@") {
            filtersByRoot = filtersByRoot || isAbsolute
            let steps = try readSteps()
            let text = Array(scanner.bytes[start..<scanner.offset])
            return .path(JSONPath(text: text, steps: steps), isAbsolute: isAbsolute)
        }
        let name = scanner.bytes[scanner.offset...].prefix { $0 &- UInt8(ascii: "a") < 26 }
        if !name.isEmpty, scanner.bytes[name.endIndex...].first == UInt8(ascii: "(") {
            throw scanner.failure(
                "the function \(String(decoding: name, as: UTF8.self))() is not supported")
        }
        guard isAtQuote else { return .literal(try JSONText(reading: &scanner)) }
        let quote = [UInt8(ascii: "\"")]
        return .literal(JSONText(compact: quote + Self.escaped(try scanner.readString()) + quote))
    }
}
