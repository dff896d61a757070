import Foundation
import MartletClient
import MartletEssentials
import MartletRESP
import MartletTestSupport
import Synchronization
import Testing

extension ClusterScenarios {
    /// Linearizable keyspaces on real nodes.
    @Suite struct LinearizableScenarios {}
}

extension Cluster {
    /// Returns when the keys have the mode on every node.
    func setMode(_ words: String...) throws {
        let run = try self[0].martletctl(["keyspace"] + words)()
        guard run.isSuccess else { throw Failure("martletctl \(words): \(run.errors)") }
        try wait(for: "the change of modes") {
            try nodes.allSatisfy {
                try !$0.martletctl("keyspace", "list").output.contains("changing")
            }
        }
    }
}

extension ClusterScenarios.LinearizableScenarios {
    @Test func `a scan shows writes that followers have not applied yet`() throws {
        let cluster = try Cluster(nodes: 3)
        try cluster.setMode("set", "lin:", "mode=linearizable")
        let keys = (0..<40).map { "lin:\($0)" }
        for node in cluster.nodes {
            let connection = try node.connect()
            for (command, count) in [(["SET", "v"], keys.count), (["DEL"], 0)] {
                let writes = keys.map { [command[0], $0] + command.dropFirst() }
                try wait(for: "the writes") {
                    try connection.pipeline(writes).allSatisfy { !$0.isError }
                }
                guard case .array(let found) = try connection.call("KEYS", "lin:*") else {
                    throw Failure("KEYS has failed")
                }
                #expect(found.count == count)
            }
        }
    }

    private func record(
        mode: String,
        faults: (Cluster, any FaultyNetwork, FakeClock) -> [(
            begin: () throws -> Void, end: () throws -> Void
        )]
    ) throws -> (judged: Int, defects: [String]) {
        let network = try Network.make(nodes: 5)
        let cluster = try Cluster(nodes: 4, ["probe-period-ms": "200"], on: network)
        var clock: FakeClock?
        try cluster.add { clock = try $0.useClock(aheadSeconds: 0) }
        try cluster.waitUntilReady()
        try cluster.setMode("set", "lin:", "mode=\(mode)")
        let clients = RecordingClients(cluster.nodes.map(\.place.client))
        defer { clients.stop() }
        func goOn() throws {
            let before = clients.successes.load(ordering: .relaxed)
            try wait(for: "commands to succeed") {
                clients.successes.load(ordering: .relaxed) > before + 60
            }
        }
        for fault in faults(cluster, network, try #require(clock)) {
            clients.useNewKeys()
            try goOn()
            try fault.begin()
            Thread.sleep(forTimeInterval: 2)
            try goOn()
            try fault.end()
            try goOn()
        }
        return try clients.finish()
    }

    @Test func `no history shows a violation under partitions, pauses, kills and clock jumps`()
        throws
    {
        let (judged, defects) = try record(mode: "linearizable") { cluster, network, clock in
            [
                ({ try network.apply(.split([0, 1], [2, 3, 4])) }, network.heal),
                ({ try network.apply(.cut(from: [2], to: [0, 1, 3, 4])) }, network.heal),
                (cluster[3].pause, cluster[3].resume),
                (cluster[1].kill, cluster[1].start),
                ({ try clock.set(aheadSeconds: 40) }, { try clock.set(aheadSeconds: -40) }),
            ]
        }
        #expect(defects == [])
        #expect(judged > 500)
    }

    @Test func `the same checker finds violations in ordered mode`() throws {
        var defects: [String] = []
        // About one run in twenty shows none.
        for _ in 0..<6 where defects.isEmpty {
            defects = try record(mode: "ordered") { _, network, _ in
                [({ try network.apply(.reset([0, 1], [2, 3, 4])) }, network.heal)]
            }.defects
        }
        #expect(!defects.isEmpty)
    }

