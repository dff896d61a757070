import Foundation
import MartletRESP
import Synchronization
import Testing

extension ClusterScenarios {
    /// Stalls, cuts and idle periods, with the default timeouts.
    @Suite struct StallScenarios {}
}

/// Clients that repeat commands on shared keys until they are stopped.
private final class Repeaters: Sendable {
    private let isOver = Atomic(false)
    private let errors = Mutex<[String]>([])
    private let threads = Mutex<[Background<Int>]>([])

    /// - Parameter commands: sent as one pipeline. `#` stands for a number that changes.
    func start(_ commands: [String], at node: Server) {
        let endpoint = node.place.client
        let thread = Background { [self] in
            var count = 0
            do {
                let client = try RedisConnection(to: endpoint, timeout: .seconds(40))
                while !isOver.load(ordering: .relaxed) {
                    let words = commands.map {
                        $0.replacing("#", with: "\(count % 16)").split(separator: "|").map(
                            String.init)
                    }
                    for reply in try client.pipeline(words).flatMap({ [$0] + ($0.items ?? []) })
                    where reply.isError {
                        errors.withLock { $0.append("\(commands): \(reply)") }
                    }
                    count += 1
                    usleep(5000)
                }
            } catch {
                errors.withLock { $0.append("\(commands): \(error)") }
            }
            return count
        }
        threads.withLock { $0.append(thread) }
    }

    /// Returns how often each client has sent its commands.
    @discardableResult
    func stop() -> [Int] {
        isOver.store(true, ordering: .relaxed)
        let counts = threads.withLock { $0 }.map { $0.join() }
        #expect(errors.withLock { Array($0.prefix(8)) } == [])
        return counts
    }
}

extension ClusterScenarios.StallScenarios {
    private static let defaults = ["request-timeout-ms": Server.unset, "wal-sync": "always"]

    /// All keys begin with `k`.
    private static let commands = [
        ["INCR|kcount"], ["GET|k#"], ["SET|k#|v"], ["DEL|k#"], ["HSET|kh#|f|v", "EXPIRE|kh#|100"],
        ["LPUSH|kq|x", "BRPOP|kq|1"], ["BLPOP|kempty|1"], ["MSET|ka#|1|kb#|2", "MGET|ka#|kb#"],
        ["MULTI", "INCR|kt#", "SADD|ku#|x", "EXEC"], ["SCAN|0"], ["PUBSUB|NUMSUB|k"],
        ["EVAL|redis.call('incr', KEYS[1]) return redis.call('incr', 'kundeclared')|1|ks#"],
    ]

    private func run(through node: Server, during event: () throws -> Void) throws {
        let clients = Repeaters()
        for commands in Self.commands { clients.start(commands, at: node) }
        sleep(1)
        try event()
        sleep(2)
        let counts = clients.stop()
        #expect(try node.call("GET", "kcount") == .bulk("\(counts[0])"))
    }

    @Test(arguments: [(3, "ordered"), (3, "available"), (3, "linearizable"), (5, "ordered")])
    func `commands outlast a stall of all peers`(nodes: Int, mode: String) throws {
        let cluster = try Cluster(nodes: nodes, Self.defaults)
        #expect(try cluster[0].martletctl("keyspace", "set", "k", "mode=\(mode)").isSuccess)
        try wait(for: "the mode") { try cluster[0].call("SET", "k", "v") == .ok }
        sleep(2)
        try run(through: cluster[0]) {
            for peer in cluster.nodes[1...] { peer.pause() }
            sleep(10)
            for peer in cluster.nodes[1...] { peer.resume() }
        }
    }

    @Test(arguments: [3, 5]) func `commands outlast slow fsyncs on all nodes`(nodes: Int) throws {
        let (disk, cluster) = (try SlowDisk(), try Cluster(nodes: 0, Self.defaults))
        for _ in 0..<nodes { try cluster.add { $0.place.launcher += disk.launcher } }
        try cluster.waitUntilReady()
        try cluster.waitForVoters(nodes)
        try run(through: cluster[0]) {
            try disk.setSlow(true)
            sleep(20)
            try disk.setSlow(false)
        }
    }

    @Test func `a short timeout and a refused connection end the wait`() throws {
        let cluster = try Cluster(nodes: 3, Self.defaults)
        let (waiting, hasty) = (try cluster[0].connect(), try cluster[0].connect())
        for peer in cluster.nodes[1...] { peer.pause() }
        try waiting.send("INCR count\r\n")
        #expect(try !hasty.call("CONSISTENCY", "TIMEOUT", "1200").isError)
        #expect(try hasty.call("GET", "other").isError("NOQUORUM"))
        for peer in cluster.nodes[1...] { peer.resume() }
        #expect(try waiting.receive() == .integer(1))
        for peer in cluster.nodes[1...] { peer.kill() }
        try cluster[0].waitUntilRejectedAtOnce(
            ["GET", "count"], ["INCR", "count"], with: "NOQUORUM")
    }

    /// The node that returns brings its stale rumours and lock requests.
    @Test func `a heal fails no command of the other nodes`() throws {
        let network = try Network.make(nodes: 3)
        // Without the stall wait, which would hide a delay.
        let settings = Self.defaults.merging(["request-timeout-ms": "1000"]) { $1 }
        let cluster = try Cluster(nodes: 3, settings, on: network)
        for _ in 0..<4 {
            let doomed = try (0..<16).map { _ in try cluster[2].connect() }
            for node in cluster.nodes { try node.call("INCR", "k0") }
            try network.apply(.split([2], [0, 1]))
            for round in 0..<4 {
                for (index, client) in doomed.enumerated() {
                    try client.send("INCR k\(index)\r\nLPOP k\(index):\(round)\r\n")
                }
                sleep(2)
            }
            let clients = Repeaters()
            for node in cluster.nodes[...1] { clients.start(["INCR|k#"], at: node) }
            sleep(1)
            try network.heal()
            sleep(9)
            clients.stop()
        }
        // Only the third node has died, once in each cut.
        for node in cluster.nodes[...1] {
            #expect(try node.metric("martlet_detector_deaths_total") <= 4)
        }
    }

    @Test(.enabled(if: NamespaceNetwork.isPossible))
    func `links survive a firewall that forgets idle connections`() throws {
        let (network, cluster): (NamespaceNetwork, Cluster)
        network = try NamespaceNetwork(nodes: 3)
        var firewall = NetworkFaults()
        firewall.idleSecondsMax = 5
        try network.apply(firewall)
        cluster = try Cluster(nodes: 3, Self.defaults, on: network)
        sleep(25)
        let client = try cluster[0].connect()
        #expect(try !client.call("CONSISTENCY", "W", "ALL", "TIMEOUT", "2000").isError)
        for key in 0..<16 { #expect(try client.call("SET", "k\(key)", "v") == .ok) }
    }
}
