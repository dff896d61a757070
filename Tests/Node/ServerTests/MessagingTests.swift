import MartletRESP
import MartletTestSupport
import Testing

extension ProcessTests {
    /// Blocking commands and pub/sub through real nodes.
    @Suite struct MessagingTests {
        /// Steps of the clients a, b and c. `a> COMMAND` is sent and answered, `a| COMMAND` is sent
        /// and blocks, and `a<` reads one more reply. `&` joins commands that have one reply.
        private static let script = """
            a> RPUSH l 1 2 3 4 5; a> BLPOP none l 0; a> BRPOP l 0
            a> BLMPOP 0 2 none l RIGHT COUNT 2
            a> BLMOVE l l LEFT RIGHT 0; a> BRPOPLPUSH l m 0; a> BLPOP l 0.01; a> BRPOPLPUSH l m 0.01
            a> ZADD z 1 a 2.5 b inf c 4 d; a> BZPOPMIN z 0; a> BZPOPMAX none z 0
            a> BZMPOP 0 1 z MIN COUNT 5; a> BZPOPMIN z 0.01; a> BZMPOP 0.01 1 z MAX
            a> SET s v; a> BLPOP none s 0; a> BLPOP m s 0; a> BZPOPMIN s 0
            a> BLMOVE s m LEFT LEFT 0
            a> BLPOP l -1; a> BLPOP l x; a> BLMPOP 0 0 l LEFT; a> BLMPOP x 1 l UP
            a> BZMPOP 0 2 z MIN
            a> BLMOVE l m UP LEFT x; a> BLMPOP 0 1 l LEFT COUNT 0
            a> MULTI; a> BLPOP l 0; a> BZPOPMIN z 0; a> BLMOVE l m LEFT LEFT 0; a> EXEC
            a| BLPOP none q 0; b| BRPOP q 0; c> RPUSH q 1 2 3; a<; b<; c> LRANGE q 0 -1
            a| BLMOVE one two LEFT LEFT 0; b| BLPOP two 0; c> RPUSH one job; a<; b<
            a| BLPOP k 0; b| BZPOPMIN k 0; c> ZADD k 1 m; b<; c> SET k text; c> DEL k
            c> RPUSH old e; c> RENAME old k; a<
            a| BLMOVE from s LEFT LEFT 0; c> RPUSH from e; a<; c> LRANGE from 0 -1
            a> SELECT 2; a| BLPOP d 0; c> RPUSH d zero; c> SELECT 2; c> RPUSH d two; a<
            c> CLIENT UNBLOCK 999999; c> CLIENT UNBLOCK x; c> CLIENT UNBLOCK 1 NEVER
            a> SUBSCRIBE x y; a<; a> SUBSCRIBE x; a> PSUBSCRIBE x* *1; a<; b> SSUBSCRIBE x
            c> PUBLISH x m; a<; a<; c> SPUBLISH x n; b<; c> PUBLISH nobody m
            c> PUBSUB NUMSUB x y z; c> PUBSUB NUMPAT; c> PUBSUB CHANNELS y*; c> PUBSUB SHARDCHANNELS
            c> PUBSUB SHARDNUMSUB x; c> PUBSUB CHANNELS a b; a> PING; a> PING hello; a> GET s
            c> MULTI; c> SET s w; c> PUBLISH y n; c> EXEC; a<
            a> UNSUBSCRIBE x z; a<; a> UNSUBSCRIBE; a> UNSUBSCRIBE; a> PUNSUBSCRIBE x*; a> RESET
            b> SUNSUBSCRIBE; b> SUNSUBSCRIBE; b> PING; c> PUBLISH x1 m; c> PUBSUB NUMPAT
            a> CLIENT REPLY OFF & SUBSCRIBE quiet; c> PUBLISH quiet m; a<
            """

        private func blockedCount(_ servers: [TestServer]) throws -> Int {
            try servers.reduce(0) { count, server in
                let text = try server.client().say("CLIENT LIST").text ?? ""
                return count + text.matches(of: /flags=\w*b/).count
            }
        }

        private func play(on servers: [TestServer], version: String) throws -> [String] {
            let clients = try (0..<3).map { try servers[$0 % servers.count].client() }
            for client in clients { try client.run("HELLO", version) }
            var transcript: [String] = []
            for step in Self.script.split(separator: /; |\n/) {
                let bytes = Array(step.utf8)
                let client = clients[Int(bytes[0] - UInt8(ascii: "a"))]
                let before = bytes[1] == UInt8(ascii: "|") ? try blockedCount(servers) : nil
                for line in step.dropFirst(3).split(separator: " & ") {
                    try client.send(inline: String(line))
                }
                if let before {
                    try #require(try eventually { try blockedCount(servers) > before }, "\(step)")
                } else {
                    transcript.append("\(step) \(try client.reply())")
                }
            }
            return transcript
        }

        @Test(arguments: [(1, "2"), (3, "3"), (3, "2")])
        func `replies are those of Redis`(nodeCount: Int, version: String) throws {
            guard let redis = try TestServer.redis() else { return }
            let servers = try TestServer.cluster(of: nodeCount, "--shards", "2")
            let expected = try play(on: [redis], version: version)
            for (ours, theirs) in zip(try play(on: servers, version: version), expected) {
                #expect(ours == theirs)
            }
        }

        @Test func `users are held to their channels and keys, also while they wait`() throws {
            let server = try TestServer.martlet()
            let admin = try server.client()
            try admin.say("ACL SETUSER app on >hunter2 +@all ~* &own")
            let (listener, worker) = (try server.client(as: "app"), try server.client(as: "app"))
            #expect(try listener.say("PUBLISH other m").text?.hasPrefix("NOPERM") == true)
            #expect(try listener.say("PSUBSCRIBE o*").text?.hasPrefix("NOPERM") == true)
            #expect(try listener.say("SUBSCRIBE own").items.last == .integer(1))
            try worker.send(inline: "BLPOP q 0")
            try #require(try eventually { try blockedCount([server]) == 1 })
            try admin.say("ACL SETUSER app resetchannels resetkeys")
            #expect(listener.isClosedByServer())
            #expect(try worker.reply().text?.hasPrefix("NOPERM") == true)
        }

        @Test func `a subscriber that does not read is closed at the output limit`() throws {
            let server = try TestServer.martlet(
                "--client-output-limit", "4mb", "--value-max", "1mb")
            let (listener, client) = (try server.client(), try server.client())
            try listener.say("SUBSCRIBE c")
            let message = String(repeating: "m", count: 500_000)
            #expect(try eventually { try client.run("PUBLISH", "c", message) == .integer(0) })
            #expect(listener.isClosedByServer())
        }
    }
}
