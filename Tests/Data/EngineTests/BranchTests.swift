import MartletControlPlane
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletCommands
@testable import MartletEngine
@testable import MartletSimulator

/// A transaction's branches at the coordinators of its keys.
@Suite struct BranchTests {
    @Test func `branches survive a change that only reorders their replicas`() throws {
        var options = ClusterOptions(seed: 1, hasDetectors: true, comparesTrees: true)
        (options.nodes, options.n, options.mode) = (3, 3, .ordered)
        let cluster = try Cluster(options)
        cluster.submit("SET filler 1", at: 1)
        cluster.wait(ms: 3000)
        let keys = (0..<8).map { Array("k\($0)".utf8) }
        let id = TransactionID(driver: cluster[1].number, run: 1, serial: 0)
        func step(_ kind: TransactionStep.Kind) -> [Reply?] {
            let operation = Operation.step(TransactionStep(id, kind))
            let numbers = keys.map {
                cluster.submit(
                    KeyRequest(key: $0, operation: operation, database: .zero).arguments, at: 1)
            }
            cluster.wait(ms: 100)
            return numbers.map { cluster.clients[$0].reply }
        }
        #expect(
            step(.begin(leaseMs: 60_000, mayWrite: true, mayWait: true)).allSatisfy { $0 == .ok })
        var topology = try #require(cluster[1].process?.control.topology)
        for partition in topology.partitioning.all {
            let replicas = topology.placement.replicas(of: partition)
            topology = topology.giving(partition, to: replicas.reversed())
        }
        for node in 1...3 { cluster.post(.topologyAdopted(topology), to: node, shard: 0) }
        cluster.wait(ms: 10)
        try #require(cluster[1].process?.shards[0].plane.epoch == topology.epoch)
        #expect(step(.release(mayCommit: false)).allSatisfy { $0 == .integer(1) })
    }
}
