import Foundation
import MartletRESP
import MartletTestSupport
import Testing

extension ClusterScenarios {
    /// Documents and their indexes on real nodes.
    @Suite struct IndexScenarios: CorruptsFiles {}
}

extension ClusterScenarios.IndexScenarios {
    private static let count = 1000

    private func run(_ node: Server, _ line: String) throws -> Reply {
        try node.call(line.split(separator: " ").map { Array($0.utf8) })
    }

    private func addBooks(_ node: Server) throws {
        let writes = (0..<Self.count).map {
            ["JSON.SET", "book:\($0)", "$", #"{"shelf":"s\#($0 % 10)","year":\#($0)}"#]
        }
        #expect(try node.connect().pipeline(writes).allSatisfy { $0 == .ok })
    }

    private func createIndex(_ node: Server) throws {
        let schema = "$.shelf AS shelf TAG $.year AS year NUMERIC"
        #expect(try run(node, "FT.CREATE books ON JSON PREFIX 1 book: SCHEMA " + schema) == .ok)
    }

    /// The total, and the two latest.
    private func search(_ node: Server, _ query: String = "@shelf:{s3}") throws -> Reply {
        try node.call(
            "FT.SEARCH", "books", query, "NOCONTENT", "SORTBY", "year", "DESC", "LIMIT", "0", "2",
            "TIMEOUT", "20000")
    }

    private func result(_ total: Int64, _ years: Int...) -> Reply {
        .array([.integer(total)] + years.map { .bulk("book:\($0)") })
    }

    /// The query reads the two replicas that still hold the write as an intent.
    @Test func `a query sees writes that its replicas do not yet know to be chosen`() throws {
        let network = try ProxyNetwork(nodes: 3)
        let cluster = try Cluster(nodes: 3, on: network)
        try createIndex(cluster[0])
        try waitUntilBuilt(cluster.nodes)
        network.apply(.delay(ms: 40, from: [0], to: [1, 2]))
        for year in 0..<12 {
            let (key, reader) = ("book:\(year)", cluster[1 + year % 2])
            let book = #"{"shelf":"s3","year":\#(year)}"#
            #expect(try cluster[0].call("JSON.SET", key, "$", book) == .ok)
            #expect(try search(reader) == result(1, year))
            #expect(try cluster[0].call("DEL", key) == .integer(1))
            #expect(try search(reader) == result(0))
        }
    }

    private func waitUntilBuilt(_ nodes: [Server]) throws {
        try wait(for: "the backfill") {
            try nodes.allSatisfy { try $0.martletctl("indexes").output.contains("100.0 %") }
        }
    }

    @Test func `queries are exact during a backfill, with a stale replica, and after moves`() throws
    {
        let cluster = try Cluster(nodes: 3, ["shards": "2"])
        try addBooks(cluster[0])
        try createIndex(cluster[0])
        #expect(try search(cluster[0]) == result(100, 993, 983))
        try waitUntilBuilt(cluster.nodes)
        #expect(try cluster[0].metric("martlet_index_queries_total") == 1)

        cluster[2].kill()
        #expect(try run(cluster[0], "DEL book:993") == .integer(1))
        #expect(try run(cluster[0], #"JSON.SET book:983 $.shelf "s4""#) == .ok)
        #expect(try run(cluster[1], "PEXPIRE book:973 1") == .integer(1))
        try cluster[2].start()
        try cluster.waitUntilReady()
        #expect(try search(cluster[2]) == result(97, 963, 953))

        try cluster.add()
        try wait(for: "the moves") {
            #expect(try search(cluster[1]) == result(97, 963, 953))
            return try !cluster[0].isMoving()
        }
        try waitUntilBuilt(cluster.nodes)
        #expect(try search(cluster[3], "@year:[980 (990]") == result(10, 989, 988))

        for index in 1...3 { cluster[index].kill() }
        let refusal = try run(cluster[0], "FT.SEARCH books *")
        #expect(refusal.isError("NOQUORUM") || refusal.isError("TRYAGAIN"))
    }

    @Test func `every node gives the same scores when each has a part of the keys`() throws {
        let cluster = try Cluster(nodes: 2, ["n": "1"])
        try wait(for: "the index") { try run(cluster[0], "FT.CREATE notes SCHEMA s TEXT") == .ok }
        let writes = (0..<400).map { ["HSET", "note:\($0)", "s", $0 % 2 == 0 ? "apple" : "fig"] }
        #expect(try cluster[0].connect().pipeline(writes).allSatisfy { $0 == .integer(1) })
        try waitUntilBuilt(cluster.nodes)
        let replies = try cluster.nodes.map {
            try run($0, "FT.SEARCH notes apple NOCONTENT WITHSCORES LIMIT 0 400 TIMEOUT 20000")
        }
        let items = try #require(replies[0].items)
        #expect(items.count == 401 && replies[1] == replies[0])
        #expect(stride(from: 2, to: items.count, by: 2).allSatisfy { items[$0] == items[2] })
    }

    @Test func `any node goes on with a cursor, and groups cover all nodes`() throws {
        let cluster = try Cluster(nodes: 2, ["n": "1", "shards": "2"])
        try wait(for: "both nodes") { try run(cluster[1], "SET k v") == .ok }
        try createIndex(cluster[0])
        try addBooks(cluster[0])
        try waitUntilBuilt(cluster.nodes)
        let groups = "GROUPBY 1 @shelf REDUCE SUM 1 @year AS sum SORTBY 2 @sum DESC MAX 1"
        let best = try run(cluster[1], "FT.AGGREGATE books * TIMEOUT 20000 " + groups)
        #expect(best.items?.last == .array(["shelf", "s9", "sum", "50400"].map { .bulk($0) }))

        var years: [Reply] = []
        var line = "FT.AGGREGATE books * TIMEOUT 20000 LOAD 1 @year WITHCURSOR COUNT 300"
        for turn in 0..<4 {
            let page = try #require(try run(cluster[turn % 2], line).items)
            years += try #require(page[0].items).dropFirst().compactMap { $0.items?.last }
            #expect((page[1] == .integer(0)) == (turn == 3))
            if turn < 3 { line = "FT.CURSOR READ books \(try #require(page[1].integer))" }
        }
        #expect(years.count == Self.count)
        #expect((0..<Self.count).allSatisfy { years.contains(.bulk("\($0)")) })
        #expect(try run(cluster[1], line) == .error("ERR Cursor not found"))
    }

    @Test func `a page can lie beyond what one pass ranks`() throws {
        let node = try Server.alone()
        #expect(try run(node, "FT.CREATE all SCHEMA n NUMERIC") == .ok)
        let writes = (0..<10_050).map { ["HSET", "k\($0)", "n", "\($0)"] }
        #expect(try node.connect().pipeline(writes).allSatisfy { $0 == .integer(1) })
        let query = "FT.SEARCH all * NOCONTENT SORTBY n TIMEOUT 20000 LIMIT 10048 100000"
        #expect(
            try run(node, query) == .array([.integer(10_050), .bulk("k10048"), .bulk("k10049")]))
    }

