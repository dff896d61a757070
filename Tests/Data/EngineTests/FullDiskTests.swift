import MartletCommands
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// One node without space does not fail the commands that the others could serve.
@Suite struct FullDiskTests {
    private let keys = (0..<24).map { "lin\($0)" }

    private func makeCluster(nodes: Int) throws -> Cluster {
        var options = ClusterOptions(seed: 1, hasDetectors: true, comparesTrees: true)
        (options.nodes, options.mode) = (nodes, .ordered)
        options.consistency = Consistency(r: 2, w: 2, timeoutMs: 1000)
        let cluster = try Cluster(options)
        cluster.wait(ms: 3000)
        return cluster
    }

    private func exhaust(_ node: Int, _ cluster: Cluster) {
        cluster.post(.spaceChanged(isLow: true, isExhausted: true), to: node, shard: 0)
        cluster.wait(ms: 10)
        cluster[node].isDiskHeld = true
    }

    /// Runs a command for each key, and returns the distinct replies.
    private func replies(_ command: (String) -> String, at node: Int, _ cluster: Cluster)
        -> Set<String>
    {
        let numbers = keys.map { cluster.submit(command($0), at: node) }
        cluster.wait(ms: 1500)
        return Set(numbers.map { cluster.clients[$0].reply.map { "\($0)" } ?? "no reply" })
    }

    @Test func `its clients read what was written since`() throws {
        let cluster = try makeCluster(nodes: 3)
        exhaust(3, cluster)
        #expect(replies({ "SET \($0) new" }, at: 1, cluster) == ["\(Reply.ok)"])
        #expect(replies({ "GET \($0)" }, at: 3, cluster) == ["\(Reply.bulk("new"))"])
    }

    @Test func `other nodes lead its linearizable partitions`() throws {
        let cluster = try makeCluster(nodes: 3)
        cluster.governance.propose(
            .setKeyspace(prefix: Array("lin".utf8), Quorums(), mode: .mode(.linearizable)), at: 1)
        cluster.wait(ms: 10_000)
        try #require(cluster.hasLinearizableKeys)
        #expect(replies({ "SET \($0) old" }, at: 1, cluster) == ["\(Reply.ok)"])
        exhaust(3, cluster)
        #expect(replies({ "SET \($0) new" }, at: 1, cluster) == ["\(Reply.ok)"])
        for node in [1, 2, 3, 1] {
            #expect(replies({ "GET \($0)" }, at: node, cluster) == ["\(Reply.bulk("new"))"])
        }
    }

    @Test func `transactions take their branches to other nodes`() throws {
        let cluster = try makeCluster(nodes: 5)
        cluster.post(.spaceChanged(isLow: true), to: 5, shard: 0)
        var results: [Reply] = []
        for key in keys {
            cluster.execute([["EVAL", "SET \(key) v", "1", key]], at: 1) { results.append($0) }
            cluster.wait(ms: 300)
        }
        #expect(results == keys.map { _ in .array([.ok]) })
    }
}
