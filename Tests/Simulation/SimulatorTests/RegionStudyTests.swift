import MartletSimulator
import Testing

@Suite struct RegionStudyTests {
    @Test func `a write crosses the WAN once per replica, and regions converge after a cut`() throws
    {
        var study = try RegionStudy(regions: 2, nodesPerRegion: 3, partitions: 64)
        let result = study.run()
        let figures = try #require(result)
        #expect((3 * 100...3 * 400).contains(figures.bytesPerWrite))
        #expect(figures.cutAcknowledged == figures.cutWrites)
        #expect(figures.convergenceMs ?? .max < 10_000)
    }
}
