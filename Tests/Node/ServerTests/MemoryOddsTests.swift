import Testing

@testable import MartletServer

@Suite struct MemoryOddsTests {
    private func looks(_ odds: inout MemoryOdds, of count: Int, isFound: Bool) -> Int {
        (0..<count).count { _ in
            guard odds.isWorthIt() else { return false }
            odds.note(isFound: isFound)
            return true
        }
    }

    @Test func `memory is looked at while it has what is asked for, and now and then otherwise`() {
        var odds = MemoryOdds()
        #expect(looks(&odds, of: 1000, isFound: true) == 1000)
        #expect(looks(&odds, of: 1000, isFound: false) < 200)
        #expect((10...70).contains(looks(&odds, of: 1000, isFound: false)))
        // A look now and then tells that this has changed.
        _ = looks(&odds, of: 2000, isFound: true)
        #expect(looks(&odds, of: 100, isFound: true) == 100)
    }

    @Test func `one read in eight adds its blocks to the cache`() {
        var odds = MemoryOdds()
        #expect((0..<800).count { _ in odds.admitsBlocks() } == 100)
    }
}
