import MartletRESP
import MartletTestSupport
import Testing

extension ProcessTests {
    /// Lua scripts and functions through real nodes.
    @Suite struct ScriptTests {
        private static let library = """
            #!lua name=counters
            redis.register_function('bump', function(keys) return redis.call('INCR', keys[1]) end)
            """
        private static let endless = "redis.call('SET', KEYS[1], 'lost') while true do end"

        private func error(_ reply: Reply) -> String {
            if case .error(let text) = reply { text } else { "" }
        }

        @Test func `a script's error keeps its writes, and a limit discards them`() throws {
            let server = try TestServer.martlet("--script-time-limit-ms", "300")
            let (client, other) = (try server.client(), try server.client())
            let failing = "redis.call('SET', 'undeclared', 'kept') error('oops')"
            #expect(error(try client.run("EVAL", failing, "0")).contains("oops"))
            #expect(try client.run("GET", "undeclared") == .bulk("kept"))

            try other.run("SUBSCRIBE", "news")
            let publishing = "redis.call('PUBLISH', 'news', ARGV[1]) "
            let late = try client.run("EVAL", publishing + Self.endless, "1", "k", "lost")
            #expect(error(late).contains("time limit"))
            try client.run("CONFIG", "SET", "script-memory-max", "1mb")
            let greedy = "redis.call('SET', KEYS[1], 'lost') return #string.rep('x', 2^21)"
            #expect(error(try client.run("EVAL", greedy, "1", "k")).contains("memory limit"))
            #expect(try client.run("GET", "k") == .null)
            try client.run("EVAL", publishing, "0", "sent")
            #expect(try other.reply() == .array([.bulk("message"), .bulk("news"), .bulk("sent")]))
        }

        @Test func `each call is checked against the user's rules`() throws {
            let server = try TestServer.martlet()
            let (admin, client) = (try server.client(), try server.client())
            try admin.run("ACL", "SETUSER", "u", "on", ">p", "+@scripting", "+get", "~a*")
            try client.run("AUTH", "u", "p")
            let call = "return redis.call(unpack(ARGV))"
            #expect(try client.run("EVAL", call, "0", "GET", "a") == .null)
            #expect(error(try client.run("EVAL", call, "0", "GET", "b")).contains("can't access"))
            #expect(error(try client.run("EVAL", call, "0", "DEL", "a")).contains("can't run"))
            guard case .array(let log) = try admin.run("ACL", "LOG"),
                case .array(let fields) = log.first
            else { throw CancellationError() }
            #expect(fields.contains(.bulk("lua")))
            let hidden = try admin.run("EVAL", call, "0", "martlet.step", "a", "b")
            #expect(error(hidden).contains("Unknown Redis command"))
            let write = try admin.run("EVAL_RO", call, "0", "DEL", "a")
            #expect(error(write).contains("not allowed from read-only scripts"))
        }

        @Test func `loaded code outlives FLUSHALL and a crash, and flushed code does not`() throws {
            let first = try TestServer.martlet("--flush", "yes")
            var client = try first.client()
            let flushed = try #require(try client.run("SCRIPT", "LOAD", "return 1").text)
            try client.run("SCRIPT", "FLUSH")
            let kept = try #require(try client.run("SCRIPT", "LOAD", "return 2").text)
            try client.run("FUNCTION", "LOAD", Self.library)
            #expect(try client.run("FLUSHALL") == .ok)
            first.kill()
            let second = try TestServer.martlet(directory: first.directory)
            client = try second.client()
            #expect(try client.run("EVALSHA", kept, "0") == .integer(2))
            #expect(error(try client.run("EVALSHA", flushed, "0")).hasPrefix("NOSCRIPT"))
            #expect(try client.run("FCALL", "bump", "1", "n") == .integer(1))
            withExtendedLifetime((first, second)) {}
        }

        @Test func `three nodes run scripts as one server does`() throws {
            let servers = try TestServer.cluster(of: 3)
            let clients = try servers.map { try $0.client() }
            try checkSharedCode(clients)
            try checkTransfers(clients)
            try checkKill(clients)
            withExtendedLifetime(servers) {}
        }

        private func checkSharedCode(_ clients: [TestClient]) throws {
            // `EVAL` leaves the script only in its own node's memory.
            let sha = "a27e7e8a43702b7046d4f6a7ccf5b60cef6b9bd9"
            try clients[0].send(inline: "EVALSHA \(sha) 0", "EVAL 'return 1+1' 0")
            #expect(error(try clients[0].reply()).hasPrefix("NOSCRIPT"))
            #expect(try clients[0].reply() == .integer(2))
            try clients[0].run("FUNCTION", "LOAD", Self.library)
            for line in ["MULTI", "SET n 4", "EVALSHA \(sha) 0", "FCALL bump 1 n", "GET n"] {
                try clients[1].say(line)
            }
            #expect(
                try clients[1].run("EXEC") == .array([.ok, .integer(2), .integer(5), .bulk("5")]))
            try clients[2].run("SCRIPT", "FLUSH")
            try clients[2].run("FUNCTION", "DELETE", "counters")
            #expect(try clients[0].run("SCRIPT", "EXISTS", sha) == .array([.integer(0)]))
            #expect(error(try clients[1].run("FCALL", "bump", "1", "n")).contains("not found"))
        }

        /// The keys are undeclared, in different slots, and met in different orders.
        private func checkTransfers(_ clients: [TestClient]) throws {
            let transfer = """
                redis.call('DECR', ARGV[1]) redis.call('INCR', ARGV[2])
                return redis.call('INCRBY', 'a', 0) + redis.call('INCRBY', 'b', 0)
                    + redis.call('INCRBY', 'c', 0)
                """
            for _ in 0..<10 {
                for (client, pair) in zip(clients, [["a", "b"], ["b", "c"], ["c", "a"]]) {
                    try client.send(TestClient.encode(["EVAL", transfer, "0"] + pair))
                }
                for client in clients { #expect(try client.reply() == .integer(0)) }
            }
            #expect(try clients[0].say("MGET a b c") == .array(["0", "0", "0"].map { .bulk($0) }))
        }

        private func checkKill(_ clients: [TestClient]) throws {
            try clients[0].send(TestClient.encode(["EVAL", Self.endless, "1", "k"]))
            #expect(
                try clients[1].run("EVAL", "return redis.call('INCR', 'free')", "0") == .integer(1))
            try #require(try eventually { try clients[2].run("SCRIPT", "KILL") == .ok })
            #expect(error(try clients[0].reply()).contains("killed by user"))
            #expect(try clients[1].run("GET", "k") == .null)
        }
    }
}
