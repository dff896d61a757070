import Testing

@testable import MartletSessions

/// How much of what clients send a pass of the loop begins.
@Suite struct TurnsTests {
    private static let much = 100_000

    @Test func `once a pass has taken enough, who has sent much leaves the rest`() {
        let turns = Turns { 60_000_000_000 }
        while turns.commandsAtOnce(left: Self.much) > 2 {
            #expect(!turns.isOver(left: Self.much))
            turns.note(64)
        }
        #expect(turns.isOver(left: Self.much))
        // Who wants little has it at once.
        #expect(!turns.isOver(left: 100))
        #expect(turns.commandsAtOnce(left: 100) == 64)
        turns.endPass { _ in 0 }
        #expect(!turns.isOver(left: Self.much))
    }

    @Test func `long commands and much input count for what they take`() {
        let turns = Turns { 60_000_000_000 }
        turns.note(ns: 10_000_000)
        #expect(turns.isOver(left: Self.much))
        turns.endPass { _ in 0 }
        turns.note(inputBytes: 64 << 10)
        #expect(!turns.isOver(left: Self.much))
        turns.note(inputBytes: 16 << 20)
        #expect(turns.isOver(left: Self.much))
    }

    @Test func `a pass ends after some time, however few commands there were`() {
        let turns = Turns { 60_000_000_000 }
        let nowNs: UInt64 = 60_000_000_000
        turns.note(200, passNs: nowNs - 1_000_000_000)
        #expect(turns.isFull)
        turns.endPass { _ in 0 }
        // Those that have waited have a time of their own.
        turns.resume()
        turns.note(200, passNs: nowNs - 1_000_000_000)
        #expect(!turns.isFull)
    }

    @Test func `while another shard is behind, nobody brings it much more`() {
        let turns = Turns { 60_000_000_000 }
        turns.note(waiting: 100, at: 1)
        #expect(turns.shardBehind == nil)
        turns.note(waiting: 5000, at: 1)
        #expect(turns.isOver(left: Self.much))
        turns.endPass { $0 == 1 ? 4000 : 0 }
        #expect(turns.shardBehind == 1 && turns.isOver(left: Self.much))
        turns.endPass { _ in 100 }
        #expect(turns.shardBehind == nil && !turns.isOver(left: Self.much))
    }
}
