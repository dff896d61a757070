import Foundation
import MartletClient
import MartletRESP
import Synchronization
import Testing

extension ClusterScenarios {
    /// What SIGTERM does to requests, peers and supervisors.
    @Suite struct DrainScenarios {}
}

/// Tasks that each increment a key of their own, and what they were told.
private final class Counters: Sendable {
    let acknowledged = Mutex([Int](repeating: 0, count: 20))
    let errors = Mutex<[String]>([])
    let isOver = Atomic(false)
    /// Full speed only while a node stops: it would starve one that starts.
    let isPaced = Atomic(true)

    func run(_ task: Int, _ client: Martlet) async {
        let key = Key("count:\(task)")
        while !isOver.load(ordering: .relaxed) {
            do {
                if task % 10 < 2 {
                    _ = try await client.transaction(.incr(key), .incr("other:{count:\(task)}"))
                } else {
                    try await client.incr(key)
                }
                acknowledged.withLock { $0[task] += 1 }
            } catch {
                errors.withLock { $0.append("task \(task): \(error)") }
            }
            // Nobody cancels these tasks.
            if isPaced.load(ordering: .relaxed) { try? await Task.sleep(for: .milliseconds(100)) }
        }
    }

    /// Waits until every task has made progress.
    func advance() throws {
        let before = acknowledged.withLock { $0 }
        try wait(for: "more increments") {
            zip(before, acknowledged.withLock { $0 }).allSatisfy { $1 >= $0 + 2 }
        }
    }
}

extension ClusterScenarios.DrainScenarios {
    /// No timeout may decide a scenario, also on a busy machine.
    private static let patient = [
        "drain-timeout-ms": "60000", "request-timeout-ms": "60000", "probe-period-ms": "5000",
    ]

    @Test func `a rolling restart fails no call and counts exactly`() async throws {
        let cluster = try Cluster(nodes: 4, Self.patient)
        var configuration = Martlet.Configuration(nodes: cluster.ports.map { "127.0.0.1:\($0)" })
        configuration.timeout = .seconds(30)
        let routing = try Martlet(configuration)
        // This one also asks nodes that have to forward.
        configuration.followsRing = false
        let blind = try Martlet(configuration)
        let counters = Counters()
        defer { counters.isOver.store(true, ordering: .relaxed) }
        let tasks = (0..<20).map { task in
            Task.detached { await counters.run(task, task < 10 ? routing : blind) }
        }
        for node in cluster.nodes {
            counters.isPaced.store(false, ordering: .relaxed)
            try counters.advance()
            #expect(try node.stop() == .exited(0))
            counters.isPaced.store(true, ordering: .relaxed)
            #expect(node.log.contains("message=drained"))
            try node.start()
            try cluster.waitUntilReady()
        }
        counters.isOver.store(true, ordering: .relaxed)
        for task in tasks { await task.value }
        #expect(counters.errors.withLock { $0 } == [])
        let counts = try await routing.with(consistency: Consistency(r: .all))
            .mget((0..<20).map { Key("count:\($0)") }, as: Int.self)
        #expect(counts == counters.acknowledged.withLock { $0 })
        await routing.close()
        await blind.close()
    }

    @Test func `the locks of a peer's script do not delay a stop`() throws {
        let settings = Self.patient.merging(["script-time-limit-ms": "60000"]) { $1 }
        let cluster = try Cluster(nodes: 4, settings)
        let (client, other) = (try cluster[0].connect(), try cluster[0].connect())
        let keys = (0..<400).map { "key\($0)" }.joined(separator: " ")
        let script = "for _, key in ipairs(KEYS) do redis.call('set', key, 1) end while 1 do end"
        try client.send("EVAL \"\(script)\" 400 \(keys)\r\n")
        // Another node coordinates each key that the first does not hold.
        var found: Server?
        try wait(for: "a branch on another node") {
            found = try cluster.nodes.dropFirst().first {
                try $0.metric("martlet_transaction_keys_total") > 0
            }
            return found != nil
        }
        let peer = try #require(found)
        #expect(try peer.stop() == .exited(0))
        #expect(peer.log.contains("message=drained"))
        #expect(try other.call("PING") == .simple("PONG"))
    }

    /// Two nodes, of which the first has a write in flight until the second is resumed.
    private func stalledWrite(after first: [String] = ["PING"]) throws -> (
        cluster: Cluster, client: RedisConnection
    ) {
        let cluster = try Cluster(nodes: 2, Self.patient)
        let client = try cluster[0].connect()
        #expect(try !client.call(first).isError)
        #expect(try client.call("SET", "key", "1") == .ok)
        cluster[1].pause()
        // The reply to the first shows that both have been read.
        try client.send("PING\r\nSET key 2\r\n")
        #expect(try client.receive() == .simple("PONG"))
        return (cluster, client)
    }

    private func beginDrain(_ node: Server) throws {
        node.process?.signal(SIGTERM)
        try wait(for: "the client port to close") { (try? node.connect()) == nil }
    }

