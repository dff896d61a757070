public import MartletEssentials

extension JSONPath {
    public static let sizeMax = 4 << 10

    /// The path of an index field or a query. It may also have syntax of feature level 5 that
    /// commands reject, such as any punctuation in a name, since stored definitions have that.
    public init(parsing text: [UInt8]) throws(JSON.ParsingError) {
        let isLegacy = text.first != UInt8(ascii: "$")
        do {
            self = try PathParser.parse(text, isLegacy: isLegacy, isLenient: false)
        } catch {
            self = try PathParser.parse(text, isLegacy: isLegacy, isLenient: true)
        }
    }

    /// The path of a `JSON.*` command, in which `$ref` is the legacy path of the member `$ref`.
    public init(ofCommand text: [UInt8]) throws(JSON.ParsingError) {
        let isLegacy = !["$", "$.", "$["].contains { text.prefix(2).elementsEqual($0.utf8) }
        self = try PathParser.parse(text, isLegacy: isLegacy, isLenient: false)
    }
}

/// Accepts what RedisJSON 2.8 or RFC 9535 does, except for functions. Names are slices of the text,
/// so that a step allocates nothing.
private struct PathParser {
    typealias Failure = JSON.ParsingError

    /// Of filters and their parentheses, which are parsed and evaluated by recursion.
    private static let depthMax = 16
    /// Larger indices select the same, and calculations with them could overflow.
    private static let indexMax = 1 << 53
    private static let namePunctuation = Array("-_`~+#%$^/:".utf8)
    private static let operatorBytes = Array(" \t\r\n()=!<>&|,".utf8)

    private var scanner: JSONScanner
    private let isLenient: Bool
    private var (filtersByRoot, needsSixthLevel) = (false, false)
    private var depth = 0

    private init(_ text: [UInt8], isLenient: Bool) {
        (scanner, self.isLenient) = (JSONScanner(text), isLenient)
    }

    static func parse(_ text: [UInt8], isLegacy: Bool, isLenient: Bool) throws(Failure)
        -> JSONPath
    {
        guard text.count <= JSONPath.sizeMax else {
            throw Failure(offset: JSONPath.sizeMax, reason: "the path is too long")
        }
        guard String(validating: text, as: UTF8.self) != nil else {
            throw Failure(offset: 0, reason: "the path is not UTF-8")
        }
        var parser = PathParser(text, isLenient: isLenient)
        let steps = try parser.readPath(isLegacy: isLegacy)
        return JSONPath(
            text: text, steps: steps, isLegacy: isLegacy, filtersByRoot: parser.filtersByRoot,
            needsSixthLevel: parser.needsSixthLevel)
    }

    private mutating func readPath(isLegacy: Bool) throws(Failure) -> [JSONPath.Step] {
        guard scanner.bytes != JSONPath.legacyRoot.text else { return [] }
        if isLegacy { skipSpaceOfSixthLevel() } else { scanner.offset += 1 }
        let steps =
            try isLegacy ? readSteps(after: isAtStep ? nil : readName()) : readStepsAfterSign()
        // Only Redis allows white space at the end, and only spaces.
        guard scanner.next == nil, scanner.bytes.last ?? 0 >= 0x20 else {
            throw expectation("'.', '['")
        }
        return steps
    }

    private func expectation(_ tokens: String) -> Failure {
        scanner.failure("expected one of the following: \(tokens)")
    }

    private var isAtStep: Bool {
        scanner.next == UInt8(ascii: ".") || scanner.next == UInt8(ascii: "[")
    }

    /// What follows `$` or `@`. Redis needs no dot before the first name.
    private mutating func readStepsAfterSign() throws(Failure) -> [JSONPath.Step] {
        let start = scanner.offset
        scanner.skipSpace()
        guard !isLenient, isInName || scanner.next == UInt8(ascii: "*") else {
            scanner.offset = start
            return try readSteps(after: nil)
        }
        needsSixthLevel = true
        return try readSteps(after: readName())
    }

