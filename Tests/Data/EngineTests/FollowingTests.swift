import MartletCommands
import MartletEssentials
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletPeerProtocol

/// Reads that are answered with the write before them.
@Suite struct FollowingTests {
    /// A replica that has the key in memory.
    private func makeReplica() throws -> Replica {
        var replica = try Replica()
        replica.openLinks()
        replica.request("k", .get, timeoutMs: 1000)
        replica.load()
        return replica
    }

    private func read(_ replica: inout Replica) {
        replica.request("k", .get, client: 2, r: 2, w: 2, timeoutMs: 1000)
    }

    private func write(_ value: UInt8, _ replica: inout Replica) {
        replica.request("k", .set([value]), client: 2, r: 2, w: 2, timeoutMs: 1000)
    }

    @Test func `SET and GET in turn, in one pipeline, ask nobody`() throws {
        var replica = try makeReplica()
        for value in 0..<100 as Range<UInt8> {
            write(value, &replica)
            read(&replica)
        }
        replica.commit()
        #expect(replica.checks.isEmpty)
        #expect(replica.repliesByClient[2] == nil)
        for id in replica.plane.coordination.writes.rounds.ids {
            replica.answer(.wrote(id: id, isDurable: true), from: 2)
        }
        let expected = (0..<100 as Range<UInt8>).flatMap { [Reply.ok, .bulk([$0])] }
        #expect(replica.repliesByClient[2] == expected)
    }

    /// Somebody may have read the overwrite, and have replaced it.
    @Test func `once others can know of the overwrite, replicas are asked`() throws {
        var replica = try makeReplica()
        write(1, &replica)
        replica.commit()
        read(&replica)
        #expect(replica.checks.count == 1)
    }

    @Test func `a read fails with the write before it`() throws {
        var replica = try makeReplica()
        write(1, &replica)
        read(&replica)
        replica.commit()
        replica.wait(ms: 1100)
        let replies = try #require(replica.repliesByClient[2])
        #expect(replies.map(\.isError) == [true, true])
        #expect(replica.plane.inFlightCount == 0)
    }
}
