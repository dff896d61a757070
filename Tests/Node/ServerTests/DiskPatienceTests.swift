import Testing

@testable import MartletServer

@Suite struct DiskPatienceTests {
    private static let second: UInt64 = 1_000_000_000

    @Test func `replies wait longer only during a large transaction's allowance`() {
        var patience = DiskPatience()
        #expect(patience.overdueNs(timeoutMs: 1000, nowNs: 10 * Self.second) == 9 * Self.second)
        patience.noteAllowance(ms: 5000, nowNs: 10 * Self.second)
        patience.noteAllowance(ms: 1000, nowNs: 11 * Self.second)
        #expect(patience.overdueNs(timeoutMs: 1000, nowNs: 16 * Self.second) == nil)
        #expect(patience.overdueNs(timeoutMs: 1000, nowNs: 17 * Self.second) == 16 * Self.second)
    }
}
