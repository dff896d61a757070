import MartletCommands
import MartletEssentials
import MartletMembership
import MartletPeerProtocol
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// What becomes of commands under way when somebody flushes.
@Suite struct InterruptionTests {
    private func flush(_ replica: inout Replica) throws {
        try replica.adopt(.flush(stamp: 1 << 40))
        replica.commit()
    }

    @Test func `a read that asks replicas begins anew`() throws {
        var replica = try Replica()
        replica.openLinks()
        replica.request("k", r: 2, timeoutMs: 1000)
        replica.load()
        #expect(replica.checks.count == 1 || replica.checks.count == 2)
        let before = replica.checks.count
        try flush(&replica)
        #expect(replica.replies == [])
        replica.load()
        #expect(replica.checks.count > before)
        replica.agree(2)
        replica.agree(3)
        #expect(replica.replies == [.null])
        #expect(replica.plane.inFlightCount == 0)
    }

    @Test func `a command that waits for the disk begins anew`() throws {
        var replica = try Replica()
        replica.request("k", .set([7]), timeoutMs: 1000)
        try flush(&replica)
        #expect(replica.replies == [])
        #expect(replica.loads.count == 2)
        // The first answer is to a question of before.
        replica.load()
        #expect(replica.replies == [])
        replica.load()
        replica.commit()
        #expect(replica.replies == [.ok])
        #expect(replica.plane.parkedCount == 0)
    }

    /// What it had written may have been read before the flush.
    @Test func `a write that begins anew and is refused may have been made`() throws {
        var replica = try Replica()
        replica.request("k", .set([1]), w: 1, timeoutMs: 1000)
        replica.load()
        try flush(&replica)
        replica.apply(.spaceChanged(isLow: true))
        replica.load()
        #expect(replica.replies == [CoordinationError.abandoned])
        // The next one has written nothing.
        replica.request("k", .set([1]), w: 1, timeoutMs: 1000)
        #expect(replica.replies.last == CoordinationError.diskFull)
    }

    @Test func `a write is not repeated behind a later one that was acknowledged`() throws {
        var replica = try Replica()
        replica.openLinks()
        replica.request("k", .set([1]), w: 2, timeoutMs: 1000)
        replica.load()
        let first = replica.plane.coordination.writes.rounds.ids
        replica.request("k", .set([2]), w: 2, timeoutMs: 1000)
        replica.commit()
        let ids = replica.plane.coordination.writes.rounds.ids
        let second = try #require(ids.first { !first.contains($0) })
        replica.answer(.wrote(id: second, isDurable: true), from: 2)
        try flush(&replica)
        #expect(replica.replies == [.ok, CoordinationError.abandoned])
        #expect(replica.loads.isEmpty)
    }

    @Test(arguments: [UInt64(1), 2])
    func `a write is repeated unless its connection has read it`(reader: UInt64) throws {
        var replica = try Replica()
        replica.openLinks()
        replica.request("k", .init("INCR", arguments: []), w: 2, timeoutMs: 1000)
        replica.load()
        replica.commit()
        replica.request("k", client: reader, timeoutMs: 1000)
        try #require(replica.replies == [.bulk("1")])
        try flush(&replica)
        #expect(replica.replies.dropFirst() == (reader == 1 ? [CoordinationError.abandoned] : []))
        #expect(replica.loads.isEmpty == (reader == 1))
    }

    @Test func `writes begin anew, in their order`() throws {
        var replica = try Replica()
        replica.request("k", .set([1]), w: 1, timeoutMs: 1000)
        replica.load()
        for value in UInt8(2)...9 {
            replica.request("k", .init("APPEND", arguments: [[value]]), w: 1, timeoutMs: 1000)
        }
        #expect(replica.replies == [])
        try flush(&replica)
        replica.load()
        replica.commit()
        let counts = (2...9).map { Reply.integer($0) }
        #expect(replica.replies == [.ok] + counts)
        replica.request("k", client: 2, timeoutMs: 1000)
        #expect(replica.repliesByClient[2] == [.bulk(Array(1...9))])
        #expect(
            replica.plane.coordination.writesCount
                - replica.plane.coordination.writes.lingeringCount == 0
        )
    }

    @Test func `what comes from a node that is ahead waits for the topology`() throws {
        var replica = try Replica()
        let later = try replica.topology.applying(.flush(stamp: 1 << 40), clusterIsEmpty: true)
        let header = PeerFrameHeader(epoch: later.epoch, fence: later.epoch)
        func ask(_ id: UInt64) {
            let key = PeerKey(ObjectKey(Array("k".utf8)))
            replica.apply(
                .received(
                    .check(id: id, key: key, fingerprint: 0), from: NodeNumber(rawValue: 2),
                    link: LinkID(rawValue: 7), header))
        }
        ask(1)
        #expect(replica.answers == [])
        replica.wait(ms: 600)
        #expect(replica.answers == [.refused(id: 1, .epoch)])
        ask(2)
        try flush(&replica)
        replica.load()
        #expect(replica.answers.count == 2)
        #expect(replica.answers.last != .refused(id: 2, .epoch))
    }

    @Test func `a refusal by a node that is ahead costs no quorum`() throws {
        var replica = try Replica()
        replica.openLinks()
        replica.request("k", r: 3, timeoutMs: 1000)
        replica.load()
        let id = try #require(replica.checks.last)
        let epoch = replica.topology.epoch + 1
        for node: UInt16 in [2, 3] {
            replica.apply(
                .received(
                    .refused(id: id, .epoch), from: NodeNumber(rawValue: node),
                    link: LinkID(rawValue: 7), PeerFrameHeader(epoch: epoch, fence: epoch)))
        }
        #expect(replica.replies == [])
        try flush(&replica)
        replica.load()
        replica.agree(2)
        replica.agree(3)
        #expect(replica.replies == [.null])
    }

    @Test func `what was interrupted keeps its time`() throws {
        var replica = try Replica()
        replica.openLinks()
        replica.request("k", r: 3, timeoutMs: 500)
        replica.load()
        replica.wait(ms: 400)
        try flush(&replica)
        replica.load()
        replica.wait(ms: 90)
        #expect(replica.replies == [])
        replica.wait(ms: 30)
        #expect(replica.replies.first?.isError == true)
    }
}
