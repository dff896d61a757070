import MartletObjects
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Commands on many elements, with thresholds that a few dozen cross.
@Suite struct PrecomputationTests {
    private func makeNodes(_ count: Int = 3) throws -> SessionCluster {
        try SessionCluster(nodes: count) {
            ($0.n, $0.bounds.inlineCells, $0.bounds.loopBytes) = (count, 4, 1024)
        }
    }

    private func members(_ prefix: String = "member") -> String {
        (0..<60).map { "\(prefix)\($0)" }.joined(separator: " ")
    }

    /// For each node, how many of its workers' results it has used during `body`.
    private func uses(_ nodes: SessionCluster, _ body: () throws -> Void) throws -> [Int] {
        func counts() throws -> [Int] {
            nodes.cluster.wait(ms: 100)
            return try nodes.cluster.nodes.map {
                try nodes.plane($0.index).context.precomputed.usedCount
            }
        }
        let before = try counts()
        try body()
        return zip(try counts(), before).map { $0 - $1 }
    }

    private func pages(of key: String, _ nodes: SessionCluster) -> [[UInt8]] {
        let head = RecordKey.head(of: ObjectKey(Array(key.utf8)))
        return nodes.cluster.nodes.flatMap { $0.disk.records.cells.names(ofHead: head) }
    }

    /// Checks that every disk has the whole key, and no pages beside it.
    private func expectStored(_ key: String, cells: Int, _ nodes: SessionCluster) throws {
        for node in nodes.cluster.nodes {
            let record = try #require(node.disk.records[ObjectKey(Array(key.utf8))])
            #expect(try Object(decoding: record).cellCount == cells)
            let markers = node.disk.scan(
                .meta, from: CopyMarker.keysStart, to: CopyMarker.keysEnd, .unlimited)
            #expect(markers.records.isEmpty)
        }
        #expect(nodes.cluster.violations.isEmpty)
    }

    @Test(arguments: [1, 3])
    func `workers read a renamed collection, and build it on every replica`(count: Int) throws {
        let nodes = try makeNodes(count)
        // The destination is new, a large collection, and then a tombstone.
        for (prefix, before) in [("first", "PING"), ("second", "PING"), ("third", "DEL to")] {
            try nodes.ask("\(before); SADD from \(members(prefix)); PEXPIRE from 900000")
            let used = try uses(nodes) {
                let reply = try nodes.ask("RENAME from to")
                #expect(reply == .ok)
            }
            #expect(used.allSatisfy { $0 > 0 } && used.reduce(0, +) == count + 1, "\(used)")
            try expectStored("to", cells: 60, nodes)
            #expect(try nodes.ask("SISMEMBER to \(prefix)59", at: count) == .integer(1))
            #expect(try nodes.ask("PERSIST to") == .integer(1))
            #expect(try nodes.ask("EXISTS from") == .integer(0))
        }
    }

    @Test func `a block's later commands see the copy that a worker has made`() throws {
        let nodes = try makeNodes()
        try nodes.ask("RPUSH a " + members())
        let reply = try nodes.ask("MULTI; COPY a b; LTRIM b 20 -1; RPUSH b last; LLEN b; EXEC")
        #expect(reply == .array([.integer(1), .ok, .integer(41), .integer(41)]))
        nodes.cluster.wait(ms: 100)
        try expectStored("b", cells: 41, nodes)
    }

    @Test func `workers encode and restore payloads`() throws {
        let nodes = try makeNodes()
        try nodes.ask("RPUSH a " + members())
        var payload: [UInt8] = []
        let reads = try uses(nodes) {
            if case .bulk(let bytes) = try nodes.ask("DUMP a") { payload = bytes }
        }
        #expect(reads == [1, 0, 0])
        let writes = try uses(nodes) {
            nodes.cluster.submit(["RESTORE", "b", "0"].map { Array($0.utf8) } + [payload], at: 2)
        }
        #expect(writes == [1, 1, 1])
        try expectStored("b", cells: 60, nodes)
        #expect(try nodes.ask("DUMP b", at: 3) == .bulk(payload))
    }

    @Test func `workers remove a consumer, while the stream's other commands wait`() throws {
        let nodes = try makeNodes()
        try nodes.ask((1...30).map { "XADD s \($0) f v" }.joined(separator: "; "))
        try nodes.ask("XGROUP CREATE s g 0; XREADGROUP GROUP g a COUNT 20 STREAMS s >")
        try nodes.ask("XREADGROUP GROUP g b STREAMS s >")
        let used = try uses(nodes) {
            let connection = try nodes.send("XGROUP DELCONSUMER s g a; XACK s g 1 21")
            #expect(try nodes.replies(connection) == [.integer(20), .integer(1)])
        }
        #expect(used == [1, 1, 1])
        // The metadata, the entries, the group, a consumer, and two for each pending entry.
        try expectStored("s", cells: 1 + 30 + 1 + 1 + 2 * 9, nodes)
    }

    @Test func `a result is dropped if another node has written the key meanwhile`() throws {
        let nodes = try makeNodes()
        try nodes.ask("RPUSH a " + members())
        nodes.cluster.profile.syncMs = 50
        let connections = try [nodes.send("LTRIM a 20 -1"), nodes.send("RPUSH a last", at: 2)]
        for connection in connections { #expect(try !nodes.replies(connection)[0].isError) }
        nodes.cluster.wait(ms: 3000)
        try expectStored("a", cells: 41, nodes)
    }

    @Test func `a crash before the commit leaves the source, and no page of the copy`() throws {
        let nodes = try makeNodes()
        try nodes.ask("SADD from " + members())
        nodes.cluster.wait(ms: 100)
        nodes.cluster.profile.messageMs = 20
        try nodes.send("RENAME from to")
        for _ in 0..<1000 where pages(of: "to", nodes).isEmpty { nodes.cluster.wait(ms: 1) }
        for node in 1...3 { nodes.cluster.crash(node, losesPower: false) }
        try #require(!pages(of: "to", nodes).isEmpty)
        for node in 1...3 { nodes.cluster.start(node) }
        nodes.cluster.wait(ms: 5000)
        #expect(pages(of: "to", nodes).isEmpty)
        #expect(try nodes.ask("SCARD from") == .integer(60))
    }
}
