import Foundation
import MartletClient
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Commands about all keys with `cluster-mode yes`, where a node answers for its own slots.
    @Suite struct ClusterModeScenarios {}
}

extension ClusterScenarios.ClusterModeScenarios {
    private static let keys = (0..<600).map { "key:\($0)" }.sorted()
    private static let python = "/usr/bin/python3"
    private static let hasRedisPy =
        (try? Run(python, ["-c", "import redis.cluster"]))?.isSuccess ?? false

    private func filledCluster() throws -> Cluster {
        let cluster = try Cluster(nodes: 2, ["cluster-mode": "yes", "n": "2"])
        try cluster.waitForRest()
        let replies = try cluster[0].connect().pipeline(Self.keys.map { ["SET", $0, "v"] })
        #expect(replies.allSatisfy { $0 == .ok })
        return cluster
    }

    private func join(_ cluster: Cluster) throws {
        try cluster.add()
        try cluster.waitUntilReady()
        try cluster.waitForRest()
    }

    @Test func `export and MartletClient see every key`() async throws {
        let cluster = try filledCluster()
        let client = try Martlet(Martlet.Configuration(nodes: [cluster[0].place.client.text]))
        #expect(try await client.keys().map(\.description).sorted() == Self.keys)
        var scanned: [String] = []
        for try await key in client.scan(pageCount: 50) {
            if scanned.isEmpty { try join(cluster) }
            scanned.append(key.description)
        }
        #expect(scanned.sorted() == Self.keys)
        try wait(for: "all keys to be counted") {
            try cluster[2].call("DGLOBAL", "DBSIZE") == .integer(600)
        }
        #expect(try await client.dbsize() == 600)
        let export = try Run(
            Server.program + "-dump",
            ["export", cluster[0].folder.path("dump"), "--node", cluster[1].place.client.text])
        #expect(export.output.hasPrefix("Done: 600 keys"), "\(export.output)\(export.errors)")
        try await client.del(Self.keys.dropFirst().map { Key($0) })
        for node in cluster.nodes {
            #expect(try node.call("DGLOBAL", "RANDOMKEY") == .bulk(Self.keys[0]))
        }
        #expect(try cluster[0].call("DGLOBAL", "FLUSHALL").isError)
        #expect(try cluster[0].call("DGLOBAL", "KEYS").isError)
        await client.close()
    }

    /// Continues a scan to its end.
    private func scan(_ connection: RedisConnection, from start: String) throws -> [String] {
        var (cursor, keys) = (start, [String]())
        repeat {
            let page = try #require(try connection.call("SCAN", cursor, "COUNT", "20").items)
            cursor = page[0].text ?? "0"
            keys += page[1].items?.compactMap(\.text) ?? []
        } while cursor != "0"
        return keys
    }

    @Test func `a scan of all masters survives a join, and the next one is told of it`() throws {
        let cluster = try filledCluster()
        let connections = try cluster.nodes.map { try $0.connect() }
        let routing = try cluster[1].connect()
        _ = try routing.call("CLUSTER", "SLOTS")
        let pages = try connections.map { try #require($0.call("SCAN", "0", "COUNT", "5").items) }
        try join(cluster)
        var found = pages.flatMap { $0[1].items?.compactMap(\.text) ?? [] }
        for (connection, page) in zip(connections, pages) {
            found += try scan(connection, from: try #require(page[0].text))
        }
        #expect(Set(found).sorted() == Self.keys)

        for (connection, reply) in [
            (connections[0], try connections[0].call("SCAN", "0")),
            (routing, try routing.call("DBSIZE")),
        ] {
            guard case .error(let text) = reply else { throw Failure("no error: \(reply)") }
            #expect(text.hasPrefix("CLUSTERDOWN "))
            #expect(try !connection.call("DBSIZE").isError)
        }
        let again = try (connections + [cluster[2].connect()]).flatMap { try scan($0, from: "0") }
        #expect(again.sorted() == Self.keys)
    }

    @Test(.enabled(if: hasRedisPy, "python3-redis is not installed"))
    func `redis-py scans all keys with a slot map from before a join`() throws {
        let cluster = try filledCluster()
        let folder = try TemporaryFolder()
        let script = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "Clients/stale_scan.py").path
        let child = try ChildProcess(
            Self.python, ["-B", script, "\(cluster[1].port)", folder.path("joined")],
            output: folder.path("out"), errors: folder.path("err"))
        try wait(for: "redis-py to connect") { folder.text("out") == "connected\n" }
        try join(cluster)
        try Data().write(to: URL(filePath: folder.path("joined")))
        #expect(try child.wait(within: .seconds(60)) == .exited(0), "\(folder.text("err"))")
        #expect(folder.text("out") == "connected\n600 keys, 600 distinct\n")
    }
}
