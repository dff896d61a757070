internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Clauses that name their fields: tags, numbers, places and vectors.
extension QueryParser {
    /// Reads the name after an `@`.
    mutating func readField() throws(QueryError) -> Int {
        let (start, name) = (scanner.offset, readWord())
        guard let field = schema.index(ofField: name) else {
            throw QueryError("Unknown field at offset \(start - 1) near \(name.shown)")
        }
        return field
    }

    /// - Parameter outer: the text fields that enclosing clauses allow.
    mutating func readFieldClause(within outer: [Int]) throws(QueryError) -> Predicate? {
        var fields: [Int] = []
        repeat { fields.append(try readField()) } while scanner.skip("|")
        let field = schema.fields[fields[0]]
        if case .numeric = field.kind, let comparison = try readComparison(of: fields[0]) {
            return comparison
        }
        try require(":")
        guard !fields.allSatisfy({ schema.fields[$0].isText }) else {
            scanner.skipSpace()
            if isAt("{") || isAt("[") { throw failure("'\(field.name.shown)' is a TEXT field") }
            return try readExpression(after: .scope, in: outer.filter(fields.contains))
        }
        guard fields.count == 1 else { throw failure("only TEXT fields can be joined with '|'") }
        let isNegated = skip("-")
        let opening = if case .tag = field.kind { "{" } else { "[" }
        guard skip(opening) else {
            throw failure(
                "expected '\(opening)': '\(field.name.shown)' is a \(field.typeName) field")
        }
        let clause =
            switch field.kind {
            case .tag: try readTags(of: fields[0])
            case .vector: try readVectorRange(of: fields[0])
            case .geo: try readCircle(of: fields[0])
            case .numeric, .text: try readRange(of: fields[0])
            }
        return isNegated ? .not(clause) : clause
    }

    // MARK: Tags

    private mutating func readTags(of field: Int) throws(QueryError) -> Predicate {
        let keepsCase = schema.fields[field].has(.caseSensitive)
        var (tags, alternatives) = ([[UInt8]](), [Predicate]())
        repeat {
            scanner.skipSpace()
            if let parts = try readWildcards(lowercased: !keepsCase) {
                alternatives.append(try add(parts, in: [field]))
                continue
            }
            let before: [TermPattern.Part] = scanner.skip("*") ? [.anyBytes] : []
            let given = try readTag()
            let tag = keepsCase ? given : Tokenizer.lowercased(given[...])
            let after: [TermPattern.Part] = scanner.skip("*") ? [.anyBytes] : []
            if before.isEmpty, after.isEmpty {
                tags.append(tag)
            } else {
                alternatives.append(try add(before + tag.map { .byte($0) } + after, in: [field]))
            }
        } while skip("|")
        try require("}")
        if !tags.isEmpty {
            tags.sort { $0.lexicographicallyPrecedes($1) }
            alternatives.append(try add(.oneOf(tags), in: [field]))
        }
        return alternatives.count == 1 ? alternatives[0] : .any(alternatives)
    }

    private mutating func readTag() throws(QueryError) -> [UInt8] {
        if let value = try readTextParameter() { return value }
        var rest: ArraySlice<UInt8>
        if isAtQuote {
            rest = try readQuoted()[...]
        } else {
            let start = scanner.offset
            var end = start
            while let byte = scanner.next, !"|}*".utf8.contains(byte) {
                scanner.offset = min(scanner.offset + (isAt("\\") ? 2 : 1), scanner.bytes.count)
                if byte != UInt8(ascii: " ") { end = scanner.offset }
            }
            guard end > start else { throw failure("expected a tag") }
            rest = scanner.bytes[start..<end]
        }
        var tag: [UInt8] = []
        while let byte = rest.popFirst() {
            tag.append(byte == UInt8(ascii: "\\") ? rest.popFirst() ?? byte : byte)
        }
        return tag
    }

    // MARK: Numbers

    private mutating func readRange(of field: Int) throws(QueryError) -> Predicate {
        let low = (isExclusive: skip("("), value: try readNumber())
        guard !skip("]") else { return try add(from: low, to: low, in: field) }
        _ = skip(",")
        let high = (isExclusive: skip("("), value: try readNumber())
        try require("]")
        return try add(from: low, to: high, in: field)
    }

    /// `@n >= 5`; nil if no operator is next.
    private mutating func readComparison(of field: Int) throws(QueryError) -> Predicate? {
        guard let sign = ["==", "!=", "<=", ">=", "<", ">"].first(where: { skip($0) }) else {
            return nil
        }
        let bound = (isExclusive: sign.count == 1, value: try readNumber())
        let range = try add(
            from: sign.first == "<" ? (false, -.infinity) : bound,
            to: sign.first == ">" ? (false, .infinity) : bound, in: field)
        return sign == "!=" ? .not(range) : range
    }

    typealias Bound = (isExclusive: Bool, value: Double)

    mutating func add(from low: Bound, to high: Bound, in field: Int) throws(QueryError)
        -> Predicate
    {
        let first = low.value.ordered + (low.isExclusive ? 1 : 0)
        let last = high.value.ordered - (high.isExclusive ? 1 : 0)
        return first <= last ? try add(.numbers(first...last), in: [field]) : .nothing
    }

