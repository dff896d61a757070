import MartletSimulator
import Testing

/// What comparing replicas costs does not grow with the cluster.
@Suite struct HealingStudyTests {
    @Test func `nodes say less than a message a pair and period, however many`() throws {
        let studies = try [5, 20].map { try HealingStudy(nodes: $0, partitions: 256).run() }
        for figures in studies {
            #expect(figures.healed == figures.keys)
            #expect(figures.healedMsMax <= 330_000)
            #expect(figures.messages > 0 && figures.messages * 300 < figures.pairs)
            #expect(figures.bytes < 100)
        }
    }
}
