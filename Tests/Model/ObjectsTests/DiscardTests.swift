import MartletCausality
import MartletObjects
import Testing

/// Other replicas can tell a deleted list from an emptied one.
@Suite struct DiscardTests {
    @Test(arguments: [Mutation.delete, .vacate, .edit(.list([.remove(0..<1)]))])
    func `a deletion shows after later writes, coding and merging`(mutation: Mutation) throws {
        var object = Object()
        func write(_ mutation: Mutation, by node: UInt64) {
            let dot = Dot(actor: Actor(rawValue: node << 48), counter: 1)
            object.write(mutation, dot: dot, stamp: Timestamp(wallMs: node), nowMs: node)
        }
        write(.edit(.list([.pushLast([[1]])])), by: 1)
        var (replica, earlier) = (object, object.context)
        write(mutation, by: 2)
        #expect(try Object(decoding: object.encoded()).isVacated == (mutation == .vacate))
        #expect(!object.hasValue)
        write(.edit(.list([.pushLast([[2]])])), by: 3)
        _ = replica.merge(try Object(decoding: object.encoded()))
        #expect(replica.isDiscarded(since: earlier) == (mutation == .delete))
    }
}