    private mutating func readNumber() throws(QueryError) -> Double {
        scanner.skipSpace()
        let (start, sign) = (scanner.offset, isAt("-$") && scanner.skip("-") ? -1.0 : 1)
        guard let number = Double(text: try readValue()) else {
            scanner.offset = start
            throw failure("expected a number")
        }
        return sign * number
    }

    /// A parameter's value, or all up to the next space or bracket.
    private mutating func readValue() throws(QueryError) -> [UInt8] {
        if let value = try readParameter() { return value }
        let value = scanner.bytes[scanner.offset...].prefix { !" \t\r\n,;|()]}".utf8.contains($0) }
        scanner.offset = value.endIndex
        return Array(value)
    }

    // MARK: Places

    /// `[longitude latitude radius unit]`.
    private mutating func readCircle(of field: Int) throws(QueryError) -> Predicate {
        let (longitude, latitude, radius) = (try readNumber(), try readNumber(), try readNumber())
        scanner.skipSpace()
        guard let unit = GeoUnit(rawValue: try readValue().shown.lowercased()) else {
            throw QueryError("Invalid GeoFilter unit")
        }
        guard let center = GeoPoint(longitude: longitude, latitude: latitude) else {
            throw QueryError("Invalid GeoFilter lat/lon")
        }
        guard radius > 0 else { throw QueryError("Invalid GeoFilter radius") }
        try require("]")
        let area = GeoArea(center: center, shape: .circle(radius: radius * unit.meters))
        return try add(.area(area), in: [field])
    }

    // MARK: Vectors

    /// `[KNN count @field $vector [AS name]]`, after the filter.
    mutating func readNearest() throws(QueryError) {
        try require("[")
        guard readKeyword() == "knn" else { throw failure("expected KNN") }
        guard let count = Int64(decimal: try readValue()),
            0...Int64(SearchRequest.passCountMax) ~= count
        else { throw failure("KNN takes a count from 0 to \(SearchRequest.passCountMax)") }
        try require("@")
        let field = try readField()
        try readVector(of: field)
        vector?.count = Int(count)
        vector?.distanceName = Array("__".utf8) + schema.fields[field].name + "_score".utf8
        while !skip("]") {
            let option = readKeyword()
            try setVectorOption(option == "as" ? "distance_as" : option, to: readValue())
        }
        try readAttributes(ofLeavesFrom: leaves.count)
    }

    private mutating func readVectorRange(of field: Int) throws(QueryError) -> Predicate {
        guard readKeyword() == "vector_range" else { throw failure("expected VECTOR_RANGE") }
        let radius = try readNumber()
        guard radius >= 0 else { throw failure("the radius is negative") }
        try readVector(of: field)
        vector?.radius = Float(radius)
        try require("]")
        return .isNear
    }

    private mutating func readVector(of field: Int) throws(QueryError) {
        guard vector == nil else { throw .unsupported("more than one vector clause in a query") }
        guard let format = schema.fields[field].vectorFormat else {
            throw failure("'\(schema.fields[field].name.shown)' is not a VECTOR field")
        }
        guard let bytes = try readParameter() else { throw failure("expected a parameter") }
        guard bytes.count == format.size else {
            throw QueryError(
                "the query vector has \(bytes.count) bytes, but the field needs \(format.size)"
            )
        }
        guard let floats = format.floats(in: bytes) else {
            throw QueryError("the query vector is not finite")
        }
        vector = VectorClause(field: field, floats, format.metric)
    }

    /// `yield_distance_as` is too long for a keyword.
    private mutating func readKeyword() -> Keyword {
        scanner.skipSpace()
        let word = Tokenizer.lowercased(readWord()[...])
        return word.elementsEqual("yield_distance_as".utf8) ? "distance_as" : Keyword(word)
    }

    private mutating func setVectorOption(_ option: Keyword, to value: [UInt8]) throws(QueryError) {
        guard vector != nil, !value.isEmpty else {
            throw failure("expected an option and its value")
        }
        switch option {
        case "distance_as": vector?.distanceName = value
        // They tune approximate search.
        case "ef_runtime", "epsilon", "hybrid_policy", "batch_size", "shard_k_ratio": break
        default: throw failure("unknown option")
        }
    }

    // MARK: Attributes

    /// `=>{$name: value; …}`, if that is next.
    mutating func readAttributes(ofLeavesFrom firstLeaf: Int) throws(QueryError) {
        let start = scanner.offset
        guard skip("=>"), skip("{") else { return scanner.offset = start }
        repeat {
            if skip("}") { return }
            try require("$")
            let name = readKeyword()
            try require(":")
            switch name {
            case "weight":
                let weight = try readNumber()
                guard weight >= 0, weight.isFinite else { throw failure("invalid weight") }
                weigh(from: firstLeaf, by: weight)
            case "slop": throw .unsupported("$slop")
            case "inorder": throw .unsupported("$inorder")
            case "phonetic": throw .unsupported("$phonetic")
            default: try setVectorOption(name, to: readValue())
            }
        } while skip(";")
        try require("}")
    }
}
