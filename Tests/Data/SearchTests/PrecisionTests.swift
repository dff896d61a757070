import MartletMembership
import MartletRESP
import Testing

@testable import MartletSimulator

/// Queries compare whole values, also in the indexes that release 0.5.0 has stored.
@Suite struct PrecisionTests {
    private static let formats = ["martlet.format2", "martlet.format3"]

    private let cluster: Cluster

    init() throws {
        cluster = try Cluster(ClusterOptions(seed: 1))
        cluster.wait(ms: 2000)
    }

    private func create(_ options: String) {
        let index = IndexDefinition(
            token: 0, name: Array("all".utf8), isJSON: options.contains("JSON"), prefixes: [[]],
            arguments: options.split(separator: " ").map { Array($0.utf8) })
        cluster.governance.propose(.createIndex(index), at: 1)
        cluster.wait(ms: 2000)
    }

    @discardableResult
    private func ask(_ command: String, _ more: String...) throws -> Reply {
        var reply: Reply?
        let connection = try #require(cluster.connect(to: 1, loop: 0, isObserved: false))
        let words = command.split(separator: " ").map(String.init) + more
        cluster.send([words], on: connection) { reply = $0 }
        for _ in 0..<200 where reply == nil { cluster.wait(ms: 10) }
        return try #require(reply)
    }

    private func found(_ keys: String..., total: Int64? = nil) -> Reply {
        .array([.integer(total ?? Int64(keys.count))] + keys.map(Reply.bulk))
    }

    /// The simulator's clients send text, so the query's vector has only ASCII bytes.
    @Test(arguments: formats, ["L2", "COSINE"])
    func `a FLOAT64 vector is its own nearest`(format: String, metric: String) throws {
        let (element, blob) = (Double(bitPattern: 0x4141_4141_4141_4141), "AAAAAAAAAAAAAAAA")
        let field = "$ AS v VECTOR FLAT 6 TYPE FLOAT64 DIM 2 DISTANCE_METRIC \(metric)"
        create("\(format) ON JSON SCHEMA \(field)")
        for (key, offset) in [("a", 0.002), ("b", 0.001), ("c", 0)] {
            try ask("JSON.SET \(key) $ [\(element),\(element + offset)]")
        }
        func search(_ query: String) throws -> Reply {
            try ask("FT.SEARCH all", query, "NOCONTENT", "PARAMS", "2", "q", blob)
        }
        #expect(try search("*=>[KNN 2 @v $q]") == found("c", "b"))
        #expect(try search("@v:[VECTOR_RANGE 0 $q]") == found("c"))
    }

    @Test(arguments: formats, ["TEXT", "TAG SORTABLE"])
    func `SORTBY compares all of a text`(format: String, type: String) throws {
        create("\(format) SCHEMA t \(type)")
        // The stored beginning ends within a letter, or is shorter in lower case.
        for start in [
            "x" + String(repeating: "Ä", count: 200), String(repeating: "ẞ", count: 99) + "x",
        ] {
            for (key, end) in [("a", "3"), ("b", "1"), ("c", "2")] {
                try ask("HSET \(key) t \(start)\(end)")
            }
            #expect(try ask("FT.SEARCH all * NOCONTENT SORTBY t") == found("b", "c", "a"))
            #expect(
                try ask("FT.SEARCH all * NOCONTENT SORTBY t DESC LIMIT 0 1") == found("a", total: 3)
            )
        }
    }

    @Test func `a new index tells 64-bit integers apart`() throws {
        create("martlet.format3 SCHEMA n NUMERIC")
        let base: Int64 = 1 << 62
        for (key, number) in [("a", base + 2), ("b", base + 1), ("c", base - 1), ("d", -base - 1)] {
            try ask("HSET \(key) n \(number)")
        }
        #expect(try ask("FT.SEARCH all * NOCONTENT SORTBY n") == found("d", "c", "b", "a"))
        for (range, keys) in [
            ("\(base + 1)", found("b")), ("(\(base - 1) (\(base + 2)", found("b")),
            ("\(base)", found()), ("-inf (-\(base)", found("d")),
        ] {
            #expect(try ask("FT.SEARCH all", "@n:[\(range)]", "NOCONTENT") == keys, "\(range)")
        }
        #expect(
            try ask("FT.SEARCH all @n>\(base + 1) RETURN 1 n")
                == .array([.integer(1), .bulk("a"), .array([.bulk("n"), .bulk("\(base + 2)")])]))
    }
}
