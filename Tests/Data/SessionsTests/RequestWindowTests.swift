import Testing

@testable import MartletSessions

@Suite struct RequestWindowTests {
    @Test(arguments: [100_000, 50_000_000] as [UInt64])
    func `it opens within a few round trips of any length`(tripNs: UInt64) {
        var (window, answered) = (RequestWindow(), 0)
        for trip in UInt64(0)..<7 {
            answered += window.size(answered: answered, nowNs: trip * tripNs)
        }
        #expect(answered > 3000)
    }

    @Test func `it stays small while each reply takes a millisecond`() {
        var window = RequestWindow()
        let sizes = (0..<1000).map { window.size(answered: $0, nowNs: UInt64($0) * 1_000_000) }
        #expect(sizes.allSatisfy { (16...64).contains($0) })
    }
}
