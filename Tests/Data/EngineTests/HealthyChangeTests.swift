import MartletCommands
import MartletControlPlane
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// While all nodes and links work, clients do not notice a change of the topology.
@Suite struct HealthyChangeTests {
    private func makeCluster(nodes: Int, n: Int, seed: UInt64) throws -> Cluster {
        var options = Cluster.Options()
        (options.nodes, options.n, options.seed, options.comparesTrees) = (nodes, n, seed, true)
        var majority = Quorums()
        (majority.r, majority.w) = (.quorum, .quorum)
        options.consistency = options.consistency.replaced(by: majority).among(min(nodes, n))
        options.control.settleNs = 0
        let cluster = try Cluster(options)
        (cluster.profile.messageMs, cluster.profile.passMs, cluster.profile.syncMs) = (4, 1, 3)
        cluster.wait(ms: 3000)
        return cluster
    }

    private func words(_ line: String) -> [[UInt8]] {
        line.split(separator: " ").map { Array($0.utf8) }
    }

    private func topology(_ cluster: Cluster, _ node: Int = 1) throws -> Topology {
        try #require(cluster[node].disk.facts.topology)
    }

    /// Lets the last node leave, and calls `work` every millisecond in which that node may stop
    /// being a primary of one of the keys, or has just done so.
    private func leave(_ cluster: Cluster, keys: [String], work: () -> Void) throws {
        let node = cluster.nodes.count
        let partitions = try keys.map {
            try topology(cluster).partitioning.partition(of: ObjectKey(Array($0.utf8)).position)
        }
        for key in keys { cluster.submit("SET {\(key)}data 1", at: 1) }
        cluster.wait(ms: 100)
        cluster.governance.propose(.leave(cluster[node].description.id), at: 1)
        var busyMs = 0
        for _ in 0..<60_000 {
            let (newest, own) = (try topology(cluster), try topology(cluster, node))
            func isServing(_ topology: Topology, _ partition: PartitionID) -> Bool {
                !topology.placement.replicas(of: partition).contains(cluster[node].number)
            }
            if partitions.contains(where: { isServing(newest, $0) != isServing(own, $0) }) {
                busyMs = 30
            }
            guard busyMs > 0 || !partitions.allSatisfy({ isServing(own, $0) }) else {
                return cluster.wait(ms: 1000)
            }
            if busyMs > 0 || own.transfers.contains(where: { $0.stage == .filling }) { work() }
            busyMs -= 1
            cluster.wait(ms: 1)
        }
        Issue.record("the node still is a primary")
    }

    private func keys(of node: Int, _ cluster: Cluster, count: Int) -> [String] {
        Array(
            (0..<1000).lazy.map { "k\($0)" }.filter {
                cluster.replicas(of: ObjectKey(Array($0.utf8))).contains(node)
            }.prefix(count))
    }

    @Test(arguments: [2, 3])
    func `pipelined increments count on while their coordinator changes`(n: Int) throws {
        let cluster = try makeCluster(nodes: 4, n: n, seed: UInt64(n))
        let keys = keys(of: 4, cluster, count: 6)
        let connections = try keys.map { _ in try #require(cluster.connect(to: 4, loop: 0)) }
        for key in keys { cluster.submit("GET \(key)", at: 4) }
        cluster.wait(ms: 100)
        // A write is replicated only when its coordinator's own batch is written.
        cluster[4].diskSlowness = 20
        try leave(cluster, keys: keys) {
            for (key, connection) in zip(keys, connections) where connection.openCount < 8 {
                cluster.send([(tag: 0, words: words("INCR \(key)"))], on: connection)
            }
        }
        for connection in connections {
            let replies = connection.answered.map(\.reply)
            #expect(replies.count > 3)
            #expect(replies == replies.indices.map { .integer(Int64($0 + 1)) })
        }
    }

    @Test(arguments: [2, 3])
    func `transactions stay whole while their coordinator changes`(n: Int) throws {
        let cluster = try makeCluster(nodes: 4, n: n, seed: UInt64(n))
        let keys = keys(of: 4, cluster, count: 3)
        // Each step of a command on two keys waits for the one before it.
        let lines = ["INCR {k}a", "COPY {k}a {k}b REPLACE", "RENAME {k}b {k}c", "GET {k}c"]
        let connections = try keys.map { _ in try #require(cluster.connect(to: 4, loop: 0)) }
        try leave(cluster, keys: keys) {
            for (key, connection) in zip(keys, connections) where connection.openCount < 12 {
                let commands =
                    ["MULTI"] + lines.map { $0.replacing("{k}", with: "{\(key)}") } + ["EXEC"]
                cluster.send(
                    commands.map { (tag: $0 == "EXEC" ? 1 : 0, words: words($0)) }, on: connection)
            }
        }
        for connection in connections {
            let replies = connection.answered.filter { $0.tag == 1 }.map(\.reply)
            #expect(replies.count > 1)
            let expected = replies.indices.map { index in
                Reply.array([.integer(Int64(index + 1)), .integer(1), .ok, .bulk("\(index + 1)")])
            }
            #expect(replies == expected)
        }
    }

    @Test func `scans are complete while a cluster shrinks to one node`() throws {
        let cluster = try makeCluster(nodes: 2, n: 1, seed: 1)
        let keys = keys(of: 2, cluster, count: 6)
        var answers: [(key: [UInt8], ScanAnswer)] = []
        var open = 0
        try leave(cluster, keys: keys) {
            guard open < 4 * keys.count else { return }
            for (index, name) in keys.enumerated() {
                let key = ObjectKey(Array("{\(name)}data".utf8))
                let start = ScanCursor(before: key.position).position
                open += 1
                Scans(cluster: cluster).scan(
                    PageScan(positions: start...key.position, recordsMax: 10),
                    ConsistencyOverride(),
                    at: 1 + index % 2
                ) {
                    open -= 1
                    answers.append((key.bytes, $0))
                }
            }
        }
        let failures = answers.filter { key, answer in
            if case .page(let page) = answer { page.keys != [key] } else { true }
        }
        #expect(open == 0 && answers.count > keys.count)
        #expect(failures.map(\.1) == [])
    }

    @Test func `writes wait while a node joins an empty cluster`() throws {
        let cluster = try makeCluster(nodes: 3, n: 3, seed: 1)
        cluster.addNode()
        cluster.governance.join(4, at: 1)
        func isHolding() -> Bool { cluster[1].process?.shards[0].plane.areWritesHeld ?? false }
        for _ in 0..<1000 where !isHolding() { cluster.wait(ms: 1) }
        try #require(isHolding())
        let connection = try #require(cluster.connect(to: 1, loop: 0))
        cluster.send(["SET k v", "GET k"].map { (tag: 0, words: words($0)) }, on: connection)
        cluster.wait(ms: 1000)
        #expect(connection.answered.map(\.reply) == [.ok, .bulk("v")])
    }
}
