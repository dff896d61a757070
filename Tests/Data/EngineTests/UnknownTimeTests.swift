import MartletCausality
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPeerProtocol
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// A node that does not know what time the members have changes nothing by its own clock.
@Suite struct UnknownTimeTests {
    private static let key = ObjectKey(Array("k".utf8))
    /// What the replica's clock says when it begins.
    private static let nowMs: UInt64 = 1000

    /// A value that was written at some time, and may be gone at another.
    private func makeRecord(writtenMs: UInt64, deadline: DeadlineChange) -> [UInt8] {
        var object = Object()
        object.write(
            .assign([1], deadline: deadline),
            dot: Dot(actor: Actor(node: NodeNumber(rawValue: 2), epochMs: 1), counter: 1),
            stamp: Timestamp(rawValue: writtenMs << 16), nowMs: 0)
        return object.encoded()
    }

    /// How often the replica stores a record that it reads, for whoever asks for the key.
    private func stores(_ record: [UInt8], under judgement: ClockJudgement) throws -> Int {
        var replica = try Replica()
        replica.openLinks()
        replica.apply(.clockJudged(judgement))
        replica.receive(
            .check(id: 1, key: PeerKey(Self.key), fingerprint: 0, patienceMs: 1000))
        replica.load(record)
        replica.apply(.expiryFound(Self.key))
        replica.commit()
        return replica.stored
    }

    @Test(arguments: [(ClockJudgement.sound, 1), (.unknown, 0), (.behind(3_600_000), 0)])
    func `a stamp that is an hour ahead gets another only by a clock that is right`(
        judgement: ClockJudgement, stores: Int
    ) throws {
        let record = makeRecord(writtenMs: Self.nowMs + 3_600_000, deadline: .remove)
        #expect(try self.stores(record, under: judgement) == stores)
    }

    @Test(arguments: [(ClockJudgement.sound, 1), (.unknown, 0), (.ahead(3_600_000), 0)])
    func `a value is dropped at its deadline only by a clock that is right`(
        judgement: ClockJudgement, stores: Int
    ) throws {
        let record = makeRecord(writtenMs: 1, deadline: .set(Self.nowMs - 1))
        #expect(try self.stores(record, under: judgement) == stores)
    }
}
