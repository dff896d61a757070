import MartletCausality
import MartletConsensus
import MartletEngine
import MartletEssentials
import MartletObjects
import MartletRecords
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
        let ballots = [RaftBallot(term: 3), RaftBallot(term: 200)].map { $0.encode() }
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

    private func event(
        _ change: KeyHistory.Event.Change, _ sequence: UInt64, _ kind: TableOrigin.Kind = .flushed,
        file: UInt64 = 1, isListed: Bool = false
    ) -> KeyHistory.Event {
        KeyHistory.Event(
            change, sequence: sequence,
            table: TableOrigin(number: file, kind: kind, isListed: isListed))
    }

    /// The same in either order.
    private func resolve(
        _ events: KeyHistory.Event..., current: [UInt8]? = nil, flushed: UInt64 = 0
    ) -> [UInt8]? {
        let results = [events, events.reversed()].map {
            Salvage.resolve(
                KeyHistory(.objects, key: [1], events: $0), current: current,
                flushed: Timestamp(rawValue: flushed))
        }
        #expect(results[0] == results[1])
        return results[0]
    }

    @Test func `the newest record or deletion counts`() {
        let states = states(2)
        let (old, new) = (
            KeyHistory.Event.Change.put(states[0]), KeyHistory.Event.Change.put(states[1])
        )
        #expect(resolve(event(old, 0, .rewritten), event(.delete, 5)) == nil)
        #expect(resolve(event(old, 0, .ingested), event(.delete, 5)) == nil)
        #expect(resolve(event(old, 4), event(.deleteRange, 5, .rewritten)) == nil)
        #expect(resolve(event(.delete, 4), event(.deleteRange, 5), event(new, 6)) == states[1])
        // A key that was purged and written again does not get its old value back.
        #expect(resolve(event(new, 0, .rewritten), event(old, 9)) == states[0])
        #expect(resolve(event(old, 0, .rewritten), event(new, 0, .ingested)) == states[1])
    }

    @Test func `a range deletion removes an unnumbered record only if it is known to be newer`() {
        let value = states(1)[0]
        let ingested = event(.put(value), 0, .ingested, file: 10)
        #expect(resolve(ingested, event(.deleteRange, 5, file: 11)) == nil)
        #expect(resolve(ingested, event(.deleteRange, 5, file: 9), event(.delete, 4)) == value)
        #expect(resolve(ingested, event(.deleteRange, 5, .rewritten, file: 11)) == value)
        let compacted = event(.put(value), 0, .rewritten, file: 10)
        #expect(resolve(compacted, event(.deleteRange, 5, file: 9)) == nil)
        #expect(resolve(compacted, event(.deleteRange, 5, .rewritten, file: 11)) == value)
    }

    @Test func `the database's verdict on its own files stands`() {
        let states = states(2)
        let listed = event(.put(states[0]), 0, .rewritten, isListed: true)
        let deletion = event(.deleteRange, 7, .rewritten, isListed: true)
        #expect(resolve(listed, event(.put(states[1]), 5), deletion) == nil)
        #expect(resolve(listed, event(.delete, 5), current: states[0]) == nil)
        #expect(resolve(listed, event(.delete, 5), deletion, current: states[0]) == states[0])
    }

    @Test func `flushed values go by their stamps, tombstones and unreadable records stay`() {
        let states = states(2)
        #expect(resolve(event(.put(states[0]), 0, .ingested), flushed: 1) == nil)
        #expect(resolve(event(.put(states[1]), 0, .ingested), flushed: 1) == states[1])
        let tombstone = Object().encoded()
        #expect(Salvage.unflushed(tombstone, Timestamp(rawValue: 9)) == tombstone)
        #expect(Salvage.unflushed([1, 2, 3], Timestamp(rawValue: 9)) == [1, 2, 3])
    }
}
