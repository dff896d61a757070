import MartletCommands
import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletSimulator

/// Aggregations and their cursors, across nodes and feature levels.
@Suite struct CursorTests {
    private func cluster(at level: FeatureLevel) throws -> Cluster {
        var options = ClusterOptions(seed: 1)
        (options.mode, options.featureLevel) = (.available, level)
        let cluster = try Cluster(options)
        let arguments = ["SCHEMA", "n", "NUMERIC"].map { Array($0.utf8) }
        for (token, name) in ["all", "other"].enumerated() {
            let index = IndexDefinition(
                token: UInt64(token), name: Array(name.utf8), isJSON: false, prefixes: [[]],
                arguments: arguments)
            cluster.governance.propose(.createIndex(index), at: 1)
            cluster.wait(ms: 1000)
        }
        for number in 1...2 {
            #expect(cluster.ask("HSET k\(number) n \(number)", at: 1) == .integer(1))
        }
        return cluster
    }

    private func ask(_ line: String, of cluster: Cluster, at node: Int) throws -> Reply {
        var reply: Reply?
        let connection = try #require(cluster.connect(to: node, loop: 0, isObserved: false))
        cluster.send([line.split(separator: " ").map(String.init)], on: connection) { reply = $0 }
        cluster.wait(ms: 1000)
        return try #require(reply)
    }

    private func page(_ total: Int64, _ value: String?, cursor: Int64) -> Reply {
        let rows = value.map { [Reply.array([.bulk("n"), .bulk($0)])] } ?? []
        return .array([.array([.integer(total)] + rows), .integer(cursor)])
    }

    private func open(_ options: String, on cluster: Cluster) throws -> Int64 {
        let first = try ask(
            "FT.AGGREGATE all * SORTBY 1 @n WITHCURSOR " + options, of: cluster, at: 1)
        var id: Int64 = 0
        if case .array(let items) = first, case .integer(let number) = items.last { id = number }
        try #require(id != 0 && first == page(2, "1", cursor: id))
        return id
    }

    @Test func `any node reads a cursor, which ends with a page that is not full`() throws {
        let cluster = try cluster(at: .highest)
        let id = try open("COUNT 1", on: cluster)
        let read = "FT.CURSOR READ all \(id)"
        #expect(try ask(read, of: cluster, at: 2) == page(0, "2", cursor: id))
        #expect(try ask(read, of: cluster, at: 3) == page(0, nil, cursor: 0))
        #expect(try ask(read, of: cluster, at: 1) == .error("ERR Cursor not found"))
    }

    @Test func `a cursor ends when it is deleted or idle`() throws {
        let cluster = try cluster(at: .highest)
        let deletion = "FT.CURSOR DEL all \(try open("COUNT 1", on: cluster))"
        #expect(try ask(deletion, of: cluster, at: 2) == .ok)
        #expect(try ask(deletion, of: cluster, at: 2) == .error("ERR Cursor does not exist"))
        let read = "FT.CURSOR READ all \(try open("COUNT 1 MAXIDLE 100", on: cluster))"
        #expect(try ask(read, of: cluster, at: 1) == .error("ERR Cursor not found"))
    }

    @Test func `the cursors of one index leave room for those of another`() throws {
        let cluster = try cluster(at: .highest)
        let connection = try #require(cluster.connect(to: 1, loop: 0, isObserved: false))
        var replies: [Reply] = []
        for index in Array(repeating: "all", count: 129) + ["other"] {
            let command = ["FT.AGGREGATE", index, "*", "WITHCURSOR", "COUNT", "1"]
            cluster.send([command], on: connection) { replies.append($0) }
            cluster.wait(ms: 50)
        }
        #expect(replies.count == 130 && replies.indices.filter { replies[$0].isError } == [128])
    }

    @Test func `level 5 searches, but refuses aggregations and other nodes' cursors`() throws {
        let cluster = try cluster(at: .fifth)
        #expect(try ask("FT.SEARCH all * LIMIT 0 0", of: cluster, at: 1) == .array([.integer(2)]))
        let id = 2 << 32
        for line in ["FT.AGGREGATE all *", "FT.CURSOR READ all \(id)", "FT.CURSOR DEL all \(id)"] {
            let refusal = FeatureLevel.sixth.refusal(
                of: String(line.prefix { $0 != " " }), at: .fifth)
            #expect(try ask(line, of: cluster, at: 1) == .error("ERR " + refusal))
        }
    }
}
