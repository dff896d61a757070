import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletPeerProtocol

/// Which effects of a pass wait for the disk, and in which order they leave.
@Suite struct PassTests {
    private func keep(_ pass: inout Pass, _ number: UInt64, _ hold: Hold, nowNs: UInt64 = 0) {
        let effect = ShardEffect.reply(number, .ok, after: hold)
        #expect(effect.hold == hold && !pass.mayLeave(hold))
        pass.keep(effect, hold, nowNs: nowNs)
    }

    private func release(_ pass: inout Pass) -> [UInt64] {
        var numbers: [UInt64] = []
        while let effect = pass.release() {
            if case .reply(let number, _, _) = effect { numbers.append(number) }
        }
        return numbers
    }

    @Test func `what tells of a write leaves after its batch, in its order`() {
        var pass = Pass()
        let (first, second) = (Hold(batch: 1, isDurable: false), Hold(batch: 2, isDurable: false))
        #expect(pass.mayLeave(.none))
        keep(&pass, 10, second)
        // A read of what is older does not overtake the write before it.
        keep(&pass, 11, first)
        keep(&pass, 12, Hold(batch: 1, isDurable: true))
        pass.noteClosed(1)
        #expect(pass.writtenBatch < pass.closedBatch && release(&pass).isEmpty)
        pass.noteWritten(1)
        #expect(
            pass.writtenBatch == pass.closedBatch && release(&pass).isEmpty && pass.mayLeave(first))
        pass.noteWritten(2)
        #expect(release(&pass) == [10, 11])
        #expect(pass.heldCount == 1)
        pass.noteDurable(1)
        #expect(release(&pass) == [12])
        #expect(pass.heldCount == 0)
    }

    @Test func `a late batch is not written because a later one is closed`() {
        var pass = Pass()
        pass.noteClosed(1)
        pass.noteClosed(2)
        keep(&pass, 1, Hold(batch: 1, isDurable: false))
        pass.noteWritten(1)
        #expect(release(&pass) == [1])
        #expect(
            pass.writtenBatch < pass.closedBatch && !pass.mayLeave(Hold(batch: 2, isDurable: false))
        )
    }

    @Test func `replies that have waited for too long are given up once, messages never`() {
        var pass = Pass()
        let hold = Hold(batch: 1, isDurable: true)
        keep(&pass, 1, hold, nowNs: 5)
        pass.keep(.answer(LinkID(rawValue: 1), .same(id: 9), after: hold), hold, nowNs: 6)
        keep(&pass, 2, hold, nowNs: 7)
        keep(&pass, 3, hold, nowNs: 20)
        #expect(pass.expireReplies(since: 10) == [1, 2])
        #expect(pass.expireReplies(since: 10).isEmpty)
        pass.noteDurable(1)
        guard case .answer? = pass.release() else {
            Issue.record("the message has gone with the replies")
            return
        }
        #expect(release(&pass) == [3])
    }

    @Test func `a wish for an fsync stays until its batch is written`() {
        var pass = Pass()
        pass.noteClosed(4)
        pass.noteWritten(4)
        pass.noteClosed(5)
        pass.wantSync()
        // The batch is late: the fsync covers what was written before.
        #expect(pass.beginSync() == 4 && pass.wantsSync)
        pass.noteWritten(5)
        #expect(pass.beginSync() == 5 && !pass.wantsSync)
        pass.noteDurable(5)
        #expect(pass.beginSync() == nil)
    }
}
