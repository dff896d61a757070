import MartletCommands
import MartletInjection
import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletSimulator

/// Two replicas have each missed the other's write, and only their merge matches.
@Suite struct DivergedReplicaTests {
    private func search(_ query: String, after writes: String...) throws -> Reply? {
        var options = ClusterOptions(seed: 1)
        (options.mode, options.hintAgeMsMax) = (.available, 1)
        let cluster = try Cluster(options)
        let arguments = ["SCHEMA", "t", "TAG", "n", "NUMERIC"].map { Array($0.utf8) }
        let index = IndexDefinition(
            token: 0, name: Array("all".utf8), isJSON: false, prefixes: [[]], arguments: arguments)
        cluster.governance.propose(.createIndex(index), at: 1)
        cluster.wait(ms: 2000)
        #expect(cluster.ask("HSET k t old n 1", at: 1) == .integer(2))

        cluster.stop(2)
        cluster.mail.cut(1, 3)
        var alone = ConsistencyOverride()
        (alone.quorums.r, alone.quorums.w) = (.one, .one)
        for (write, node) in zip(writes, [1, 3]) { cluster.submit(write, at: node, alone) }
        // The hints expire.
        cluster.wait(ms: 20_000)
        cluster.mail.heal(1, 3)
        cluster.wait(ms: 3000)

        var reply: Reply?
        let connection = try #require(cluster.connect(to: 1, loop: 0, isObserved: false))
        cluster.send([["FT.SEARCH", "all", query, "NOCONTENT"]], on: connection) { reply = $0 }
        cluster.wait(ms: 2000)
        return reply
    }

    private func result(hasBug: Bool) -> Reply {
        .array(hasBug ? [.integer(0)] : [.integer(1), .bulk("k")])
    }

    @Test(arguments: [false, true]) func `writes to two fields match together`(hasBug: Bool) throws
    {
        let reply = try injecting(hasBug ? .comparesOnlyMatches : nil) {
            try search("@t:{new} @n:[5 5]", after: "HSET k t new", "HSET k n 5")
        }
        #expect(reply == result(hasBug: hasBug))
    }

    @Test(arguments: [false, true]) func `increments match by their sum`(hasBug: Bool) throws {
        let reply = try injecting(hasBug ? .indexesIncrementsByValue : nil) {
            try search("@n:[6 6]", after: "HINCRBY k n 2", "HINCRBY k n 3")
        }
        #expect(reply == result(hasBug: hasBug))
    }
}
