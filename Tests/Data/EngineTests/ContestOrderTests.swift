import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Commands of one connection behind an overwrite that may yet have to remove something.
@Suite struct ContestOrderTests {
    private func send(
        _ lines: [String], on connection: ClientConnection, _ cluster: Cluster
    ) -> Range<Int> {
        let first = cluster.clients.requests.count
        let commands = lines.enumerated().map { tag, line in
            (tag: tag, words: line.split(separator: " ").map { Array($0.utf8) })
        }
        cluster.send(commands, on: connection)
        cluster.settle()
        return first..<first + lines.count
    }

    private func clear(_ from: Int, _ to: Int, _ cluster: Cluster) {
        let way = Network.Way(from: from, to: to)
        cluster.network.rules[way] = nil
        for envelope in cluster.network.takeHeld(way) { cluster.mail.planArrival(envelope) }
        cluster.settle()
    }

    /// Node 3 has written before it hears of the overwrite at node 1, which then waits for what
    /// node 2 tells of that. The `APPEND` has read by then, and the `GETSET` comes later: a read of
    /// its own would be over after the contest, and the `APPEND` would wait for it.
    @Test func `who comes later does not overtake who waits`() throws {
        let cluster = try Cluster(Cluster.Options())
        cluster.settle()
        let connection = try #require(cluster.connect(to: 1, loop: 0))
        cluster.network.rules[.init(from: 1, to: 3)] = .hold
        cluster.network.rules[.init(from: 2, to: 1)] = .hold
        let set = send(["SET k one"], on: connection, cluster)
        #expect(cluster.ask("SET k two", at: 3) == .ok)
        clear(1, 3, cluster)
        let append = send(["APPEND k +"], on: connection, cluster)
        cluster.network.rules[.init(from: 1, to: 3)] = .hold
        let exchange = send(["GETSET k last"], on: connection, cluster)
        #expect(cluster.clients.requests[set.lowerBound].reply == nil)
        cluster.wait(ms: 100)
        clear(1, 3, cluster)
        clear(2, 1, cluster)
        cluster.wait(ms: 100)
        let length = cluster.clients.requests[append.lowerBound].reply
        #expect(length == .integer(4))
        let old = cluster.clients.requests[exchange.lowerBound].reply
        #expect(old == .bulk(Array("one+".utf8)) || old == .bulk(Array("two+".utf8)))
        #expect(cluster.ask("GET k", at: 1) == .bulk(Array("last".utf8)))
    }
}
