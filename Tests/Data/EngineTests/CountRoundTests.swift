import MartletEssentials
import MartletRESP
import Testing

@testable import MartletEngineInterface

/// Adding up what members tell of their keys.
@Suite struct CountRoundTests {
    private let third = KeyCount(
        tallies: [.init(counted: 10)], partitionsCounted: 20, partitionsHeld: 20)
    private let others = [NodeNumber(rawValue: 2), NodeNumber(rawValue: 3)]

    @Test func `each member counts once, and all are waited for`() {
        var round = CountRound(own: third, others: others)
        round.noteAnswer(third.reply, from: others[0])
        round.noteAnswer(third.reply, from: others[0])
        #expect(round.total == nil)
        round.noteAnswer(third.reply, from: others[1])
        #expect(round.total?.total.counted == 30)
    }

    @Test func `who is silent, or says something else, is taken for like the others`() {
        var round = CountRound(own: third, others: others)
        round.noteAnswer(nil, from: others[0])
        round.noteAnswer(.ok, from: others[1])
        #expect(round.total?.estimate(partitions: 60).live == 30)
    }
}