    @Test func `keys keep their values through both changes of mode, and a minority refuses`()
        throws
    {
        let cluster = try Cluster(nodes: 3)
        let connection = try cluster[0].connect()
        let members = (0..<200).map { "member\($0)" }
        #expect(try connection.call("SELECT", "3") == .ok)
        #expect(try connection.call(["SADD", "set"] + members) == .integer(200))
        #expect(try connection.call("FENCE", "set").isError)
        try cluster.setMode("database", "3", "mode=linearizable")
        #expect(try connection.call("FENCE", "set") == .integer(0))
        #expect(try connection.call("SREM", "set", "member7") == .integer(1))
        let explained = try cluster[0].martletctl("explain", "set", "3").output
        let leader = try #require(explained.firstMatch(of: /last led by node (\d)/)?.1)
        let status = try cluster[try #require(Int(leader)) - 1].martletctl("status").output
        #expect(status.contains(/It leads [1-9]\d* partition log/))
        try cluster.setMode("database", "3", "mode=DEFAULT")
        #expect(try connection.call("SADD", "set", "member7", "member8") == .integer(1))
        try cluster.setMode("database", "3", "mode=linearizable")

        for node in cluster.nodes.dropFirst() { node.kill() }
        try wait(for: "a refusal") {
            guard case .error(let text) = try connection.call("SCARD", "set") else { return false }
            return text.hasPrefix("NOQUORUM") && ErrorLine(text).outcome == .notDone
        }
        #expect(try connection.call("SET", "other", "1").isError)
        try cluster[1].start()
        // The node may have closed the first connection while it was cut off.
        let again = try cluster[0].connect()
        #expect(try again.call("SELECT", "3") == .ok)
        try wait(for: "a leader") { try again.call("SCARD", "set") == .integer(200) }
        #expect(try again.call("EXISTS", "other") == .integer(0))
        let block = [["MULTI"], ["SET", "k", "a"], ["DGET", "k"], ["EXEC"]]
        #expect(try again.pipeline(block).last?.isError("EXECABORT") == true)
        let swaps = [["SET", "k", "a"]] + ["b", "c"].map { ["SET", "k", $0, "IFEQ", "a"] }
        #expect(try again.pipeline(swaps + [["GET", "k"]]) == [.ok, .ok, .null, .bulk("b")])
    }

    @Test func `holders of a lock never overlap, and their tokens grow, while nodes are killed`()
        async throws
    {
        let cluster = try Cluster(nodes: 3)
        try cluster.setMode("set", "lock:", "mode=linearizable")
        var configuration = Martlet.Configuration(nodes: cluster.ports.map { "127.0.0.1:\($0)" })
        configuration.timeout = .seconds(30)
        let client = try Martlet(configuration)
        let log = Holders()
        for node in cluster.nodes {
            node.kill()
            try await withThrowingTaskGroup(of: Void.self) { group in
                for _ in 0..<4 {
                    group.addTask {
                        try await client.withLock("lock:a", waiting: nil) { lock in
                            log.tokens.withLock { $0.append(lock.fencingToken) }
                            try await Task.sleep(for: .milliseconds(10))
                            log.tokens.withLock { $0.append(lock.fencingToken) }
                        }
                    }
                }
                try await group.waitForAll()
            }
            try node.start()
            try cluster.waitUntilReady()
        }
        let tokens = log.tokens.withLock { $0 }
        #expect(tokens == tokens.sorted() && Set(tokens).count == 12)

        try await client.lead("lock:leader", as: "first", leaseTime: .seconds(3)) { lock in
            try await Task.sleep(for: .seconds(3.5))
            #expect(try await client.leader(of: "lock:leader") == "first")
            #expect(try await client.fencingToken(of: "lock:leader") == lock.fencingToken)
        }
        #expect(try await client.leader(of: "lock:leader") == nil)
        let lost = await #expect(throws: ClientError.self) {
            try await client.withLock("lock:b", leaseTime: .seconds(2)) { _ in
                _ = try await client.command("DEL", "lock:b")
                try await Task.sleep(for: .seconds(60))
            }
        }
        #expect(lost?.code == .lockLost)
        await #expect(throws: ClientError.self) { try await client.withLock("other") { _ in } }
        #expect(try await client.get("other") == nil)
    }
}

private final class Holders: Sendable {
    /// Each holder's token, when it begins and when it ends.
    let tokens = Mutex<[Int64]>([])
}