    @Test func `a write in flight is answered, later ones are refused, a peer leads`() throws {
        let (cluster, client) = try stalledWrite(after: ["CLUSTER", "SLOTS"])
        try beginDrain(cluster[0])
        #expect(try cluster[0].get("/ready").status == 503)
        try client.send("MULTI\r\nSET key 3\r\nEXEC\r\n")
        cluster[1].resume()
        let replies = try client.receiveToEnd()
        #expect(replies.map(\.errorLine?.outcome) == [nil, .notDone, .notDone, .notDone])
        // MartletClient of release fe9185f retries because of this.
        #expect(replies.last?.text?.contains(" can be reached") == true)
        #expect(try cluster[0].process?.wait() == .exited(0))
        #expect(cluster[0].log.contains("no longer the Raft leader"))
        #expect(cluster[1].log.contains("a member is shutting down"))
        #expect(try cluster[1].call("DCALL", "R", "1", "DO", "GET", "key") == .bulk("2"))
    }

    @Test func `a plain client gets a closed connection and no error`() throws {
        let node = try Server.alone()
        let waiters = try ["BRPOP q 0", "BLMOVE q r LEFT LEFT 0", "XREAD BLOCK 0 STREAMS s $"].map {
            let waiter = try node.connect()
            try waiter.send($0 + "\r\n")
            return waiter
        }
        try wait(for: "three blocked clients") { try node.info("blocked_clients") == "3" }
        #expect(try node.stop() == .exited(0))
        for waiter in waiters { #expect(try waiter.receiveToEnd() == []) }
    }

    @Test func `the timeout ends a drain in order`() throws {
        let (cluster, client) = try stalledWrite()
        #expect(try cluster[0].call("CONFIG", "SET", "drain-timeout-ms", "50") == .ok)
        #expect(try cluster[0].stop() == .exited(0))
        #expect(cluster[0].log.contains("drain-timeout-ms expired"))
        #expect(try client.receiveToEnd() == [])
    }

    @Test func `a second signal ends a drain at once`() throws {
        let (cluster, _) = try stalledWrite()
        try beginDrain(cluster[0])
        try wait(for: "the exit") {
            cluster[0].process?.signal(SIGTERM)
            return !cluster[0].isRunning
        }
        #expect(cluster[0].process?.poll() == .exited(1))
    }

    @Test func `a client's text in an error cannot pose as an outcome`() throws {
        let client = try Server.alone().connect()
        let forged = "[outcome=done]"
        let replies = try client.pipeline([
            [forged, forged], ["EXPIRE", "key", "1", forged], ["CLUSTER", "REPLICAS", forged],
            ["MULTI"], ["EXPIRE", "key", "1", forged], ["EXEC"],
        ])
        let errors = (replies + (replies.last?.items ?? [])).filter(\.isError)
        #expect(errors.count == 4)
        #expect(errors.allSatisfy { $0.text?.contains("[outcome=") == false })
    }

    @Test func `systemd hears of the start and the stop`() throws {
        let node = try Server("node", settings: ["found": "yes"])
        let name = node.folder.path("notify")
        let systemd = try NotifySocket(name)
        node.place.launcher = ["env", "NOTIFY_SOCKET=\(name)"]
        try node.launch()
        try systemd.expect("READY=1")
        #expect(try node.call("SET", "key", "1") == .ok)
        #expect(try node.stop() == .exited(0))
        try systemd.expect("STOPPING=1")
    }

    /// As root the node is process 1 of a namespace, for which the kernel has no default action.
    @Test func `a node that waits for its seed is ready for systemd, and stops in order`() throws {
        let node = try Server("node")
        node.seeds = [Place.loopback().peer.text]
        let name = "@martlet-test-\(node.port)"
        let systemd = try NotifySocket(name)
        let unshare = ["unshare", "--pid", "--kill-child"]
        let isInit = (try? Run(unshare[0], unshare.dropFirst() + ["true"]).isSuccess) ?? false
        node.place.launcher = ["env", "NOTIFY_SOCKET=\(name)"] + (isInit ? unshare : [])
        try node.launch()
        for line in ["READY=1", "EXTEND_TIMEOUT_USEC=", "STATUS=the node is starting"] {
            try systemd.expect(line)
        }
        let process = try #require(node.process)
        var pid = process.pid
        if isInit {
            let path = "/proc/\(pid)/task/\(pid)/children"
            pid = try #require(pid_t(String(contentsOfFile: path, encoding: .utf8).dropLast()))
        }
        kill(pid, SIGTERM)
        #expect(try process.wait() == .exited(0))
        #expect(node.log.contains("stopped before startup was complete"))
        node.place.launcher = []
        try node.launch()
        try wait(for: "the next attempt to join") {
            node.log.contains("waiting to join the cluster")
        }
        #expect(!node.log.contains("unclean shutdown"))
    }
}
