import MartletRESP
import MartletTestSupport
import Testing

extension ProcessTests {
    @Suite struct MonitorTests {
        /// The commands that a monitor is shown up to `GET end`, without time and address.
        private func commands(of monitor: TestClient) throws -> [String] {
            var commands: [String] = []
            while commands.last != #""GET" "end""# {
                let line = try monitor.reply().text ?? ""
                let match = try #require(
                    line.wholeMatch(of: /\d+\.\d{6} \[0 127\.0\.0\.1:\d+\] (.*)/))
                commands.append(String(match.1))
            }
            return commands
        }

        @Test func `commands of all loops are shown as by Redis`() throws {
            guard let redis = try TestServer.redis() else { return }
            let lines = [
                "set k \"é\r\n", "CONFIG GET timeout", "ODD", "GET", "AUTH default hunter2",
                "HELLO 2 AUTH default hunter2 SETNAME n", "MULTI", "INCR n", "MGET n k", "exec",
            ]
            let shown = try [try TestServer.martlet("--shards", "3"), redis].map { server in
                let clients = try (0..<3).map { _ in try server.client() }
                let monitor = try server.client()
                #expect(try monitor.say("MONITOR") == .ok)
                for client in clients { for line in lines { try client.say(line) } }
                try clients[0].say("GET end")
                let seen = try commands(of: monitor)
                return try seen
                    + ["GET k", "RESET", "GET n"].compactMap { try monitor.say($0).text }
            }
            #expect(shown[0] == shown[1])
        }

        @Test func `a monitor sees only keys that it may read, and is closed with its permission`()
            throws
        {
            let server = try TestServer.martlet("--shards", "2")
            let admin = try server.client()
            try admin.say("ACL SETUSER app on >hunter2 +monitor ~own ~end")
            let monitor = try server.client(as: "app")
            #expect(try monitor.say("MONITOR") == .ok)
            for line in [
                "GET own", "MGET own other", "KEYS other", "DCALL DO GET other", "GET end",
            ] {
                try admin.say(line)
            }
            #expect(try commands(of: monitor) == [#""GET" "own""#, #""GET" "end""#])
            try admin.say("ACL SETUSER app -monitor")
            #expect(monitor.isClosedByServer())
        }

        @Test func `a monitor that does not read is closed at the output limit`() throws {
            let server = try TestServer.martlet(
                "--shards", "2", "--value-max", "128kb", "--client-output-limit", "1mb")
            let (monitor, client) = (try server.client(), try server.client())
            #expect(try monitor.say("MONITOR") == .ok)
            let value = String(repeating: "\u{1}", count: 60_000)
            let isClosed = try eventually(withinSeconds: 60) {
                try client.run("ECHO", value)
                return server.log.contains("closed a client that does not read")
            }
            #expect(isClosed)
            #expect(monitor.isClosedByServer())
        }
    }
}
