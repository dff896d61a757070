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

    private func aggregation(
        _ steps: String, query: String = "*",
        schema: String = "SCHEMA city TAG n NUMERIC tags TAG city AS low TAG SORTABLE",
        of values: [String] = hashes, sizeMax: Int = 1 << 20
    ) throws -> Aggregation {
        let schema = try IndexSchema(Self.words(schema))
        var aggregation = Aggregation(
            try AggregateRequest(Self.words(query + " " + steps)[...], schema), sizeMax: sizeMax)
        for (index, fields) in values.enumerated() {
            let reply = Reply.array([.integer(0)] + Self.words(fields).map(Reply.bulk))
            let contents = try #require(KeyContents(reply, isJSON: schema.isJSON))
            try aggregation.add(key: Array("k\(index)".utf8), score: 1, distance: nil, contents)
        }
        try aggregation.finish()
        return aggregation
    }

    private func run(_ steps: String, sizeMax: Int = 1 << 20) throws -> String {
        var aggregation = try aggregation(steps, sizeMax: sizeMax)
        return Self.text(aggregation.takeReply(count: .max, in: .two))
    }

    private static let cases = [
        ("LOAD 4 @__key n AS m LIMIT 1 2", "[2 [__key k1 m 2.5] [__key k2 m 4]]"),
        ("LOAD * FILTER @n>4", "[4 [n 10 at 86461]]"), ("LIMIT 0 0", "[4]"),
        (
            "SORTBY 4 @city DESC @n DESC MAX 3",
            "[4 [city Rome n 2.5] [city Oslo n 4] [city Oslo n 1]]"
        ),
        ("GROUPBY 1 @low REDUCE COUNT 0 AS c SORTBY 2 @c DESC LIMIT 0 1", "[3 [low oslo c 2]]"),
        (
            "GROUPBY 1 @city REDUCE SUM 1 @n FILTER @__generated_aliassumn>9",
            "[3 [city nil __generated_aliassumn 10]]"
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
            "[4 [at 1970-01-02T00:00:00Z]]"
        ),
        ("SCORER TFIDF.DOCNORM LIMIT 0 1", "[1 []]"),
        ("ADDSCORES LOAD 1 n LIMIT 0 1", "[1 [__score 1 n 1]]"),
        // A group without the value has a null, which is the least. A match without it comes last.
        ("GROUPBY 1 @city SORTBY 1 @city", "[3 [city nil] [city Oslo] [city Rome]]"),
        ("SORTBY 1 @city LOAD 1 n LIMIT 2 2", "[4 [city Rome n 2.5] [n 10]]"),
        ("SORTBY 2 @city DESC LOAD 1 n LIMIT 1 2", "[4 [city Oslo n 4] [city Oslo n 1]]"),
        ("FILTER exists(@low)&&@low=='rome' LOAD 1 low", "[2 [low Rome]]"),
        ("LOAD * SORTBY 2 @n DESC MAX 1", "[4 [n 10 at 86461]]"),
        ("SORTBY 2 @n DESC MAX 1 LOAD *", "[4 [n 10 at 86461]]"),
        ("LIMIT 0 2 FILTER @n>2 SORTBY 1 @n", "[4 [n 2.5]]"),
        (
            "LOAD 1 at GROUPBY 0 REDUCE AVG 1 at AS a REDUCE FIRST_VALUE 3 at BY n AS b",
            "[1 [a 86461 b nil]]"
        ),
        (
            "GROUPBY 0 REDUCE MAX 1 city AS a REDUCE QUANTILE 2 city 1 AS b", "[1 [a -inf b nan]]"
        ),
    ]

    @Test(arguments: cases) func `steps give their rows`(_ steps: String, _ expected: String) throws
    {
        #expect(try run(steps) == expected)
    }

    private static let reductions = [
        ("AVG 1 v", "4 5 - -", "4.5"), ("AVG 1 v", "4 x 5", "4.5"), ("AVG 1 v", "-", "nan"),
        ("SUM 1 v", "-", "0"), ("MIN 1 v", "- 3 x", "3"), ("MIN 1 v", "-", "inf"),
        ("MAX 1 v", "1 inf", "inf"), ("STDDEV 1 v", "1 - 3 5", "2"),
        ("MAX 1 v", "1700000000.123 1700000000.124", "1700000000.124"),
        ("QUANTILE 2 v 0.07", (1...100).map(String.init).joined(separator: " "), "7"),
    ]

    /// A dash stands for a key without the field.
    @Test(arguments: reductions)
    func `a reducer takes only the numbers`(_ reducer: String, _ values: String, _ result: String)
        throws
    {
        var aggregation = try aggregation(
            "LOAD 1 v GROUPBY 0 REDUCE \(reducer) AS r",
            of: values.split(separator: " ").map { $0 == "-" ? "n 0" : "v \($0)" })
        #expect(Self.text(aggregation.takeReply(count: .max, in: .two)) == "[1 [r \(result)]]")
    }

    @Test(arguments: [
        ("9007199254740992", "9007199254740993"), ("1700000000.123", "1700000000.124"),
    ])
    func `stored numbers keep their digits`(_ low: String, _ high: String) throws {
        for (schema, form) in [("SCHEMA n", "n #"), ("ON JSON SCHEMA $.n AS n", #"{"n":#}"#)] {
            var aggregation = try aggregation(
                "GROUPBY 1 @n SORTBY 1 @n", schema: schema + " NUMERIC",
                of: [high, low, high].map { form.replacing("#", with: $0) })
            let reply = aggregation.takeReply(count: .max, in: .two)
            #expect(Self.text(reply) == "[2 [n \(low)] [n \(high)]]")
        }
    }

    @Test func `split keeps all parts`() throws {
        let text = (1...2000).map(String.init).joined(separator: ",")
        let steps = "LIMIT 0 1 APPLY split('\(text)') AS v GROUPBY 1 @v LIMIT 0 0"
        #expect(try run(steps) == "[2000]")
    }

    private static let expressions = [
        ("1+2*3^2-7%4", "16"), ("2*3^2", "18"), ("2^3^2", "512"), ("2^-1*4", "2"), ("8/2/2", "2"),
        ("-2^2", "4"), ("-(2)^2", "-4"), ("5-2^2", "1"), ("1||0&&0", "1"), ("0&&0||1", "1"),
        ("!1==2&&!0", "1"), ("7.5%2", "1.5"), ("-7.5%2", "-1.5"), ("1e19%3", "1"), ("1%0", "nan"),
        ("1/3", "0.333333333333"), ("-1/0", "-inf"), ("0/0", "nan"), ("-1E-2*-100+.5", "1.5"),
        ("0/0==1||0/0<=1||0/0>=1", "0"), ("0/0!=0/0", "1"), ("''==0", "0"),
        ("9007199254740993>9007199254740992", "1"), ("split('a,b')<split('a,c')", "1"),
        ("parsetime('1970-01-01T02:00+0100','%FT%R%z')", "3600"), ("parsetime('1970','%Y')", "0"),
        ("!0&&2>'10'||0", "0"), ("'b'>'a'==1", "1"), ("floor(log2(9))+abs(-1)", "4"),
        ("upper(substr('abcdef',1,-2))", "BCD"), ("format('%s%%%s',1.5,\"x\\\"\")", "1.5%x\""),
        ("contains('aaa','aa')+startswith('ab','a')+strlen('ab')", "5"),
        ("split('a,~b~,,~')", "[a b]"), ("substr('abc',-4,2)", "ab"),
        (#"'a\b\.'"#, #"a\b."#), ("exists(NULL)", "1"), ("case(1,2,'a'+1)", "2"),
        ("parsetime('2018-01-31T16:45:44Z','%FT%TZ')", "1517417144"),
        ("parsetime('soon','%F')", "nil"), ("timefmt(-1)", "1969-12-31T23:59:59Z"),
        ("year(-1)", "nil"),
    ]

    @Test(arguments: expressions) func `an expression has a value`(_ text: String, _ value: String)
        throws
    {
        #expect(try run("APPLY \(text) AS v LIMIT 0 1") == "[1 [v \(value)]]")
    }

    private static let refusals = [
        ("APPLY @nope AS v", "`nope` not loaded"), ("GROUPBY 1 @nope", "No such property `nope`"),
        ("GROUPBY 1 n", "Did you mean `@n`?"),
        ("GROUPBY 1 @n SORTBY 1 @city", "`city` not loaded"),
        ("APPLY @city AS v", "consider using EXISTS"), ("APPLY @city+1 AS v", "to a number"),
        ("APPLY 1+ AS v", "offset 2"),
        ("APPLY matched_terms() AS v", "'matched_terms' is not supported"),
        ("APPLY nope() AS v", "Unknown function name 'nope'"), ("WITHCOUNT", "WITHCOUNT is not"),
        ("APPLY abs() AS v", "Invalid arguments for function 'abs'"),
        ("GROUPBY 2 @n @n", "`n` specified more than once"), ("GROUPBY 0 LOAD *", "LOAD cannot"),
        ("LIMIT 0 1 APPLY 1 AS v SORTBY 1 @v", "is not supported"),
        ("APPLY 1" + String(repeating: "+1", count: 99_999), "bytes together"),
        (String(repeating: "FILTER 1 ", count: 9_999), "arguments"),
        ("GROUPBY 0 REDUCE HLL 1 n", "'hll' is not supported"),
        ("GROUPBY 0 REDUCE SUM 0", "for SUM"),
        ("APPLY " + String(repeating: "(", count: 9_999), "nesting"),
        (
            "APPLY 'ab' AS v" + String(repeating: " APPLY format('%s%s',@v,@v) AS v", count: 40),
            "too long"
        ),
    ]

    @Test(arguments: refusals) func `an error names its cause`(_ steps: String, _ cause: String) {
        let error = #expect(throws: QueryError.self) { try run(steps) }
        #expect(error?.message.contains(cause) == true)
    }

    @Test func `what it holds is bounded`() throws {
        #expect(throws: QueryError.self) { try run("LOAD *", sizeMax: 300) }
        let name = String(repeating: "v", count: 500)
        #expect(throws: QueryError.self) { try run("APPLY 1 AS " + name, sizeMax: 1_000) }
        #expect(try run("LOAD * SORTBY 1 n MAX 1", sizeMax: 1_000).hasPrefix("[4 [n 1 "))
    }

    @Test func `a row cannot take all the work that the first may`() throws {
        let steps =
            "APPLY 'ab' AS v" + String(repeating: " APPLY format('%s%s',@v,@v) AS v", count: 20)
        _ = try aggregation(steps + " FILTER 0", of: ["n 1"])
        #expect(throws: QueryError.self) { try aggregation(steps + " FILTER 0") }
    }

    @Test(arguments: [
        ("LOAD 9 $.b AS b $.z AS z $.s AS s APPLY @b+1 AS c", "[1 [b 1 z nil s 1.50 c 2]]"),
        ("LOAD 3 $.a AS a", "[1 [a [3,4]]]"),
        ("LOAD 3 $.a AS a APPLY @a*2 AS c DIALECT 3", "[1 [a [[3,4]] c 6]]"),
        ("GROUPBY 1 @n REDUCE SUM 1 n AS c DIALECT 3", "[1 [n [3,4] c 3]]"),
    ]) func `a document's values keep their types`(_ steps: String, _ expected: String) throws {
        var aggregation = try aggregation(
            steps, schema: "ON JSON SCHEMA $.a[*] AS n NUMERIC",
            of: [#"{"a":[3,4],"b":true,"z":null,"s":"1.50"}"#])
        #expect(Self.text(aggregation.takeReply(count: .max, in: .two)) == expected)
    }

    @Test func `a match is within all vector ranges`() throws {
        let type = "VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
        let (first, second) = (
            "@a:[VECTOR_RANGE~1~$q]=>{$YIELD_DISTANCE_AS:d}", "@b:[VECTOR_RANGE~1~$q]"
        )
        func run(_ query: String) throws -> String {
            var aggregation = try aggregation(
                "LOAD 1 __key PARAMS 2 q AAAA DIALECT 2", query: query,
                schema: "SCHEMA a \(type) b \(type)",
                of: ["a BBBB b AAAA", "b AAAA", "a AAAA b AAAA"])
            return Self.text(aggregation.takeReply(count: .max, in: .two))
        }
        #expect(try run(first + "~" + second) == "[1 [d 0 __key k2]]")
        #expect(throws: QueryError.self) { try run(first + "|" + second) }
    }

    @Test func `each page counts what was read for it`() throws {
        func totals(_ steps: String, in version: RESPVersion) throws -> [Reply] {
            var aggregation = try aggregation(steps)
            return (0..<2).compactMap { _ in
                switch aggregation.takeReply(count: 3, in: version) {
                case .array(let items): items.first
                case .map(let items):
                    items.drop { $0 != .simple("total_results") }.dropFirst().first
                default: nil
                }
            }
        }
        #expect(try totals("LOAD 1 n", in: .two) == [.integer(1), .integer(1)])
        #expect(try totals("LOAD 1 n", in: .three) == [.integer(3), .integer(1)])
        #expect(try totals("SORTBY 1 @n", in: .three) == [.integer(4), .integer(0)])
    }
}
