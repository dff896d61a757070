import MartletRESP
import Testing

extension ClusterScenarios {
    /// Commands of `CLIENT` that an operator expects to act on the whole cluster.
    @Suite struct PauseScenarios {}
}

extension ClusterScenarios.PauseScenarios {
    @Test func `a pause holds the writes of every member, also after a restart, or fails`() throws {
        let cluster = try Cluster(nodes: 3)
        #expect(try cluster[0].call("CLIENT", "PAUSE", "600000", "WRITE") == .ok)
        try cluster[2].restart()
        try cluster.waitUntilReady()
        let writers = try (0..<3).map { try cluster[$0].connect() }
        for (index, writer) in writers.enumerated() {
            try writer.send("INCR n\r\n")
            try wait(for: "the write to arrive") {
                try cluster[index].call("CLIENT", "LIST").text?.contains("cmd=incr") == true
            }
            #expect(try cluster[index].call("GET", "n") == .null)
        }
        #expect(try cluster[1].call("CLIENT", "UNPAUSE") == .ok)
        #expect(try writers.compactMap { try $0.receive().integer }.sorted() == [1, 2, 3])

        cluster[2].kill()
        let refusal = try cluster[0].call("CLIENT", "PAUSE", "600000", "WRITE").errorLine
        #expect(refusal?.outcome == .notDone && refusal?.message.contains("node 3") == true)
        #expect(try cluster[1].call("INCR", "n") == .integer(4))
    }

    @Test func `a user's connections are killed on every member`() throws {
        let cluster = try Cluster(nodes: 2)
        #expect(try cluster[0].call("ACL", "SETUSER", "app", "on", ">p") == .ok)
        let clients = try (0..<2).map { try cluster[$0].connect() }
        for client in clients { #expect(try client.call("AUTH", "app", "p") == .ok) }
        try #require(try cluster[0].call("CLIENT", "KILL", "USER", "app") == .integer(2))
        for client in clients { #expect(try client.receiveToEnd().isEmpty) }
    }
}
