import MartletMembership
import MartletRESP
import Testing

@testable import MartletSimulator

@Suite struct IndexCommandTests {
    private func cluster(at level: FeatureLevel) throws -> Cluster {
        var options = ClusterOptions(seed: 1)
        options.featureLevel = level
        let cluster = try Cluster(options)
        cluster.wait(ms: 2000)
        return cluster
    }

    private func create(_ options: String, in cluster: Cluster) {
        let index = IndexDefinition(
            token: 0, name: Array("all".utf8), isJSON: false, prefixes: [[]],
            arguments: options.split(separator: " ").map { Array($0.utf8) })
        cluster.governance.propose(.createIndex(index), at: 1)
        cluster.wait(ms: 2000)
    }

    private func ask(_ cluster: Cluster, _ command: String, _ more: String...) throws -> Reply {
        var reply: Reply?
        let connection = try #require(cluster.connect(to: 1, loop: 0, isObserved: false))
        let words = command.split(separator: " ").map(String.init) + more
        cluster.send([words], on: connection) { reply = $0 }
        cluster.wait(ms: 2000)
        return try #require(reply)
    }

    @Test(arguments: [FeatureLevel.fifth, .sixth])
    func `what the last release cannot parse needs feature level 6`(level: FeatureLevel) throws {
        let cluster = try cluster(at: level)
        create("SCHEMA t TEXT", in: cluster)
        let vectors = ["FLOAT16", "BFLOAT16", "FLOAT64"].map {
            "FT.CREATE \($0) SCHEMA v VECTOR FLAT 6 TYPE \($0) DIM 1 DISTANCE_METRIC L2"
        }
        let options = ["SLOP 1", "INORDER", "WITHSORTKEYS", "SCORER TFIDF", "GEOFILTER g 0 0 1 m"]
        for command in vectors + options.map({ "FT.SEARCH all word " + $0 }) + [
            "FT.CREATE places SCHEMA g GEO"
        ] {
            let isRefused = try ask(cluster, command).errorLine?.message.contains("level 6") == true
            #expect(isRefused == (level == .fifth), "\(command)")
        }
        #expect(try ask(cluster, "FT.SEARCH all word SCORER BM25STD") == .array([.integer(0)]))
    }

    @Test func `an option that would have no effect is refused by its name`() throws {
        let cluster = try cluster(at: .highest)
        for (options, name) in [
            ("SKIPINITIALSCAN SCHEMA t TAG", "SKIPINITIALSCAN"),
            ("SCHEMA t TEXT CASESENSITIVE", "CASESENSITIVE"),
            ("SCHEMA n NUMERIC INDEXEMPTY", "INDEXEMPTY"),
            ("SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 NOINDEX", "NOINDEX"),
            ("martlet.format3 SCHEMA t TAG", "format"),
        ] {
            #expect(
                try ask(cluster, "FT.CREATE new " + options).errorLine?.message.contains(name)
                    == true)
        }
    }

    @Test func `a stored index has the keys from before it, also with a large text`() throws {
        let cluster = try cluster(at: .sixth)
        let text = String(repeating: " ", count: 1_100_000) + "needles"
        #expect(try ask(cluster, "HSET k g x t", text) == .integer(2))
        create("martlet.format2 SKIPINITIALSCAN SCHEMA g TAG t TEXT", in: cluster)
        for (query, isMatch) in [("@g:{x}", true), ("needle", true), ("-needle", false)] {
            let expected = Reply.array(isMatch ? [.integer(1), .bulk("k")] : [.integer(0)])
            #expect(try ask(cluster, "FT.SEARCH all \(query) NOCONTENT") == expected)
        }
    }
}
