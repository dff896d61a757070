import MartletEssentials
import MartletPeerProtocol
import MartletPlacement
import MartletReplication
import Testing

@testable import MartletEngine
@testable import MartletMembership

/// Who keeps, coordinates and answers for the keys of a partition on its way to other replicas.
@Suite struct ReplicaSetTests {
    /// What a node is for the partition.
    private struct Role: Equatable {
        var own: Int?
        var isStoredHere = false
        var isHeldHere = false

        static func primary(_ place: Int) -> Role {
            Role(own: place, isStoredHere: true, isHeldHere: true)
        }
        /// Written to, and asked nothing by clients.
        static let companion = Role(own: nil, isStoredHere: true)
        static func fallback(_ place: Int) -> Role { Role(own: place) }
    }

    private static func node(_ number: Int) -> NodeNumber { NodeNumber(rawValue: UInt16(number)) }

    private static let partition = PartitionID(rawValue: 0)

    /// Partition p of 64 is on node p mod 7 + 1 and on the two that follow.
    private static let table = PlacementTable(
        partitioning: Partitioning(count: 64), replicaCount: 3,
        nodes: (0..<64).flatMap { first in
            (0..<3).map { NodeNumber(rawValue: UInt16((first + $0) % 7 + 1)) }
        })

    /// The first partition, with these primaries.
    private func makeSet(
        _ row: [Int], _ stage: Transfer.Stage?, newcomer: Int? = nil, leaver: Int? = nil,
        for node: Int = 1
    ) -> ReplicaSet {
        let transfer = stage.map { stage in
            Transfer(
                partition: Self.partition, newcomer: newcomer.map(Self.node),
                leaver: leaver.map(Self.node), stage: stage, since: 5)
        }
        let table = Self.table.replacing([(Self.partition, row.map(Self.node))])
        return ReplicaSet(
            of: Self.partition, in: table.partitioning,
            ReplicaSet.Layout(of: Self.partition, in: table, transfer),
            by: PlacementView(epoch: 7, fence: 5), for: Self.node(node), isUnverified: false)
    }

    private func role(of node: Int, in make: (Int) -> ReplicaSet) -> Role {
        let replicas = make(node)
        return Role(
            own: replicas.own, isStoredHere: replicas.isStoredHere,
            isHeldHere: replicas.isHeldHere)
    }

    private func places(_ places: Int...) -> PlaceSet {
        var set = PlaceSet()
        for place in places { set.insert(place) }
        return set
    }

    @Test func `at rest there are primaries and fallbacks`() {
        let replicas = makeSet([1, 2, 3], nil)
        #expect(replicas.nodes == (1...7).map(Self.node))
        #expect([replicas.primaries, replicas.holders, replicas.otherPrimaries] == [3, 3, 3])
        #expect(replicas.absentFromOther == nil)
        #expect(replicas.succession { WriteQuorum.Requirement(w: $0) } == nil)
        let roles = (1...7).map { role(of: $0) { makeSet([1, 2, 3], nil, for: $0) } }
        #expect(roles[..<3] == [.primary(0), .primary(1), .primary(2)])
        // A read asks three fallbacks at most.
        #expect(roles[3...] == [.fallback(3), .fallback(4), .fallback(5), Role()])
    }

    /// Node 5 comes for node 2.
    @Test(arguments: [Transfer.Stage.announced, .filling])
    func `a newcomer keeps the keys, and is asked nothing before it is served`(
        stage: Transfer.Stage
    ) {
        let make = { (node: Int) in
            makeSet([1, 2, 3], stage, newcomer: 5, leaver: 2, for: node)
        }
        let replicas = make(1)
        #expect(replicas.nodes == [1, 2, 3, 5, 4, 6, 7].map(Self.node))
        #expect([replicas.primaries, replicas.holders, replicas.otherPrimaries] == [3, 4, 3])
        #expect(Array(replicas.fallbacks) == [4, 6, 7].map(Self.node))
        #expect(!replicas.isCompanionLeaving)
        #expect(replicas.holderPlace(of: Self.node(5)) == 3)
        #expect(replicas.primaryPlace(of: Self.node(5)) == nil)
        #expect(replicas.readPlace(of: Self.node(5)) == nil)
        #expect(replicas.readPlace(of: Self.node(4)) == 4)
        #expect(role(of: 1, in: make) == .primary(0))
        #expect(role(of: 2, in: make) == .primary(1))
        #expect(role(of: 5, in: make) == .companion)
        #expect(role(of: 4, in: make) == .fallback(4))
        let succession = replicas.succession { WriteQuorum.Requirement(w: $0 - 1) }
        #expect(succession?.absent == places(3))
        #expect(succession?.absentFromOther == places(1))
        #expect(succession?.requirement.w == 2)
    }

    @Test func `a leaver keeps the keys until nobody reads it any more`() {
        let make = { (node: Int) in
            makeSet([1, 5, 3], .serving, newcomer: 5, leaver: 2, for: node)
        }
        let replicas = make(1)
        #expect(replicas.nodes == [1, 5, 3, 2, 4, 6, 7].map(Self.node))
        #expect([replicas.primaries, replicas.holders, replicas.otherPrimaries] == [3, 4, 3])
        #expect(Array(replicas.fallbacks) == [4, 6, 7].map(Self.node))
        #expect(replicas.isCompanionLeaving)
        #expect(role(of: 3, in: make) == .primary(2))
        #expect(role(of: 5, in: make) == .primary(1))
        #expect(role(of: 2, in: make) == .companion)
        #expect(role(of: 6, in: make) == .fallback(5))
        #expect(replicas.absentFromOther == places(1))
    }

    @Test func `a replica more is a companion first, and then one that others do not read`() {
        let filling = makeSet([1, 2], .filling, newcomer: 3)
        #expect([filling.primaries, filling.holders, filling.otherPrimaries] == [2, 3, 3])
        #expect(filling.absentFromOther == places())
        #expect(
            role(of: 3) { makeSet([1, 2], .filling, newcomer: 3, for: $0) } == .companion)
        let serving = makeSet([1, 2, 3], .serving, newcomer: 3)
        #expect([serving.primaries, serving.holders, serving.otherPrimaries] == [3, 3, 2])
        #expect(serving.absentFromOther == places(2))
        #expect(
            role(of: 3) { makeSet([1, 2, 3], .serving, newcomer: 3, for: $0) } == .primary(2))
    }

    @Test func `a replica less is one that others do not read first, and then a companion`() {
        let filling = makeSet([1, 2, 3], .filling, leaver: 3)
        #expect([filling.primaries, filling.holders, filling.otherPrimaries] == [3, 3, 2])
        #expect(filling.absentFromOther == places(2))
        #expect(
            role(of: 3) { makeSet([1, 2, 3], .filling, leaver: 3, for: $0) } == .primary(2))
        let serving = makeSet([1, 2], .serving, leaver: 3)
        #expect([serving.primaries, serving.holders, serving.otherPrimaries] == [2, 3, 3])
        #expect(serving.absentFromOther == places())
        #expect(serving.isCompanionLeaving)
        #expect(role(of: 3) { makeSet([1, 2], .serving, leaver: 3, for: $0) } == .companion)
    }
}
