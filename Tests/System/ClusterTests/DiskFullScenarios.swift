import Foundation
import MartletEssentials
import MartletHashing
import MartletHistories
import MartletRESP
import Testing

extension ClusterScenarios {
    @Suite(.enabled(if: SmallDisk.isPossible, "mounting a small disk needs root"))
    struct DiskFullScenarios {}
}

extension ClusterScenarios.DiskFullScenarios {
    private static let mebibytes = 256
    private static let valueSize = 1 << 20

    /// Writes values of a MiB until the node refuses one; the keys that it took.
    private func write(_ prefix: String, to node: Server, limit: Int) throws -> [String] {
        var random = SeededRandom(seed: xxh3(Array(prefix.utf8)))
        var keys: [String] = []
        while keys.count < limit {
            let key = "\(prefix):\(keys.count)"
            let value = random.bytes(count: Self.valueSize)
            let reply = try node.call([Array("SET".utf8), Array(key.utf8), value])
            if reply.isError("DISKFULL") { return keys }
            guard reply == .ok else { throw Failure("SET answers \(reply)") }
            keys.append(key)
        }
        return keys
    }

    private func waitUntilFull(_ node: Server) throws {
        try wait(for: "the full node to notice") {
            try node.get("/metrics").body.contains("martlet_disk_state 2")
        }
    }

