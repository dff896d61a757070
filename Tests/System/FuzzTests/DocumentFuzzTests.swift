import Foundation
import MartletDocuments
import MartletQuery
import MartletRESP
import Testing

/// The parsers of JSON, of paths and of queries, and what runs on their results.
@Suite struct DocumentFuzzTests {
    private static let document =
        #"{"t":"red fox","g":["a","b-c"],"n":-1.5e3,"o":{"n":[1,{"t":null}]}}"#

    /// Runs `accepts` on mutations of the samples, and expects some to be valid.
    private func fuzz(_ samples: [String], accepts: ([UInt8]) throws -> Bool) throws {
        var inputs = NearMisses(of: samples.map { Array($0.utf8) }, seed: FuzzBudget.seed)
        let accepted = try (0..<FuzzBudget.inputs).count { _ in try accepts(inputs.next()) }
        #expect(accepted * 200 > FuzzBudget.inputs, "only \(accepted) inputs were accepted")
    }

    @Test func `JSON is rejected, or has a compact form that another parser reads`() throws {
        try fuzz([
            Self.document, #" [true, "\u00e9\ud83d\ude00\n", 0.1, {"a":1, "a":2}] "#, "123456",
        ]) {
            guard let text = try? JSONText(parsing: $0) else { return false }
            try #require(try JSONText(parsing: text.bytes) == text, "\($0)")
            _ = try JSONSerialization.jsonObject(with: Data(text.bytes), options: .fragmentsAllowed)
            return true
        }
    }

    @Test func `a path is rejected, or selects values that can be removed`() throws {
        let text = try JSONText(parsing: Array(Self.document.utf8))
        try fuzz([
            "$..n[0:2:1].*", #"$.o["n",'t'][-1]"#, ".g[0]",
            "$..[?(@.n>=$.n || !(@.t=='x' && @[1]))]",
        ]) { input in
            guard let path = try? JSONPath(parsing: input) else { return false }
            var evaluator = PathEvaluator(text)
            let matches = try evaluator.matches(of: path)
            for match in matches { _ = try JSONText(parsing: text[match.value]) }
            let rest = text.applying(text.removing(matches.filter { $0.depth > 0 }.map(\.whole)))
            try #require(try JSONText(parsing: rest.bytes) == rest, "\(input)")
            return true
        }
    }

    @Test func `a query is rejected, or can be evaluated`() throws {
        func words(_ text: String) -> [[UInt8]] {
            text.split(separator: " ").map { Array($0.utf8) }
        }
        let schema = try IndexSchema(
            words(
                "ON JSON SCHEMA $.t AS t TEXT $.g AS g TAG $.n AS n NUMERIC "
                    + "$.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC COSINE"))
        let row = schema.row(
            of: try #require(
                KeyContents(.array([.integer(0), .bulk(Self.document)]), isJSON: true)))
        try fuzz([
            #"(@g:{a|b\-c|*x*} -@n:[(1 +inf]) | ~red fo* "red fox""#, "@t:(w'r?d'|$q) @n>=$k",
            "(*)=>[KNN $k @v $q AS d]", "@v:[VECTOR_RANGE 1 $q]=>{$YIELD_DISTANCE_AS: d} red",
        ]) { input in
            let arguments = [input] + words("PARAMS 4 k 3 q AAAA DIALECT 2 WITHSCORES")
            guard let request = try? SearchRequest(arguments[...], schema) else { return false }
            let matcher = Matcher(request, nowMs: 0)
            _ = matcher.verdict(on: row)
            var statistics = TextStatistics()
            statistics.frequencies = request.leaves.map { _ in 1 }
            try #require(!matcher.score(of: row, statistics).isNaN, "\(input)")
            return true
        }
    }
}
