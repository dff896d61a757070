import MartletEssentials
import MartletQuery
import MartletRESP
import Testing

@Suite struct AggregationTests {
    private static let hashes = [
        "city Oslo n 1 tags a,b", "city Rome n 2.5 tags b", "city Oslo n 4 tags c", "n 10 at 86461",
    ]

    /// Words are separated by spaces, for which `~` stands within one.
    private static func words(_ text: String) -> [[UInt8]] {
        text.split(separator: " ").map { Array($0.replacing("~", with: " ").utf8) }
    }

    private static func text(_ reply: Reply) -> String {
        switch reply {
        case .array(let items): "[" + items.map(text).joined(separator: " ") + "]"
        case .bulk(let bytes): String(decoding: bytes, as: UTF8.self)
        case .integer(let number): "\(number)"
        default: "nil"
        }
    }

    private func run(_ steps: [[UInt8]], sizeMax: Int = 1 << 20) throws -> String {
        let schema = try IndexSchema(
            Self.words("SCHEMA city TAG n NUMERIC tags TAG city AS low TAG SORTABLE"))
        var aggregation = Aggregation(
            try AggregateRequest((Self.words("*") + steps)[...], schema), sizeMax: sizeMax)
        for (index, fields) in Self.hashes.enumerated() {
            let reply = Reply.array([.integer(0)] + Self.words(fields).map(Reply.bulk))
            let contents = try #require(KeyContents(reply, isJSON: false))
            try aggregation.add(key: Array("k\(index)".utf8), score: 1, distance: nil, contents)
        }
        try aggregation.finish()
        return Self.text(aggregation.takeReply(count: .max, matchCount: 4, in: .two))
    }

    private static let cases = [
        ("LOAD 4 @__key n AS m LIMIT 1 2", "[4 [__key k1 m 2.5] [__key k2 m 4]]"),
        ("LOAD * FILTER @n>4", "[1 [n 10 at 86461]]"), ("LIMIT 0 0", "[4]"),
        (
            "SORTBY 4 @city DESC @n DESC MAX 3",
            "[4 [city Rome n 2.5] [city Oslo n 4] [city Oslo n 1]]"
        ),
        ("GROUPBY 1 @low REDUCE COUNT 0 AS c SORTBY 2 @c DESC LIMIT 0 1", "[3 [low oslo c 2]]"),
        (
            "GROUPBY 1 @city REDUCE SUM 1 @n FILTER @__generated_aliassumn>9",
            "[1 [city nil __generated_aliassumn 10]]"
        ),
        (
            "GROUPBY 0 REDUCE AVG 1 n AS a REDUCE MIN 1 n AS b REDUCE MAX 1 n AS c",
            "[1 [a 4.375 b 1 c 10]]"
        ),
        (
            "GROUPBY 0 REDUCE STDDEV 1 n AS a REDUCE QUANTILE 2 n 0.5 AS b",
            "[1 [a 3.94493345951 b 2.5]]"
        ),
        (
            "GROUPBY 0 REDUCE COUNT_DISTINCT 1 city AS a REDUCE TOLIST 1 city AS b",
            "[1 [a 2 b [Oslo Rome]]]"
        ),
        ("GROUPBY 0 REDUCE FIRST_VALUE 4 @__key BY @n DESC AS a", "[1 [a k3]]"),
        (
            "FILTER exists(@tags) APPLY split(@tags) AS t GROUPBY 1 @t REDUCE COUNT 0 AS c",
            "[3 [t a c 1] [t b c 2] [t c c 1]]"
        ),
        (
            "LOAD 1 at FILTER exists(@at) APPLY timefmt(hour(@at)) AS at",
            "[1 [at 1970-01-02T00:00:00Z]]"
        ),
    ]

    @Test(arguments: cases) func `steps give their rows`(_ steps: String, _ expected: String) throws
    {
        #expect(try run(Self.words(steps)) == expected)
    }

    private static let expressions = [
        ("1+2*3^2-7%4", "16"), ("1/3", "0.333333333333"), ("1/0", "nan"), ("-1e-2*-100", "1"),
        ("!0&&2>'10'||0", "0"), ("'b'>'a'==1", "1"), ("floor(log2(9))+abs(-1)", "4"),
        ("upper(substr('abcdef',1,-2))", "BCD"), ("format('%s%%%s',1.5,\"x\\\"\")", "1.5%x\""),
        ("contains('aaa','aa')+startswith('ab','a')+strlen('ab')", "5"),
        ("split('a,~b,,')", "[a b]"),
    ]

    @Test(arguments: expressions) func `an expression has a value`(_ text: String, _ value: String)
        throws
    {
        #expect(try run(Self.words("APPLY \(text) AS v LIMIT 0 1")) == "[4 [v \(value)]]")
    }

    private static let refusals = [
        ("APPLY @nope AS v", "`nope` not loaded"),
        ("GROUPBY 1 @n SORTBY 1 @city", "`city` not loaded"),
        ("APPLY @city AS v", "consider using EXISTS"), ("APPLY @city+1 AS v", "to a number"),
        ("APPLY 1+ AS v", "offset 2"),
        ("APPLY parsetime(1) AS v", "'parsetime' is not supported"),
        ("GROUPBY 0 REDUCE HLL 1 n", "'hll' is not supported"),
        ("GROUPBY 0 REDUCE SUM 0", "for SUM"),
        ("APPLY " + String(repeating: "(", count: 9_999), "nesting"),
        (
            "APPLY 'ab' AS v" + String(repeating: " APPLY format('%s%s',@v,@v) AS v", count: 40),
            "too long"
        ),
    ]

    @Test(arguments: refusals) func `an error names its cause`(_ steps: String, _ cause: String) {
        let error = #expect(throws: QueryError.self) { try run(Self.words(steps)) }
        #expect(error?.message.contains(cause) == true)
    }

    @Test func `what it holds is bounded`() throws {
        #expect(throws: QueryError.self) { try run(Self.words("LOAD *"), sizeMax: 1_000) }
        #expect(
            try run(Self.words("LOAD * SORTBY 1 n MAX 1"), sizeMax: 1_000).hasPrefix("[4 [n 1 "))
    }

    @Test func `mutated steps give rows or an error`() {
        var random = SeededRandom(seed: 1)
        let samples = Self.cases.map(\.0) + Self.expressions.map { "APPLY \($0.0) AS v" }
        let pool = samples.flatMap(Self.words)
        var acceptedCount = 0
        for _ in 0..<5_000 {
            var steps = Self.words(
                samples.shuffled(using: &random).prefix(2).joined(separator: " "))
            let (place, other) = (
                Int.random(in: steps.indices, using: &random),
                pool.randomElement(using: &random) ?? []
            )
            let cut = Int.random(in: 0...steps[place].count, using: &random)
            steps[place] =
                random.oneIn(2)
                ? other : steps[place][..<cut] + other.suffix(3) + steps[place][cut...]
            if (try? run(steps)) != nil { acceptedCount += 1 }
        }
        #expect(acceptedCount > 100)
    }
}