    @Test func `on a full disk reads and deletes go on, and writes once there is space`() throws {
        let cluster = try Cluster(nodes: 0)
        var disk: SmallDisk?
        // On a busy machine, the writes between two measurements can use up a lower floor.
        let node = try cluster.add(["disk-floor": "64mb"]) {
            disk = try SmallDisk(of: $0, mebibytes: 2 * Self.mebibytes)
        }
        #expect(try node.call("SET", "small", "1") == .ok)
        var probes = (0..<20).map { "{first:1}\($0)" }
        for probe in probes { #expect(try node.call("SET", probe, "1") == .ok) }
        try disk?.fill(mebibytes: 270)
        let keys = try write("first", to: node, limit: Self.mebibytes)
        #expect((10..<Self.mebibytes).contains(keys.count))
        #expect(try node.call("SET", "other", "1").isError("DISKFULL"))
        let readiness = try node.get("/ready")
        #expect(readiness.status == 503)
        #expect(readiness.body.contains("disk"))
        #expect(try node.call("GET", "small") == .bulk("1"))
        #expect(try node.call("STRLEN", keys[0]) == .integer(1 << 20))
        #expect(try node.call("DEL", keys[0]) == .integer(1))
        #expect(try node.call("GET", keys[0]) == .null)

        // Somebody else takes the rest.
        try disk?.fill()
        try waitUntilFull(node)
        // A shard learns of it at its next tick or write. The probes are on that of `keys[1]`.
        try wait(for: "the key's shard to notice") {
            try node.call("DEL", probes.popLast() ?? "").isError("DISKFULL")
        }
        #expect(try node.call("SET", "other", "1").isError("DISKFULL"))
        #expect(try node.call("GET", "small") == .bulk("1"))
        // Now not even a delete can be stored: it is refused, and has no effect.
        #expect(try node.call("DEL", keys[1]).isError("DISKFULL"))
        #expect(try node.call("STRLEN", keys[1]) == .integer(1 << 20))
        #expect(try node.call("GET", "small") == .bulk("1"))
        #expect(node.isRunning)
        try disk?.empty()
        try wait(for: "writes to go on") { try node.call("SET", "other", "2") == .ok }
        try wait(for: "the node to be ready") { try node.get("/ready").status == 200 }
        #expect(try write("second", to: node, limit: 5).count == 5)
        #expect(try node.call("DEL", keys[1]) == .integer(1))
        #expect(try node.call("GET", "small") == .bulk("1"))
        #expect(try node.stop() == .exited(0))
    }

    @Test func `a node stops cleanly if space comes back while it stops`() throws {
        let cluster = try Cluster(nodes: 0)
        var disk: SmallDisk?
        let node = try cluster.add { disk = try SmallDisk(of: $0, mebibytes: Self.mebibytes) }
        try disk?.fill()
        try waitUntilFull(node)
        node.process?.signal(SIGTERM)
        try wait(for: "the node to wait for space") { node.log.contains("for disk space") }
        try disk?.empty()
        #expect(try node.process?.wait() == .exited(0))
    }

    @Test func `deletes alone bring a node back`() throws {
        let cluster = try Cluster(nodes: 0)
        let node = try cluster.add { _ = try SmallDisk(of: $0, mebibytes: Self.mebibytes) }
        let keys = try write("first", to: node, limit: Self.mebibytes)
        #expect((10..<Self.mebibytes).contains(keys.count))
        for key in keys.prefix(keys.count / 2) {
            #expect(try node.call("DEL", key) == .integer(1))
        }
        try wait(for: "the space of what was deleted", within: .seconds(30)) {
            try node.call("SET", "other", "1") == .ok
        }
        #expect(try node.get("/metrics").body.contains("martlet_disk_state 0"))
        // Partition after partition: the first space may be used up before the last has come.
        var again = 0
        try wait(for: "room for half of that", within: .seconds(30)) {
            let missing = keys.count / 4 - again
            again += try write("second \(again)", to: node, limit: missing).count
            return again == keys.count / 4
        }
        for key in keys.suffix(keys.count / 2) {
            #expect(try node.call("STRLEN", key) == .integer(1 << 20))
        }
        #expect(try node.stop() == .exited(0))
    }

    @Test func `one node with a full disk does not stop the others`() throws {
        let cluster = try Cluster(nodes: 2)
        var disk: SmallDisk?
        let full = try cluster.add {
            disk = try SmallDisk(of: $0, mebibytes: Self.mebibytes)
        }
        try cluster.waitUntilReady()
        for index in 0..<20 { #expect(try cluster[0].call("SET", "key:\(index)", "1") == .ok) }
        try disk?.fill()
        try waitUntilFull(full)
        for index in 0..<20 {
            #expect(try cluster[index % 3].call("SET", "key:\(index)", "2") == .ok)
            #expect(try cluster[(index + 1) % 2].call("GET", "key:\(index)") == .bulk("2"))
            #expect(try full.call("GET", "key:\(index)") == .bulk("2"))
        }
        #expect(full.isRunning)
        try disk?.empty()
        try wait(for: "the node to be ready", within: .seconds(60)) {
            try full.get("/ready").status == 200
        }
        #expect(try full.call("SET", "healed", "1") == .ok)
        #expect(try cluster[1].call("GET", "healed") == .bulk("1"))
        for index in 0..<20 { #expect(try full.call("GET", "key:\(index)") == .bulk("2")) }
    }

    /// With five nodes fallbacks take what the full one refuses, with three the coordinators.
    @Test(arguments: [3, 5])
    func `under load a full disk costs nobody a write, and the node is whole again`(
        nodes: Int
    ) throws {
        let cluster = try Cluster(nodes: nodes - 1, ["request-timeout-ms": "3000"])
        var disk: SmallDisk?
        let full = try cluster.add {
            disk = try SmallDisk(of: $0, mebibytes: Self.mebibytes)
        }
        try cluster.waitUntilReady()
        // What it is storing when its disk fills has an unknown outcome.
        let load = Load(on: Array(cluster.nodes.dropLast()), Load.Plan(seed: UInt64(nodes)))
        try load.waitFor(more: 300)
        try disk?.fill()
        try waitUntilFull(full)
        try load.waitFor(more: 1000)
        #expect(try full.call("SET", "forwarded", "1") == .ok)
        #expect(full.isRunning)
        try disk?.empty()
        try wait(for: "the node to be ready", within: .seconds(60)) {
            try full.get("/ready").status == 200
        }
        #expect(try full.call("SET", "healed", "1") == .ok)
        try load.waitFor(more: 300)
        let record = load.stop()
        #expect(record.troubles.map(\.description) == [])
        #expect(try cluster.defects(in: record, load.plan, .eventual, after: .hints) == [])
    }
}
