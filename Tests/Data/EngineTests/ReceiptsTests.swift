import MartletEssentials
import MartletPeerProtocol
import Testing

@testable import MartletEngine

@Suite struct ReceiptsTests {
    private func ticket(
        _ number: UInt64, releasing: UInt64 = 0, connection: UInt32 = 1, run: UInt32 = 1,
        ms: UInt64 = 1000
    ) -> Ticket {
        var ticket = Ticket(
            origin: NodeNumber(rawValue: 4), run: run, number: number, connection: connection,
            issuedMs: ms)
        ticket.releasedBelow = releasing
        return ticket
    }

    @Test func `a receipt is found until a later ticket releases it`() {
        var receipts = Receipts()
        receipts.add(ticket(5), reply: [43])
        #expect(receipts.find(ticket(5)) == .reply([43]))
        #expect(receipts.find(ticket(5, run: 2)) == .absent && receipts.find(ticket(6)) == .absent)
        receipts.add(ticket(7, releasing: 6), reply: [44])
        #expect(receipts.find(ticket(5)) == .forgotten)
        #expect(Receipts(decoding: receipts.encoded(), nowMs: 0) == receipts)
    }

    @Test func `a write does not run after a later one of its connection`() {
        var receipts = Receipts()
        receipts.add(ticket(5), reply: [43])
        #expect(receipts.find(ticket(4)) == .ruledOut)
        #expect(receipts.find(ticket(4, connection: 2)) == .absent)
    }

    @Test func `what is pruned does not pass for absent`() {
        var receipts = Receipts()
        receipts.add(ticket(5), reply: [43, 43, 43])
        receipts.prune(nowMs: 1000, sizeMax: 2)
        #expect(receipts.find(ticket(5)) == .forgotten)
        receipts.prune(nowMs: 10_000_000, sizeMax: 2)
        #expect(receipts.find(ticket(5)) == .forgotten && receipts.encoded().count == 2)
        #expect(receipts.find(ticket(6, ms: 1001)) == .absent)
    }

    @Test func `malformed receipts count as forgotten`() {
        #expect(Receipts(decoding: [0, 4, 1], nowMs: 2000).find(ticket(5)) == .forgotten)
    }
}
