import MartletSimulator
import Testing

@Suite struct RegionRunTests {
    /// Seed 7 removes a region, 204 loses one, and 211 removes one during cuts. All change scopes.
    @Test(arguments: [7, 204, 211] as [UInt64])
    func `no rule is broken while regions are cut off, removed and lost`(seed: UInt64) throws {
        #expect(try RunSpec(.regions, isLong: true).run(seed).findings == [])
    }

    @Test func `a region's removal is aborted after one member has left`() throws {
        #expect(try RunSpec(isLong: true).run(8_000_759).findings == [])
    }

    @Test func `a command behind transactions keeps its lock when the arbiter returns`() throws {
        #expect(try RunSpec(isLong: true).run(8_004_444).findings == [])
    }

    @Test func `a repair that was read before a purge does not bring the value back`() throws {
        #expect(try RunSpec().run(3_002_278).findings == [])
    }

    @Test func `confirmations of unchanged keys stay within the bound on requests`() throws {
        #expect(try RunSpec(.regions, isLong: true).run(7_700_003).findings == [])
    }

    /// Seed 230 postpones a write whose copies differ. Seed 239 verifies a hot partition.
    @Test(arguments: [230, 239] as [UInt64])
    func `postponed writes and comparisons between regions end`(seed: UInt64) throws {
        #expect(try RunSpec(.regions, isLong: true).run(seed).findings == [])
    }
}
