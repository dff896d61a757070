import MartletRESP
import MartletTestSupport
import Testing

extension ProcessTests {
    /// Blocking reads of streams through three real nodes.
    @Suite struct StreamServerTests {
        /// Sends `line` through a new client of `server`, and returns once it is blocked.
        private func block(_ line: String, at server: TestServer) throws -> TestClient {
            let (client, observer) = (try server.client(), try server.client())
            func blockedCount() throws -> Int {
                (try observer.say("CLIENT LIST").text ?? "").matches(of: /flags=\w*b/).count
            }
            let before = try blockedCount()
            try client.send(inline: line)
            try #require(try eventually { try blockedCount() > before }, "\(line)")
            return client
        }

        private func reply(_ key: String, _ id: String) -> Reply {
            let entry = Reply.array([.bulk(id), .array([.bulk("f"), .bulk("v")])])
            return .array([.array([.bulk(key), .array([entry])])])
        }

        @Test func `an entry wakes every reader, and one consumer of each group`() throws {
            let servers = try TestServer.cluster(of: 3, "--shards", "2")
            let writer = try servers[0].client()
            try writer.run("XADD", "s", "1", "f", "old")
            for group in ["g", "h"] { try writer.run("XGROUP", "CREATE", "s", group, "$") }
            let readers = try servers.map { try block("XREAD BLOCK 0 STREAMS none s $ $", at: $0) }
            let consumers = try zip(["g a", "h a", "g b"], servers).map {
                try block("XREADGROUP GROUP \($0) COUNT 1 BLOCK 0 STREAMS s >", at: $1)
            }
            try writer.run("XADD", "s", "2", "f", "v")
            for client in readers + [consumers[1]] {
                #expect(try client.reply() == reply("s", "2-0"))
            }
            try writer.run("XADD", "s", "3", "f", "v")
            // A consumer counts as blocked before its place in the line is registered.
            let both = [try consumers[0].reply(), try consumers[2].reply()]
            #expect(both.contains(reply("s", "2-0")) && both.contains(reply("s", "3-0")))
            #expect(try writer.say("XREAD BLOCK 20 STREAMS s $") == .nullArray)
        }

        @Test func `removing the group or the key ends a consumer's wait, but not a reader's`()
            throws
        {
            let servers = try TestServer.cluster(of: 3, "--shards", "2")
            let writer = try servers[0].client()
            for group in ["g", "h"] {
                try writer.run("XGROUP", "CREATE", "s", group, "$", "MKSTREAM")
            }
            let reader = try block("XREAD BLOCK 0 STREAMS s $", at: servers[1])
            let first = try block("XREADGROUP GROUP g c BLOCK 0 STREAMS s >", at: servers[1])
            let second = try block("XREADGROUP GROUP h c BLOCK 0 STREAMS s >", at: servers[2])
            try writer.run("XGROUP", "DESTROY", "s", "g")
            #expect(try first.reply().errorLine?.code == "NOGROUP")
            try writer.run("DEL", "s")
            #expect(try second.reply().errorLine?.code == "NOGROUP")
            try writer.run("XADD", "s", "1", "f", "v")
            #expect(try reader.reply() == reply("s", "1-0"))
        }
    }
}
