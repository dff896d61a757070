import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Directories that are older than the cluster's topology, and what is no rollback.
    @Suite struct RollbackScenarios {}
}

extension ClusterScenarios.RollbackScenarios {
    private static let keys = (0..<300).map { "key:\($0)" }
    private static let warning = "the data directory was copied or restored"

    private func write(_ value: String, at node: Server, w: String = "QUORUM") throws {
        let commands = [["CONSISTENCY", "W", w]] + Self.keys.map { ["SET", $0, value] }
        #expect(try node.connect().pipeline(commands).dropFirst().allSatisfy { $0 == .ok })
    }

    private func read(at node: Server, r: String = "QUORUM") throws -> [Reply] {
        let commands = [["CONSISTENCY", "R", r]] + Self.keys.map { ["GET", $0] }
        return Array(try node.connect().pipeline(commands).dropFirst())
    }

    /// The node answers with the value or with an error, and with the value once it is ready.
    private func expect(_ value: String, whileVerifying node: Server) throws {
        var isReady = false
        try wait(for: "\(node.name) to be verified", within: .seconds(60), every: 100_000) {
            isReady = node.isReady
            let replies = try read(at: node)
            #expect(replies.allSatisfy { $0 == .bulk(value) || $0.isError })
            return isReady && !replies.contains(where: \.isError)
        }
        #expect(try read(at: node, r: "ONE").allSatisfy { $0 == .bulk(value) })
    }

    private func restore(_ node: Server, from backups: String) throws {
        try FileManager.default.removeItem(atPath: node.dataDirectory)
        node.settings["restore"] = backups + "/node-1"
    }

    /// Backs up a single node, grows it to three, and overwrites all keys.
    private func grow(backingUpTo backups: String) throws -> Cluster {
        let cluster = try Cluster(nodes: 1)
        cluster[0].settings["found"] = "no"
        try write("old", at: cluster[0])
        try cluster[0].order("backup", backups)
        for _ in 0..<2 { try cluster.add() }
        try cluster.waitForRest()
        try cluster.waitForVoters(3)
        try write("new", at: cluster[1], w: "ALL")
        return cluster
    }

    @Test func `a backup of a former single node rejoins the cluster that has grown from it`()
        throws
    {
        let folder = try TemporaryFolder()
        let cluster = try grow(backingUpTo: folder.path("backups"))
        let node = cluster[0]
        // At its own address the members find it; elsewhere it has to ask one of them.
        for isElsewhere in [false, true] {
            try node.stop()
            try restore(node, from: folder.path("backups"))
            if isElsewhere {
                node.move()
                node.seeds = [cluster[1].peerAddress]
            }
            try node.start()
            try expect("new", whileVerifying: node)
            #expect(try node.info("members") == "3")
            try wait(for: "its vote to count") { try node.metric("martlet_consensus_sure") == 1 }
        }
    }

    @Test func `restored before the others start, it serves alone and then rejoins them`() throws {
        let folder = try TemporaryFolder()
        let cluster = try grow(backingUpTo: folder.path("backups"))
        // Each start takes a run number up to a minute further ahead than the restored one will.
        for _ in 0..<4 { try cluster[0].restart() }
        try cluster.waitUntilReady()
        for node in cluster.nodes { try node.stop() }
        try restore(cluster[0], from: folder.path("backups"))
        try cluster[0].start()
        #expect(try cluster[0].call("GET", "key:1") == .bulk("old"))
        try wait(for: "a warning") { cluster[0].log.contains("Tombstone GC is paused") }
        try cluster[1].start()
        try wait(for: "it to wait for the third") {
            try cluster[0].get("/ready").body.contains("waiting for node 3")
        }
        try cluster[1].restart()
        try cluster[2].start()
        for node in cluster.nodes { try expect("new", whileVerifying: node) }
        try cluster[0].order("keyspace", "set", "agreed:", "r=1")
    }

    @Test func `partitions that a node was given after its copy was made are unverified`() throws {
        let cluster = try Cluster(nodes: 4)
        let restored = cluster[0]
        try restored.stop()
        let copy = try restored.copyDirectory()
        try restored.start()
        try cluster.waitUntilReady()
        try write("old", at: restored)
        try cluster.leave(3)
        try cluster.waitForRest()
        try cluster[2].stop()
        try write("new", at: restored)
        for node in [cluster[1], restored] { try node.stop() }
        try restored.replaceDirectory(with: copy)
        for node in [restored, cluster[2]] { try node.start() }
        try wait(for: "the current topology") { try restored.info("members") == "3" }
        for node in [restored, cluster[2]] {
            #expect(try read(at: node).allSatisfy(\.isError))
            #expect(try node.call("SET", "key:1", "other", "NX").isError)
        }
        try cluster[1].start()
        try expect("new", whileVerifying: restored)
    }

