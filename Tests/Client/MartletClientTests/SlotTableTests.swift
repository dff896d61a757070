import MartletRESP
import Testing

@testable import MartletClient

@Suite struct SlotTableTests {
    private let asked = Endpoint(host: "10.0.0.9", port: 7379)

    @Test func `each slot has the replicas of its range, in their order`() throws {
        let reply = Cluster.slots([(0...99, [1, 2]), (100...16383, [2, 3])])
        let table = try #require(SlotTable(reply, from: asked))
        #expect(table.nodes == [Cluster.node(1), Cluster.node(2), Cluster.node(3)])
        #expect(table.replicas(of: 99) == [0, 1])
        #expect(table.replicas(of: 100) == [1, 2])
        #expect(table.first(of: 16383) == Cluster.node(2))
    }

    @Test func `a slot that nobody has has no replicas`() throws {
        let table = try #require(SlotTable(Cluster.slots([(5...5, [1])]), from: asked))
        #expect(table.replicas(of: 4) == [])
        #expect(table.first(of: 4) == nil)
    }

    @Test func `a node that does not know its name is the one that was asked`() throws {
        for host in [Reply.null, .bulk(""), .bulk("?")] {
            let reply = Reply.array([
                .array([.integer(0), .integer(16383), .array([host, .integer(7389)])])
            ])
            let table = try #require(SlotTable(reply, from: asked))
            #expect(table.nodes == [Endpoint(host: "10.0.0.9", port: 7389)])
        }
    }

    @Test(arguments: [
        Reply.null, .error("ERR unknown command"), .array([]), .array([.null]),
        .array([.array([.integer(0), .integer(1)])]),
        Cluster.slots([(-1...5, [1])]), Cluster.slots([(5...16384, [1])]),
        .array([.array([.integer(7), .integer(3), .array([.bulk("a"), .integer(1)])])]),
        .array([.array([.integer(0), .integer(1), .array([.bulk("a"), .integer(65536)])])]),
        .array([.array([.integer(0), .integer(1), .array([.bulk("a\0b"), .integer(1)])])]),
        .array([.array([.integer(0), .integer(1), .array([])])]),
        Cluster.slots((0...1024).map { ($0...$0, [$0]) }),
    ])
    func `what is no table is refused`(reply: Reply) {
        #expect(SlotTable(reply, from: asked) == nil)
    }
}
