internal import MartletDocuments
public import MartletRESP

/// What `FT.CREATE` says about an index.
///
/// The topology stores the arguments, and every release parses them again. So what is accepted here
/// must stay accepted, and give the same records.
public struct IndexSchema: Sendable {
    /// The rules by which its records are made.
    enum Format: Comparable {
        case first
        /// From feature level 6 on, and closer to Redis:
        ///
        /// - Control characters end no word, and an empty text has a term.
        /// - A large text or tag does not leave its key out.
        /// - None of a field's several values in a document may be an array or a Boolean, and
        ///   several vectors need a path that can have several matches.
        /// - Documents sort with their case.
        case second
        /// From feature level 7 on, and without silent losses:
        ///
        /// - `FLOAT64` vectors and 64-bit integers keep all their bits.
        /// - A number beyond the range of `FLOAT16` is invalid, and a zero byte ends no text.
        case third
    }

    /// The options that choose a format.
    public static let (secondFormat, thirdFormat) = (
        Array("martlet.format2".utf8), Array("martlet.format3".utf8)
    )
    static let fieldsMax = 64
    /// Each store of a key compares it with all of them.
    private static let prefixesMax = 64

    public private(set) var isJSON = false
    public private(set) var prefixes: [[UInt8]] = [[]]
    public private(set) var fields: [IndexField] = []
    private(set) var textFields: [Int] = []
    private(set) var format = Format.first
    /// What nodes below feature level 6 would refuse, if anything.
    public private(set) var sixthLevelFeature: String?
    /// An option that has no effect. Stored definitions may have one, and new ones must not.
    public private(set) var ignoredOption: String?
    /// Multiplies the score of each match.
    private(set) var score = 1.0
    private(set) var tokenizer = Tokenizer.english
    /// The top-level members or the fields of a hash that it reads, each once; nil for all.
    public private(set) var sources: [[UInt8]]?
    /// The fields whose paths can have several matches.
    private(set) var indefiniteCount = 0
    private var stopWords: [[UInt8]]?
    /// Options that save Redis memory. Only `NOFREQS` changes results: the others take away
    /// queries, which are answered all the same.
    private var options: [String] = []
    /// Whether the stored frequencies, which are integers, are exact.
    private(set) var hasWholeWeights = true

    var countsRepeatedWords: Bool { !options.contains("NOFREQS") }

    /// - Parameter arguments: those after the index's name.
    public init(_ arguments: [[UInt8]]) throws(QueryError) {
        var reader = ArgumentReader(arguments[...])
        while !reader.skip("schema") {
            guard !reader.isAtEnd else { throw QueryError("No schema found") }
            try readOption(&reader)
        }
        guard !reader.isAtEnd else { throw QueryError("Fields arguments are missing") }
        repeat {
            let field = try IndexField(from: &reader, isJSON: isJSON, format)
            guard index(ofField: field.name) == nil else {
                throw QueryError("Duplicate field in schema - \(field.name.shown)")
            }
            guard fields.count < Self.fieldsMax else {
                throw QueryError("an index has at most \(Self.fieldsMax) fields")
            }
            fields.append(field)
            ignoredOption = ignoredOption ?? field.ignoredOption
        } while !reader.isAtEnd
        textFields = fields.indices.filter { fields[$0].isText }
        hasWholeWeights = fields.allSatisfy {
            $0.frequency(isInflection: false).truncatingRemainder(dividingBy: 1) == 0
        }
        if let type = fields.compactMap(\.sixthLevelType).first {
            sixthLevelFeature = "a \(type) field"
        }
        if let field = fields.first(where: { $0.path?.needsSixthLevel == true }) {
            sixthLevelFeature = "the syntax of the path '\(field.identifier.shown)'"
        }
        indefiniteCount = fields.count { $0.path?.isDefinite == false }
        sources = isJSON ? fields.compactMap(\.path).members : fields.map(\.identifier).distinct
    }

    private mutating func readOption(_ reader: inout ArgumentReader) throws(QueryError) {
        switch reader.option() {
        case "on":
            isJSON = reader.skip("json")
            guard isJSON || reader.skip("hash") else { throw QueryError("ON takes HASH or JSON") }
        case "prefix":
            let given = Array(try reader.list())
            guard given.count <= Self.prefixesMax else {
                throw QueryError("an index has at most \(Self.prefixesMax) prefixes")
            }
            prefixes = given.isEmpty ? [[]] : given
        case "score": score = try reader.number()
        case "language": try reader.requireEnglish()
        case "stopwords":
            let words = try reader.list().map { Tokenizer.lowercased($0[...]) }
            (stopWords, tokenizer) = (words, Tokenizer(stopWords: words))
        case "nooffsets", "nohl", "nofields", "nofreqs", "maxtextfields":
            let names = reader.name == "NOOFFSETS" ? [reader.name, "NOHL"] : [reader.name]
            options += names.filter { !options.contains($0) }
        // Whether a key was written before the index is nothing that replicas could agree on.
        case "skipinitialscan": ignoredOption = reader.name
        case Keyword(Self.secondFormat): format = max(format, .second)
        case Keyword(Self.thirdFormat): format = .third
        case "filter", "language_field", "score_field", "payload_field", "temporary", "indexall":
            throw .unsupported(reader.name)
        default: throw reader.unknownOption
        }
    }

    /// Whether its definition names a format, which only nodes may do.
    public var hasFormatOption: Bool { format > .first }

    func index(ofField name: [UInt8]) -> Int? { fields.firstIndex { $0.name == name } }

    /// Names and values, for `FT.INFO`.
    public func description(in version: RESPVersion) -> [Reply] {
        let definition: [Reply] = [
            .bulk("key_type"), .bulk(isJSON ? "JSON" : "HASH"), .bulk("prefixes"),
            .array(prefixes.map(Reply.bulk)), .bulk("default_score"), .double(score),
        ]
        return [
            .bulk("index_options"), .array(options.map(Reply.bulk)), .bulk("index_definition"),
            .map(definition), .bulk("attributes"),
            .array(fields.map { $0.description(in: version) }),
        ] + (stopWords.map { [.bulk("stopwords_list"), .array($0.map(Reply.bulk))] } ?? [])
    }
}

extension [[UInt8]] {
    /// The first of each.
    var distinct: [[UInt8]] {
        var seen = Set<[UInt8]>()
        return filter { seen.insert($0).inserted }
    }
}
