internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Clauses that name their fields: tags, numbers, places and vectors.
extension QueryParser {
    /// The tags of a longer list share one term, so that they are sampled together.
    private static let scoredTagsMax = 16

    /// Nil if the index has no such field.
    mutating func readField() throws(QueryError) -> Int? {
        guard token.kind == .field else { throw failure("expected a field") }
        fieldCount += 1
        return schema.index(ofField: take().text.unescaped)
    }

    /// The field, unless it has another type.
    private func fields(_ field: Int?, ofType type: String) -> [Int] {
        field.flatMap { schema.fields[$0].typeName == type ? [$0] : nil } ?? []
    }

    mutating func readFieldClause() throws(QueryError) -> Predicate? {
        var named = [try readField()]
        if let comparison = try readComparison(of: named[0]) { return comparison }
        while skip("|") { named.append(schema.index(ofField: try readValue("a field").unescaped)) }
        try require(":")
        let opening = token.isSymbol("-") ? peek(1) : token
        guard named.count == 1, opening.isSymbol("{") || opening.isSymbol("[") else {
            let outer = scope
            defer { scope = outer }
            scope = (outer ?? schema.textFields).filter(named.contains)
            var text = try readExpression(after: .scope)
            text?.isClosed = true
            return text
        }
        let isNegated = skip("-")
        let clause =
            take().isSymbol("{") ? try readTags(of: named[0]) : try readBrackets(of: named[0])
        return isNegated ? Predicate(.not, [clause]) : clause
    }

    // MARK: Tags

    private mutating func readTags(of field: Int?) throws(QueryError) -> Predicate {
        let fields = fields(field, ofType: "TAG")
        let keepsCase = fields.contains { schema.fields[$0].has(.caseSensitive) }
        var (tags, list) = ([[UInt8]](), Predicate(.any))
        var isClosed = false
        repeat {
            if token.isPattern, isClosed || peek(1).isSymbol("|") || peek(1).isSymbol("}") {
                list.parts.append(try readPattern(in: fields, keepsCase: keepsCase))
            } else {
                let tag = try readTag(isAfterBrace: isClosed)
                tags.append(keepsCase ? tag : Tokenizer.lowercased(tag[...]))
            }
        } while try skipTagSeparator(&isClosed)
        if fields.contains(where: { schema.fields[$0].has(.indexEmpty) }) {
            acceptsEmptyTags = true
        }
        guard acceptsEmptyTags || fields.isEmpty || !tags.contains([]) else { throw .emptyValue }
        if !tags.isEmpty {
            tags.sort { $0.lexicographicallyPrecedes($1) }
            let scored = tags.count <= Self.scoredTagsMax ? tags.map { [$0] } : [tags]
            let parts = scored.map { addTerm(.oneOf($0), in: fields) }
            list.parts.append(try addLeaf(.oneOf(tags), in: fields, parts))
        }
        list.isClosed = true
        return list.parts.count == 1 ? list.parts[0] : list
    }

    /// In dialect 1 a list goes on after its brace: `@t:{a} | b` has two tags.
    private mutating func skipTagSeparator(_ isClosed: inout Bool) throws(QueryError) -> Bool {
        if skip("|") { return true }
        guard options.dialect == 1 else {
            try require("}")
            return false
        }
        while skip("}") { isClosed = true }
        return [.word, .number].contains(peek(1).kind) && skip("|")
    }

