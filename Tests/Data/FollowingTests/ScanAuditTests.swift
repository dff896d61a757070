import MartletFollowing
import Testing

@Suite struct ScanAuditTests {
    /// After scans with these results, of which the last is repeated.
    private func verdict(isQuiet: Bool = false, _ scans: (before: Int, found: Int, after: Int)...)
        -> ScanAudit.Verdict?
    {
        var audit = ScanAudit(isQuiet: isQuiet)
        for scan in scans + repeatElement(scans[scans.count - 1], count: 10) {
            let verdict = audit.note(found: scan.found, before: scan.before, after: scan.after)
            if verdict != .scanAgain { return verdict }
        }
        return nil
    }

    @Test func `a shortfall that stays fails`() {
        #expect(verdict((500, 499, 500)) == .failed)
        #expect(verdict((500, 0, 510), (510, 3, 490)) == .failed)
        #expect(verdict(isQuiet: true, (500, 480, 490), (490, 471, 480)) == .failed)
    }

    @Test func `writes, expiry and repeated keys explain a difference`() {
        #expect(verdict((500, 480, 490)) == .passed)
        #expect(verdict((500, 499, 500), (500, 497, 500)) == .passed)
        #expect(verdict((1, 0, 1), (1, 1, 1)) == .passed)
        #expect(verdict(isQuiet: true, (500, 0, 0)) == .passed)
        #expect(verdict(isQuiet: true, (500, 510, 500)) == .passed)
    }
}
