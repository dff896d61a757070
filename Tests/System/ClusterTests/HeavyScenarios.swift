import MartletRESP
import Testing

extension ClusterScenarios {
    /// A few bytes that ask for much.
    @Suite struct HeavyScenarios {}
}

extension ClusterScenarios.HeavyScenarios {
    @Test func `bits set one after the other in a large value take no more than a few of it`()
        throws
    {
        // All 40 wait from their arrival, which on a busy machine exceeds the usual timeout.
        let node = try Server.alone(["request-timeout-ms": "50000"])
        let last = "\((16 << 23) - 1)"
        #expect(try node.call("SETBIT", "large", last, "1") == .integer(0))
        let client = try node.connect(timeout: .seconds(60))
        let commands = (0..<40).map { ["SETBIT", "large", "\($0)", "1"] }
        #expect(try client.pipeline(commands).filter { $0 != .integer(0) } == [])
        #expect(try node.call("BITCOUNT", "large", "0", "7") == .integer(40))
        // 40 records, their batches and what RocksDB makes of them were 4 GB.
        #expect((node.process?.peakResidentBytes ?? .max) < 1 << 30)
    }

    @Test func `a lowered limit applies to the next command of a pipeline`() throws {
        let node = try Server.alone()
        let commands = [["CONFIG", "SET", "value-max", "1mb"], ["SETRANGE", "k", "2000000", "x"]]
        #expect(try node.connect().pipeline(commands).map(\.isError) == [false, true])
    }

    @Test func `blind writes of the largest values are refused before they fill a node`() throws {
        let node = try Server.alone()
        let value = [UInt8](repeating: 120, count: 16 << 20)
        let put = [Array("DPUT".utf8), Array("key".utf8), [], value]
        #expect(try !node.call(put).isError)
        #expect(try !node.call(put).isError)
        for _ in 0..<5 { #expect(try node.call(put).isError("ERR")) }
        try node.restart()
        #expect(try node.call("STRLEN", "key") == .integer(16 << 20))
        #expect(try node.call("SET", "key", "small") == .ok)
        #expect(try node.call("GET", "key") == .bulk("small"))
    }
}
