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
}
