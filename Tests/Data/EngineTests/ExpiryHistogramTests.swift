import MartletEssentials
import Testing

@testable import MartletEngine

@Suite struct ExpiryHistogramTests {
    @Test func `a deadline that is near is told apart to a thirtieth`() {
        var tally = ExpiryHistogram(nowMs: 1000)
        for deadlineMs in [900, 1020, 1020, 2000, 3000] as [UInt64] { tally.add(at: deadlineMs) }
        tally.add(-1, at: 3000)
        #expect(tally.sums(nowMs: 1000).expired == 1)
        #expect(tally.sums(nowMs: 1019).expired == 1)
        #expect(tally.sums(nowMs: 1020).expired == 3)
        #expect(tally.sums(nowMs: 1960).expiring == 1)
        #expect(tally.sums(nowMs: 2040) == (4, 0, 0))
        #expect(abs(tally.sums(nowMs: 1020).leftMs - 980) < 32)
    }

    /// Times to live from a minute to a month, written and swept for an hour.
    @Test func `of many, a hundredth at most is taken to expire too early or too late`() {
        var random = SeededRandom(seed: 7)
        var nowMs: UInt64 = 1 << 40
        var tally = ExpiryHistogram(nowMs: nowMs)
        var kept: [UInt64] = []
        for step in 0..<40_000 {
            nowMs += 90
            let ttlMs: UInt64 =
                random.oneIn(2) ? 60_000 : UInt64.random(in: 1...2 << 30, using: &random)
            kept.append(nowMs + ttlMs)
            tally.add(at: nowMs + ttlMs)
            if random.oneIn(3) {
                let index = Int.random(in: 0..<kept.count, using: &random)
                tally.add(-1, at: kept[index])
                kept.swapAt(index, kept.count - 1)
                kept.removeLast()
            }
            guard step.isMultiple(of: 1000) else { continue }
            let expired = kept.count { $0 <= nowMs }
            let sums = tally.sums(nowMs: nowMs)
            #expect(abs(sums.expired - expired) <= 1 + kept.count / 100)
            #expect(sums.expired + sums.expiring == kept.count)
        }
    }

    @Test func `no deadline is too far away`() {
        var tally = ExpiryHistogram(nowMs: 0)
        for deadlineMs in [0, 1, UInt64.max] { tally.add(at: deadlineMs) }
        for count in 0..<2000 as Range<UInt64> { tally.add(at: count << 50) }
        let sums = tally.sums(nowMs: .max)
        #expect(sums.expired == 2003)
        #expect(tally.sums(nowMs: 0).expired >= 2)
    }
}
