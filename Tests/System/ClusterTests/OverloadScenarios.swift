import Glibc
import MartletRESP
import Testing

extension ClusterScenarios {
    /// More than a node can do, and a peer that does nothing: clients hear of it or go on, and
    /// nobody's memory grows with what was asked.
    @Suite struct OverloadScenarios {}
}

extension ClusterScenarios.OverloadScenarios {
    @Test func `a shard that is behind says OVERLOADED, and serves again when it is not`() throws {
        let node = try Server.alone(["shards": "1", "overload-delay-ms": "1"])
        let client = try node.connect()
        let gets = Array(repeating: ["GET", "none"], count: 100_000)
        let flood = gets.flatMap { RedisConnection.encode($0.map { Array($0.utf8) }) }
        // A pass of the loop is short whatever clients send. It is long where the process, or the
        // machine, stands still half way.
        try wait(for: "the shard to refuse", within: .seconds(120)) {
            try client.send(flood)
            node.pause()
            usleep(1_200_000)
            node.resume()
            let refused = try gets.map { _ in try client.receive() }.filter { $0 != .null }
            #expect(refused.allSatisfy { $0.isError("OVERLOADED") })
            return !refused.isEmpty
        }
        try wait(for: "the shard to have caught up") { try node.call("GET", "none") == .null }
        #expect(try node.metric("martlet_overloads_total") > 0)
    }

    /// Each reply starts a client's next command, while proposals still wait for the same batch.
    @Test func `no write of many short pipelines times out`() throws {
        let cluster = try Cluster(nodes: 3, ["shards": "1", "wal-sync": "1000"])
        let load = "--connections 150 --pipeline 2 --keys 20000 --operations 30000 --timeout 10 set"
        let run = try Certificates.run(
            "martlet-bench",
            ["--json", "--server", cluster[0].place.client.text]
                + load.split(separator: " ").map(String.init))
        #expect(run.isSuccess && !run.output.contains("TIMEOUT"), "\(run.output)\(run.errors)")
    }

    /// Bytes of each value; some hundred of them fill all queues that the nodes have.
    private static let valueSize = 64 << 10
    /// Values written while the peer stands still: 160 MiB.
    private static let valueCount = 2560
    /// `memory` is full before the pause. What may come to it: `peer-queue-max`, the hints in
    /// memory (8 MiB), commands that a flush would begin anew (16 MiB), what the allocator makes of
    /// that, and all that is sent in the second until the peer is known to be silent. That depends
    /// on the machine: some 90 MiB were seen in all. Less than the values, which are all there is
    /// where nothing is bounded.
    private static let growthMax = 128 << 20

    @Test func `while a node stands still, memory stays bounded and clients go on`() throws {
        let cluster = try Cluster(
            nodes: 3,
            [
                "shards": "1", "memory": "64mb", "peer-queue-max": "16mb",
                "request-timeout-ms": "1000",
            ])
        let others = cluster.nodes.dropLast()
        _ = try write(2048, to: others.map(\.port), "before")
        let before = others.map { $0.process?.residentBytes ?? 0 }

        cluster[2].pause()
        defer { cluster[2].resume() }
        let replies = try write(Self.valueCount, to: others.map(\.port), "during")
        for (node, before) in zip(others, before) {
            let growth = (node.process?.residentBytes ?? 0) - before
            #expect(growth < Self.growthMax, "\(node.name) has grown by \(growth >> 20) MiB")
        }
        let refused = replies.filter { $0 != .ok }
        #expect(refused.allSatisfy { $0.isError("OVERLOADED") || $0.isError("NOQUORUM") })
        // All but what was under way until the silence was noticed.
        #expect(replies.count - refused.count > Self.valueCount / 2)
        for node in others { #expect(try node.call("SET", "after", "1") == .ok) }
    }

    /// Writes so many values through all of the nodes, eight at a time.
    private func write(_ count: Int, to ports: [UInt16], _ prefix: String) throws -> [Reply] {
        let value = [UInt8](repeating: 0x76, count: Self.valueSize)
        let parts = try concurrently(8) { part in
            let client = try RedisConnection(port: ports[part % ports.count])
            return try (0..<count / 8).map { index in
                let key = Array("\(prefix):\(part):\(index)".utf8)
                return try client.call([Array("SET".utf8), key, value])
            }
        }
        return parts.flatMap { $0 }
    }
}
