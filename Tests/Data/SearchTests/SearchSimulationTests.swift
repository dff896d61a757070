import Testing

@testable import MartletSimulator

@Suite struct SearchSimulationTests {
    @Test func `queries equal a brute-force answer, under faults and moves`() throws {
        let results = try (1...8).map { try RunSpec(.indexes).run($0) }
        #expect(results.flatMap(\.findings) == [])
        for rule in [Rule.queriesExact, .indexesMatchData] {
            #expect(results.count { $0.exercise.checks[rule.rawValue] > 0 } >= 4)
        }
    }
}