    /// The files are the originals, so only the other members can tell, and all of them restart.
    @Test func `an exchanged disk is noticed after a restart of the whole cluster`() throws {
        let cluster = try Cluster(nodes: 3)
        let node = cluster[2]
        try write("old", at: node, w: "ALL")
        try node.stop()
        let aside = node.folder.path("aside")
        try FileManager.default.moveItem(atPath: node.dataDirectory, toPath: aside)
        try Server.copy(aside, to: node.dataDirectory)
        try node.start()
        try expect("old", whileVerifying: node)
        try write("new", at: node, w: "ALL")
        for node in cluster.nodes { try node.stop() }
        try FileManager.default.removeItem(atPath: node.dataDirectory)
        try FileManager.default.moveItem(atPath: aside, toPath: node.dataDirectory)
        for _ in 0..<2 { try node.restart() }
        for other in cluster.nodes.prefix(2) { try other.start() }
        try wait(for: "the others to tell") {
            node.log.contains("rolled back to an earlier state;")
        }
        try expect("new", whileVerifying: node)
    }

    /// The member that knows better has restarted too, and the third has missed the writes.
    @Test func `files that were rolled back within a run are noticed`() throws {
        let cluster = try Cluster(nodes: 3, ["wal-sync": "always"])
        let node = cluster[2]
        try write("old", at: node, w: "ALL")
        try cluster[1].stop()
        node.pause()
        let snapshot = try node.copyDirectory()
        node.resume()
        try write("new", at: cluster[0])
        node.kill()
        try cluster[0].restart()
        try node.rollBackDirectory(to: snapshot)
        try node.start()
        try wait(for: "the other to notice", within: .seconds(20)) {
            node.log.contains("rolled back to an earlier state;")
        }
        #expect(!node.log.contains(Self.warning))
        try cluster[1].start()
        try expect("new", whileVerifying: node)
    }

    @Test func `backups of all members do not start beside the live cluster`() throws {
        let cluster = try Cluster(nodes: 3)
        let folder = try TemporaryFolder()
        try cluster[0].order("backup", folder.path("all"))
        let copies = try (1...3).map {
            try Server("copy \($0)", settings: ["restore": folder.path("all") + "/node-\($0)"])
        }
        // The second start finds a directory that the first has left.
        for _ in 0..<2 {
            for copy in copies {
                copy.seeds = copies.map(\.peerAddress)
                try copy.launch()
            }
            for (copy, original) in zip(copies, cluster.nodes) {
                #expect(try copy.process?.wait() == .exited(1))
                #expect(
                    copy.log.contains("this node is already running at \(original.peerAddress)"))
            }
        }
        try cluster[2].restart()
        try cluster.waitUntilReady()
        #expect(!cluster[2].log.contains("an earlier state"))
    }

    @Test func `changing metadata or the path is no rollback`() throws {
        let cluster = try Cluster(nodes: 3)
        let node = cluster[1]
        try write("kept", at: node, w: "ALL")
        cluster[2].kill()
        try node.stop()
        let path = node.dataDirectory
        for words in [
            ["/bin/chown", "-R", "\(getuid())", path], ["/bin/chmod", "-R", "u+rw", path],
            ["/bin/mv", path, path + "-renamed"],
        ] {
            #expect(try Run(words[0], Array(words.dropFirst())).isSuccess)
        }
        node.settings["data-dir"] = path + "-renamed"
        try node.start()
        #expect(!node.log.contains(Self.warning))
        try wait(for: "two of three to serve") {
            try read(at: node).allSatisfy { $0 == .bulk("kept") }
        }
    }

    @Test func `an older copy is noticed, also if it is copied over the files in place`() throws {
        let node = try Server.alone()
        try node.stop()
        let copy = try node.copyDirectory()
        try node.start()
        #expect(!node.log.contains(Self.warning))
        try node.stop()
        for name in try FileManager.default.contentsOfDirectory(atPath: node.dataDirectory)
        where name != "identity" {
            try FileManager.default.removeItem(atPath: node.dataDirectory + "/" + name)
        }
        try Server.copy(copy + "/.", to: node.dataDirectory)
        try node.start()
        #expect(node.log.contains(Self.warning))
    }
}