    @Test func `pages are in order while their keys are written`() throws {
        let node = try Server.alone(["shards": "2"])
        #expect(try run(node, "FT.CREATE players SCHEMA score NUMERIC") == .ok)
        let (reader, writer) = (try node.connect(), try node.connect())
        let writes = (0..<200).map { "HINCRBY p\($0 % 20) score \($0 * 7 % 13)\r\n" }
        for _ in 0..<40 {
            try writer.send(writes.joined())
            let page = try reader.call(
                "FT.SEARCH", "players", "*", "SORTBY", "score", "DESC", "TIMEOUT", "20000")
            let scores = try #require(page.items).compactMap { $0.items?.last?.text }
                .compactMap { Int($0) }
            #expect(scores == scores.sorted(by: >))
            for _ in writes { #expect(try writer.receive().integer != nil) }
        }
    }

    @Test func `an index that is dropped and created again is complete at once`() throws {
        let node = try Server.alone()
        try createIndex(node)
        try addBooks(node)
        try waitUntilBuilt([node])
        #expect(try run(node, "FT.DROPINDEX books") == .ok)
        #expect(try run(node, "FT._LIST") == .array([]))
        #expect(try !node.martletctl("indexes").output.contains("books"))
        #expect(try run(node, "DEL book:993") == .integer(1))
        try createIndex(node)
        #expect(try node.martletctl("indexes").output.contains("100.0 %"))
        #expect(try search(node) == result(99, 983, 973))
    }

    @Test func `dropping an index needs write access to its keys, and to no others`() throws {
        let node = try Server.alone()
        try createIndex(node)
        try addBooks(node)
        func drop(as user: String, _ keys: String) throws -> Reply {
            #expect(try node.call("ACL", "SETUSER", user, "on", ">pw", "+@all", keys) == .ok)
            let connection = try node.connect()
            #expect(try connection.call("AUTH", user, "pw") == .ok)
            return try connection.call(["FT.DROPINDEX", "books"] + (user == "app" ? ["DD"] : []))
        }
        #expect(try drop(as: "reader", "%R~book:*").isError("NOPERM"))
        #expect(try drop(as: "app", "~book:*") == .ok)
        #expect(try run(node, "EXISTS book:7") == .integer(0))
    }

    @Test func `documents come back from a backup and from a dump`() throws {
        let (source, folder) = (try Server.alone(), try TemporaryFolder())
        try createIndex(source)
        try addBooks(source)
        try source.order("backup", folder.path("backup"))
        let restored = try Cluster(nodes: 1, ["restore": folder.path("backup")])
        #expect(try search(restored[0]) == result(100, 993, 983))

        let target = try Server.alone(["flush": "yes"])
        try createIndex(target)
        for (verb, node) in [("export", source), ("import", target)] {
            let words = [verb, folder.path("dump"), "--node", node.place.client.text]
            #expect(try Run(Server.program + "-dump", words).isSuccess)
        }
        #expect(try search(target) == result(100, 993, 983))
        #expect(try run(target, "JSON.GET book:7") == .bulk(#"{"shelf":"s7","year":7}"#))
        #expect(try run(target, "FT.DROPINDEX books DD") == .ok)
        #expect(try run(target, "EXISTS book:7") == .integer(0))
        try createIndex(target)
        #expect(try run(target, "FLUSHALL") == .ok)
        #expect(try run(target, "FT._LIST") == .array([]))
    }

    @Test func `an evicted key leaves the index`() throws {
        let node = try Server.alone()
        try createIndex(node)
        try addBooks(node)
        #expect(
            try node.martletctl("keyspace", "set", "book:", "size-max=20k", "evict=lru").isSuccess)
        try wait(for: "the index to have only the keys that are left") {
            let left = try node.scan().count
            return try left < Self.count / 2
                && search(node, "*").items?.first?.integer == Int64(left)
        }
    }

