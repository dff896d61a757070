import MartletEssentials
import MartletMembership
import Testing

@Suite struct UserRecordsTests {
    private func set(_ name: UInt8, _ definition: UInt8, base: UInt64 = 0) -> TopologyChange {
        .setUser(UserUpdate(name: [name], definition: [definition], base: base))
    }

    private func finalized(_ changes: TopologyChange...) throws -> Topology {
        try ([.finalize(.lowest)] + changes).reduce(try cluster(3)) {
            try $0.applying($1, clusterIsEmpty: false)
        }
    }

    @Test func `an update that is repeated or based on an old revision changes nothing`() throws {
        let once = try finalized(set(1, 1), set(1, 2, base: 1))
        #expect(once.users[[1]]?.definition == [2])
        for late in [set(1, 1), set(1, 2, base: 1), set(1, 3, base: 1)] {
            #expect(try once.applying(late, clusterIsEmpty: false) == once)
        }
        let again = try finalized(set(1, 1), .deleteUsers([[1]]), set(1, 1))
        #expect(again.users[[1]]?.created != once.users[[1]]?.created)
    }

    @Test func `the number and the size of users are bounded`() {
        for (count, size) in [(UserRecords.countMax, 1), (32, UserRecord.definitionSizeMax - 4)] {
            var users = UserRecords()
            func add(_ index: Int) {
                let definition = [UInt8](repeating: 0, count: size)
                users.apply(
                    UserUpdate(name: Array("\(1000 + index)".utf8), definition: definition, base: 0)
                )
            }
            (0..<count).forEach(add)
            #expect(users.defect == nil)
            add(count)
            #expect(users.defect != nil)
        }
    }

    @Test func `topologies, steps and a restored cluster carry the users`() throws {
        var before = try finalized()
        for change in [set(2, 1), set(1, 1), .deleteUsers([[1], [2]]), set(3, 1)] {
            let after = try before.applying(change, clusterIsEmpty: false)
            var bytes: [UInt8] = []
            change.encode(into: &bytes)
            TopologyStep(from: before, to: after).encode(into: &bytes)
            after.encode(into: &bytes)
            var reader = ByteReader(bytes)
            #expect(try TopologyChange(from: &reader) == change)
            #expect(before.taking(try TopologyStep(from: &reader)) == after)
            #expect(try Topology(from: &reader) == after)
            before = after
        }
        let restored = Topology.founded(
            by: description(9), clusterID: clusterID, n: 3, partitions: 64, after: before)
        #expect(restored.users == before.users)
    }

    @Test(arguments: ["adopts", "is absent", "is silent"])
    func `a change is answered once every member has adopted it or cannot`(last: String) throws {
        let (id, after) = (ProposalID(rawValue: 1), try finalized(set(1, 1)))
        var authority = TopologyAuthority(topology: try finalized(), node: node(1), term: 1)
        var effects: [AuthorityEffect] = []
        let events: [AuthorityEvent] = [
            .proposed(id, set(1, 1)), .committed(after), .adopted(by: node(2), epoch: after.epoch),
            .ticked,
        ]
        for event in events { authority.apply(event, now: at(0), into: &effects) }
        #expect(!effects.contains(.accept(id, after)))
        if last == "is absent" { authority.absent = [node(3)] }
        authority.apply(
            last == "adopts" ? .adopted(by: node(3), epoch: after.epoch) : .ticked,
            now: at(last == "is silent" ? 5 : 0), into: &effects)
        #expect(effects.contains(.accept(id, after)))
    }
}
