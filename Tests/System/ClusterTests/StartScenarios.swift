import Foundation
import MartletRESP
import MartletTestSupport
import Testing

extension ClusterScenarios {
    /// What is in the way of a start is said in one line, and the exit status is 1.
    @Suite struct StartScenarios {}
}

/// The end of a start that must fail: one line that has all of `words`.
private func expectRefusal(
    _ server: Server, saying words: String..., status: Int32 = 1,
    sourceLocation: SourceLocation = #_sourceLocation
) throws {
    try server.launch()
    let ending = try server.process?.wait()
    #expect(ending == .exited(status), sourceLocation: sourceLocation)
    let lines = server.log.split(separator: "\n").filter { !$0.hasPrefix("time=") }
    #expect(lines.count == 1, "\(server.log)", sourceLocation: sourceLocation)
    #expect(lines.first?.hasPrefix("martlet: ") == true, sourceLocation: sourceLocation)
    for word in words {
        #expect(lines.first?.contains(word) == true, "\(lines)", sourceLocation: sourceLocation)
    }
}

/// A node that has written some data and stopped, in order or not.
private func serverWithData(inOrder: Bool) throws -> Server {
    let node = try Server.alone(["wal-sync": "always"])
    for index in 0..<200 { #expect(try node.call("SET", "key:\(index)", "value") == .ok) }
    if inOrder { try node.stop() } else { node.kill() }
    return node
}

/// The largest file of the database with this suffix.
private func largestFile(of server: Server, suffix: String) throws -> String {
    let all = FileManager.default.enumerator(atPath: server.dataDirectory)?.allObjects ?? []
    let paths = all.compactMap { $0 as? String }.filter { $0.hasSuffix(suffix) }
        .map { "\(server.dataDirectory)/\($0)" }
    func size(_ path: String) -> Int {
        (try? FileManager.default.attributesOfItem(atPath: path))?[.size] as? Int ?? 0
    }
    guard let path = paths.max(by: { size($0) < size($1) }) else {
        throw Failure("no file \(suffix) in \(server.dataDirectory)")
    }
    return path
}

private func flipByte(of path: String, at part: Double) throws {
    var data = try Data(contentsOf: URL(filePath: path))
    let index = Int(Double(data.count) * part)
    data[index] ^= 0x10
    try data.write(to: URL(filePath: path))
}

extension ClusterScenarios.StartScenarios {
    @Test(arguments: [
        ["no-such-setting": "1"], ["n": "0"], ["r": "x"], ["partitions": "100"],
        ["memory": "1mb"], ["listen": "nowhere"], ["wal-sync": "sometimes"],
        ["r": "4", "n": "3"],
    ])
    func `a wrong setting is named`(_ settings: [String: String]) throws {
        let server = try Server("node", settings: settings)
        try expectRefusal(server, saying: settings.keys.sorted().last ?? "", status: 2)
    }

    @Test func `a wrong line of the file is named with its number`() throws {
        let folder = try TemporaryFolder()
        let path = folder.path("martlet.conf")
        try "# fine\nn 3\nspeed 11\n".write(toFile: path, atomically: true, encoding: .utf8)
        let run = try Run(Server.program, [path])
        #expect(run.ending == .exited(2))
        #expect(run.errors.contains("\(path):3"))
        #expect(run.errors.contains("speed"))
        let absent = try Run(Server.program, [folder.path("absent.conf")])
        #expect(absent.ending == .exited(2))
        #expect(absent.errors.contains("absent.conf"))
    }

    @Test func `an occupied port is named`() throws {
        let first = try Server.alone()
        for (setting, port) in [
            ("listen", first.port), ("peer-listen", first.peerPort),
            ("admin-listen", first.adminPort),
        ] {
            let second = try Server("second", settings: [setting: "127.0.0.1:\(port)"])
            try expectRefusal(second, saying: "'\(setting)'", "\(port)")
        }
        #expect(try first.call("PING") == .simple("PONG"))
    }

    @Test func `a data directory that cannot be is named`() throws {
        let folder = try TemporaryFolder()
        try "a file".write(toFile: folder.path("file"), atomically: true, encoding: .utf8)
        for path in [folder.path("file"), folder.path("file/below"), "/proc/martlet"] {
            try expectRefusal(try Server("node", settings: ["data-dir": path]), saying: path)
        }
    }

    @Test func `a second process on a data directory is refused`() throws {
        let first = try Server.alone()
        #expect(try first.call("SET", "key", "1") == .ok)
        let second = try Server("second", settings: ["data-dir": first.dataDirectory])
        try expectRefusal(second, saying: first.dataDirectory, "in use by another process")
        #expect(try first.call("GET", "key") == .bulk("1"))
        #expect(try first.call("SET", "key", "2") == .ok)
        first.kill()
        try second.start()
        #expect(try second.call("GET", "key") == .bulk("2"))
    }

    @Test func `a flipped bit in the middle of the log is refused`() throws {
        let node = try serverWithData(inOrder: false)
        try flipByte(of: try largestFile(of: node, suffix: ".log"), at: 0.5)
        try expectRefusal(node, saying: "corrupt", "'--recover yes'")
    }

    @Test func `a log without its last bytes is served, for they were never acknowledged`() throws {
        let node = try serverWithData(inOrder: false)
        let path = try largestFile(of: node, suffix: ".log")
        let handle = try #require(FileHandle(forWritingAtPath: path))
        try handle.truncate(atOffset: try handle.seekToEnd() - 3)
        try handle.close()
        try node.start()
        #expect(try node.call("GET", "key:0") == .bulk("value"))
    }

    @Test func `a damaged table file is refused`() throws {
        let node = try serverWithData(inOrder: true)
        try node.restart()
        try node.stop()
        let path = try largestFile(of: node, suffix: ".sst")
        var data = try Data(contentsOf: URL(filePath: path))
        data.removeLast(20)
        try data.write(to: URL(filePath: path))
        try expectRefusal(node, saying: "corrupt", "'--recover yes'")
    }

    @Test func `what the manual says is what the program prints`() throws {
        let help = try Run(Server.program, ["--help"])
        #expect(help.isSuccess)
        #expect(help.output.contains("data-dir"))
        let version = try Run(Server.program, ["--version"])
        #expect(version.isSuccess)
    }

    @Test func `a list of members may name the node itself`() throws {
        let nodes = try (1...3).map { try Server("node \($0)") }
        for node in nodes { node.seeds = nodes.map(\.peerAddress) }
        // The first of the list makes the cluster, whenever it comes.
        for node in nodes.reversed() { try node.launch() }
        for node in nodes { try node.waitUntilServing() }
        try wait(for: "three members everywhere") {
            try nodes.allSatisfy { try $0.info("members_connected") == "2" }
        }
        #expect(
            nodes.map { $0.log.contains("bootstrapped a new cluster") } == [true, false, false])
        try nodes[0].restart()
        #expect(try nodes[0].info("members") == "3")
    }

    @Test func `the first of a list joins whoever has a cluster`() throws {
        let other = try Server.alone()
        let first = try Server("first")
        first.seeds = [first.peerAddress, other.peerAddress]
        try first.start()
        #expect(try first.info("members") == "2")
    }

    /// What was in it may be lost, and a cluster may be somewhere.
    @Test func `the first of a list founds nothing on an empty volume while another is down`()
        throws
    {
        let first = try Server("first")
        let second = try Server("second")
        first.seeds = [first.peerAddress, second.peerAddress]
        try FileManager.default.createDirectory(
            atPath: first.dataDirectory, withIntermediateDirectories: true)
        try first.launch()
        try wait(for: "the node to ask the other") {
            first.log.contains("waiting to join the cluster")
        }
        #expect(try first.get("/ready").status == 503)
        #expect(!first.log.contains("bootstrapped"))
        try second.start()
        try first.waitUntilServing()
        #expect(try first.info("members") == "2")
    }

    @Test func `an address of the node's own that is no member's is named at once`() throws {
        let alone = try Server("alone")
        alone.seeds = ["localhost:\(alone.peerPort)"]
        try expectRefusal(alone, saying: "'join' names only this node itself")
        alone.seeds = ["127.0.0.1:\(alone.port)"]
        try expectRefusal(alone, saying: "'join'", "this node's own 'listen'")
    }

    @Test func `another port in the list of members is named at once`() throws {
        let first = try Server.alone()
        for port in [first.port, first.adminPort] {
            let second = try Server("second \(port)")
            second.seeds = ["127.0.0.1:\(port)"]
            try expectRefusal(second, saying: "127.0.0.1:\(port)", "'peer-listen'")
        }
        #expect(first.log.contains("a node connected to the client port"))
    }

    @Test func `every interface is that, however it is written`() throws {
        let folder = try TemporaryFolder()
        let port = Ports.take(1)[0]
        for host in ["0", "0.0.0.0", "[::]", "[0::0]"] {
            let run = try Run(
                Server.program,
                [
                    "--peer-listen", "\(host):\(port)", "--listen", "127.0.0.1:0",
                    "--admin-listen", "127.0.0.1:0", "--protected-mode", "no",
                    "--data-dir", folder.path("data"),
                ])
            // "0" is a name, which shows its meaning only when it is bound.
            #expect(run.ending == .exited(host == "0" ? 1 : 2), "\(host)")
            #expect(run.errors.contains("'peer-advertise'"), "\(host): \(run.errors)")
        }
    }

    @Test func `settings that promise little, or that the cluster does not have, are told`() throws
    {
        let first = try Server.alone(["n": "5", "r": "1"])
        #expect(first.log.contains("r + w is 4, no more than the n = 5 replicas"))
        #expect(try first.martletctl("status").output.contains("Note: r + w is 4"))
        #expect(try first.martletctl("keyspace", "list").output.contains("Note: r + w is 4"))
        #expect(try first.info("w") == "3")
        let second = try Server("second", settings: ["n": "3", "partitions": "128"])
        second.seeds = [first.peerAddress]
        try second.start()
        #expect(second.log.contains("'n' is 3 here, but the cluster has 5"))
        #expect(second.log.contains("'partitions' is 128 here, but the cluster has 64"))
        #expect(try second.info("r") == "3")
        #expect(try first.call("CONFIG", "SET", "r", "QUORUM") == .ok)
        let status = try first.martletctl("status").output
        #expect(!status.contains("Note: r + w"))
        #expect(status.contains("Note: 'n' is 3 here, but the cluster has 5"))
    }

    @Test func `nobody else can read what a node has written`() throws {
        let node = try Server.alone()
        #expect(try node.call("SET", "key", "1") == .ok)
        let files = FileManager.default
        let paths = files.enumerator(atPath: node.dataDirectory)?.allObjects as? [String] ?? []
        #expect(paths.count > 5)
        for path in [""] + paths {
            let facts = try files.attributesOfItem(atPath: node.dataDirectory + "/" + path)
            let mode = try #require(facts[.posixPermissions] as? Int)
            #expect(mode & 0o077 == 0, "\(path)")
        }
    }

    /// The log of a node that was killed is read for a while; its file is a slow one here.
    @Test func `while a node starts it says how far it is`() throws {
        let node = try Server.alone(["memory": "1gb", "wal-sync": "1000"])
        let value = String(repeating: "v", count: 1 << 20)
        for index in 0..<150 { #expect(try node.call("SET", "key:\(index)", value) == .ok) }
        node.kill()
        try node.launch()
        var reasons: Set<String> = []
        try wait(for: "the node to be ready", within: .seconds(60)) {
            guard let health = try? node.get("/health") else { return false }
            #expect(health.status == 200)
            let answer = try node.get("/ready")
            if answer.status != 200 { reasons.insert(answer.body) }
            return answer.status == 200
        }
        #expect(reasons.contains { $0.hasPrefix("the node is starting: ") }, "\(reasons)")
        #expect(reasons.contains { $0.contains("replaying the write-ahead log, ") }, "\(reasons)")
    }

    /// The more shards, the longer it takes until the last one is there.
    @Test func `every shard of a node that starts hears what time the members have`() throws {
        let cluster = try Cluster(nodes: 3, ["shards": "32"])
        for _ in 0..<5 {
            for node in cluster.nodes[1...] {
                try node.stop()
                try node.start()
            }
            try cluster.waitUntilReady()
            for key in 0..<200 {
                let reply = try cluster[2].call("SET", "key:\(key)", "value")
                #expect(reply == .ok)
            }
        }
    }
}
