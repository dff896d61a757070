import MartletCommands
import MartletEssentials
import MartletMembership
import Testing

@testable import MartletEngine

/// What ends in one moment, however much, is carried out in parts: each pass does so much of it and
/// no more, and a later one goes on.
@Suite struct EndingsTests {
    private static let passMax = ShardSettings(
        node: NodeNumber(rawValue: 1), acknowledgesDurable: false, cacheBytesMax: 0
    ).endingsMax
    enum Cause: CaseIterable {
        case deadline, lostNodes
    }

    private static let count = 20_000

    /// A write that ends answers a client, and keeps a hint for each of two nodes: two records.
    private static let effectsOfOne = 5

    /// With so many writes under way that two other nodes have to answer.
    private func replica() throws -> Replica {
        var replica = try Replica(inFlightMax: 2 * Self.count)
        replica.openLinks()
        for client in 0..<UInt64(Self.count) {
            replica.request(
                "k\(client)", .set([1]), client: client, w: 2, timeoutMs: 1000)
            replica.load()
        }
        replica.commit()
        #expect(replica.plane.inFlightCount == Self.count)
        #expect(replica.replies.isEmpty)
        return replica
    }

    @Test(arguments: Cause.allCases)
    func `very many writes that end at once end in parts`(_ cause: Cause) throws {
        let count = Self.count
        var replica = try replica()
        switch cause {
        case .deadline:
            replica.standStill(ms: 1010)
            replica.apply(.ticked)
        case .lostNodes: replica.closeLinks()
        }
        // Two nodes are lost in two events, and each write with both of them.
        let parts = cause == .lostNodes ? 2 : 1
        var before = replica.effectCount
        var passes = 0
        while replica.plane.inFlightCount > 0, passes <= 3 * count / Self.passMax {
            #expect(replica.plane.nextWakeNs <= replica.nowNs + Backlog.pauseNs)
            replica.standStill(ms: 1)
            before = replica.effectCount
            replica.apply(.ticked)
            passes += 1
            #expect(replica.effectCount - before <= Self.effectsOfOne * Self.passMax)
        }
        #expect(passes >= count / Self.passMax - parts)
        #expect(replica.replies.count == count)
        #expect(replica.plane.inFlightCount == 0)
    }
    @Test func `very many commands that a flush begins anew begin in parts`() throws {
        var replica = try replica()
        var before = replica.effectCount
        try replica.adopt(.flush(stamp: 1 << 40))
        var passes = 0
        while replica.plane.coordination.queues.count(in: .nextPass) > 0 {
            // Each reads its record, since memory is empty.
            #expect(replica.effectCount - before <= 2 * Self.passMax)
            before = replica.effectCount
            replica.pass(ms: 1)
            replica.apply(.ticked)
            passes += 1
            guard passes <= Self.count / Self.passMax + 1 else { break }
        }
        #expect(replica.plane.inFlightCount + replica.plane.parkedCount == Self.count)
        #expect(replica.replies.isEmpty)
    }
}
