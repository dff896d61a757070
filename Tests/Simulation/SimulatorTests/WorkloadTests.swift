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

    @Test func `a replica that is cut off removes no field that was renewed elsewhere`() throws {
        #expect(try RunSpec().run(1_100_034).findings == [])
    }
}
