import MartletMembership
import MartletObjects
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Collections that feature level 3 has stored as a record per cell, after an upgrade. Pages and
/// steps are so small that the conversion takes many ticks.
@Suite struct ConversionTests {
    /// The commands for the key `k`, between semicolons.
    struct Sample: Sendable, CustomTestStringConvertible {
        let testDescription: String
        let fill: String
        /// Outside a block, a streamed reply would list a hash or a set in another order.
        let reads: String
        /// Adds an element, and removes it again with the reply 1.
        let add: String
        let remove: String
    }

    private static func each(_ separator: String = " ", _ text: (Int) -> String) -> String {
        (1...150).map(text).joined(separator: separator)
    }

    private static let samples = [
        Sample(
            testDescription: "hash",
            fill: "HSET k \(each { "f\($0) \($0)" }); HINCRBY k f9 5; HDEL k f8;"
                + "HPEXPIREAT k 4102444800000 FIELDS 3 f1 f70 f150; HPEXPIRE k 1 FIELDS 1 f2",
            reads: "MULTI; HGETALL k; EXEC; HLEN k; HPEXPIRETIME k FIELDS 150 \(each { "f\($0)" })",
            add: "HSET k new 1", remove: "HDEL k new"),
        Sample(
            testDescription: "set", fill: "SADD k \(each { "m\($0)" }); SREM k m8",
            reads: "MULTI; SMEMBERS k; EXEC; SCARD k", add: "SADD k new", remove: "SREM k new"),
        Sample(
            testDescription: "sorted set",
            fill: "ZADD k \(each { "\($0 % 7) m\($0)" }); ZINCRBY k 0.5 m9; ZREM k m8",
            reads: "ZRANGE k 0 -1 WITHSCORES; ZRANK k m70; ZCOUNT k 2 4",
            add: "ZADD k 3 new", remove: "ZREM k new"),
        Sample(
            testDescription: "list",
            fill: "RPUSH k \(each { "e\($0)" }); LINSERT k AFTER e70 middle; LPOP k",
            reads: "LRANGE k 0 -1; LINDEX k 69", add: "LPUSH k new", remove: "LREM k 1 new"),
        Sample(
            testDescription: "stream",
            fill: each(";") { "XADD k \($0) f v\($0)" } + "; XDEL k 140; XGROUP CREATE k g 0;"
                + "XGROUP CREATE k h 100; XREADGROUP GROUP g a COUNT 60 STREAMS k >;"
                + "XREADGROUP GROUP g b COUNT 30 STREAMS k >; XACK k g 1 61;"
                + "XREADGROUP GROUP h a COUNT 5 STREAMS k >",
            reads: "XLEN k; XRANGE k - +; XPENDING k g; XPENDING k h",
            add: "XADD k 999 f new", remove: "XDEL k 999"),
    ]

    private let key = ObjectKey(Array("k".utf8))
    private let nodes: SessionCluster

    init() throws {
        nodes = try SessionCluster {
            $0.usesPages = false
            ($0.bounds.inlineCells, $0.cacheBytesMax) = (4, 16 << 20)
        }
    }

    private func ask(_ text: String, at node: Int) throws -> [Reply] {
        let replies = try nodes.replies(nodes.send(text, at: node))
        try #require(replies.filter(\.isError) == [])
        return replies
    }

    /// On how many disks the key is stored as pages.
    private var pagedCount: Int {
        let name = RecordKey.head(of: key)
        return nodes.cluster.nodes.count { node in
            node.disk[.objects, name].flatMap { PagedHead(name, $0) } != nil
        }
    }

    @Test(arguments: samples)
    func `a collection is served while it converts, and is whole afterwards`(sample: Sample) throws
    {
        let cluster = nodes.cluster
        _ = try ask(sample.fill, at: 1)
        cluster.wait(ms: 1000)
        let contents = try ask(sample.reads, at: 2)
        #expect(pagedCount == 0)

        cluster.options.usesPages = true
        nodes.restartAll()
        #expect(try ask(sample.reads, at: 3) == contents)
        _ = try ask(sample.add, at: 1)
        let grown = try ask(sample.reads, at: 2)
        #expect(grown != contents)
        for round in 0..<120 where pagedCount < 3 {
            #expect(try ask(sample.reads, at: 1 + round % 3) == grown)
            cluster.wait(ms: 500)
        }
        #expect(pagedCount == 3)

        nodes.restartAll()
        #expect(try ask(sample.reads, at: 3) == grown)
        #expect(try ask(sample.remove, at: 2) == [.integer(1)])
        #expect(try ask(sample.reads, at: 1) == contents)
        cluster.wait(ms: 1000)
        let cells = try cluster.nodes.map {
            try Object(decoding: #require($0.disk.records[key])).cellCount
        }
        #expect(Set(cells).count == 1)
        #expect(cluster.violations.isEmpty)
    }
}
