import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletEngine

@Suite struct ReplicaPairTests {
    private static let periodNs: UInt64 = 100

    private var pair = ReplicaPair(
        partition: PartitionID(rawValue: 3), peer: NodeNumber(rawValue: 2), sinceNs: 1)

    private func obstacle(atNs nowNs: UInt64) -> RepairObstacle? {
        pair.shown(obstacle: nil, periodNs: Self.periodNs, nowNs).obstacle
    }

    @Test mutating func `a pair is held back once it was not verified for two periods`() {
        #expect(obstacle(atNs: 2) == .isDue)
        pair.noteEqual(asOf: 10)
        #expect(obstacle(atNs: 210) == nil)
        #expect(obstacle(atNs: 211) == .isDue)
    }

    @Test mutating func `a difference counts until both are the same again`() {
        pair.noteEqual(asOf: 10)
        pair.noteDifference(segments: 2, 20)
        pair.noteDifference(segments: 1, 30)
        let shown = pair.shown(obstacle: nil, periodNs: Self.periodNs, 40)
        #expect(shown.obstacle == .differs)
        #expect(shown.differsNs == 20)
        #expect(shown.work.segments == 3)
        #expect(pair.shown(obstacle: .hints, periodNs: Self.periodNs, 40).obstacle == .hints)
        pair.noteEqual(asOf: 35)
        #expect(obstacle(atNs: 40) == nil)
    }

    @Test mutating func `what was verified before a doubt is not so after it`() {
        pair.noteEqual(asOf: 10)
        pair.invalidate(19)
        #expect(!pair.isVerified)
        pair.noteEqual(asOf: 15)
        #expect(!pair.isVerified)
        pair.noteEqual(asOf: 20)
        #expect(pair.isVerified(sinceNs: 20))
        #expect(!pair.isVerified(sinceNs: 21))
        // When both were last the same is told all the same.
        pair.invalidate(30)
        #expect(pair.shown(obstacle: nil, periodNs: Self.periodNs, 40).equalNs == 20)
    }

    @Test mutating func `who has not heard of a topology yet is soon asked again`() {
        var pauses: [UInt64] = []
        for _ in 0..<8 {
            pair.noteFailure(isTransient: true, 1000)
            pauses.append((pair.dueNs - 1000) / 1_000_000)
        }
        #expect(pauses == [50, 100, 200, 400, 800, 1600, 2000, 2000])
        pair.noteEqual(asOf: 10)
        pair.noteFailure(isTransient: true, 0)
        #expect(pair.dueNs == 50_000_000)
        pair.noteFailure(isTransient: false, 0)
        #expect(pair.dueNs == AntiEntropy.retryNs)
    }

    /// A key that is written to all the time would otherwise be compared three times a second.
    @Test mutating func `exchanges in vain insist, and then come less and less often`() {
        var pauses: [UInt64] = []
        for _ in 0..<5 {
            pair.noteTry()
            pauses.append(pair.pauseNs(from: 10, to: Self.periodNs))
        }
        #expect(pauses == [10, 10, 20, 40, 80])
        #expect(pair.insists)
        pair.noteEqual(asOf: 10)
        #expect(!pair.insists)
    }
}
