import Testing

@testable import MartletSessions

@Suite struct RequestWindowTests {
    @Test(arguments: [100_000, 200_000_000] as [UInt64])
    func `it opens within a few round trips of any length`(tripNs: UInt64) {
        var (window, answered) = (RequestWindow(), 0)
        for trip in UInt64(0)..<8 {
            answered += window.size(answered: answered, nowNs: trip * tripNs)
        }
        #expect(answered > 3000)
    }

    @Test func `it stays small if the replies of a slow round arrive together`() {
        var (window, answered) = (RequestWindow(), 0)
        for _ in 0..<20 {
            let size = window.size(answered: answered, nowNs: UInt64(answered) * 4_000_000)
            #expect(size <= 48)
            answered += size
        }
    }

    @Test func `it stays small while each reply takes a millisecond`() {
        var window = RequestWindow()
        let sizes = (0..<1000).map { window.size(answered: $0, nowNs: UInt64($0) * 1_000_000) }
        #expect(sizes.allSatisfy { (16...80).contains($0) })
    }
}
