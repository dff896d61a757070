import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletEngine

@Suite struct ComparisonTurnsTests {
    private static let second: UInt64 = 1_000_000_000
    private static let (one, other) = (NodeNumber(rawValue: 2), NodeNumber(rawValue: 3))
    static let partition = PartitionID(rawValue: 5)

    private var turns = ComparisonTurns()

    private mutating func admits(
        _ node: NodeNumber, to partition: PartitionID = Self.partition, atS now: UInt64
    ) -> Bool { turns.admit(node, to: partition, now * Self.second) }

    @Test mutating func `nodes that send the same partition take turns, an exchange each`() {
        for now in UInt64(1)...10 { #expect(admits(Self.one, atS: now)) }
        #expect(!admits(Self.other, atS: 10))
        #expect(admits(Self.one, atS: 11))
        turns.release(Self.other, from: Self.partition, 11 * Self.second)
        #expect(!admits(Self.other, atS: 11))
        turns.release(Self.one, from: Self.partition, 11 * Self.second)
        #expect(!admits(Self.one, atS: 11))
        // What comes before its exchange does not end its turn.
        turns.release(Self.other, from: Self.partition, 12 * Self.second)
        #expect(!admits(Self.one, atS: 12))
        #expect(admits(Self.other, atS: 12))
        turns.release(Self.other, from: Self.partition, 13 * Self.second)
        #expect(admits(Self.one, atS: 13))
    }

    @Test mutating func `two nodes whose exchanges never succeed do not keep a third out`() {
        let third = NodeNumber(rawValue: 4)
        #expect(admits(Self.one, atS: 1))
        #expect(!admits(Self.other, atS: 1) && !admits(third, atS: 1))
        turns.release(Self.one, from: Self.partition, 2 * Self.second)
        #expect(!admits(Self.one, atS: 2))
        #expect(admits(Self.other, atS: 2))
        turns.release(Self.other, from: Self.partition, 3 * Self.second)
        #expect(!admits(Self.one, atS: 3))
        #expect(admits(third, atS: 3))
        // It falls silent, and its turn ends at 13 s.
        #expect(!admits(Self.other, atS: 14))
        #expect(admits(Self.one, atS: 14))
    }

    @Test mutating func `this replica may send between two turns`() {
        #expect(admits(Self.one, atS: 1) && !admits(Self.other, atS: 1))
        #expect(turns.isTaken(Self.partition, Self.second))
        turns.release(Self.one, from: Self.partition, 2 * Self.second)
        #expect(!turns.isTaken(Self.partition, 2 * Self.second))
    }

    @Test mutating func `whoever says nothing more has had its turn`() {
        #expect(admits(Self.one, atS: 1))
        #expect(admits(Self.other, to: PartitionID(rawValue: 6), atS: 2))
        #expect(admits(Self.other, atS: 11))
    }
}
