import Foundation
import MartletDocuments
import Testing

/// The parsers of JSON and of paths, and what runs on their results.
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
            "$..[?(@.n>=$.n || !(@.t=='x' && @[1]))]", "$. o .. n [?@* [?$ != -0]] ",
            #"$..[?(@ =~ '^(?i)R\\w+ [a-f]' || @t =~ $.g[1])]"#,
        ]) { input in
            guard let path = (try? JSONPath(ofCommand: input)) ?? (try? JSONPath(parsing: input))
            else { return false }
            var evaluator = PathEvaluator(text)
            guard let matches = try? evaluator.matches(of: path) else { return false }
            for match in matches { _ = try JSONText(parsing: text[match.value]) }
            let rest = text.applying(text.removing(matches.filter { $0.depth > 0 }.map(\.whole)))
            try #require(try JSONText(parsing: rest.bytes) == rest, "\(input)")
            return true
        }
    }

    @Test func `a regular expression is rejected, or matches the same texts in a group`() throws {
        let path = try JSONPath(ofCommand: Array("$.t[?(@ =~ $.p)]".utf8))
        func matchCount(of pattern: [UInt8]) -> Int? {
            var bytes = Array(#"{"t":["","ab-c","Éé 12\nx","aaaaaaaaaaaab"],"p":""#.utf8)
            bytes.append(escaping: pattern)
            var evaluator = PathEvaluator(JSONText(compact: bytes + #""}"#.utf8))
            return try? evaluator.matches(of: path).count
        }
        try fuzz([
            #"^(?i)(?P<n>a|b*?)+[^\d\]x-z]{1,3}$"#, #"(?ms:\bé.\x{78})|\A\z"#,
            #"[[:alpha:]\s-]{2,}\u0020?(a*)*\W"#, "((a{2}){3}){2}b",
        ]) { pattern in
            guard let count = matchCount(of: pattern), count > 0 else { return false }
            let grouped = matchCount(of: "(?:".utf8 + pattern + "){1}".utf8)
            try #require(grouped ?? count == count, "\(pattern)")
            return true
        }
    }
}
