import MartletQuery
import Testing

@testable import MartletSearch

@Suite struct RankingTests {
    @Test(arguments: [(2, false), (3, true)])
    func `the sort keys that it keeps are bounded`(count: Int, overflows: Bool) throws {
        func words(_ text: String) -> [[UInt8]] {
            text.split(separator: " ").map { Array($0.utf8) }
        }
        let schema = try IndexSchema(words("SCHEMA t TEXT"))
        var ranking = Ranking(
            selecting: try SearchRequest(words("* SORTBY t LIMIT 0 \(count)")[...], schema))
        for number in 0..<UInt8(3) {
            let sortKey = ArraySlice(repeating: number, count: Ranking.sortKeysSizeMax / 2)
            ranking.add(Hit(owner: [], fingerprint: 0, score: 0, distance: nil, sortKey: sortKey))
        }
        ranking.trim()
        #expect(ranking.hasOverflowed == overflows && ranking.hits.count == (overflows ? 0 : count))
    }
}
