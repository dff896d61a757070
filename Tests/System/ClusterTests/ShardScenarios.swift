import MartletRESP
import MartletTestSupport
import Testing

extension ClusterScenarios {
    /// Nodes with several shards.
    @Suite struct ShardScenarios {}
}

extension ClusterScenarios.ShardScenarios {
    private static let handOvers = "martlet_shard_messages_total"

    private func write(_ count: Int, at node: Server) throws {
        let commands = (0..<count).map { ["DCALL", "W", "ALL", "DO", "SET", "key:\($0)", "\($0)"] }
        #expect(try node.connect().pipeline(commands).allSatisfy { !$0.isError })
    }

    @Test func `a replica's requests arrive at the shard that owns their keys`() throws {
        let cluster = try Cluster(nodes: 3, ["shards": "4"])
        cluster[2].kill()
        try cluster[2].start()
        try wait(for: "all replicas") {
            try (0..<64).allSatisfy {
                try !cluster[0].call("DCALL", "W", "ALL", "PW", "ALL", "DO", "SET", "\($0)", "v")
                    .isError
            }
        }
        let before = try cluster.nodes.map { try $0.metric(Self.handOvers) }
        try write(2000, at: cluster[0])
        let added = try zip(cluster.nodes, before).map { try $0.metric(Self.handOvers) - $1 }
        // The coordinator passes three quarters of the commands and their replies between shards.
        #expect(added[0] > 2000 && added[1] < 500 && added[2] < 500, "\(added)")
    }

    @Test func `nodes with different numbers of shards replicate to each other`() throws {
        let cluster = try Cluster(nodes: 3, ["shards": "4"])
        for (index, shards) in [(1, "3"), (2, "1")] {
            cluster[index].kill()
            cluster[index].settings["shards"] = shards
            try cluster[index].start()
        }
        for node in cluster.nodes {
            try wait(for: "all replicas") {
                let commands = (0..<200).map {
                    ["DCALL", "W", "ALL", "PW", "ALL", "DO", "SET", "key:\($0)", "\(node.port)"]
                }
                return try node.connect().pipeline(commands).allSatisfy { !$0.isError }
            }
            let reads = (0..<200).map { ["DCALL", "R", "1", "DO", "GET", "key:\($0)"] }
            for other in cluster.nodes {
                #expect(
                    try other.connect().pipeline(reads).allSatisfy { $0.text == "\(node.port)" })
            }
        }
    }
}
