import MartletEssentials
import MartletRESP
import Testing

extension ClusterScenarios {
    /// What replicas find out and mend by themselves, though nobody reads.
    @Suite struct AntiEntropyScenarios {
        private static let count = 20_000

        /// Hints for most of what is written do not fit.
        private static let settings = ["hint-bytes-max": "1mb", "anti-entropy-period": "2"]

        private func repaired(in cluster: Cluster) throws -> Double {
            try cluster.nodes.reduce(0) {
                $0 + (try $1.metric("martlet_anti_entropy_keys_repaired_total"))
            }
        }

        /// Partitions that some node shares with another and has not found to be the same.
        private func unverified(in cluster: Cluster) throws -> Int {
            try cluster.nodes.reduce(0) { sum, node in
                let report = try JSON(parsing: Array(try node.get("/v1/repair").body.utf8))
                let peers = report["peers"]?.elements ?? []
                return try sum
                    + peers.reduce(0) { sum, peer in
                        let all = try #require(peer["partitions"]?.integer)
                        return sum + all - (peer["verified"]?.integer ?? 0)
                    }
            }
        }

        @Test func `a node that has missed more than hints can keep is filled again`() throws {
            let cluster = try Cluster(nodes: 3, Self.settings)
            let value = String(repeating: "v", count: 200)
            func write(_ words: (Int) -> [String]) throws {
                let connection = try cluster[0].connect()
                for start in stride(from: 0, to: Self.count, by: 500) {
                    for reply in try connection.pipeline((start..<start + 500).map(words)) {
                        #expect(!reply.isError, "\(reply)")
                    }
                }
            }
            try write { ["SET", "a:\($0)", "old"] }
            cluster[2].kill()
            // New ones, others in place of old ones, and deletions.
            try write { $0 % 2 == 0 ? ["SET", "b:\($0)", value] : ["SET", "a:\($0)", value] }
            try write { $0 % 4 == 0 ? ["DEL", "a:\($0)"] : ["SET", "c:\($0 % 100)", "\($0)"] }
            #expect(try cluster[0].metric("martlet_hints_dropped_total") > 0)
            try cluster[2].start()
            try wait(for: "all replicas to be found the same", within: .seconds(90)) {
                try unverified(in: cluster) == 0
            }
            #expect(try repaired(in: cluster) > 1000)
            for number in stride(from: 0, to: Self.count, by: 97) {
                for key in ["a:\(number)", "b:\(number)"] {
                    let report = try cluster[0].get("/v1/explain?key=\(key)").body
                    #expect(report.contains(#""agree":true"#), "\(report)")
                }
            }
        }

        /// What a node says of another one: partitions that are verified, and what is held back.
        private func standing(
            of peer: Int, at node: Server
        ) throws -> (partitions: Int, verified: Int, heldBack: JSON?) {
            let report = try JSON(parsing: Array(try node.get("/v1/repair").body.utf8))
            let found = report["peers"]?.elements.first { $0["number"]?.integer == peer }
            return (
                try #require(found?["partitions"]?.integer),
                try #require(found?["verified"]?.integer), found?["held_back"]
            )
        }

        @Test func `who holds partitions back is named until they are the same again`() throws {
            let cluster = try Cluster(nodes: 3, ["anti-entropy-period": "2"])
            try wait(for: "all replicas to be found the same", within: .seconds(90)) {
                try unverified(in: cluster) == 0
            }
            cluster[2].kill()
            try wait(for: "node 3 to be missed") {
                let (partitions, _, heldBack) = try standing(of: 3, at: cluster[0])
                return heldBack == [["by": "unreachable", "partitions": .integer(partitions)]]
            }
            #expect(try cluster[0].metric("martlet_anti_entropy_held_back") > 0)
            #expect(try standing(of: 2, at: cluster[0]).verified > 0)
            try cluster[2].start()
            try wait(for: "nothing to be held back any more", within: .seconds(90)) {
                let (partitions, verified, heldBack) = try standing(of: 3, at: cluster[0])
                return verified == partitions && heldBack == []
            }
            let order = try cluster[0].martletctl("repair", "now", "--slots", "0-1", "2")
            #expect(
                order.output.hasPrefix("Node 1 is comparing partition 0 with node 2.\n"),
                "\(order.output)\(order.errors)")
        }
    }
}
