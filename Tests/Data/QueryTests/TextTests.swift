import Foundation
import MartletRESP
import MartletRecords
import Testing

@testable import MartletQuery

/// Words, their forms and their scores.
@Suite struct TextTests {
    private func words(_ text: String) -> [[UInt8]] {
        text.split(separator: " ").map { Array($0.utf8) }
    }

    private func schema(_ options: String = "", isOld: Bool = false) throws -> IndexSchema {
        let format = isOld ? [] : [IndexSchema.secondFormat]
        return try IndexSchema(format + words("SCHEMA t TEXT \(options) g TAG"))
    }

    private func hash(_ text: String) throws -> KeyContents {
        let fields = ["t", text, "g", "x"].map(Reply.bulk)
        return try #require(KeyContents(.array([.integer(0)] + fields), isJSON: false))
    }

    private func matcher(_ query: String, _ schema: IndexSchema, _ options: String = "") throws
        -> Matcher
    {
        let arguments = [Array(query.utf8)] + words("DIALECT 2 " + options)
        return Matcher(try SearchRequest(arguments[...], schema), nowMs: 0)
    }

    @Test(arguments: [
        ("go", "going", true), ("dying", "died", true), ("mp3", "mp3s", false),
        ("user1", "user1s", true), ("user1", "user12", false), ("cafés", "café", true),
        // Redis stems no word of a text that has three letters.
        ("dry", "drying", true), ("drying", "dry", false),
        ("ab", "a\nb", true), ("b", "a\nb", false), ("b", "a\tb", true),
        ("%ox%", "xo", false), ("%ox%", "fox", true), (#""go go""#, "go", false),
        (#""go go""#, "go go", true), ("%oxen%", "xoen", false), ("''", "", true),
        ("''", "the", false),
    ])
    func `a word finds its forms, and their postings`(
        _ query: String, _ text: String, _ isMatch: Bool
    ) throws {
        let index = LocalIndex(id: 1, try schema("INDEXEMPTY"))
        let (matcher, row) = (
            try matcher(query, index.schema), index.schema.row(of: try hash(text))
        )
        #expect(matcher.verdict(on: row).ifFar == isMatch)
        guard let ranges = matcher.request.leaves[0].postings(index.keys) else {
            return #expect(query.first == "%")
        }
        let isListed = index.postings(of: 0, in: row).contains { posting in
            ranges.contains {
                !posting.lexicographicallyPrecedes($0.from)
                    && posting.lexicographicallyPrecedes($0.to)
            }
        }
        #expect(isListed || !isMatch)
    }

    @Test func `an index of the first format keeps its records`() throws {
        let index = LocalIndex(id: 1, try schema(isOld: true))
        var changes: [WriteBatch.Change] = []
        let key = ObjectKey(owner: ArraySlice(repeating: 1, count: 9))
        index.update(key, from: nil, to: try hash("b\nc"), isDifference: false, into: &changes)
        guard case .put(_, _, let record) = changes[0] else { Issue.record(); return }
        #expect(record.dropFirst(10) == [1, 3, 98, 10, 99, 4, 1, 98, 1, 99, 1, 1, 120, 2, 1, 120])
    }

    @Test func `a large text is read only for the queries about it`() throws {
        let (schema, key) = (try schema(), ObjectKey(owner: ArraySlice(repeating: 1, count: 9)))
        let contents = try hash(String(repeating: " ", count: 1_100_000) + "needles")
        let stored = schema.row(of: contents, storedFor: key)
        #expect(stored.bytes.count < 1000)
        let (byTag, byWord) = (try matcher("@g:{x}", schema), try matcher("needle", schema))
        #expect(byTag.verdict(on: stored).ifFar && !byTag.needsContents(stored))
        #expect(byWord.isCandidate(stored, of: [0]) && byWord.needsContents(stored))
        #expect(byWord.verdict(on: schema.row(of: contents)).ifFar)
    }

    @Test(arguments: [
        (#""a""#, true), ("true", true), (#"["a"],["b"]"#, false), (#""a",true"#, false),
    ])
    func `of several tags in a document, each is a string`(_ tags: String, _ isValid: Bool) throws {
        let contents = try #require(
            KeyContents(.array([.integer(0), .bulk("[\(tags)]")]), isJSON: true))
        let arguments = words("ON JSON SCHEMA $[*] AS g TAG")
        let (old, new) = (
            try IndexSchema(arguments), try IndexSchema([IndexSchema.secondFormat] + arguments)
        )
        #expect(old.row(of: contents).has(0) && new.row(of: contents).has(0) == isValid)
    }

    @Test func `a reply has the sort key, and numbers as Redis writes them`() throws {
        let schema = try IndexSchema(words("SCHEMA t AS n NUMERIC"))
        let (contents, key) = (try hash("1.50"), Array("k".utf8))
        let matcher = try matcher("*", schema, "SORTBY n WITHSORTKEYS RETURN 3 n t __key")
        let row = schema.row(of: contents)
        let result = SearchRequest.Result(
            key: key, score: 1, distance: nil,
            sortKey: matcher.sortKey(in: row).map { row.bytes[$0] },
            fields: try #require(
                matcher.request.fields(of: contents, key: key, distance: nil, sizeMax: 99)))
        let fields = Reply.array(words("n 1.5 t 1.50 __key k").map(Reply.bulk))
        #expect(
            matcher.request.reply(total: 1, [result], in: .two)
                == .array([.integer(1), .bulk("k"), .bulk("#1.5"), fields]))
    }

