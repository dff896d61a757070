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
        #expect(reply.errorLine?.message.contains("exceed 2000 bytes") == true, "\(reply)")
        for node in 1...3 { #expect(try nodes.ask("LLEN big", at: node) == .integer(240)) }
        #expect(try nodes.ask("EXISTS other") == .integer(0))
        #expect(try nodes.ask("LTRIM big 10 -1; LLEN big") == .integer(230))
    }
}
