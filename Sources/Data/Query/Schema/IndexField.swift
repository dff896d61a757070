internal import MartletDocuments
internal import MartletEssentials
public import MartletRESP

/// One field of an index's schema.
public struct IndexField: Sendable {
    public enum Kind: Sendable {
        /// Without a separator, a value is one tag.
        case tag(separator: UInt8?)
        case numeric
        case geo
        case text(weight: Double)
        case vector(VectorFormat)
    }

    /// An option without a value, in the order of `FT.INFO`.
    enum Flag: String, CaseIterable {
        case caseSensitive = "CASESENSITIVE"
        case sortable = "SORTABLE"
        case unnormalized = "UNF"
        case noStem = "NOSTEM"
        case noIndex = "NOINDEX"
        /// Only reported: suffixes are matched without it.
        case withSuffixTrie = "WITHSUFFIXTRIE"
        case indexEmpty = "INDEXEMPTY"
        /// Only reported: `ismissing` works without it.
        case indexMissing = "INDEXMISSING"
    }

    /// The name of a hash's field, or a path.
    public let identifier: [UInt8]
    /// As queries call it.
    public let name: [UInt8]
    /// Nil in an index of hashes.
    let path: JSONPath?
    public private(set) var kind: Kind
    private var flags: [Flag] = []

    func has(_ flag: Flag) -> Bool { flags.contains(flag) }

    var isText: Bool { if case .text = kind { true } else { false } }

    /// What one of its words counts in a score. As in Redis, an inflection gets the whole part of
    /// a fifth, but at least 1. All are multiples of 2⁻²⁴, so their sums are exact in any order.
    func frequency(isInflection: Bool) -> Double {
        guard case .text(let given) = kind else { return 1 }
        let weight = (min(given, Double(UInt32.max)) * 0x1p24).rounded(.up) / 0x1p24
        return isInflection ? min(weight, max((weight / 5).rounded(.down), 1)) : weight
    }

    /// A flag that fields of its type do not honor, if it has one.
    var ignoredOption: String? {
        let ignored: [Flag] =
            switch kind {
            case .tag: []
            case .text: [.caseSensitive]
            case .numeric, .geo: [.indexEmpty]
            case .vector: [.indexEmpty, .noIndex]
            }
        return ignored.first(where: has).map { "\($0.rawValue) on a \(typeName) field" }
    }

    var sortsInLowerCase: Bool { has(.sortable) && !has(.unnormalized) && !has(.caseSensitive) }

    var vectorFormat: VectorFormat? { if case .vector(let format) = kind { format } else { nil } }

    /// Whether its row and postings have numbers in place of terms.
    var hasNumbers: Bool {
        switch kind {
        case .numeric, .geo: true
        case .tag, .text, .vector: false
        }
    }

    /// The type that nodes below feature level 6 do not know, if it has one.
    var sixthLevelType: String? {
        if case .geo = kind { return typeName }
        return vectorFormat.flatMap { $0.element == .float32 ? nil : $0.element.rawValue }
    }

    public var typeName: String {
        switch kind {
        case .tag: "TAG"
        case .numeric: "NUMERIC"
        case .geo: "GEO"
        case .text: "TEXT"
        case .vector: "VECTOR"
        }
    }

    init(from reader: inout ArgumentReader, isJSON: Bool, _ format: IndexSchema.Format)
        throws(QueryError)
    {
        identifier = try reader.value()
        name = reader.skip("as") ? try reader.value() : identifier
        path = isJSON ? try JSONPath(argument: identifier) : nil
        // A field's value must not depend on two members, which could come from two replicas.
        if path?.filtersByRoot == true { throw .unsupported("'$' in the filter of a field's path") }
        switch reader.option() {
        case "tag": kind = .tag(separator: isJSON ? nil : UInt8(ascii: ","))
        case "numeric": kind = .numeric
        case "text": kind = .text(weight: 1)
        case "vector": kind = .vector(try VectorFormat(from: &reader, isExact: format >= .third))
        case "geo": kind = .geo
        case "geoshape": throw .unsupported("the field type \(reader.name)")
        case _ where reader.name.isEmpty:
            throw QueryError("Field `\(name.shown)` does not have a type")
        default: throw QueryError("Invalid field type for field `\(name.shown)`")
        }
        while try readOption(&reader) {}
    }

    /// Returns false if the next field begins.
    private mutating func readOption(_ reader: inout ArgumentReader) throws(QueryError) -> Bool {
        // A field may be called `weight`, and the one after a flag may be called `text`.
        let isName = ["as", "tag", "numeric", "geo", "text", "vector"].contains(reader.peek(1))
        if let flag = Flag.allCases.first(where: {
            reader.skip(Keyword(stringLiteral: $0.rawValue))
        }) {
            flags.append(flag)
        } else if isText, !isName, reader.skip("weight") {
            kind = .text(weight: try reader.number())
        } else if case .tag = kind, !isName, reader.skip("separator") {
            let separator = try reader.value()
            guard separator.count == 1 else {
                throw QueryError(
                    "Tag separator must be a single character. Got `\(separator.shown)`")
            }
            kind = .tag(separator: separator[0])
        } else if reader.skip("phonetic") {
            throw .unsupported("PHONETIC")
        } else {
            return false
        }
        return true
    }

    /// Its entry among the `attributes` of `FT.INFO`.
    public func description(in version: RESPVersion) -> Reply {
        var items: [Reply] = [
            .bulk("identifier"), .bulk(identifier), .bulk("attribute"), .bulk(name), .bulk("type"),
            .bulk(typeName),
        ]
        switch kind {
        case .tag(let separator):
            items += [.bulk("SEPARATOR"), .bulk(separator.map { [$0] } ?? [])]
        case .numeric, .geo: break
        case .text(let weight): items += [.bulk("WEIGHT"), .double(weight)]
        case .vector(let format): items += format.description
        }
        let keepsValue =
            has(.sortable) && (typeName == "NUMERIC" || path != nil || !sortsInLowerCase)
        let names = Flag.allCases.filter { has($0) || $0 == .unnormalized && keepsValue }.map {
            Reply.bulk($0.rawValue)
        }
        return version == .two
            ? .array(items + names) : .map(items + [.bulk("flags"), .array(names)])
    }
}

extension JSONPath {
    init(argument: [UInt8]) throws(QueryError) {
        do {
            try self.init(parsing: argument)
        } catch {
            throw QueryError("Invalid JSONPath '\(argument.shown)': \(error)")
        }
    }
}