    @Test(arguments: [("t", "t B g x"), ("t AS s", "s b t B g x")])
    func `the contents begin with what they are sorted by`(_ field: String, _ shown: String) throws
    {
        let schema = try IndexSchema(words("SCHEMA \(field) TEXT SORTABLE"))
        let request = try matcher("*", schema, "SORTBY \(field.suffix(1))").request
        let fields = request.fields(of: try hash("B"), key: [], distance: nil, sizeMax: 99)
        #expect(fields == words(shown).map(Reply.bulk))
    }

    @Test func `a zero byte ends no text in a new index`() throws {
        let schema = try IndexSchema([IndexSchema.thirdFormat] + words("SCHEMA t TEXT"))
        #expect(try matcher("dog", schema).verdict(on: schema.row(of: hash("fox\0 dog"))).ifFar)
    }

    @Test(arguments: [
        ("SCHEMA t TEXT WEIGHT 0.5", 1), ("SCHEMA t TEXT WEIGHT 1.25", 2.5),
        ("NOFREQS SCHEMA t TEXT", 1),
    ])
    func `a schema's options count in a score`(_ definition: String, _ score: Double) throws {
        let schema = try IndexSchema(words(definition))
        let matcher = try matcher("fox", schema, "WITHSCORES SCORER DISMAX")
        let row = schema.row(of: try hash("fox fox"))
        #expect(matcher.score(of: row, matcher.verdict(on: row), TextStatistics()) == score)
    }

    /// Each term is in 2 of 15 keys, which have 10 words on average. So its rarity is
    /// ⌊log₂(1 + 16/2)⌋ = 3, and ln(1 + 13.5/2.5) for `BM25STD`. The text has "dogs" twice, an
    /// inflection of "dog" three times, and "dog" itself once.
    private static let scores: [(String, String, Double)] = [
        ("dogs", "VERBATIM", 2), ("dogs", "", 6), ("dog", "", 4), ("dogs=>{$weight:2}", "", 8),
        ("dogs fox", "VERBATIM", 1), ("@g:{x}", "", 1), ("~cat", "", 0), ("*", "", 1 / 3),
        ("dogs", "SCORER TFIDF.DOCNORM", 3), ("dogs", "SCORER DISMAX", 3),
        ("dogs", "SCORER DOCSCORE", 1), ("fox", "SCORER BM25", 3 / 7.6),
        ("fox", "SCORER BM25STD", log(6.4) * 2.2 / 1.96),
    ]

    @Test(arguments: scores)
    func `a scorer has the formula of Redis`(_ query: String, _ options: String, _ score: Double)
        throws
    {
        let schema = try schema()
        let matcher = try matcher(query, schema, "WITHSCORES " + options)
        var statistics = TextStatistics()
        (statistics.keyCount, statistics.meanLength) = (15, 10)
        statistics.frequencies = matcher.request.terms.map { _ in 2 }
        let fresh = schema.row(of: try hash("dogs dogs dog dogged fox bird"))
        for row in [fresh, Row(fresh.record(schema), of: schema)] {
            #expect(
                abs(matcher.score(of: row, matcher.verdict(on: row), statistics) - score) < 1e-6)
        }
    }
}
