import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// A corrupt block on a node that has the only copy of its keys.
    @Suite struct SoleCopyScenarios: CorruptsFiles {}
}

extension ClusterScenarios.SoleCopyScenarios {
    /// One node with all keys in an intact file, and a third of them again in a newer, corrupt one.
    private func makeDamaged(n: Int) throws -> (Cluster, corrupt: URL) {
        let cluster = try Cluster(nodes: 1, Self.settings.merging(["n": "\(n)"]) { $1 })
        let node = cluster[0]
        for count in [1000, 300] {
            try fill(node, count: count)
            try node.restart()
        }
        try node.stop()
        let newer = try #require(
            try tables(of: node, family: "default").max { $0.path < $1.path })
        try change(newer) { $0[10] ^= 0x10 }
        try node.start()
        try #require(try intactKeys(at: node).count < 1000)
        return (cluster, newer)
    }

    private func joinAndWait(_ cluster: Cluster) throws {
        try cluster.add()
        try wait(for: "the move to be held up", within: .seconds(60), every: 50_000) {
            cluster[0].log.contains(/rebalancing is blocked.*--recover yes/)
        }
        #expect(try cluster[0].isMoving())
    }

    @Test func `a join waits for a recovery, and then loses no key`() throws {
        let (cluster, _) = try makeDamaged(n: 1)
        try joinAndWait(cluster)
        cluster[0].settings["recover"] = "yes"
        try cluster[0].restart()
        try cluster.waitForRest()
        #expect(try cluster.partitionsHeld() == [32, 32])
        try cluster.waitUntilReady()
        #expect(try intactKeys(at: cluster[1]) == Set(Self.keys))
    }

    @Test func `a join that waits can be aborted, and a flush drops the block`() throws {
        let (cluster, corrupt) = try makeDamaged(n: 3)
        let node = cluster[0]
        try joinAndWait(cluster)
        try node.order("abort")
        _ = try cluster.awaitEnd(1)
        try cluster.waitForRest()
        try wait(for: "the log to name the remedy", every: 50_000) {
            node.log.contains(/no other replica can repair.*--recover yes/)
        }
        #expect(try node.call("FLUSHALL") == .ok)
        #expect(try node.call("SET", "after", "1") == .ok)
        try waitUntilGone(corrupt)
        try node.order("backup", node.folder.path("backups"))
        #expect(try node.scan() == ["after"])
    }
}