    /// Redis joins several words with spaces, in lower case, and from the third on without the stop
    /// words. It refuses other tokens among them, and such a tag is taken as it is written.
    private mutating func readTag(isAfterBrace: Bool) throws(QueryError) -> [UInt8] {
        func isWord(_ token: Token) -> Bool {
            [.word, .number, .quoted, .parameter].contains(token.kind) && !token.isPattern
        }
        var count = 0
        while peek(count).kind != .end, !["|", "}", "{"].contains(where: peek(count).isSymbol),
            !isAfterBrace || isWord(peek(count)) && peek(count).kind != .quoted
        {
            count += 1
        }
        guard count > 0 else { throw failure("expected a tag") }
        guard (0..<count).allSatisfy({ isWord(peek($0)) }) else {
            guard !(0..<count).contains(where: { peek($0).isPattern || peek($0).isSymbol("*") }),
                peek(count).kind != .end
            else { throw failure("expected a tag, with its punctuation escaped") }
            let start = peek(-1).range.upperBound
            for _ in 0..<count { _ = take() }
            return query[start..<token.range.lowerBound].trimmed.unescaped
        }
        guard count > 1 else { return try readValue("a tag").unescaped }
        var words: [[UInt8]] = []
        for place in 0..<count {
            let (isSkipped, word) = (place > 1 && isStopWord(token), try readValue("a tag"))
            if !isSkipped { words.append(Tokenizer.lowercased(word.unescaped[...])) }
        }
        return Array(words.joined(separator: " ".utf8))
    }

    // MARK: Numbers and places

    typealias Bound = (isExclusive: Bool, number: ExactNumber)

    /// One or two bounds, `longitude latitude radius unit`, or a range of vectors.
    private mutating func readBrackets(of field: Int?) throws(QueryError) -> Predicate {
        guard token.kind != .word else { return try readVectorRange(of: field) }
        let low = try readBound()
        guard low.isExclusive || !skip("]") else { return try add(from: low, to: low, in: field) }
        let high = try readBound()
        guard !skip("]") else { return try add(from: low, to: high, in: field) }
        let (radius, unit) = (try readNumber().value, try readValue("a unit"))
        try require("]")
        return try addCircle(at: (low.number.value, high.number.value), radius, unit, in: field)
    }

    /// `@n >= 5`; nil if no operator is next.
    private mutating func readComparison(of field: Int?) throws(QueryError) -> Predicate? {
        guard let sign = ["==", "!=", "<=", ">=", "<", ">"].first(where: { skip($0) }) else {
            return nil
        }
        let written = query[peek(-2).range.upperBound..<token.range.lowerBound].trimmed
        guard
            written.elementsEqual(sign.utf8)
                || written.dropLast().trimmed.elementsEqual(sign.utf8)
                    && written.last == UInt8(ascii: "+")
        else {
            throw failure("expected a comparison")
        }
        let bound = (isExclusive: sign.count == 1, number: try readNumber())
        let range = try add(
            from: sign.first == "<" ? (false, ExactNumber(-.infinity)) : bound,
            to: sign.first == ">" ? (false, ExactNumber(.infinity)) : bound, in: field)
        return sign == "!=" ? Predicate(.not, [range]) : range
    }

    mutating func add(from low: Bound, to high: Bound, in field: Int?) throws(QueryError)
        -> Predicate
    {
        var (first, last) = (low.number, high.number)
        if schema.format < .third { (first.remainder, last.remainder) = (0, 0) }
        first.remainder += low.isExclusive ? 1 : 0
        last.remainder -= high.isExclusive ? 1 : 0
        guard first <= last else { return Predicate(.nothing) }
        return try addLeaf(.numbers(first...last), in: fields(field, ofType: "NUMERIC"))
    }

    private mutating func readNumber() throws(QueryError) -> ExactNumber {
        guard case (false, let number) = try readBound() else { throw failure("expected a number") }
        return number
    }

    /// The parenthesis of an exclusive one may also be in a parameter.
    private mutating func readBound() throws(QueryError) -> Bound {
        var (isExclusive, isNegated) = (skip("("), false)
        while skip("-") { isNegated.toggle() }
        guard [.number, .parameter].contains(token.kind) else { throw failure("expected a number") }
        let (name, text) = (token.text, try readValue("a number"))
        let digits = text.drop { $0 == UInt8(ascii: "(") }
        isExclusive = isExclusive || digits.count < text.count
        guard let value = Double(text: digits) else {
            throw QueryError(
                "Invalid numeric value (\(text.shown)) for parameter `\(name.shown)`")
        }
        let number = ExactNumber(value, writtenAs: digits)
        return (isExclusive, isNegated ? number.negated : number)
    }

