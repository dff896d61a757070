import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Nodes whose data is damaged or gone, and that come back as the members that they were.
    @Suite struct RecoveryScenarios {}
}

extension ClusterScenarios.RecoveryScenarios {
    private static let keys = (0..<6000).map { "key:\($0)" }

    private static func value(_ index: Int) -> String {
        // Does not compress away.
        (0..<12).map { String((index * 12 + $0) &* 2_654_435_761 & 0xFFFF_FFFF) }.joined()
    }

    private func expectAll(at node: Server, r: String) throws {
        let connection = try node.connect()
        #expect(try connection.call("CONSISTENCY", "R", r).isError == false)
        let replies = try connection.pipeline(Self.keys.map { ["GET", $0] })
        let wrong = replies.enumerated().filter { $1 != .bulk(Self.value($0)) }
        #expect(wrong.isEmpty, "\(wrong.count) wrong, first \(wrong.first.map { "\($0)" } ?? "")")
    }

    /// Three voters with all keys; the third is stopped, and most of what it holds lies in tables.
    private func makeCluster() throws -> Cluster {
        let cluster = try Cluster(nodes: 3)
        let commands = Self.keys.enumerated().map { ["SET", $1, Self.value($0)] }
        for reply in try cluster[0].connect().pipeline(commands) { #expect(reply == .ok) }
        // Opening writes what is in the log as tables.
        try cluster[2].restart()
        try cluster.waitUntilReady()
        try cluster[2].stop()
        return cluster
    }

    private func files(of node: Server, _ part: String) throws -> [URL] {
        try FileManager.default.contentsOfDirectory(
            at: URL(filePath: node.dataDirectory), includingPropertiesForKeys: nil
        ).filter { $0.lastPathComponent.contains(part) }
    }

    /// The third node starts with `recover`, answers rightly from the first moment, and then holds
    /// everything itself, though nobody has read it there.
    private func expectFilled(_ cluster: Cluster, recover: String = "yes") throws {
        let node = cluster[2]
        node.settings["recover"] = recover
        try node.start()
        #expect(try node.call("SET", "since", "1") == .ok)
        try wait(for: "the others to fill it", within: .seconds(90)) {
            try node.metric("martlet_partition_gaps") == 0
        }
        cluster[0].kill()
        cluster[1].kill()
        try expectAll(at: node, r: "1")
        // Its vote counts again, too. The setting does nothing more.
        try node.restart()
        try cluster[1].start()
        try wait(for: "two of three to elect a leader", within: .seconds(60)) {
            try cluster[1].metric("martlet_consensus_leader") > 0
        }
    }

    private func expectRefused(_ node: Server) throws {
        for _ in 0..<2 {
            try node.launch()
            #expect(try node.process?.wait() == .exited(1))
            let last = node.log.split(separator: "\n").last.map(String.init) ?? ""
            #expect(last.contains("corrupt") && last.contains("'--recover yes'"), "\(last)")
        }
    }

    @Test func `a node that has lost a table gets back what was in it, with no reads`() throws {
        let cluster = try makeCluster()
        let tables = try files(of: cluster[2], ".sst").map { (try Data(contentsOf: $0).count, $0) }
        let largest = try #require(tables.max { $0.0 < $1.0 })
        #expect(largest.0 > 100_000)
        try FileManager.default.removeItem(at: largest.1)
        try expectRefused(cluster[2])
        try expectFilled(cluster)
    }

    @Test(arguments: ["CURRENT", "MANIFEST-"])
    func `a node that cannot tell its tables starts with them all the same`(
        file: String
    ) throws {
        let cluster = try makeCluster()
        let damaged = try #require(try files(of: cluster[2], file).first)
        var bytes = try Data(contentsOf: damaged)
        bytes[bytes.count / 2] ^= 0x10
        try bytes.write(to: damaged)
        try expectRefused(cluster[2])
        try expectFilled(cluster)
    }

    /// What is left must not be taken for nothing, and removed.
    @Test func `a node whose CURRENT is lost has its data all the same`() throws {
        let node = try Server.alone()
        #expect(try node.call("SET", "key", "1") == .ok)
        try node.stop()
        let lost = try #require(try files(of: node, "CURRENT").first)
        try FileManager.default.removeItem(at: lost)
        try node.launch()
        #expect(try node.process?.wait() == .exited(1))
        #expect(node.log.contains("--recover yes"))
        node.settings["recover"] = "yes"
        try node.start()
        #expect(try node.call("GET", "key") == .bulk("1"))
    }

    @Test(arguments: [false, true])
    func `a member whose directory is gone comes back as itself`(isElsewhere: Bool) throws {
        let cluster = try makeCluster()
        try FileManager.default.removeItem(atPath: cluster[2].dataDirectory)
        if isElsewhere { cluster[2].move() }
        try expectFilled(cluster, recover: isElsewhere ? "3" : "yes")
        #expect(try cluster[2].info("members") == "3")
    }

    /// What is read through it is what the others hold, also where one replica is enough.
    @Test func `an empty replica never says that there is nothing`() throws {
        let cluster = try makeCluster()
        // Nobody fills it before the test is over.
        let node = cluster[2]
        try FileManager.default.removeItem(atPath: node.dataDirectory)
        node.settings["recover"] = "yes"
        try node.start()
        for r in ["1", "2"] {
            for other in cluster.nodes { try expectAll(at: other, r: r) }
        }
        #expect(try Set(node.scan()).isSuperset(of: Self.keys))
    }

    @Test func `nobody takes the place of a member that runs, or that there is not`() throws {
        let cluster = try Cluster(nodes: 3)
        #expect(try cluster[0].call("SET", "key", "1") == .ok)
        let stranger = try Server("stranger", settings: ["recover": "yes"])
        stranger.seeds = [cluster[0].peerAddress]
        try stranger.launch()
        #expect(try stranger.process?.wait() == .exited(1))
        #expect(stranger.log.contains("no member of the cluster is registered at"))
        stranger.settings["peer-advertise"] = cluster[2].peerAddress
        try stranger.launch()
        #expect(try stranger.process?.wait() == .exited(1))
        #expect(stranger.log.contains("this node is already running"), "\(stranger.log)")
        #expect(try cluster[2].call("GET", "key") == .bulk("1"))
    }
}