    private mutating func readSteps(after first: JSONPath.Selector?) throws(Failure)
        -> [JSONPath.Step]
    {
        var steps = first.map { [JSONPath.Step(first: $0)] } ?? []
        while true {
            let end = scanner.offset
            scanner.skipSpace()
            if scanner.offset > end, isAtStep || depth == 0 { needsSixthLevel = true }
            guard isAtStep else { return steps }
            let isRecursive = scanner.skip(".") && scanner.skip(".")
            skipSpaceOfSixthLevel()
            var step = try scanner.skip("[") ? readSelectors() : JSONPath.Step(first: readName())
            step.isRecursive = isRecursive
            steps.append(step)
        }
    }

    private mutating func skipSpaceOfSixthLevel() {
        while !isLenient, scanner.skip(" ") { needsSixthLevel = true }
    }

    private var isInName: Bool {
        guard let byte = scanner.next, !isAtStep else { return false }
        if (byte | 0x20) &- UInt8(ascii: "a") < 26 || byte &- UInt8(ascii: "0") < 10 { return true }
        guard isLenient else { return byte >= 0x80 || Self.namePunctuation.contains(byte) }
        return byte != UInt8(ascii: "]") && (depth == 0 || !Self.operatorBytes.contains(byte))
    }

    /// A name without quotes, or `*`.
    private mutating func readName() throws(Failure) -> JSONPath.Selector {
        if scanner.skip("*") { return .wildcard }
        let start = scanner.offset
        while isInName { scanner.offset += 1 }
        let name = scanner.bytes[start..<scanner.offset]
        guard !name.isEmpty else { throw expectation("a name, '*', '['") }
        guard scanner.next != UInt8(ascii: "(") else { throw unsupportedFunction(name) }
        return .name(isLenient ? Self.escaped(Array(name)) : name)
    }

    private func unsupportedFunction(_ name: ArraySlice<UInt8>) -> Failure {
        scanner.failure("the function \(String(decoding: name, as: UTF8.self))() is not supported")
    }

    private static func escaped(_ text: [UInt8]) -> ArraySlice<UInt8> {
        var bytes: [UInt8] = []
        bytes.append(escaping: text)
        return bytes[...]
    }

    /// A string as compact text has it between the quotes; nil if none is next.
    private mutating func readString() throws(Failure) -> ArraySlice<UInt8>? {
        guard let quote = scanner.next, quote == UInt8(ascii: "'") || quote == UInt8(ascii: "\"")
        else { return nil }
        let plain = scanner.bytes[(scanner.offset + 1)...].prefix { $0 != quote }
        guard plain.endIndex < scanner.bytes.count, !plain.contains(UInt8(ascii: "\\")) else {
            if quote == UInt8(ascii: "'"), !isLenient { try rejectEscapedDoubleQuote() }
            return Self.escaped(try scanner.readString())
        }
        // Unlike JSON, Redis allows control characters.
        if plain.contains(where: { $0 < 0x20 }) { needsSixthLevel = true }
        scanner.offset = plain.endIndex + 1
        return Self.escaped(Array(plain))
    }

    /// The scanner allows that in single quotes too.
    private func rejectEscapedDoubleQuote() throws(Failure) {
        var ahead = scanner
        ahead.offset += 1
        while ahead.next != nil, !ahead.skip("'") {
            if ahead.skip("\\"), ahead.skip("\"") { throw ahead.failure("unknown escape") }
            ahead.offset += 1
        }
    }

    /// Skips the token and the white space around it.
    private mutating func skip(_ token: String) -> Bool {
        scanner.skipSpace()
        defer { scanner.skipSpace() }
        return scanner.next == token.utf8.first && scanner.skip(word: token)
    }

    // MARK: Brackets

    private mutating func readSelectors() throws(Failure) -> JSONPath.Step {
        var step = JSONPath.Step(first: try readSelector())
        while skip(",") { step.others.append(try readSelector()) }
        guard scanner.skip("]") else { throw expectation("',', ']'") }
        return step
    }

