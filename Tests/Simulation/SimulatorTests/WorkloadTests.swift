import MartletSimulator
import Testing

@Suite struct WorkloadTests {
    @Test(arguments: UInt64(1)...6)
    func `transactions stay isolated and do not stall while nodes restart`(seed: UInt64) throws {
        #expect(try RunSpec(.races).run(seed).findings == [])
    }

    @Test(arguments: UInt64(1)...10)
    func `linearizable keys are strictly serializable under faults`(seed: UInt64) throws {
        #expect(try RunSpec(.linearizable).run(seed).findings == [])
    }

    /// Ordered mode gives up a lock when its holder stalls.
    @Test func `without the excuse for races, a stall gives one INCR reply twice`() throws {
        var strict = RunSpec(.stalls)
        strict.excusesRaces = false
        let found = try (UInt64(1)...18).first {
            try strict.run($0).findings.first?.checker == "INCR replies distinct"
        }
        #expect(try RunSpec(.stalls).run(try #require(found)).findings == [])
    }

    @Test func `a replica that is cut off removes no field that was renewed elsewhere`() throws {
        #expect(try RunSpec(isLong: true).run(1_100_034).findings == [])
    }
}
