import MartletQuery
import MartletRESP
import MartletRecords
import Testing

@Suite struct QueryTests {
    private static let fields = """
        $.title AS title TEXT WEIGHT 2 $.body AS body TEXT NOSTEM $.tags[*] AS tags TAG
        $.sold AS sold TAG $.year AS year NUMERIC SORTABLE
        $.v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2
        """
    private static let documents = [
        #"{"title":"Running dogs","body":"a quick fox","tags":["pets","a-b"],"year":1999,"v":[0,1]}"#,
        #"{"title":"The dog runs","body":"quick brown foxes","tags":["Pets"],"year":2005,"sold":true}"#,
        #"{"title":"memories\\.bob","body":"Ärger ΟΔΟΣ","tags":["carpets"],"year":-3.5,"v":[3,4]}"#,
        #"{"title":"dogs","year":"soon"}"#, #"{"title":"dogs","v":[1e39,0]}"#,
    ]

    private static func words(_ text: String) -> [[UInt8]] {
        text.split(whereSeparator: \.isWhitespace).map { Array($0.utf8) }
    }

    private func request(_ query: String, _ options: String = "") throws -> SearchRequest {
        let schema = try IndexSchema(Self.words("ON JSON SCHEMA " + Self.fields))
        let arguments = [Array(query.utf8)] + Self.words("DIALECT 2 " + options)
        return try SearchRequest(arguments[...], schema)
    }

    private func matches(_ query: String, _ options: String = "") throws -> [Int] {
        let request = try request(query, options)
        let matcher = Matcher(request, nowMs: 0)
        return try Self.documents.indices.filter { index in
            let reply = Reply.array([.integer(0), .bulk(Self.documents[index])])
            let contents = try #require(KeyContents(reply, isJSON: true))
            let verdict = matcher.verdict(on: request.schema.row(of: contents))
            let distance =
                verdict.needsDistance ? request.vector?.distance(to: contents, request.schema) : nil
            return matcher.matches(verdict, distance: distance)
        }
    }

