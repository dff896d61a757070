/// A parsed regular expression, in the syntax of Rust's `regex` crate, which Redis uses.
indirect enum RegexSyntax {
    enum Assertion { case start, end, lineStart, lineEnd, wordBoundary, noWordBoundary }

    enum Failure: Error {
        /// Redis rejects it too, and then matches nothing.
        case malformed
        case unsupported(String)
    }

    case scalar(ScalarClass)
    case assertion(Assertion)
    case sequence([RegexSyntax])
    case alternatives([RegexSyntax])
    /// Without `max` there is no limit.
    case repetition(RegexSyntax, min: Int, max: Int?)

    init(parsing pattern: [UInt8]) throws(JSONPath.Failure) {
        guard pattern.count <= JSONPath.sizeMax else { throw .tooExpensive }
        var parser = RegexParser(pattern)
        do {
            self = try parser.readAll()
        } catch {
            if case .unsupported(let feature) = error { throw .unsupported(feature) }
            self = .scalar(ScalarClass())
        }
    }
}

private struct RegexParser {
    typealias Failure = RegexSyntax.Failure

    /// Of groups, which are parsed and compiled by recursion.
    private static let depthMax = 16

    private var rest: ArraySlice<Unicode.Scalar>
    private var groupNames: Set<[Unicode.Scalar]> = []
    /// Those that `(?i)` and the like have set.
    private var flags: Set<Unicode.Scalar> = []

    init(_ pattern: [UInt8]) {
        rest = ArraySlice(String(decoding: pattern, as: UTF8.self).unicodeScalars)
    }

    mutating func readAll() throws(Failure) -> RegexSyntax {
        let syntax = try readAlternatives(depth: 0)
        guard rest.isEmpty else { throw .malformed }
        return syntax
    }

    private mutating func skip(_ token: String) -> Bool {
        guard rest.starts(with: token.unicodeScalars) else { return false }
        rest.removeFirst(token.unicodeScalars.count)
        return true
    }

    /// Reads up to `end`, and skips that.
    private mutating func read(until end: Unicode.Scalar) throws(Failure)
        -> String.UnicodeScalarView
    {
        guard let index = rest.firstIndex(of: end) else { throw .malformed }
        defer { rest = rest[(index + 1)...] }
        return String.UnicodeScalarView(rest[..<index])
    }

    private mutating func readAlternatives(depth: Int) throws(Failure) -> RegexSyntax {
        guard depth <= Self.depthMax else {
            throw .unsupported("more than \(Self.depthMax) levels of groups")
        }
        var alternatives: [RegexSyntax] = []
        repeat {
            var items: [RegexSyntax] = []
            while let next = rest.first, next != "|", next != ")" {
                rest.removeFirst()
                guard let atom = try readAtom(next, depth: depth) else { continue }
                items.append(try readRepetition(of: atom))
            }
            alternatives.append(.sequence(items))
        } while skip("|")
        return .alternatives(alternatives)
    }

    /// Nil for a group that only sets flags.
    private mutating func readAtom(_ first: Unicode.Scalar, depth: Int) throws(Failure)
        -> RegexSyntax?
    {
        switch first {
        case "(": return try readGroup(depth: depth + 1)
        case "[": return .scalar(try readClass())
        case "^": return .assertion(flags.contains("m") ? .lineStart : .start)
        case "$": return .assertion(flags.contains("m") ? .lineEnd : .end)
        case ".":
            let excluded: [ScalarClass.Item] = flags.contains("s") ? [] : [.range("\n"..."\n")]
            return .scalar(ScalarClass(items: excluded, isNegated: true))
        case "*", "+", "?", "{": throw .malformed
        case "\\" where skip("A"): return .assertion(.start)
        case "\\" where skip("z"): return .assertion(.end)
        case "\\" where skip("b{"): throw .unsupported("\\b{")
        case "\\" where skip("b"): return .assertion(.wordBoundary)
        case "\\" where skip("B"): return .assertion(.noWordBoundary)
        default:
            let item = try readItem(first)
            return .scalar(ScalarClass(items: [item], ignoresCase: flags.contains("i")))
        }
    }

    private mutating func readRepetition(of atom: RegexSyntax) throws(Failure) -> RegexSyntax {
        guard let first = rest.first, "*+?{".unicodeScalars.contains(first) else { return atom }
        rest.removeFirst()
        var (min, max) = (first == "+" ? 1 : 0, first == "?" ? 1 : nil)
        if first == "{" {
            let bounds = try read(until: "}").split(
                separator: ",", omittingEmptySubsequences: false)
            func count(_ digits: Substring.UnicodeScalarView) throws(Failure) -> Int {
                if digits.contains(where: \.properties.isWhitespace) {
                    throw .unsupported("white space in {}")
                }
                guard digits.first != "+", let count = UInt32(String(digits))
                else { throw .malformed }
                return Int(count)
            }
            min = try count(bounds[0])
            max = bounds.count == 1 ? min : bounds[1].isEmpty ? nil : try count(bounds[1])
            guard bounds.count <= 2, min <= max ?? min else { throw .malformed }
        }
        // A lazy repetition matches the same texts.
        _ = skip("?")
        if rest.first.map("*+?{".unicodeScalars.contains) == true {
            throw .unsupported("repeating a repetition without a group")
        }
        return .repetition(atom, min: min, max: max)
    }

    // MARK: Groups