    mutating func addCircle(
        at place: (longitude: Double, latitude: Double), _ radius: Double,
        _ unit: ArraySlice<UInt8>, in field: Int?
    ) throws(QueryError) -> Predicate {
        guard let unit = GeoUnit(rawValue: unit.shown.lowercased()) else {
            throw QueryError("Invalid GeoFilter unit: Unknown distance unit \(unit.shown)")
        }
        guard abs(place.longitude) <= 180, abs(place.latitude) <= 90 else {
            throw QueryError("Invalid GeoFilter lat/lon")
        }
        guard radius > 0 else { throw QueryError("Invalid GeoFilter radius") }
        guard let center = GeoPoint(longitude: place.longitude, latitude: place.latitude) else {
            return Predicate(.nothing)
        }
        let area = GeoArea(center: center, shape: .circle(radius: radius * unit.meters))
        return try addLeaf(.area(area), in: fields(field, ofType: "GEO"))
    }

    // MARK: Vectors

    private mutating func skip(keyword: Keyword) -> Bool {
        token.kind == .word && Keyword(Array(token.text)) == keyword && take().kind == .word
    }

    /// `[KNN count @field $vector [AS name]]`, after its filter.
    mutating func readNearest(among filter: Predicate?) throws(QueryError) -> Predicate? {
        try require("[")
        guard skip(keyword: "knn") else { throw failure("Expecting Vector Similarity command") }
        let (name, text) = (token.text, try readValue("a count"))
        guard let count = Int(text.shown), count >= 0 else {
            throw failure("Invalid numeric value (\(text.shown)) for parameter `\(name.shown)`")
        }
        guard count <= SearchRequest.passCountMax else {
            throw .unsupported("KNN for more than \(SearchRequest.passCountMax) vectors")
        }
        let fieldName = token.text.unescaped
        try readVector(of: try readField())
        vector?.count = count
        vector?.distanceName = Array("__".utf8) + fieldName + "_score".utf8
        while !skip("]") {
            guard token.kind == .word else { throw failure("expected an option or ']'") }
            let (option, value) = (take().text, try readValue("a value"))
            guard setVectorOption(option, to: value) else {
                throw QueryError("Error parsing vector similarity parameters: Invalid option")
            }
        }
        var filter: Predicate? = filter ?? Predicate(.everything)
        if binding == .attributes { try readAttributes(of: &filter, isNearest: true) }
        return filter
    }

    private mutating func readVectorRange(of field: Int?) throws(QueryError) -> Predicate {
        guard skip(keyword: "vector_range") else {
            throw peek(1).kind == .parameter
                ? .unsupported("GEOSHAPE") : failure("expected a number or VECTOR_RANGE")
        }
        let radius = try readNumber().value
        guard radius >= 0 else {
            throw QueryError(
                "Error parsing vector similarity query: negative radius (\(radius)) "
                    + "given in a range query"
            )
        }
        try readVector(of: field)
        vector?.setRadius(radius)
        try require("]")
        return Predicate(.isNear)
    }

    private mutating func readVector(of field: Int?) throws(QueryError) {
        if let vector { earlierRanges.append(vector) }
        guard let field, let format = schema.fields[field].vectorFormat else {
            throw failure("the field is not a VECTOR field of the index")
        }
        guard token.kind == .parameter else { throw failure("expected a parameter") }
        let bytes = Array(try readValue("a parameter"))
        guard bytes.count == format.size else {
            throw QueryError(
                "Error parsing vector similarity query: query vector blob size (\(bytes.count)) "
                    + "does not match index's expected size (\(format.size)).")
        }
        vector = VectorClause(field: field, bytes, format)
        if vector == nil { throw QueryError("the query vector is not finite") }
    }

    /// Returns false for an unknown option.
    mutating func setVectorOption(_ name: ArraySlice<UInt8>, to value: ArraySlice<UInt8>) -> Bool {
        switch name.shown.lowercased() {
        case "as", "yield_distance_as": vector?.distanceName = Array(value)
        // They tune approximate search.
        case "ef_runtime", "epsilon", "hybrid_policy", "batch_size", "shard_k_ratio": break
        default: return false
        }
        return true
    }
}
