import Foundation
import MartletClient
import MartletEssentials
import MartletRESP
import MartletTestSupport
import Testing

extension ClusterScenarios {
    /// Jobs on all keys, and hot keys, on real nodes.
    @Suite struct JobScenarios {}
}

extension Reply {
    /// A field of a map in RESP2.
    fileprivate subscript(name: String) -> Reply? {
        guard case .array(let items) = self, let index = items.firstIndex(of: .bulk(name)) else {
            return nil
        }
        return items.dropFirst(index + 1).first
    }
}

extension ClusterScenarios.JobScenarios {
    private static let add = "function(a, b) return a + b end"

    /// 3,000 counters, of which a third have a TTL, and ten lists.
    private func fill(_ cluster: Cluster) throws {
        let counters = (0..<3000).map {
            ["SET", "n:\($0)", "\($0)"] + ($0 % 3 == 0 ? ["EX", "900"] : [])
        }
        let lists = (1...10).map {
            ["RPUSH", "list:\($0)"] + (0..<$0 * 100).map { "element\($0)" }
        }
        let replies = try cluster[0].connect().pipeline(counters + lists)
        #expect(replies.allSatisfy { !$0.isError })
    }

    @Test func `results equal a client's computation, also with a stale replica`() async throws {
        let cluster = try Cluster(nodes: 3, ["shards": "2"])
        try fill(cluster)
        cluster[2].kill()
        let connection = try cluster[0].connect()
        let changes = (0..<100).flatMap {
            [["DEL", "n:\($0)"], ["INCRBY", "n:\($0 + 100)", "10000"]]
        }
        #expect(try connection.pipeline(changes).allSatisfy { !$0.isError })
        try cluster[2].start()
        let client = try Martlet(Martlet.Configuration(nodes: ["127.0.0.1:\(cluster.ports[2])"]))

        let values = (100..<3000).map { Double($0 < 200 ? $0 + 10_000 : $0) }
        let all = try await client.aggregate(of: .value, top: 2, groupedBy: ":")
        #expect(all.totals.keys == 2910 && all.totals.sum == values.reduce(0, +))
        #expect(all.totals.range == 200...10_199 && all.top.map(\.key) == ["n:199", "n:198"])
        let sizes = try connection.pipeline((1...10).map { ["MEMORY", "USAGE", "list:\($0)"] })
        let bytes = sizes.reduce(0) {
            if case .integer(let size) = $1 { $0 + Int(size) } else { $0 }
        }
        #expect(all.groups["list:"]?.bytes == bytes && all.types["list"]?.keys == 10)

        let lengths = try await client.mapReduce(
            KeyQuery(type: "list"), map: "function(key) return redis.call('llen', key) end",
            reduce: Self.add)
        #expect(lengths == "5500")
        let histogram = try await client.mapReduce(
            KeyQuery(matching: "list:10"), map: "function() return {[1000] = {1, 2}} end",
            reduce: Self.add)
        #expect(histogram == "{\"1000\":[1,2]}")
        let volatile = KeyQuery(matching: "n:*", timeToLive: 800...900)
        #expect(try await client.deleteAll(volatile, isDryRun: true) == 966)
        #expect(try await client.deleteAll(volatile) == 966)
        #expect(try connection.call("EXISTS", "n:102", "n:103") == .integer(1))
        #expect(try await client.expireAll(KeyQuery(matching: "list:*"), seconds: 500) == 10)
        let count = try cluster[1].martletctl("keys", "count", "--volatile").output
        #expect(count.hasPrefix("10 keys"))
        #expect(try cluster[1].martletctl("keys", "usage").output.contains(/n:\s+1934\b/))
        #expect(
            try cluster[1].martletctl("keys", "biggest", "--top", "1").output.contains("list:10"))
    }

    @Test func `a job outlives a node, can be cancelled, and names what it misses`() throws {
        let cluster = try Cluster(nodes: 4)
        try fill(cluster)
        _ = try cluster[0].order("keyspace", "set", "cache:", "n=1")
        _ = try cluster.waitForRest()
        let connection = try cluster[0].connect()
        func start(_ map: String) throws -> String {
            try #require(
                try connection.call("DKEYS", "MAPREDUCE", map, Self.add, "MATCH", "n:*", "ASYNC")
                    .text)
        }
        func status(_ id: String) throws -> Reply { try connection.call("DKEYS", "STATUS", id) }
        let slow = try start(
            "function(key) for i = 1, 2e5 do end return tonumber(redis.call('get', key)) end")
        try wait(for: "progress") { try status(slow)["keys"] != .integer(0) }
        cluster[3].kill()
        try wait(for: "the result") { try status(slow)["state"] != .bulk("running") }
        #expect(try status(slow)["result"]?["value"] == .bulk("\((0..<3000).reduce(0, +))"))
        #expect(try status(slow)["retries"] != .integer(0))

        let write = "function(key) return redis.call('del', key) end"
        #expect(try connection.call("DKEYS", "MAPREDUCE", write, Self.add).isError("ERR"))
        #expect(try connection.call("DKEYS", "MAPREDUCE", "1 +", Self.add).isError("ERR"))
        let endless = try start("function() while true do end end")
        #expect(try cluster[1].martletctl("keys", "jobs").output.contains(endless))
        #expect(try cluster[1].call("DKEYS", "CANCEL", endless)["state"] == .bulk("cancelled"))

        let run = try cluster[0].martletctl("keys", "count")
        #expect(!run.isSuccess && run.errors.contains(/missing slots \d+-\d+/))
    }

    @Test func `the client lists and cancels jobs, and finds hot keys`() async throws {
        let cluster = try Cluster(nodes: 3)
        try fill(cluster)
        let client = try Martlet(Martlet.Configuration(nodes: ["127.0.0.1:\(cluster.ports[1])"]))
        let endless = ["DKEYS", "MAPREDUCE", "function() while true do end end", Self.add, "ASYNC"]
        let id = try #require(try cluster[0].connect().call(endless).text)
        #expect(try await client.jobs().map { [$0.id, $0.kind] } == [[id, "mapreduce"]])
        try await client.cancelJob(id)
        #expect(try await client.jobs().map(\.state) == ["cancelled"])

        let commands = Array(repeating: [["GET", "n:7"], ["INCR", "n:8"]], count: 1000)
        _ = try cluster[2].connect().pipeline(commands.flatMap(\.self))
        let hot = try await client.hotKeys(count: 1)
        #expect(hot.reads.map(\.key) == ["n:7"] && hot.writes.map(\.key) == ["n:8"])
    }

    @Test func `jobs and hot keys obey the ACL rules`() throws {
        let cluster = try Cluster(nodes: 3)
        try fill(cluster)
        let rules = ["on", ">secret", "~list:*", "+dkeys", "+llen"]
        let admin = try cluster[0].connect()
        #expect(try admin.call(["ACL", "SETUSER", "lists"] + rules) == .ok)
        for node in cluster.nodes {
            let commands = [
                ["GET", "n:7"], ["GET", "n:7"], ["INCR", "n:8"], ["LLEN", "list:1"],
            ]
            _ = try node.connect().pipeline(Array(repeating: commands, count: 300).flatMap(\.self))
        }
        let hot = try cluster[1].martletctl("keys", "hot", "--top", "1").output
        #expect(hot.contains(/(?s)n:7.*n:8/))
        let frequencies = try admin.pipeline(
            ["n:7", "list:1", "none"].map { ["OBJECT", "FREQ", $0] })
        guard case .integer(let first) = frequencies[0], case .integer(let second) = frequencies[1]
        else { throw Failure("\(frequencies)") }
        #expect(first > second && second > 0 && frequencies[2] == .null)

        let user = try cluster[0].connect()
        #expect(try user.call("AUTH", "lists", "secret") == .ok)
        #expect(try user.call("DKEYS", "AGGREGATE")["keys"] == .integer(10))
        #expect(try !"\(user.call("DKEYS", "HOT"))".contains("\(Reply.bulk("n:7"))"))
        #expect(try user.call("DKEYS", "AGGREGATE", "OF", "VALUE").isError("NOPERM"))
        #expect(try user.call("DKEYS", "DELETE", "list:*").isError("NOPERM"))
        let peek = "function(key) return #redis.call('lindex', key, 0) end"
        #expect(try user.call("DKEYS", "MAPREDUCE", peek, Self.add).isError("NOPERM"))
        let id = try #require(try admin.call("DKEYS", "AGGREGATE", "TOP", "5", "ASYNC").text)
        #expect(try user.call("DKEYS", "STATUS", id).isError("ERR"))
    }
}
