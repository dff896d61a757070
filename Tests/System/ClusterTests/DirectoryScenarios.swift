import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Data directories that are put back, copied, lost, or have a hole.
    @Suite struct DirectoryScenarios {}
}

extension ClusterScenarios.DirectoryScenarios {
    private func setKeyspace(_ prefix: String, at node: Server) throws -> Bool {
        let run = try Run(
            Server.program + "ctl",
            ["--admin", node.place.admin.text, "keyspace", "set", prefix, "r=1"])
        return run.isSuccess
    }

    private func keyspaces(at node: Server) throws -> String {
        try Run(Server.program + "ctl", ["--admin", node.place.admin.text, "keyspace", "list"])
            .output
    }

    @Test func `a directory that was put back uses no dot twice`() throws {
        let cluster = try Cluster(nodes: 3)
        let node = cluster[1]
        let keys = (0..<20).map { "key:\($0)" }
        for key in keys { #expect(try node.call("SET", key, "before") == .ok) }
        try node.stop()
        let copy = try node.copyDirectory()
        for (value, inOrder) in [("once", true), ("twice", false), ("thrice", true)] {
            try node.start()
            try cluster.waitUntilReady()
            for key in keys { #expect(try node.call("SET", key, value) == .ok) }
            for other in cluster.nodes {
                for key in keys { #expect(try other.call("GET", key) == .bulk(value)) }
            }
            if inOrder { try node.stop() } else { node.kill() }
            try node.replaceDirectory(with: copy)
        }
    }

    /// It and a node that has missed the write would be a quorum that knows of no value.
    @Test func `a directory that was put back does not answer for what it lacks`() throws {
        let cluster = try Cluster(nodes: 3)
        let (holder, restored, behind) = (cluster[0], cluster[1], cluster[2])
        try restored.stop()
        let copy = try restored.copyDirectory()
        try restored.start()
        try cluster.waitUntilReady()
        behind.kill()
        try wait(for: "two to take it") { try holder.call("SET", "k", "v") == .ok }
        try restored.stop()
        holder.kill()
        try restored.replaceDirectory(with: copy)
        try restored.start()
        try behind.start()
        try wait(for: "the node to know what it may lack") {
            try restored.metric("martlet_partition_gaps") > 0
        }
        for node in [restored, behind] { #expect(try node.call("GET", "k").isError) }
        try holder.start()
        for node in cluster.nodes {
            try wait(for: "all to answer again") { try node.call("GET", "k") == .bulk("v") }
        }
    }

    @Test func `what was agreed on is kept though a voter was put back`() throws {
        let cluster = try Cluster(nodes: 3, ["flush": "yes"])
        let (leader, restored, behind) = (cluster[0], cluster[1], cluster[2])
        behind.kill()
        try restored.stop()
        let copy = try restored.copyDirectory()
        try restored.start()
        try wait(for: "a change that two agree on") { try setKeyspace("kept:", at: leader) }
        try restored.stop()
        leader.kill()
        try restored.replaceDirectory(with: copy)
        try restored.start()
        try behind.start()
        for node in [restored, behind] {
            try wait(for: "two of three") { try node.call("SET", "probe", "1") == .ok }
        }
        // The two that lack it decide nothing.
        #expect(try !setKeyspace("other:", at: restored))
        try leader.start()
        try cluster.waitUntilReady()
        try wait(for: "a change that all agree on") { try setKeyspace("more:", at: restored) }
        for node in cluster.nodes {
            try wait(for: "both at \(node.name)") {
                let all = try keyspaces(at: node)
                return all.contains("kept:") && all.contains("more:")
            }
        }
    }

    @Test func `nodes whose directories were all copied decide again`() throws {
        let cluster = try Cluster(nodes: 3, ["flush": "yes"])
        for node in cluster.nodes { try node.stop() }
        for node in cluster.nodes { try node.replaceDirectory(with: try node.copyDirectory()) }
        for node in cluster.nodes { try node.start() }
        try cluster.waitUntilReady()
        try wait(for: "a leader") { try cluster[1].call("FLUSHALL") == .ok }
    }

    @Test func `a node that comes back while another is away decides with the third`() throws {
        let cluster = try Cluster(nodes: 3, ["flush": "yes"])
        cluster[0].kill()
        for inOrder in [true, false] {
            if inOrder { try cluster[1].stop() } else { cluster[1].kill() }
            try cluster[1].start()
            try wait(for: "a decision of two") {
                try setKeyspace("of-two:\(inOrder)", at: cluster[2])
            }
        }
    }

    @Test func `a copy beside its original ends, and says why`() throws {
        let cluster = try Cluster(nodes: 3, ["flush": "yes"])
        let original = cluster[1]
        #expect(try original.call("SET", "key", "1") == .ok)
        let copy = try Server("copy", settings: ["flush": "yes"])
        try Server.copy(original.dataDirectory, to: copy.dataDirectory)
        try copy.launch()
        #expect(try copy.process?.wait() == .exited(1))
        let last = copy.log.split(separator: "\n").last.map(String.init) ?? ""
        #expect(last.contains("this node is already running at \(original.peerAddress)"), "\(last)")
        #expect(last.contains("copy"))
        #expect(try original.call("GET", "key") == .bulk("1"))
        #expect(try original.call("SET", "key", "2") == .ok)
        // The original stays the one: nothing of it was taken over.
        try wait(for: "all three") { try cluster[0].call("FLUSHALL") == .ok }
    }

    /// Whose members took for gone, and who goes on: one of the two ends.
    @Test func `a copy does not stay beside an original that stood still`() throws {
        let cluster = try Cluster(nodes: 3, ["flush": "yes"])
        let original = cluster[1]
        #expect(try original.call("SET", "key", "1") == .ok)
        original.pause()
        try wait(for: "the others to miss it") {
            try [cluster[0], cluster[2]].allSatisfy {
                try $0.call("CLUSTER", "NODES").text?.contains("fail") == true
            }
        }
        let copy = try Server("copy", settings: ["flush": "yes"])
        try Server.copy(original.dataDirectory, to: copy.dataDirectory)
        try copy.launch()
        try wait(for: "the copy to be let in") {
            try copy.call("GET", "key") == .bulk("1")
        }
        original.resume()
        let nodes = [original, copy]
        try wait(for: "one of the two to end", within: .seconds(40)) {
            nodes.count { $0.process?.poll() == nil } == 1
        }
        let ended = nodes.first { $0.process?.poll() != nil }
        #expect(ended?.log.contains("this node is already running") == true)
        #expect(try cluster[0].call("SET", "key", "2") == .ok)
        #expect(try cluster[2].call("GET", "key") == .bulk("2"))
    }

    @Test func `a founder that has lost its directory founds no second cluster`() throws {
        let cluster = try Cluster(nodes: 3, ["found": "no"])
        let founder = cluster[0]
        #expect(try founder.call("SET", "key", "1") == .ok)
        founder.kill()
        try FileManager.default.removeItem(atPath: founder.dataDirectory)
        for _ in 0..<2 {
            try founder.start()
            #expect(try founder.call("SET", "key", "2").text?.hasPrefix("CLUSTERDOWN") == true)
            let ready = try founder.get("/ready")
            #expect(ready.status == 503)
            #expect(ready.body.contains("lists this address as a member"))
            try founder.stop()
        }
        #expect(try cluster[1].call("GET", "key") == .bulk("1"))
        // Nor does it serve from an empty volume.
        try FileManager.default.removeItem(atPath: founder.dataDirectory)
        try FileManager.default.createDirectory(
            atPath: founder.dataDirectory, withIntermediateDirectories: true)
        try founder.start()
        try wait(for: "the founding to be given up") {
            try founder.call("SET", "key", "2").text?.hasPrefix("CLUSTERDOWN") == true
        }
        founder.kill()
        // With the remains of a database it does not start.
        for name in try FileManager.default.contentsOfDirectory(atPath: founder.dataDirectory)
        where name != "IDENTITY" {
            try FileManager.default.removeItem(atPath: founder.dataDirectory + "/" + name)
        }
        try founder.launch()
        #expect(try founder.process?.wait() == .exited(1))
        #expect(founder.log.contains("no cluster metadata"))
        #expect(founder.log.contains("'found yes'"))
        // Who asks for it gets it.
        founder.settings["found"] = "yes"
        try founder.start()
        #expect(founder.isReady)
        #expect(try founder.call("SET", "key", "3") == .ok)
    }

    @Test func `one that was alone for a while stops when the members are back`() throws {
        let cluster = try Cluster(nodes: 3, ["found": "no"])
        let founder = cluster[0]
        for node in cluster.nodes { node.kill() }
        try FileManager.default.removeItem(atPath: founder.dataDirectory)
        try founder.start()
        #expect(try founder.call("SET", "key", "1") == .ok)
        try cluster[1].start()
        try wait(for: "the founding to be given up") {
            try founder.call("SET", "key", "2").text?.hasPrefix("CLUSTERDOWN") == true
        }
        #expect(!founder.isReady)
    }

    @Test func `an empty directory is fine for one that joins`() throws {
        let founder = try Server.alone()
        let joiner = try Server("joiner")
        joiner.seeds = [founder.peerAddress]
        try FileManager.default.createDirectory(
            atPath: joiner.dataDirectory, withIntermediateDirectories: true)
        try joiner.start()
        #expect(try joiner.info("members") == "2")
    }

    @Test(arguments: [true, false])
    func `a log that lacks a part in its middle is refused`(isCutShort: Bool) throws {
        let node = try Server.alone(["wal-sync": "always", "memory": "64mb"])
        let value = String(repeating: "v", count: 20_000)
        func logs() throws -> [String] {
            try FileManager.default.contentsOfDirectory(atPath: node.dataDirectory)
                .filter { $0.hasSuffix(".log") }.sorted()
        }
        var index = 0
        while try logs().count < 3 {
            #expect(try node.call("SET", "key:\(index)", value) == .ok)
            index += 1
        }
        for more in 0..<5 { #expect(try node.call("SET", "more:\(more)", value) == .ok) }
        node.kill()
        let files = try logs()
        let middle = node.dataDirectory + "/" + files[files.count - 2]
        if isCutShort {
            let data = try Data(contentsOf: URL(filePath: middle))
            try data.prefix(data.count / 2).write(to: URL(filePath: middle))
        } else {
            try FileManager.default.removeItem(atPath: middle)
        }
        try node.launch()
        #expect(try node.process?.wait() == .exited(1))
        #expect(node.log.contains("write-ahead log"))
        #expect(node.log.contains("the other replicas serve without it"))
    }
}
