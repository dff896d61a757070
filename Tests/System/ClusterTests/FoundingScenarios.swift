import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// The first node of a shared `join` list starts while others on the list are down.
    @Suite struct FoundingScenarios {
        private func makeNodes() throws -> [Server] {
            let nodes = try (1...3).map { try Server("node \($0)") }
            for node in nodes { node.seeds = nodes.map(\.peerAddress) }
            return nodes
        }

        private func expectNoKeys(at node: Server) throws {
            let commands = [["GET", "key"], ["SET", "key", "lost"], ["SCAN", "0"], ["DBSIZE"]]
            for reply in try node.connect().pipeline(commands + [["EVAL", "return 1", "1", "key"]])
            {
                #expect(reply.isError("LOADING") && reply.errorLine?.outcome == .notDone)
            }
            #expect(try node.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster").items == nil)
            for path in ["/ready", "/serving"] { #expect(try node.get(path).status == 503) }
        }

        @Test func `no key is served until every listed node has joined`() throws {
            let nodes = try makeNodes()
            for node in nodes[...1] { try node.start() }
            for node in nodes[...1] { try node.restart() }
            for node in nodes[...1] { try expectNoKeys(at: node) }
            #expect(try nodes[0].get("/ready").body.contains(nodes[2].peerAddress))
            try nodes[2].start()
            for node in nodes {
                try wait(for: "a write") { try node.call("SET", "key", "1") == .ok }
            }
        }

        @Test func `a first node that has lost its directory starts no second cluster`() throws {
            let nodes = try makeNodes()
            for node in nodes { try node.launch() }
            for node in nodes { try node.waitUntilServing() }
            try wait(for: "a write") {
                try nodes[1].call("DCALL", "PW", "3", "DO", "SET", "key", "kept") == .ok
            }
            for node in nodes { try node.stop() }
            try FileManager.default.removeItem(atPath: nodes[0].dataDirectory)
            try nodes[0].start()
            try expectNoKeys(at: nodes[0])
            for node in nodes[1...] { try node.launch() }
            try wait(for: "the first to give up") {
                try nodes[0].get("/ready").body.contains("'recover yes'")
            }
            try wait(for: "the refusal") { try nodes[0].call("DBSIZE").isError("CLUSTERDOWN") }
            try wait(for: "the old data") { try nodes[1].call("GET", "key") == .bulk("kept") }
        }

        @Test func `found yes confirms the cluster for good`() throws {
            let nodes = try makeNodes()
            try nodes[0].start()
            try expectNoKeys(at: nodes[0])
            let seeds = nodes[0].seeds
            nodes[0].seeds = []
            try nodes[0].restart()
            try expectNoKeys(at: nodes[0])
            nodes[0].seeds = seeds
            for found in ["yes", "no"] {
                nodes[0].settings["found"] = found
                try nodes[0].restart()
                #expect(try nodes[0].call("SET", "key", "1") == .ok)
            }
        }
    }
}
