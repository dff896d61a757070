import MartletQuery
import MartletRESP
import Testing

/// The parser of queries, and what runs on its results.
@Suite struct QueryFuzzTests {
    private static let document =
        #"{"t":["red foxes run","","fox"],"g":["a","b-c"],"n":-1.5e3,"p":"1,2","v":[1]}"#
    private static let fields = """
        ON JSON SCHEMA $.t AS t TEXT INDEXEMPTY $.g AS g TAG $.n AS n NUMERIC $.p AS p GEO
        $.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC COSINE
        """
    private static let samples = [
        #"(@g:{a|b\-c|*x*} -@n:[(1 +inf]) | ~red fo* "red fox""#, "@t:(w'r?d'|$q) @n>=$k",
        "(~@t:(red | fox))=>[KNN $k @v $q AS d]=>{$ef_runtime: 2}",
        "@v:[VECTOR_RANGE 1 $q]=>{$YIELD_DISTANCE_AS: d} red",
        "(red %fix% run)=>{$slop: 1; $inorder: true; $weight: 0.5} | %%%$q%%%",
        #"@p:[1 2.5 -$k km] | @g:{"b-c" | a b the | b-c} | @t|g:'' | ismissing(@n) @n!=-1e3"#,
        #"*"ox"* 'red foxes' @p:[1 2 $k m] @g:{a}|b"#,
    ]

    private func words(_ text: String) -> [[UInt8]] {
        text.split(whereSeparator: \.isWhitespace).map { Array($0.utf8) }
    }

    @Test(arguments: [
        "DIALECT 1 SLOP 1", "DIALECT 2", "DIALECT 3 SCORER BM25STD INORDER",
        "DIALECT 4 SCORER DISMAX GEOFILTER p 1 2 3 km FILTER n -inf (0",
    ])
    func `a query is rejected, or can be evaluated`(options: String) throws {
        let schema = try IndexSchema([IndexSchema.thirdFormat] + words(Self.fields))
        let contents = KeyContents(.array([.integer(0), .bulk(Self.document)]), isJSON: true)
        let row = schema.row(of: try #require(contents))
        var inputs = NearMisses(of: Self.samples.map { Array($0.utf8) }, seed: FuzzBudget.seed)
        let accepted = try (0..<FuzzBudget.inputs).count { _ in
            let arguments = [inputs.next()] + words("PARAMS 4 k 3 q AAAA WITHSCORES " + options)
            guard let request = try? SearchRequest(arguments[...], schema) else { return false }
            for leaf in request.leaves + request.terms { _ = leaf.postings(IndexKeys(id: 1)) }
            let matcher = Matcher(request, nowMs: 0)
            let score = matcher.score(of: row, matcher.verdict(on: row), TextStatistics())
            try #require(score >= 0, "\(arguments[0])")
            return true
        }
        #expect(accepted * 200 > FuzzBudget.inputs, "only \(accepted) inputs were accepted")
    }
}
