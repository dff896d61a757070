import MartletCausality
import MartletEssentials
import MartletObjects
import MartletPeerProtocol
import MartletPlacement
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletMembership
@testable import MartletSimulator

/// Work that began before a partition moved.
@Suite struct FormerPartitionTests {
    private let node = NodeNumber(rawValue: 1)

    @Test(arguments: [false, true])
    func `an expiry is stored only while the partition is held`(hasMoved: Bool) throws {
        var options = Cluster.Options()
        options.nodes = 4
        var replica = try Replica(options: options)
        let topology = replica.topology
        let routing = Routing(node: node, topology)
        let key = try #require(
            (0..<100).map { ObjectKey(Array("k\($0)".utf8)) }.first { routing.holds($0) })
        var object = Object()
        let dot = Dot(actor: Actor(node: NodeNumber(rawValue: 2), epochMs: 1), counter: 1)
        object.write(.assign([7], deadline: .set(1500)), dot: dot, stamp: .zero, nowMs: 0)
        replica.receive(
            .handoff(id: 1, entries: [HandoffEntry(key: PeerKey(key), record: object.encoded())]))
        replica.wait(ms: 20)
        replica.load()
        replica.commit()
        try #require(replica.records.count == 1)

        replica.wait(ms: 120_000)
        if hasMoved {
            let others = topology.members.map(\.number).filter { $0 != node }
            replica.apply(.topologyAdopted(topology.giving(routing.partition(of: key), to: others)))
        }
        replica.apply(.expiryFound(key))
        replica.commit()
        #expect(replica.records.count == (hasMoved ? 1 : 2))
    }

    /// A paused node adopts the stages of a move that did not wait for it.
    @Test func `a request from before the previous stage is interrupted`() throws {
        var topology = try TopologyStore.shared.topology(Cluster.Options())
        var routing = Routing(node: node, topology)
        let partition = PartitionID(rawValue: 5)
        let early = routing.replicas(of: partition)
        topology.epoch += 1
        #expect(routing.adopt(topology, inFlight: [early]).isEmpty)

        let late = routing.replicas(of: partition)
        topology.fences[partition.index] = topology.epoch
        topology.epoch += 1
        var other = routing
        #expect(other.adopt(topology, inFlight: [late]).isEmpty)
        #expect(routing.adopt(topology, inFlight: [early]).concerns(early))
    }
}