    private mutating func readSelector() throws(Failure) -> JSONPath.Selector {
        if skip("*") { return .wildcard }
        if skip("?") { return .filter(try readFilter()) }
        if let name = try readString() { return .name(name) }
        let start = try readInteger()
        guard skip(":") else {
            guard let start else { throw expectation("a name in quotes, an index, '*', '?'") }
            return .index(start)
        }
        let end = try readInteger()
        let (hasStep, isNegative) = (skip(":"), scanner.next == UInt8(ascii: "-"))
        let step = try (hasStep ? readInteger() : nil) ?? 1
        // Only the standard has negative steps, and it has not these.
        guard !isNegative || -Self.indexMax + 1..<0 ~= step else {
            throw scanner.failure("invalid step")
        }
        return .slice(start: start, end: end, step: step)
    }

    private mutating func readInteger() throws(Failure) -> Int? {
        let start = scanner.offset
        _ = scanner.skip("-")
        guard scanner.skipDigits() || scanner.offset > start else { return nil }
        guard let value = Int64(decimal: scanner.bytes, in: start..<scanner.offset) else {
            guard scanner.bytes[start..<scanner.offset].elementsEqual("-0".utf8) else {
                throw Failure(offset: start, reason: "invalid index")
            }
            needsSixthLevel = true
            return 0
        }
        if value.magnitude >= Self.indexMax { needsSixthLevel = true }
        return min(max(Int(value), -Self.indexMax), Self.indexMax)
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
            guard skip(")") else { throw expectation("an operator, ')'") }
        } else {
            let left = try readOperand()
            if let comparison = PathFilter.Comparison.allCases.first(where: { skip($0.rawValue) }) {
                let right = try readOperand()
                if comparison == .matches { try check(pattern: right) }
                guard isLenient || left.isComparable && right.isComparable else {
                    throw scanner.failure("comparing a mixed list of selectors is not supported")
                }
                condition = .compare(left, comparison, right)
            } else {
                condition = .exists(left)
            }
        }
        return isNegated ? .not(condition) : condition
    }

    private mutating func check(pattern: PathFilter.Operand) throws(Failure) {
        needsSixthLevel = true
        guard case .literal(let text) = pattern, let pattern = text.string(text.root) else {
            return
        }
        do {
            _ = try RegexSyntax(parsing: pattern)
        } catch {
            throw scanner.failure(error.description)
        }
    }

    private mutating func readOperand() throws(Failure) -> PathFilter.Operand {
        let (start, isAbsolute) = (scanner.offset, scanner.skip("$"))
        if isAbsolute || scanner.skip("@") {
            filtersByRoot = filtersByRoot || isAbsolute
            let steps = try readStepsAfterSign()
            let text = Array(scanner.bytes[start..<scanner.offset])
            return .path(JSONPath(text: text, steps: steps), isAbsolute: isAbsolute)
        }
        let name = scanner.bytes[scanner.offset...].prefix { $0 &- UInt8(ascii: "a") < 26 }
        if !name.isEmpty, scanner.bytes[name.endIndex...].first == UInt8(ascii: "(") {
            throw unsupportedFunction(name)
        }
        guard let string = try readString() else {
            return .literal(try JSONText(reading: &scanner))
        }
        return .literal(JSONText(compact: [UInt8(ascii: "\"")] + string + [UInt8(ascii: "\"")]))
    }
}

extension PathFilter.Operand {
    /// The standard compares no lists of selectors, and Redis has none that mix their kinds.
    fileprivate var isComparable: Bool {
        guard case .path(let path, _) = self else { return true }
        return path.steps.allSatisfy { step in
            step.others.allSatisfy { other in
                switch (step.first, other) {
                case (.name, .name), (.index, .index): true
                case (.name, _), (.index, _), (.wildcard, _), (.slice, _), (.filter, _): false
                }
            }
        }
    }
}
