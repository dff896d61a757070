import Causality
import Consensus
import Engine
import Essentials
import Objects
import Records
import Testing

/// Merging records whose write order is unknown.
@Suite struct SalvageTests {
    private let actor = Actor(node: NodeNumber(rawValue: 1), epochMs: 5)

    /// The states of a key after each of some writes.
    private func states(_ count: UInt64) -> [[UInt8]] {
        var object = Object()
        return (1...count).map { number in
            object.write(
                .assign([UInt8(number)], deadline: .remove),
                dot: Dot(actor: actor, counter: number), stamp: Timestamp(rawValue: number),
                nowMs: 0)
            return object.encoded()
        }
    }

    @Test func `of an object the latest state comes out, in whatever order they are found`() throws
    {
        let states = states(3)
        for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0]] {
            var own: [UInt8]?
            for index in order { own = Salvage.merge(.objects, [1], own, states[index]) ?? own }
            let object = try Object(decoding: try #require(own))
            #expect(object.visible(nowMs: 0)?.bytes == [3])
        }
        #expect(Salvage.merge(.objects, [1], states[0], [1, 2, 3]) == nil)
    }

    @Test func `numbers never go back, and entries of the log are left to the others`() {
        let (less, more): ([UInt8], [UInt8]) = (
            [0, 0, 0, 0, 0, 0, 0, 9], [0, 0, 0, 0, 0, 0, 1, 0]
        )
        #expect(Salvage.merge(.meta, NodeFactKey.epochCeiling, less, more) == more)
        #expect(Salvage.merge(.meta, NodeFactKey.epochCeiling, more, less) == more)
        let ballots = [Ballot(term: 3), Ballot(term: 200)].map { $0.encode() }
        #expect(Salvage.merge(.meta, NodeFactKey.raftBallot, ballots[0], ballots[1]) == ballots[1])
        #expect(Salvage.merge(.meta, NodeFactKey.raftBallot, ballots[1], ballots[0]) == ballots[1])
        #expect(Salvage.merge(.meta, NodeFactKey.raftEntry(4), nil, less) == nil)
        // An old mark would say that the last flush has yet to be carried out.
        let marks = [7, 9].map { FlushMark(shard: 0, shards: 1, stamp: $0) }
        for (one, other) in [(0, 1), (1, 0)] {
            let kept = Salvage.merge(.meta, marks[0].key, marks[one].value, marks[other].value)
            #expect(kept == marks[1].value)
        }
        #expect(Salvage.merge(.trees, [1], nil, less) == nil)
    }
}
