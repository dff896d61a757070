import MartletRESP
import Testing

@testable import MartletSessions
@testable import MartletSimulator

/// Transactions of which a worker takes a step.
@Suite struct LargeAlgebraTests {
    private let nodes: SessionCluster

    init() throws {
        nodes = try SessionCluster { $0.cacheBytesMax = 64 << 20 }
        try nodes.ask("SADD a " + (10_000..<15_000).map { "\($0)" }.joined(separator: " "))
        try nodes.ask("SADD b 10000 20000")
        nodes.cluster.wait(ms: 1000)
    }

    private func computedCount() throws -> Int {
        try #require(nodes.cluster[1].process).sessions.hosts[0].desk.longCommands.computedCount
    }

    @Test func `reads, stores and blocks get a worker's result`() throws {
        let cases: [(String, Reply)] = [
            ("SINTERCARD 2 a a", .integer(5000)),
            ("SUNIONSTORE d a b", .integer(5001)),
            (
                "MULTI; SADD b 30000; ZUNIONSTORE d 2 a b; ZCARD d; EXEC",
                .array([.integer(1), .integer(5002), .integer(5002)])
            ),
        ]
        for (text, expected) in cases {
            let before = try computedCount()
            #expect(try nodes.ask(text) == expected)
            #expect(try computedCount() > before, "\(text)")
        }
        #expect(nodes.cluster.violations.isEmpty)
    }

    @Test func `pipelined transactions around a long one keep their order`() throws {
        let connection = try nodes.send(
            "SMOVE b a 20000; SUNIONSTORE d a a; SMOVE d b 20000; SUNIONSTORE e d d; SCARD e")
        #expect(try nodes.replies(connection) == [1, 5001, 1, 5000, 5000].map { .integer($0) })
    }

    @Test func `a write to a source is not lost while a worker computes`() throws {
        let connections = try [
            nodes.send("SUNIONSTORE a a b"), nodes.send("SUNIONSTORE c a a"),
            nodes.send("SADD a new", at: 2),
        ]
        for connection in connections { #expect(try !nodes.replies(connection)[0].isError) }
        #expect(try nodes.ask("SCARD a", at: 3) == .integer(5002))
    }
}
