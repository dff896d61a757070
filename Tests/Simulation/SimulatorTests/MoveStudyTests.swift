import MartletSimulator
import Testing

@Suite struct MoveStudyTests {
    /// So large that the solver first tries few pairs.
    @Test func `a large cluster moves the least, and its log has what differs`() throws {
        var study = try MoveStudy(nodes: 160, partitions: 4096) { 0 }
        for figures in try study.run() {
            #expect(figures.moves > 0 && figures.moves == figures.movesMin, "\(figures)")
            #expect(figures.deviation < 1)
            #expect(figures.logBytes < 300 * figures.moves, "\(figures)")
        }
    }
}
