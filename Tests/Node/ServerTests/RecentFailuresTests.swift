import Testing

@testable import MartletServer

@Suite struct RecentFailuresTests {
    @Test func `a failure is recent until its count has stood still for long enough`() {
        var failures = RecentFailures()
        func note(_ count: UInt64, atNs nowNs: UInt64) -> [String] {
            let reading = failures.note(
                fallbacks: [("too_large", count), ("in_doubt", 0)],
                errors: ["NOQUORUM": count, "WRONGTYPE": count], nowNs: nowNs)
            return reading.fallbacks + reading.errors
        }
        #expect(note(0, atNs: 0) == [])
        #expect(note(1, atNs: 0) == ["too_large", "NOQUORUM"])
        #expect(note(1, atNs: RecentFailures.errorNs) == ["too_large"])
        #expect(note(1, atNs: RecentFailures.fallbackNs) == [])
        #expect(note(2, atNs: RecentFailures.fallbackNs) == ["too_large", "NOQUORUM"])
    }
}