    @Test func `an index with a corrupt block is built again`() throws {
        let node = try Server.alone()
        try createIndex(node)
        try addBooks(node)
        try node.restart()
        try node.stop()
        let table = try #require(try tables(of: node, family: "trees").last)
        try change(table) { $0[$0.count / 2] ^= 0x10 }
        try node.start()
        let queries = ["*", "@year:[0 +inf]", "@shelf:{s0|s1|s2|s3|s4|s5|s6|s7|s8|s9}"]
        try wait(for: "every query to succeed") {
            let replies = try queries.map { try search(node, $0) }
            #expect(replies.allSatisfy { $0.isError || $0 == result(1000, 999, 998) })
            return !replies.contains(where: \.isError)
        }
        try waitUntilGone(table)
        try waitUntilBuilt([node])
        #expect(try search(node) == result(100, 993, 983))
    }

    @Test func `transactions and scripts update an index, and ACLs guard it`() throws {
        let node = try Server.alone()
        try createIndex(node)
        try addBooks(node)
        let (listener, client) = (try node.connect(), try node.connect())
        #expect(try node.call("CONFIG", "SET", "notify-keyspace-events", "Kd") == .ok)
        _ = try listener.call("SUBSCRIBE", "__keyspace@0__:book:3")
        let replies = try client.pipeline([
            ["MULTI"], ["JSON.NUMINCRBY", "book:3", "$.year", "5000"], ["JSON.DEL", "book:993"],
            ["EXEC"],
            ["EVAL", "return redis.call('JSON.SET', KEYS[1], '$.year', 4000)", "1", "book:13"],
        ])
        #expect(replies.allSatisfy { !$0.isError })
        #expect(try search(node) == result(99, 3, 13))
        #expect(try listener.receive().items?.last == .bulk("json.numincrby"))

        for (keys, isAllowed) in [("~book:*", true), ("~book:1*", false)] {
            #expect(try run(node, "ACL SETUSER reader reset on >secret +@search " + keys) == .ok)
            let replies = try node.connect().pipeline([
                ["AUTH", "reader", "secret"], ["FT.SEARCH", "books", "*"],
                ["FT.DROPINDEX", "books", "DD"],
            ])
            #expect(replies.map { $0.isError("NOPERM") } == [false, !isAllowed, true])
        }
    }
}
