import MartletCommands
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Writes that no peer frame could carry.
@Suite struct RecordLimitTests {
    @Test(arguments: [
        "LTRIM big 100 -1", "MULTI; LTRIM big 100 -1; LLEN other; EXEC",
        "MULTI; LTRIM big 100 -1; SET other 1; EXEC",
    ])
    func `a write whose record is too large is refused, and stores nothing`(commands: String) throws
    {
        let nodes = try SessionCluster { $0.bounds.recordBytes = 2000 }
        for _ in 0..<12 { try nodes.ask("RPUSH big" + String(repeating: " job", count: 20)) }
        let reply = try nodes.ask(commands)
        #expect(reply.isError && "\(reply)".contains("exceed 2000 bytes"), "\(reply)")
        for node in 1...3 { #expect(try nodes.ask("LLEN big", at: node) == .integer(240)) }
        #expect(try nodes.ask("EXISTS other") == .integer(0))
        #expect(try nodes.ask("LTRIM big 10 -1; LLEN big") == .integer(230))
    }

    @Test func `a consumer's entries are removed one by one only up to a limit`() throws {
        let nodes = try SessionCluster(nodes: 1) { $0.n = 1 }
        // The limit is six times that of replies: 15 pending entries.
        nodes.cluster.post(
            .collectionLimitChanged(sizeMax: 1 << 20, replySizeMax: 1000), to: 1, shard: 0)
        try nodes.ask("XGROUP CREATE s g 0 MKSTREAM")
        for id in 1...17 {
            try nodes.ask("XADD s \(id) f v; XREADGROUP GROUP g \(id > 1 ? "a" : "b") STREAMS s >")
        }
        #expect(try nodes.ask("XGROUP DELCONSUMER s g a").isError)
        #expect(try nodes.ask("XACK s g 2; XGROUP DELCONSUMER s g a") == .integer(15))
    }
}
