import Foundation
import MartletEssentials
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Keyspaces with a size bound.
    @Suite struct CacheScenarios {}
}

extension ClusterScenarios.CacheScenarios {
    private func waitForSize(_ sizes: ClosedRange<Int>, at node: Server) throws {
        try wait(for: "a size of \(sizes)") {
            let list = try node.martletctl("--json", "keyspace", "list")
            let bound = try JSON(parsing: Array(list.output.utf8))["bounds"]?.elements.first
            return bound?["complete"] == true && sizes.contains(bound?["size"]?.integer ?? -1)
        }
    }

    @Test func `a cache shrinks while a node is down, which brings no evicted key back`() throws {
        let cluster = try Cluster(nodes: 3, ["shards": "2", "partitions": "64"])
        // With its key, 1,000 bytes.
        let value = String(repeating: "v", count: 991)
        let keys = (100..<300).map { "cache:\($0)" }
        for key in keys + ["queue"] { #expect(try cluster[0].call("SET", key, value) == .ok) }
        func set(_ size: String) throws {
            try wait(for: "a bound") {
                try cluster[0].martletctl("keyspace", "set", "cache:", size, "evict=lru").isSuccess
            }
        }
        func count(at node: Server) throws -> Int {
            try keys.count { try node.call("EXISTS", $0) == .integer(1) }
        }
        try set("size-max=1mb")
        try waitForSize(200_000...200_000, at: cluster[1])
        let refused = try cluster[0].martletctl("keyspace", "set", "cache:", "mode=linearizable")
        #expect(refused.errors.contains("linearizable keys cannot be evicted"))

        cluster[2].kill()
        try set("size-max=100k")
        try waitForSize(1...100_000, at: cluster[1])
        try set("size-max=1mb")
        let left = try count(at: cluster[0])
        try cluster[2].start()
        try cluster.waitUntilReady()
        #expect(try count(at: cluster[2]) == left)
        try waitForSize(left * 1000...left * 1000, at: cluster[2])
        #expect(try cluster[2].call("EXISTS", "queue") == .integer(1))
    }

    @Test func `reads after CLIENT NO-TOUCH keep no key from eviction`() throws {
        // With one replica, half of the commands are forwarded.
        let cluster = try Cluster(nodes: 2, ["n": "1"])
        try wait(for: "a bound") {
            try cluster[0].martletctl("keyspace", "set", "c:", "size-max=200k", "evict=lru")
                .isSuccess
        }
        let value = String(repeating: "v", count: 1000)
        let (used, scanned) = ((0..<20).map { "c:used:\($0)" }, (0..<20).map { "c:scan:\($0)" })
        let (client, scanner) = (try cluster[0].connect(), try cluster[0].connect())
        #expect(try scanner.call("CLIENT", "NO-TOUCH", "ON") == .ok)
        _ = try client.pipeline((used + scanned).map { ["SET", $0, value] })
        var count = 0
        try wait(for: "the scanned keys to be evicted", within: .seconds(60), every: 50_000) {
            _ = try client.pipeline((count..<count + 10).map { ["SET", "c:new:\($0)", value] })
            count += 10
            _ = try scanner.pipeline(used.map { ["TOUCH", $0] })
            _ = try scanner.call(["MGET"] + scanned)
            _ = try scanner.call(
                ["EVAL", "return redis.call('MGET', unpack(KEYS))", "20"] + scanned)
            return try scanner.pipeline(scanned.map { ["GET", $0] }).allSatisfy { $0 == .null }
        }
        #expect(try client.call(["EXISTS"] + used).integer ?? 0 > used.count / 2)
    }
}
