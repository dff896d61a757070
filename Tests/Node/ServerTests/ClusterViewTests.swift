import MartletEssentials
import MartletMembership
import MartletPlacement
import Testing

@testable import MartletServer

/// What cluster clients route by.
@Suite struct ClusterViewTests {
    private func description(
        _ index: UInt64, client: String? = nil, peer: String? = nil
    ) -> MemberDescription {
        MemberDescription(
            id: UniqueID(high: 0xABCD, low: index),
            addresses: MemberAddresses(
                peer: peer ?? "10.0.0.\(index):7380", client: client ?? "10.0.0.\(index):7379",
                admin: "10.0.0.\(index):7381"),
            zone: "", weight: 100)
    }

    private func topology(_ members: UInt64, n: Int = 3, first: MemberDescription? = nil) throws
        -> Topology
    {
        var topology = Topology.founded(
            by: first ?? description(1), clusterID: UniqueID(high: 0, low: 9), n: n,
            partitions: 64)
        for index in 2...max(2, members) where index <= members {
            topology = try topology.applying(.join(description(index)), clusterIsEmpty: true)
        }
        return topology
    }

    private func view(
        _ topology: Topology, own: UInt16 = 1, host: String = "127.0.0.1", down: Set<UInt16> = []
    ) -> ClusterView {
        ClusterView(topology, own: NodeNumber(rawValue: own), ownHost: host) {
            !down.contains($0.rawValue)
        }
    }

    @Test func `clients see one region, and the one they prefer while it is reachable`() throws {
        var topology = Topology.founded(
            by: description(1), clusterID: UniqueID(high: 0, low: 9), n: 3, partitions: 64)
        for index in 2...6 as ClosedRange<UInt64> {
            var member = description(index)
            if index > 3 { member.site.region = "us" }
            topology = try topology.applying(.join(member), clusterIsEmpty: true)
        }
        topology = try topology.applying(
            .region(.add("us", defaultScope: .local)), clusterIsEmpty: true)
        func replicas(at own: UInt16, preferring region: String?, isCut: Bool = false)
            -> Set<UInt16>
        {
            let view = ClusterView(
                topology, own: NodeNumber(rawValue: own), ownHost: "", region: region
            ) { !isCut || ($0.rawValue > 3) == (own > 3) }
            return Set(view.ranges.flatMap(\.replicas).map { view.nodes[$0].number.rawValue })
        }
        #expect(view(topology, own: 5).nodes.map(\.number.rawValue) == [4, 5, 6])
        #expect(replicas(at: 1, preferring: nil) == [1, 2, 3])
        #expect(replicas(at: 1, preferring: "us") == [4, 5, 6])
        #expect(replicas(at: 1, preferring: "us", isCut: true) == [1, 2, 3])
        #expect(replicas(at: 4, preferring: "unknown") == [4, 5, 6])
    }

    @Test(arguments: [1, 2, 3, 5] as [UInt64])
    func `the ranges hold every slot once, in order`(members: UInt64) throws {
        let view = view(try topology(members))
        var next = 0
        for range in view.ranges {
            #expect(Int(range.slots.lowerBound) == next)
            next = Int(range.slots.upperBound) + 1
            #expect(range.replicas.count == Int(min(3, members)))
            #expect(Set(range.replicas).count == range.replicas.count)
        }
        #expect(next == 16_384)
    }

    @Test func `neighbours with the same replicas are one range`() throws {
        #expect(view(try topology(1)).ranges.count == 1)
        let view = view(try topology(5))
        for (one, other) in zip(view.ranges, view.ranges.dropFirst()) {
            #expect(one.replicas != other.replicas)
        }
    }

    @Test func `the master is the first place that can be reached`() throws {
        let topology = try topology(5)
        let well = view(topology)
        let ill = view(topology, down: [3])
        #expect(well.ranges.contains { $0.replicas.first == 2 })
        #expect(!ill.ranges.contains { $0.replicas.first == 2 })
        // Clients that read from replicas would wait for it.
        #expect(!ill.ranges.contains { $0.replicas.contains(2) })
        #expect(ill.nodes.map(\.isReachable) == [true, true, false, true, true])
    }

    @Test func `a node can always reach itself`() throws {
        let view = view(try topology(3), own: 2, down: [1, 2, 3])
        #expect(view.nodes.map(\.isReachable) == [false, true, false])
        #expect(view.nodes.map(\.isOwn) == [false, true, false])
        for range in view.ranges { #expect(range.replicas.first == 1) }
    }

    @Test func `with nobody reached, the order is that of the placement`() throws {
        let topology = try topology(5)
        let view = view(topology, own: 9, down: [1, 2, 3, 4, 5])
        let slots = topology.partitioning.slots(of: PartitionID(rawValue: 0))
        let range = view.ranges.first { $0.slots.contains(slots.lowerBound) }
        let replicas = topology.placement.replicas(of: PartitionID(rawValue: 0))
        #expect(range?.replicas == replicas.compactMap { topology.index(of: $0) })
    }

    @Test func `identifiers have the 40 digits that clients expect, and tell nodes apart`() throws {
        let ids = view(try topology(5)).nodes.map(\.id)
        #expect(Set(ids).count == 5)
        for id in ids {
            #expect(id.utf8.count == 40)
            #expect(id.allSatisfy { $0.isHexDigit && !$0.isUppercase })
            #expect(id.hasPrefix("000000000000abcd"))
        }
    }

    @Test(arguments: ["0.0.0.0:7379", "[::]:7379"])
    func `a node that listens everywhere says where it was reached`(client: String) throws {
        let topology = try topology(3, first: description(1, client: client))
        let own = view(topology, host: "192.168.7.7").nodes[0]
        #expect(own.host == "192.168.7.7")
        #expect(own.port == 7379)
        #expect(own.peerPort == 7380)
        // Another one is at the host of its peer address.
        let other = view(topology, own: 2, host: "192.168.7.8").nodes[0]
        #expect(other.host == "10.0.0.1")
        // One that listens somewhere says that.
        #expect(view(topology, own: 2, host: "192.168.7.8").nodes[1].host == "10.0.0.2")
    }

    @Test func `members that share a machine are where the client has reached it`() throws {
        let first = description(1, client: "0.0.0.0:7379", peer: "127.0.0.1:7380")
        #expect(view(try topology(2, first: first), own: 2, host: "::1").nodes[0].host == "::1")
    }

    @Test func `a derived address is not forced on the clients of a single node`() throws {
        for (members, host) in [(UInt64(1), "192.168.7.7"), (2, "10.0.0.1")] {
            let view = ClusterView(
                try topology(members), own: NodeNumber(rawValue: 1), ownHost: "192.168.7.7",
                prefersOwnHost: true
            ) { _ in true }
            #expect(view.nodes[0].host == host)
        }
    }

    @Test func `a node that is down has no slots, and is no master`() throws {
        let view = view(try topology(3), down: [2])
        #expect(!view.ranges.contains { $0.replicas.contains(1) })
        #expect(view.master(of: 1) == view.ranges[0].replicas[0])
    }

    @Test func `where everything is held once nobody is a replica`() throws {
        let view = view(try topology(3, n: 1))
        for node in view.nodes.indices { #expect(view.master(of: node) == nil) }
    }
}
