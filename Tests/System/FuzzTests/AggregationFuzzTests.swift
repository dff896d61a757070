import MartletEssentials
import MartletQuery
import MartletRESP
import Testing

/// The parsers of `FT.AGGREGATE` and of its expressions, and the steps that they make.
@Suite struct AggregationFuzzTests {
    private static let sizeMax = 1 << 16
    private static let documents = [
        #"{"t":"Red, fox","n":-1.5e3,"a":[1,"x"],"p":"13.4,52.5"}"#,
        #"{"t":"","n":1e308,"a":[],"p":null}"#, #"{"t":"2024-02-29","n":0,"a":true}"#,
    ]
    private static let expressions = [
        "@n^2%7-1/0>=-inf||!(@t=='x\\'')&&exists(@p)", "case(@n<0,upper(@t),NULL)",
        "format('%s%%%s',substr(@t,-3,@n%9),split(@t,',',' '))", "geodistance('1,2',@n,1e-2)",
        "timefmt(parsetime(@t,'%Y-%m-%d'),'%c %s')", "month(@n)==dayofweek(exp(@n))",
        "contains(@t,to_str(sqrt(@n)))+strlen(@t)*to_number('7')",
    ]
    private static let steps = [
        "LOAD 5 @__key $.a AS a @p", "LOAD *", "ADDSCORES SCORER BM25 VERBATIM", "DIALECT 3",
        "APPLY split(@t) AS t", "FILTER @n>-1", "SORTBY 4 @t DESC @n ASC MAX 2", "LIMIT 1 5",
        "GROUPBY 1 @t REDUCE COUNT 0 REDUCE SUM 1 @n AS n", "WITHCURSOR COUNT 1 MAXIDLE 9",
        "GROUPBY 0 REDUCE TOLIST 1 t AS t REDUCE QUANTILE 2 n 0.5 AS n REDUCE STDDEV 1 n",
        "GROUPBY 2 @n @t REDUCE FIRST_VALUE 4 t BY n DESC REDUCE RANDOM_SAMPLE 2 t 1",
        "GROUPBY 1 @n REDUCE MIN 1 t AS t REDUCE AVG 1 n REDUCE COUNT_DISTINCT 1 t",
    ]

    private let schema: IndexSchema
    private let matches: [KeyContents]

    init() throws {
        schema = try IndexSchema(
            Self.words("ON JSON SCHEMA $.t AS t TEXT SORTABLE $.n AS n NUMERIC $.p AS p GEO"))
        matches = try Self.documents.map {
            try #require(KeyContents(.array([.integer(0), .bulk($0)]), isJSON: true))
        }
    }

    private static func words(_ text: String) -> [[UInt8]] {
        text.utf8.split(separator: UInt8(ascii: " ")).map(Array.init)
    }

    /// Whether the steps give rows, and not an error.
    private func accepts(_ steps: [[UInt8]]) throws -> Bool {
        var aggregation: Aggregation
        do throws(QueryError) {
            let request = try AggregateRequest((Self.words("*") + steps)[...], schema)
            aggregation = Aggregation(request, sizeMax: Self.sizeMax)
            for match in matches { try aggregation.add(key: [1], score: 1, distance: nil, match) }
            try aggregation.finish()
        } catch { return false }
        try #require(aggregation.size <= Self.sizeMax, "\(steps)")
        let count = aggregation.readyCount
        guard case .array(let items) = aggregation.takeReply(count: .max, in: .two) else {
            return false
        }
        try #require(items.count == 1 + count && aggregation.size == 0, "\(steps)")
        return true
    }

    @Test func `an expression is rejected, or has a value for every row`() throws {
        let samples = Self.expressions.map { Array($0.utf8) }
        let (apply, rest) = (Self.words("APPLY"), Self.words("AS v SORTBY 1 @v GROUPBY 1 @v"))
        for sample in samples { try #require(try accepts(apply + [sample] + rest)) }
        var inputs = NearMisses(of: samples, seed: FuzzBudget.seed)
        let accepted = try (0..<FuzzBudget.inputs).count { _ in
            try accepts(apply + [inputs.next()] + rest)
        }
        #expect(accepted * 200 > FuzzBudget.inputs, "only \(accepted) inputs were accepted")
    }

    @Test func `steps in any order are rejected, or give their rows`() throws {
        let samples = Self.steps.map(Self.words)
        for sample in samples { try #require(try accepts(sample)) }
        var inputs = NearMisses(of: Self.steps.map { Array($0.utf8) }, seed: FuzzBudget.seed)
        let accepted = try (0..<FuzzBudget.inputs).count { _ in
            var steps = Array(samples.shuffled(using: &inputs.random).prefix(3))
            if inputs.random.oneIn(2) {
                steps[1] = inputs.next().split(separator: UInt8(ascii: " ")).map(Array.init)
            }
            return try accepts(Array(steps.joined()))
        }
        #expect(accepted * 10 > FuzzBudget.inputs, "only \(accepted) inputs were accepted")
    }
}
