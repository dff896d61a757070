import Foundation
import MartletEssentials
import MartletHistories
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Backups of all members while they serve, and clusters that begin with them.
    @Suite struct BackupScenarios {}
}

extension ClusterScenarios.BackupScenarios {
    private func backUp(_ node: Server, _ words: String...) throws -> Run {
        try Run(Server.program + "ctl", ["--admin", node.place.admin.text, "backup"] + words)
    }

    /// Values, siblings, a counter, a deadline, and a key that was deleted.
    private func write(to node: Server) throws {
        for index in 0..<500 { #expect(try node.call("SET", "key:\(index)", "1") == .ok) }
        for _ in 0..<7 { _ = try node.call("INCR", "counter") }
        for value in ["a", "b"] { _ = try node.call("DPUT", "siblings", "", value) }
        #expect(try node.call("SET", "timed", "1", "EX", "5000") == .ok)
        #expect(try node.call("SET", "deleted", "1") == .ok)
        #expect(try node.call("DEL", "deleted") == .integer(1))
    }

    private func check(_ node: Server) throws {
        for index in 0..<500 { #expect(try node.call("GET", "key:\(index)") == .bulk("1")) }
        #expect(try node.call("GET", "counter") == .bulk("7"))
        #expect(try node.call("GET", "deleted") == .null)
        guard case .integer(let left) = try node.call("TTL", "timed") else {
            throw Failure("no deadline")
        }
        #expect((4000...5000).contains(left))
        guard case .array(let parts) = try node.call("DGET", "siblings"), parts.count == 2,
            case .array(let values) = parts[1]
        else { throw Failure("no siblings") }
        #expect(Set(values.map(\.text)) == ["a", "b"])
    }

    /// All that clients can know of the keys of `write`: values, contexts and deadlines.
    private func state(at node: Server) throws -> [Reply] {
        let keys = ["counter", "siblings", "timed"] + (0..<500).map { "key:\($0)" }
        return try node.connect().pipeline(keys.flatMap { [["DGET", $0], ["PEXPIRETIME", $0]] })
    }

    /// Has each node write a key after the backup, and returns the context of all of that.
    private func writeWhatIsLost(in cluster: Cluster) throws -> [UInt8] {
        for node in cluster.nodes { try node.call("DPUT", "siblings", "", "lost") }
        return try #require(try cluster[0].call("DGET", "siblings", "R", "ALL").siblings?.context)
    }

    /// A client comes back with the context of writes that no backup has. It would remove a new
    /// write that had got the dot of one of them.
    private func expectNewDots(in cluster: Cluster, beside lost: [UInt8]) throws {
        for node in cluster.nodes { try node.call("DPUT", "siblings", "", node.name) }
        #expect(try !cluster[0].call([Array("DDEL".utf8), Array("siblings".utf8), lost]).isError)
        let left = try cluster[0].call("DGET", "siblings", "R", "ALL").siblings?.values
        #expect(left?.sorted() == cluster.nodes.map(\.name))
    }

    private func size(of folder: String) throws -> Int {
        try FileManager.default.subpathsOfDirectory(atPath: folder).reduce(0) { sum, path in
            sum
                + (try FileManager.default.attributesOfItem(atPath: folder + "/" + path)[.size]
                    as? Int ?? 0)
        }
    }

    /// What a backup has to have of a load: all that was acknowledged before it began. What came
    /// later may be in it.
    private func promised(of record: Load.Record, by beginNs: Int64) -> Load.Record {
        let events = record.history.writes.events.map { event in
            let end = event.end.flatMap { $0 < beginNs ? $0 : nil }
            return Event(event.key, event.action, begin: event.begin, end: end)
        }
        return Load.Record(history: History(events))
    }

    @Test func `five nodes begin with what three have backed up under load, in two steps`() throws {
        let cluster = try Cluster(nodes: 3)
        let folder = try TemporaryFolder()
        let all = folder.path("all")
        try write(to: cluster[0])
        let old = try Ballast("old", bytes: 8 << 20, at: cluster[0])
        let load = Load(on: cluster.nodes, Load.Plan(clients: 4, seed: 27))
        try load.waitFor(more: 300)
        try cluster[1].order("backup", all, "--name", "first")
        let whole = try size(of: all)
        let recent = try Ballast("recent", bytes: 1 << 20, at: cluster[0])
        let (beginNs, answers) = (LoadWorker.nowNs, load.count)
        try cluster[2].order("backup", all, "--name", "second")
        #expect(load.count > answers)
        let record = load.stop()
        #expect(record.troubles.map(\.description) == [])
        // Three replicas of each value. The load's own few keys are part of the difference.
        let difference = try size(of: all) - whole
        print("The first backup takes \(whole) bytes, the second \(difference) more")
        #expect(whole > 21 << 20)
        #expect(((2700 << 10)..<(4500 << 10)).contains(difference))
        let before = try state(at: cluster[0])
        let lost = try writeWhatIsLost(in: cluster)
        for node in cluster.nodes { node.kill() }

        let new = try Cluster(nodes: 1, ["restore": all, "rebalance": "manual"])
        for _ in 2...5 { try new.add(["restore": ""]) }
        try new[0].order("commit")
        try new.waitForRest()
        #expect(try new.partitionsHeld().sorted() == [38, 38, 38, 39, 39])
        try new.waitUntilReady()
        for node in new.nodes {
            let after = try state(at: node)
            #expect(zip(before, after).first { $0 != $1 }.map { [$0, $1] } == nil)
        }
        try check(new[4])
        #expect(try old.missing(at: new[3]) + recent.missing(at: new[4]) == [])
        let kept = promised(of: record, by: beginNs)
        #expect(try new.defects(in: kept, load.plan, .eventual, after: .hints) == [])
        try expectNewDots(in: new, beside: lost)
    }

    @Test func `a cluster that has lost everything comes back from its members' backups`() throws {
        let cluster = try Cluster(nodes: 3)
        let folder = try TemporaryFolder()
        try write(to: cluster[0])
        let made = try backUp(cluster[1], folder.path("all"))
        #expect(made.isSuccess, "\(made.errors)")
        #expect(try cluster[0].call("SET", "key:0", "later") == .ok)
        let lost = try writeWhatIsLost(in: cluster)
        #expect(try backUp(cluster[0], "--check", folder.path("all")).isSuccess)
        for node in cluster.nodes {
            node.kill()
            try FileManager.default.removeItem(atPath: node.dataDirectory)
        }
        for (index, node) in cluster.nodes.enumerated() {
            node.settings["restore"] = folder.path("all/node-\(index + 1)")
            try node.launch()
        }
        for node in cluster.nodes { try node.waitUntilServing() }
        try cluster.waitUntilReady()
        for node in cluster.nodes { try check(node) }
        try expectNewDots(in: cluster, beside: lost)
        // The setting may stay: it counts once. And no dot was used twice, or this would be lost.
        for node in cluster.nodes {
            #expect(try node.call("SET", "key:1", "from \(node.name)") == .ok)
            for other in cluster.nodes {
                #expect(try other.call("GET", "key:1") == .bulk("from \(node.name)"))
            }
        }
        try cluster[2].restart()
        try cluster.waitUntilReady()
        #expect(try cluster[2].call("GET", "key:1") == .bulk("from node 3"))
    }

    @Test func `a new cluster of another size begins with all members' backups`() throws {
        let cluster = try Cluster(nodes: 4)
        let folder = try TemporaryFolder()
        try write(to: cluster[0])
        #expect(try backUp(cluster[3], folder.path("all")).isSuccess)
        for node in cluster.nodes { #expect(try node.stop() == .exited(0)) }

        let new = try Cluster(
            nodes: 1, ["restore": folder.path("all"), "partitions": "128"])
        try check(new[0])
        #expect(try new[0].info("members") == "1")
        #expect(try new[0].info("partitions_held") == "128")
        try wait(for: "all keys to be counted") { try new[0].call("DBSIZE") == .integer(503) }
    }

    /// Else one has what others have deleted since, and brings it back.
    @Test func `a member does not begin with a backup that another lacks, unless it is named`()
        throws
    {
        let cluster = try Cluster(nodes: 2)
        let folder = try TemporaryFolder()
        #expect(try cluster[0].call("SET", "k", "common") == .ok)
        #expect(try backUp(cluster[0], folder.path("all"), "--name", "common").isSuccess)
        #expect(try cluster[0].call("SET", "k", "later") == .ok)
        #expect(try backUp(cluster[0], folder.path("all"), "--name", "partial").isSuccess)
        try FileManager.default.removeItem(atPath: folder.path("all/node-2/manifests/2"))
        let list = try backUp(cluster[0], "--list", folder.path("all"))
        #expect(list.output.contains("Incomplete backups: partial"), "\(list.output)")
        let check = try backUp(cluster[0], "--check", folder.path("all"))
        #expect(!check.isSuccess && check.errors.contains("is 'common'"), "\(check.errors)")
        for node in cluster.nodes { node.kill() }
        for path in ["all", "all/node-1", "all/node-2"] {
            let node = try Server("refused", settings: ["restore": folder.path(path)])
            try node.launch()
            try wait(for: "it to end") { !node.isRunning }
            #expect(node.log.contains("backup 'partial' is corrupt in node-2"), "\(node.log)")
        }
        let node = try Server(
            "restored", settings: ["restore": folder.path("all/node-1@common"), "found": "yes"])
        try node.launch()
        try wait(for: "it to begin") { node.log.contains("restore finished") }
        #expect(node.log.contains("name=common"), "\(node.log)")
    }

    @Test func `what cannot be restored is told, and nothing is begun`() throws {
        let cluster = try Cluster(nodes: 2)
        let folder = try TemporaryFolder()
        #expect(try cluster[0].call("SET", "k", "v") == .ok)
        #expect(try backUp(cluster[0], folder.path("all")).isSuccess)
        try FileManager.default.removeItem(atPath: folder.path("all/node-2"))
        // Both had everything.
        let lenient = try Server(
            "lenient", settings: ["restore": folder.path("all"), "recover": "yes", "found": "yes"])
        try lenient.start()
        #expect(try lenient.call("GET", "k") == .bulk("v"))
        for (path, reason) in [
            (folder.path("all"), "lacks the part of node 2"),
            (folder.path("none"), "holds no backup"),
            (folder.path("all/node-1@never"), "has no backup 'never'"),
        ] {
            let node = try Server("restored", settings: ["restore": path, "found": "yes"])
            try node.launch()
            try wait(for: "it to end") { !node.isRunning }
            #expect(node.log.contains(reason), "\(node.log)")
        }
    }

    @Test func `a backup is refused where it would be lost, and one at a time`() throws {
        let node = try Server.alone()
        let inside = try backUp(node, node.dataDirectory + "/backup")
        #expect(!inside.isSuccess && inside.errors.contains("outside the data directory"))
        let relative = try backUp(node, "backup")
        #expect(relative.errors.contains("an absolute path"))
        let folder = try TemporaryFolder()
        #expect(try backUp(node, "--list", folder.path("none")).isSuccess == false)
        let other = try Server.alone()
        #expect(try backUp(node, folder.path("all")).isSuccess)
        let foreign = try backUp(other, folder.path("all"))
        #expect(foreign.errors.contains("another cluster"), "\(foreign.errors)")
    }
}