    private static let cases: [(String, [Int])] = [
        // The last two have a text where a number belongs, and a number too large for a vector.
        ("*", [0, 1, 2]), ("dog", [0, 1]), ("@title:run", [0, 1]), ("@body:fox", [0]),
        ("@body:fox*", [0, 1]), ("@body:*xes", [1]), ("the dog", [0, 1]), ("the", []),
        (#"@body:("quick fox")"#, [0]), (#"@title:memories\.bob"#, [2]), ("@title:memories", []),
        ("ärger", [2]), ("w'?rger'", [2]), ("οδος", [2]), ("@tags:{pets}", [0, 1]),
        ("@tags:{*pets}", [0, 1, 2]),
        (#"@tags:{a\-b | car*}"#, [0, 2]), ("@sold:{true}", [1]), ("ismissing(@sold)", [0, 2]),
        ("@year:[1999 2005]", [0, 1]), ("@year:[(1999 +inf]", [1]), ("@year:[-inf 0]", [2]),
        ("-@tags:{pets}", [2]), ("quick -brown", [0]), ("brown | @year:[-4 -3]", [1, 2]),
        ("quick (brown | ärger)", [1]), ("%quack%", [0, 1]), ("%quacks%", []), ("%%arge%%", [2]),
        ("@title:dogs brown", [1]), ("@title:dogs bro*", []), ("-brown quick", [0]),
        // A field of another type, or of none, has no matches.
        ("@nope:dog", []), ("-@title:{dogs}", [0, 1, 2]), ("@tags:[1 2] | brown", [1]), ("q*", []),
        ("ärger | quick @sold:{true}", [1, 2]), ("ärger | fox | quick @sold:{true}", [1]),
        (#"@tags:{"a-b"}"#, [0]), ("@tags:{a-b}", [0]), ("@tags:{a.b}", []),
        ("@year:[--1999,2e3]", [0]),
        (#""dogs quick""#, [0]), (#""a quick fox""#, []), ("(quick foxes)=>{$slop:0}", [0]),
        ("(foxes quick)=>{$slop:1}", [0, 1]), ("(foxes quick)=>{$slop:1; $inorder:true}", []),
    ]

    @Test(arguments: cases) func `a query matches`(_ query: String, _ expected: [Int]) throws {
        #expect(try matches(query) == expected)
    }

    private static let firstDialect: [(String, [Int])] = [
        ("-brown|ärger", [0]), ("-brown quick", [0, 2]), ("-brown @year:[2000 2010]", [0, 2]),
        ("-brown -ärger", [0]), ("@title:memories|dogs", [0, 1]), ("@title:dogs|brown", [0, 1]),
        ("@title:dogs brown", []), ("@title:dogs bro*", [1]), ("quick brown|ärger", [1, 2]),
        ("@title:(@body:fox)", []), ("~brown ärger", [0, 1, 2]),
        ("@tags:{carpets} | pets", [0, 1, 2]), ("@tags:{x} | pe* @sold:{true}", [1]),
        (#""quick the fox""#, [0]), ("w'?rger'", []),
    ]

    @Test(arguments: firstDialect)
    func `operators reach further in dialect 1`(_ query: String, _ expected: [Int]) throws {
        #expect(try matches(query, "DIALECT 1") == expected)
    }

    @Test func `options narrow a query`() throws {
        #expect(try matches("dog brown", "SLOP 2") == [1])
        #expect(try matches("dog brown", "SLOP 1") == [])
        #expect(try matches("brown dog", "INORDER") == [])
        #expect(try matches("dog", "FILTER year (1999 inf") == [1])
    }

    @Test func `a parameter loses its escapes`() throws {
        #expect(try matches("@tags:{$p}", #"PARAMS 2 p a\-b"#) == [0])
        #expect(try matches("$p", #"PARAMS 2 p Memories\.bob"#) == [2])
    }

    @Test func `a parameter can exclude a bound`() throws {
        #expect(try matches("@year:[$p inf]", "PARAMS 2 p (1999") == [1])
    }

    @Test func `a vector range takes the squared distance`() throws {
        let origin = "PARAMS 2 q " + String(repeating: "\0", count: 8)
        #expect(try matches("@v:[VECTOR_RANGE 24 $q]", origin) == [0])
        #expect(try matches("@v:[VECTOR_RANGE 25 $q]", origin) == [0, 2])
    }

    @Test func `the cosine of huge and tiny vectors is exact, and NaN is refused`() throws {
        func blob(_ values: Float...) -> [UInt8] {
            values.flatMap { value in (0..<4).map { UInt8(value.bitPattern >> (8 * $0) & 0xFF) } }
        }
        let schema = try IndexSchema(
            Self.words("SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE"))
        let words = [Array("*=>[KNN 1 @v $q]".utf8)] + Self.words("DIALECT 2 PARAMS 2 q")
        let clause = try #require(try SearchRequest((words + [blob(1, 1)])[...], schema).vector)
        for vector in [blob(1e20, 1e20), blob(1e-25, 1e-25)] {
            let distance = clause.distance(to: vector.span)
            #expect(distance < 1e-6)
        }
        #expect(throws: QueryError.self) {
            try SearchRequest((words + [blob(.nan, 1)])[...], schema)
        }
        let matcher = Matcher(try SearchRequest([Array("*".utf8)], schema), nowMs: 0)
        for (stored, isInvalid) in [(blob(1, 1), false), (blob(.nan, 1), true)] {
            let reply = Reply.array([.integer(0), .bulk("v"), .bulk(stored)])
            let row = schema.row(of: try #require(KeyContents(reply, isJSON: false)))
            #expect(matcher.verdict(on: row).isInvalid == isInvalid)
        }
    }

    @Test func `a parameter counts each time that it is used`() throws {
        let options = "PARAMS 2 p " + String(repeating: "x", count: 32_000)
        func tags(_ count: Int, _ tag: String) -> String {
            "@tags:{\(Array(repeating: tag, count: count).joined(separator: "|"))}"
        }
        #expect(try matches(tags(30, "$p"), options) == [])
        for tag in ["$p", "$p*", "w'$p'"] {
            #expect(throws: QueryError.self) { try request(tags(100, tag), options) }
        }
    }

    @Test(arguments: [10, 30_000])
    func `the postings of a key do not multiply its name by its words`(keySize: Int) throws {
        let index = LocalIndex(id: 1, try IndexSchema(Self.words("SCHEMA a TEXT a AS b TEXT")))
        let text = (0..<9000).map { "w\($0)" }.joined(separator: " ")
        let contents = KeyContents(.array([.integer(0), .bulk("a"), .bulk(text)]), isJSON: false)
        let key = ObjectKey(owner: ArraySlice(repeating: 1, count: 8 + keySize))
        var changes: [WriteBatch.Change] = []
        index.update(key, from: nil, to: contents, isDifference: false, into: &changes)
        #expect(changes.count == (keySize == 10 ? 18_001 : 3))
    }

    @Test func `patterns stop on values that would take minutes`() throws {
        let patterns = (0..<200).map { "*" + String(repeating: "a", count: 240) + "b\($0)*" }
        let request = try request("@tags:{\(patterns.joined(separator: "|"))}")
        let text = #"{"tags":["\#(String(repeating: "a", count: 900_000))"]}"#
        let contents = try #require(KeyContents(.array([.integer(0), .bulk(text)]), isJSON: true))
        let matcher = Matcher(request, nowMs: 0)
        _ = matcher.verdict(on: request.schema.row(of: contents))
        #expect(matcher.isExhausted)
    }

    private static let refusals: [(String, String)] = [
        ("dog (", "offset 4"), ("@year:[1 x]", "offset 9 near x"),
        ("@tags:{''}", "INDEXEMPTY"), ("dog=>{$slop:-2}", "Invalid value"),
        ("dog=>{$x:1}", "attribute x"),

        ("@year>>1", "comparison"), ("%%dog%", "expected '%'"),
        ("*=>[KNN 1 @v $missing]", "missing"),
        (String(repeating: "(", count: 10_000), "Syntax error"),
    ]

    @Test(arguments: refusals) func `an error names its cause`(_ query: String, _ cause: String) {
        let error = #expect(throws: QueryError.self) { try request(query) }
        #expect(error?.message.contains(cause) == true)
    }

    @Test func `a field may have the name of a type or of an option`() throws {
        let schema = try IndexSchema(
            Self.words("SCHEMA a TAG SORTABLE text TEXT weight NUMERIC NOINDEX tag TAG"))
        #expect(schema.fields.map(\.name) == Self.words("a text weight tag"))
    }
}
