import MartletRESP
import MartletTestSupport
import Testing

extension ProcessTests {
    /// Keyspace notifications and client tracking across three nodes.
    @Suite struct ChangeFeedTests {
        private static let everything = Reply.push([.bulk("invalidate"), .null])

        private func invalidation(_ key: String) -> Reply {
            .push([.bulk("invalidate"), .array([.bulk(key)])])
        }

        private func tracker(on server: TestServer, _ options: String = "") throws -> TestClient {
            let client = try server.client()
            try client.say("HELLO 3")
            #expect(try client.say("CLIENT TRACKING ON \(options)") == .ok)
            return client
        }

        /// Skips the invalidations of everything that members cause while they still connect.
        private func nextKeys(of client: TestClient) throws -> Reply {
            var reply = try client.reply()
            while reply == Self.everything { reply = try client.reply() }
            return reply
        }

        @Test func `each event reaches a subscriber once, through any node`() throws {
            let servers = try TestServer.cluster(of: 3, "--shards", "2")
            let (writer, listener) = (try servers[1].client(), try servers[2].client())
            #expect(try servers[0].client().say("CONFIG SET notify-keyspace-events KA") == .ok)
            try listener.say("PSUBSCRIBE __keyspace@0__:*")
            let steps = [
                ("SET a 1", ["a set"]), ("RENAME a b", ["a rename_from", "b rename_to"]),
                ("RPUSH l x", ["l rpush"]), ("LPOP l", ["l del", "l lpop"]),
                ("PEXPIRE b 50", ["b expire", "b expired"]), ("SET end 1", ["end set"]),
            ]
            for (command, expected) in steps {
                try writer.say(command)
                let events = try expected.map { _ in
                    try listener.reply().items.suffix(2).compactMap(\.text).joined(separator: " ")
                }
                #expect(events.sorted() == expected.map { "__keyspace@0__:" + $0 })
            }
        }

        @Test func `writes, expiry and flushes through any node invalidate`() throws {
            let servers = try TestServer.cluster(of: 3, "--shards", "2", "--flush", "yes")
            let (writer, all) = (try servers[1].client(), try tracker(on: servers[0], "BCAST"))
            for key in ["a", "b", "c", "d"] {
                try writer.say("SET \(key) 1")
                #expect(try nextKeys(of: all) == invalidation(key))
            }
            try writer.say("PEXPIRE d 200")
            #expect(try nextKeys(of: all) == invalidation("d"))
            #expect(try nextKeys(of: all) == invalidation("d"))
            let reader = try tracker(on: servers[2])
            for line in ["GET a", "MULTI", "GET b", "EXEC"] { try reader.say(line) }
            for key in ["a", "b"] {
                try writer.say("MSET c 2 \(key) 2")
                #expect(try reader.reply() == invalidation(key))
            }
            for command in ["FLUSHDB", "FLUSHALL"] {
                try writer.say(command)
                #expect(try reader.reply() == Self.everything)
            }
        }

        @Test func `a broadcast shows only the keys that the user may read`() throws {
            let server = try TestServer.martlet()
            let admin = try server.client()
            try admin.say("ACL SETUSER app on >hunter2 +@all ~own*")
            let client = try server.client(as: "app")
            for line in ["HELLO 3", "CLIENT TRACKING ON BCAST"] { try client.say(line) }
            for key in ["other", "own"] { try admin.say("SET \(key) 1") }
            #expect(try client.reply() == invalidation("own"))
        }
    }
}
