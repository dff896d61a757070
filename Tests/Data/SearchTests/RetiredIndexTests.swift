import MartletMembership
import MartletRESP
import Testing

@testable import MartletSimulator

/// An index that is dropped and created again keeps its records.
@Suite struct RetiredIndexTests {
    private let cluster: Cluster

    init() throws {
        cluster = try Cluster(ClusterOptions(seed: 1))
        create(token: 1)
        try #require(try ask("HSET a t x") == .integer(1))
        propose(.retireIndex(1, token: 1))
    }

    private func propose(_ change: TopologyChange) {
        cluster.governance.propose(change, at: 1)
        cluster.wait(ms: 2000)
    }

    private func create(token: UInt64, type: String = "TAG") {
        let arguments = ["SCHEMA", "t", type].map { Array($0.utf8) }
        propose(
            .createIndex(
                IndexDefinition(
                    token: token, name: Array("all".utf8), isJSON: false, prefixes: [[]],
                    arguments: arguments)))
    }

    private func ask(_ text: String) throws -> Reply? {
        var reply: Reply?
        let connection = try #require(cluster.connect(to: 1, loop: 0, isObserved: false))
        cluster.send(Text.commands(in: text), on: connection) { reply = $0 }
        cluster.wait(ms: 200)
        return reply
    }

    private var maintained: [UInt32]? {
        cluster[2].disk.facts.topology?.indexes.maintained.map(\.id)
    }

    @Test func `it has the writes that were made in between`() throws {
        #expect(try ask("FT._LIST")?.summary.contains("all") == false)
        #expect(try ask("FT.SEARCH all *")?.isError == true)
        #expect(try ask("DEL a; HSET b t x") == .integer(1))
        create(token: 2)
        // The first proposal is repeated.
        propose(.retireIndex(1, token: 1))
        cluster.wait(ms: 10_000)
        #expect(maintained == [1])
        #expect(try ask("FT.SEARCH all @t:{x} NOCONTENT") == .array([.integer(1), .bulk("b")]))
    }

    @Test func `it is removed if nobody creates it again`() {
        #expect(maintained == [1])
        cluster.wait(ms: 10_000)
        #expect(maintained == [])
    }

    @Test func `another definition starts afresh`() {
        create(token: 2, type: "TEXT")
        #expect(maintained == [2])
    }
}
