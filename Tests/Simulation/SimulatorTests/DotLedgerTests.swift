import MartletCausality
import MartletEssentials
import MartletObjects
import MartletRecords
import Testing

@testable import MartletSimulator

@Suite struct DotLedgerTests {
    private let node = NodeNumber(rawValue: 1)
    private var ledger = DotLedger()

    /// Whether the ledger accepts one store of an actor's first dots as that many writes.
    private mutating func accepts(dots: UInt64, writes: Int) -> Bool {
        var object = Object()
        for counter in 1...dots {
            object.note(
                Dot(actor: MartletCausality.Actor(node: node, epochMs: 1), counter: counter))
        }
        ledger.note(
            [(ObjectKey(Array("k".utf8)), object)], by: node, writes: writes, actorsMax: 8,
            DotLedger.Origin(timeNs: 0, epoch: 1))
        return ledger.takeViolations().isEmpty
    }

    @Test mutating func `a new actor and its first write can be stored together`() {
        let isAccepted = accepts(dots: 2, writes: 2)
        #expect(isAccepted)
    }

    @Test mutating func `two writes cannot share one new dot`() {
        let results = [accepts(dots: 1, writes: 1), accepts(dots: 2, writes: 2)]
        #expect(results == [true, false])
    }
}
