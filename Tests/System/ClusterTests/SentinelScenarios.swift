import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Clients that are sent to one node, by Sentinel or by a load balancer.
    @Suite struct SentinelScenarios {}
}

extension Server {
    /// The port of the master that this node names.
    fileprivate func namedPort() throws -> UInt16? {
        try call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster").items?.last?.text
            .flatMap { UInt16($0) }
    }
}

extension Cluster {
    /// A failover skips a member that is catching up.
    fileprivate func waitUntilAllServe() throws {
        try wait(for: "all to have caught up", within: .seconds(60)) {
            try nodes.allSatisfy(\.isReady)
                && nodes.allSatisfy { node in
                    let body = try node.get("/v1/status").body
                    return body.ranges(of: #""fitness":"serving""#).count == nodes.count
                }
        }
    }

    fileprivate func waitForMaster(_ index: Int) throws {
        try wait(for: "all to name node \(index + 1)", within: .seconds(40)) {
            try nodes.filter(\.isRunning).allSatisfy { try $0.namedPort() == self[index].port }
        }
    }
}

extension Reply {
    /// A field of one of Sentinel's descriptions.
    fileprivate subscript(field name: String) -> String? {
        items.flatMap { all in all.firstIndex(of: .bulk(name)).flatMap { all[$0 + 1].text } }
    }
}

extension ClusterScenarios.SentinelScenarios {
    private static let folder = URL(filePath: #filePath).deletingLastPathComponent()

    private func runReplicaReaders(_ ports: [UInt16]) throws {
        for (program, file) in [("ruby", "sentinel.rb"), ("php", "sentinel.php")] {
            let path = Self.folder.appending(path: "Clients/\(file)").path
            let run = try Run(program, [path] + ports.map { "\($0)" })
            #expect(run.isSuccess, "\(file): \(run.output)\(run.errors)")
        }
    }

    @Test func `Predis and redis-rb read from the listed replicas`() throws {
        let cluster = try Cluster(nodes: 3)
        // Until a client asks for replicas.
        for node in cluster.nodes { #expect(try node.call("ROLE").items?.first == .bulk("master")) }
        try wait(for: "two replicas") {
            try cluster[1].call("SENTINEL", "REPLICAS", "mymaster").items?.count == 2
        }
        try runReplicaReaders(cluster.ports)
    }

    @Test func `no client publishes Sentinel's events, and cluster mode has no Sentinel`() throws {
        let node = try Server.alone()
        let listener = try node.connect()
        _ = try listener.call("PSUBSCRIBE", "+*")
        let event = "mymaster 127.0.0.1 1 127.0.0.1 2"
        #expect(try node.call("PUBLISH", "+switch-master", event).isError("ERR"))
        let script = "return redis.call('PUBLISH', '+switch-master', ARGV[1])"
        #expect(try node.call("EVAL", script, "0", event).isError("ERR"))
        _ = try node.connect().pipeline([["MULTI"], ["PUBLISH", "+sdown", event], ["EXEC"]])
        #expect(try node.call("PUBLISH", "+15550100", "hello") == .integer(1))
        #expect(try listener.receive().items?.last == .bulk("hello"))

        let sharded = try Server.alone(["cluster-mode": "yes"])
        for subcommand in ["GET-MASTER-ADDR-BY-NAME", "MASTER", "REPLICAS"] {
            let reply = try sharded.call("SENTINEL", subcommand, "mymaster")
            #expect(reply.isError && reply.text?.contains("cluster-mode") == true)
        }
    }

    @Test func `a failover moves the master and its clients, also past a restart`() throws {
        let cluster = try Cluster(nodes: 3)
        try cluster.waitUntilAllServe()
        try cluster.waitForMaster(0)
        _ = try cluster[2].call("ACL", "SETUSER", "app", "on", ">pw", "+@all", "-@dangerous")
        let restricted = try cluster[2].connect()
        #expect(try restricted.call("AUTH", "app", "pw") == .ok)
        #expect(try restricted.call("SENTINEL", "FAILOVER", "mymaster").isError("NOPERM"))

        let (client, listener) = (try cluster[0].connect(), try cluster[0].connect())
        #expect(try client.call("SET", "key", "1") == .ok)
        _ = try listener.call("SUBSCRIBE", "+switch-master")
        try #require(try cluster[2].call("SENTINEL", "FAILOVER", "mymaster") == .ok)
        for node in cluster.nodes { #expect(try node.namedPort() == cluster[1].port) }
        #expect(
            try listener.receive().items?.last?.text
                == "mymaster 127.0.0.1 \(cluster[0].port) 127.0.0.1 \(cluster[1].port)")
        #expect(try client.receiveToEnd() == [])

        try cluster[0].restart()
        try cluster.waitUntilAllServe()
        try cluster.waitForMaster(1)
        for next in [2, 0] {
            #expect(try cluster[0].call("SENTINEL", "FAILOVER", "mymaster") == .ok)
            for node in cluster.nodes { #expect(try node.namedPort() == cluster[next].port) }
        }
        let alone = try Server.alone()
        #expect(try alone.call("SENTINEL", "FAILOVER", "mymaster").isError("NOGOODSLAVE"))
    }

    @Test func `a stopping master gives workers no job, and lets them record their last`() throws {
        let cluster = try Cluster(nodes: 3, ["drain-timeout-ms": "60000"])
        try cluster.waitUntilAllServe()
        try cluster.waitForMaster(0)
        let (idle, busy, pooled) = (
            try cluster[0].connect(), try cluster[0].connect(), try cluster[0].connect()
        )
        #expect(try pooled.call("RPUSH", "jobs", "first") == .integer(1))
        #expect(try busy.call("BLPOP", "jobs", "0") == .array([.bulk("jobs"), .bulk("first")]))
        try idle.send("BLPOP jobs 0\r\n")
        try wait(for: "a blocked client") { try cluster[0].info("blocked_clients") == "1" }

        cluster[0].process?.signal(SIGTERM)
        try wait(for: "another master") { try cluster[2].namedPort() == cluster[1].port }
        #expect(try pooled.call("HSET", "unacked", "first", "1") == .integer(1))
        #expect(try cluster[0].call("RPUSH", "jobs", "second") == .integer(1))
        try busy.send("BLPOP jobs 0.01\r\n")
        #expect(try cluster[0].process?.wait() == .exited(0))
        #expect(try idle.receiveToEnd() + busy.receiveToEnd() == [])
        #expect(try cluster[1].call("LRANGE", "jobs", "0", "-1") == .array([.bulk("second")]))
    }

    @Test func `the sentinel port is only a sentinel`() throws {
        let cluster = try Cluster(nodes: 0)
        let ports = (0..<3).map { _ in Place.loopback().client }
        for port in ports { try cluster.add(["sentinel-listen": port.text]) }
        try cluster.waitUntilReady()
        try cluster.waitUntilAllServe()
        let (sentinel, listener) = (
            try RedisConnection(to: ports[0]), try RedisConnection(to: ports[0])
        )
        #expect(try sentinel.call("HELLO")[field: "mode"] == "sentinel")
        #expect(
            try sentinel.call("ROLE") == .array([.bulk("sentinel"), .array([.bulk("mymaster")])]))
        let info = try sentinel.call("INFO").text ?? ""
        #expect(info.contains("redis_mode:sentinel") && info.contains("master0:name=mymaster,"))
        for words in [["GET", "k"], ["PUBLISH", "news", "x"], ["CLUSTER", "NODES"], ["MULTI"]] {
            #expect(try sentinel.call(words).isError("ERR"))
        }
        try wait(for: "the other sentinel ports") {
            try sentinel.call("SENTINEL", "SENTINELS", "mymaster").items?.map { $0[field: "port"] }
                == ports.dropFirst().map { "\($0.port)" }
        }
        try runReplicaReaders(ports.map(\.port))

        _ = try listener.call("PSUBSCRIBE", "*")
        #expect(try cluster[1].call("PUBLISH", "news", "private") == .integer(0))
        #expect(try sentinel.call("SENTINEL", "FAILOVER", "mymaster") == .ok)
        #expect(try listener.receive().items?.dropFirst(2).first == .bulk("+switch-master"))

        for index in 1...2 { cluster[index].kill() }
        try wait(for: "no master") { try cluster[0].namedPort() == nil }
        try sentinel.send("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster\r\n")
        #expect(try sentinel.receiveToEnd() == [])
    }

    @Test func `a node that is cut off closes the connections that it cannot serve`() throws {
        let network = try Network.make(nodes: 3)
        let cluster = try Cluster(nodes: 3, ["request-timeout-ms": "1000"], on: network)
        let node = cluster[0]
        func connect(_ words: String...) throws -> RedisConnection {
            let connection = try node.connect(timeout: .seconds(40))
            try #require(try !connection.call(words).isError)
            return connection
        }
        try wait(for: "a write") { try node.call("SET", "key", "1") == .ok }
        let (idle, subscriber, blocked) = (
            try connect("PING"), try connect("SUBSCRIBE", "news"), try connect("PING")
        )
        try blocked.send("BLPOP jobs 0\r\n")
        let lenient = try connect("CONSISTENCY", "R", "ONE", "W", "ONE")
        let (monitoring, events) = (try connect("INFO"), try connect("SUBSCRIBE", "+switch-master"))
        let (busy, caller) = (try connect("PING"), try connect("PING"))

        try network.apply(.split([0], [1, 2]))
        try wait(for: "the busy client to be closed", within: .seconds(40), every: 50_000) {
            do {
                _ = try caller.call("DCALL", "R", "1", "DO", "GET", "key")
            } catch {
                throw Failure("a client at a lower quorum was closed")
            }
            do { _ = try busy.call("SET", "other", "1") } catch Socket.Problem.closed {
                return true
            }
            return false
        }
        for connection in [idle, subscriber, blocked] { _ = try connection.receiveToEnd() }
        #expect(try lenient.call("GET", "key") == .bulk("1"))
        #expect(try caller.call("DCALL", "R", "1", "DO", "GET", "key") == .bulk("1"))
        #expect(try !monitoring.call("INFO").isError)
        #expect(try events.call("PING").items?.first == .bulk("pong"))
        // A client that has no other node is not closed after each error.
        let returned = try connect("PING")
        for _ in 0..<3 { #expect(try returned.call("SET", "other", "1").isError("NOQUORUM")) }
        #expect(try node.namedPort() == nil)
        try wait(for: "another master") { try cluster[2].namedPort() == cluster[1].port }
    }

    @Test func `Sentinel stops naming a node below its disk floor`() throws {
        let cluster = try Cluster(nodes: 3)
        try cluster.waitForMaster(0)
        try #require(try cluster[0].call("CONFIG", "SET", "disk-floor", "1tb") == .ok)
        try wait(for: "the node to be unready") { try cluster[0].get("/ready").status == 503 }
        try cluster.waitForMaster(1)
        try #require(try cluster[0].call("CONFIG", "SET", "disk-floor", "16mb") == .ok)
        try cluster.waitForMaster(0)
    }

    @Test func `the HAProxy example uses the fittest nodes`() throws {
        let (cluster, folder) = (try Cluster(nodes: 3), try TemporaryFolder())
        let front = Place.loopback().client
        let example = Self.folder.appending(path: "../../../config/haproxy.cfg")
        var text = try String(contentsOf: example, encoding: .utf8)
            .replacing("10.0.0.100:7379", with: front.text)
        for (index, node) in cluster.nodes.enumerated() {
            text.replace(
                "10.0.0.\(index + 1):7379 check port 7381",
                with: "\(node.place.client.text) check port \(node.adminPort)")
        }
        try #require(!text.contains("10.0.0."))
        try text.write(toFile: folder.path("haproxy.cfg"), atomically: false, encoding: .utf8)
        _ = try ChildProcess(
            "/usr/sbin/haproxy", ["-db", "-f", folder.path("haproxy.cfg")],
            output: folder.path("log"), errors: folder.path("log"))
        Scenario.keepLog(of: "HAProxy", folder, "log")
        func waitUntilOnly(_ indices: [Int]) throws {
            let wanted = Set(try indices.map { try cluster[$0].call("CLUSTER", "MYID").text })
            try wait(for: "the nodes \(indices)", every: 100_000) {
                let connections = try (0..<6).map { _ in try RedisConnection(to: front) }
                return Set(try connections.map { try $0.call("CLUSTER", "MYID").text }) == wanted
            }
        }
        try waitUntilOnly([0, 1, 2])
        #expect(try cluster[0].call("CONFIG", "SET", "disk-floor", "1tb") == .ok)
        try waitUntilOnly([1, 2])
        // Full nodes still serve reads and deletes, unless there is a better one.
        for node in cluster.nodes[1...] { try node.call("CONFIG", "SET", "disk-floor", "1tb") }
        try waitUntilOnly([0, 1, 2])
        for node in cluster.nodes { #expect(try node.get("/ready").status == 503) }
        let floor = Int(try cluster[0].metric("martlet_disk_floor_bytes"))
        #expect((1 << 40..<1 << 40 + 1 << 30).contains(floor))
        #expect(try cluster[0].call("SET", "k", "v").text?.contains("below \(floor) bytes") == true)
        for node in cluster.nodes { try node.call("CONFIG", "SET", "disk-floor", "16mb") }
        for node in cluster.nodes {
            try wait(for: "space") {
                try node.call("DCALL", "W", "3", "DO", "SET", "k", "v") == .ok
            }
        }
        // No connection fails, also before the health check has noticed.
        cluster[1].kill()
        for count: Int64 in 1...6 {
            #expect(try RedisConnection(to: front).call("INCR", "count") == .integer(count))
        }
    }
}
