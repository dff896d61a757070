import MartletSimulator
import Testing

@Suite struct LogDrillTests {
    @Test(arguments: Array(UInt64(1)...30) + [64, 155, 263])
    func `linearizable keys are strictly serializable under faults`(seed: UInt64) throws {
        #expect(try SimulationResult(logging: seed).findings.isEmpty)
    }
}
