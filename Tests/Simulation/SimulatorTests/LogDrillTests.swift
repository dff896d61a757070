import MartletSimulator
import Testing

@Suite struct LogDrillTests {
    @Test(arguments: [5, 44, 97, 126, 166, 249, 301, 344] as [UInt64])
    func `transactions stay isolated and do not stall while nodes restart`(seed: UInt64) throws {
        #expect(try SimulationResult(racing: seed).findings == [])
    }

    @Test(arguments: Array(UInt64(1)...30) + [64, 155, 263, 405])
    func `linearizable keys are strictly serializable under faults`(seed: UInt64) throws {
        #expect(try SimulationResult(logging: seed).findings.isEmpty)
    }
}