    private mutating func readGroup(depth: Int) throws(Failure) -> RegexSyntax? {
        let outerFlags = flags
        if ["?=", "?!", "?<=", "?<!"].contains(where: { skip($0) }) {
            throw .unsupported("look-around")
        } else if skip("?P<") || skip("?<") {
            try readGroupName()
        } else if skip("?") {
            let hasFlags = try readFlags()
            if hasFlags, skip(")") { return nil }
            guard skip(":") else { throw .malformed }
        }
        let syntax = try readAlternatives(depth: depth)
        guard skip(")") else { throw .malformed }
        flags = outerFlags
        return syntax
    }

    private mutating func readGroupName() throws(Failure) {
        let name = Array(try read(until: ">"))
        guard name.allSatisfy({ $0.isASCII && ScalarClass.Kind.word.contains($0) }) else {
            throw .unsupported("a group name other than of letters, digits and _")
        }
        guard let first = name.first, first > "9", groupNames.insert(name).inserted else {
            throw .malformed
        }
    }

    /// Returns whether there were any.
    private mutating func readFlags() throws(Failure) -> Bool {
        var seen: [Unicode.Scalar] = []
        while let flag = rest.first, flag != ":", flag != ")" {
            guard "imsUuxR-".unicodeScalars.contains(flag), !seen.contains(flag) else {
                throw .malformed
            }
            let isOn = !seen.contains("-")
            if isOn ? flag == "x" || flag == "R" : flag == "u" {
                throw .unsupported("the flag \(isOn ? "" : "-")\(flag)")
            }
            if isOn { flags.insert(flag) } else { flags.remove(flag) }
            seen.append(rest.removeFirst())
        }
        guard seen.last != "-" else { throw .malformed }
        return !seen.isEmpty
    }

    // MARK: Classes

    private mutating func readClass() throws(Failure) -> ScalarClass {
        var result = ScalarClass(isNegated: skip("^"), ignoresCase: flags.contains("i"))
        while result.items.isEmpty || !skip("]") {
            if ["&&", "--", "~~"].contains(where: { skip($0) }) {
                throw .unsupported("an operation on classes")
            }
            guard let first = rest.popFirst() else { throw .malformed }
            if first == "[" {
                result.items += try readNamedClass()
                continue
            }
            // At the start, these stand for themselves and begin no range.
            let isPlain = result.items.isEmpty && (first == "]" || first == "-")
            var item = try readItem(first)
            if !isPlain, rest.first == "-", let second = rest.dropFirst().first, second != "]",
                second != "-"
            {
                rest.removeFirst(2)
                guard case (.range(let low), .range(let high)) = (item, try readItem(second)),
                    low.lowerBound <= high.lowerBound
                else { throw .malformed }
                item = .range(low.lowerBound...high.lowerBound)
            }
            result.items.append(item)
        }
        return result
    }

    /// Each with the first and the last scalar of its ranges.
    private static let namedClasses: KeyValuePairs = [
        "alnum": "09AZaz", "alpha": "AZaz", "ascii": "\0\u{7F}", "blank": "\t\t  ",
        "cntrl": "\0\u{1F}\u{7F}\u{7F}", "digit": "09", "graph": "!~", "lower": "az", "print": " ~",
        "punct": "!/:@[`{~", "space": "\t\r  ", "upper": "AZ", "word": "09AZ__az",
        "xdigit": "09AFaf",
    ]

    /// The rest of `[:alpha:]` or the like.
    private mutating func readNamedClass() throws(Failure) -> [ScalarClass.Item] {
        guard let named = Self.namedClasses.first(where: { skip(":\($0.key):]") }) else {
            throw .unsupported("a class within a class")
        }
        let bounds = Array(named.value.unicodeScalars)
        return stride(from: 0, to: bounds.count, by: 2).map { .range(bounds[$0]...bounds[$0 + 1]) }
    }

    /// A literal or an escape.
    private mutating func readItem(_ first: Unicode.Scalar) throws(Failure) -> ScalarClass.Item {
        guard first == "\\" else { return .range(first...first) }
        guard var scalar = rest.popFirst(), scalar.isASCII else { throw .malformed }
        switch scalar {
        case "d", "D": return .kind(.digit, isNegated: scalar == "D")
        case "s", "S": return .kind(.space, isNegated: scalar == "S")
        case "w", "W": return .kind(.word, isNegated: scalar == "W")
        case "a": scalar = "\u{7}"
        case "f": scalar = "\u{C}"
        case "n": scalar = "\n"
        case "r": scalar = "\r"
        case "t": scalar = "\t"
        case "v": scalar = "\u{B}"
        case "x": scalar = try readHexadecimal(count: 2)
        case "u": scalar = try readHexadecimal(count: 4)
        case "U": scalar = try readHexadecimal(count: 8)
        case "0"..."9", "A"..."Z", "a"..."z", "<", ">": throw .unsupported("\\\(scalar)")
        default: break
        }
        return .range(scalar...scalar)
    }

    /// So many digits, or any number in braces.
    private mutating func readHexadecimal(count: Int) throws(Failure) -> Unicode.Scalar {
        var digits = String.UnicodeScalarView(rest.prefix(count))
        if skip("{") {
            digits = try read(until: "}")
        } else {
            guard rest.count >= count else { throw .malformed }
            rest.removeFirst(count)
        }
        guard digits.allSatisfy(\.properties.isASCIIHexDigit),
            let scalar = UInt32(String(digits), radix: 16).flatMap(Unicode.Scalar.init)
        else { throw .malformed }
        return scalar
    }
}
