import Foundation
import MartletRESP
import MartletTestSupport
import Testing

extension ProcessTests {
    /// Commands about the whole server.
    @Suite struct SessionServerTests {
        @Test func `a value is idle until somebody asks for it`() throws {
            let server = try TestServer.martlet()
            let client = try server.client()
            try client.run("SET", "a", "1")
            let isIdle = try eventually(withinSeconds: 20) {
                try client.run("TTL", "a")
                return try client.run("OBJECT", "IDLETIME", "a").integer ?? 0 > 0
            }
            #expect(isIdle)
            try client.run("GET", "a")
            #expect(try client.run("OBJECT", "IDLETIME", "a") == .integer(0))
            #expect(try client.run("OBJECT", "IDLETIME", "b") == .null)
        }

        @Test func `INFO has the sections that tools read, and only what is asked for`() throws {
            let server = try TestServer.martlet("--shards", "2")
            let client = try server.client()
            let info = try client.run("INFO").text ?? ""
            for line in [
                "# Server\r\n", "redis_version:7.", "redis_mode:standalone\r\n", "loading:0\r\n",
                "role:master\r\n", "cluster_enabled:0\r\n", "# Keyspace\r\n", "used_memory:",
                "used_cpu_user:", "connected_clients:1\r\n", "# Martlet\r\n", "shards:2\r\n",
            ] { #expect(info.contains(line), "\(line)") }
            #expect(info.contains("module:name=search,ver=21000,"))
            let two = try client.run("INFO", "cpu", "REPLICATION").text ?? ""
            #expect(two.hasPrefix("# Replication\r\n") && two.contains("\r\n\r\n# CPU\r\n"))
            #expect(try client.run("INFO", "nothing").text == "")
            try client.run("HELLO", "3")
            guard case .verbatim = try client.run("INFO", "server") else {
                Issue.record("not a verbatim text")
                return
            }
        }

        @Test func `cluster-mode is what INFO and HELLO say`() throws {
            let server = try TestServer.martlet("--cluster-mode", "yes")
            let client = try server.client()
            let info = try client.run("INFO").text ?? ""
            #expect(
                info.contains("redis_mode:cluster\r\n") && info.contains("cluster_enabled:1\r\n"))
            #expect(try client.run("HELLO")["mode"] == .bulk("cluster"))
            #expect(try client.run("SELECT", "16").text?.hasPrefix("ERR") == true)
        }

        @Test func `counters of errors and commands start anew with RESETSTAT`() throws {
            let server = try TestServer.martlet()
            let client = try server.client()
            for _ in 0..<2 { try client.run("NOTHING") }
            // One that is part of a longer reply counts, too.
            for command in [["MULTI"], ["SET", "k", "v"], ["INCR", "k"], ["EXEC"]] {
                _ = try client.run(command)
            }
            try client.run("HELLO", "9")
            let before = try client.run("INFO", "errorstats", "stats").text ?? ""
            #expect(before.contains("errorstat_ERR:count=3\r\nerrorstat_NOPROTO:count=1\r\n"))
            #expect(before.contains("total_error_replies:4\r\n"))
            #expect(try client.run("CONFIG", "RESETSTAT") == .ok)
            let after = try client.run("INFO", "errorstats", "stats").text ?? ""
            #expect(!after.contains("errorstat_"))
            #expect(after.contains("total_error_replies:0\r\n"))
            #expect(after.contains("total_commands_processed:1\r\n"))
        }

        @Test func `commands are counted and timed each by its name`() throws {
            let server = try TestServer.martlet()
            let client = try server.client()
            for _ in 0..<5 { try client.run("GET", "a") }
            try client.run("SET", "a", "x")
            try client.run("INCR", "a")
            try client.run("GET")
            try client.run("CONFIG", "GET", "port")
            let counts = try client.run("INFO", "commandstats").text ?? ""
            let get = counts.split(separator: "\r\n").first { $0.hasPrefix("cmdstat_get:") } ?? ""
            #expect(get.contains("calls=5,") && get.hasSuffix("rejected_calls=1,failed_calls=0"))
            #expect(counts.contains("cmdstat_config|get:calls=1,"))
            #expect(counts.contains("failed_calls=1\r\n"))
            let times = try client.run("INFO", "latencystats").text ?? ""
            #expect(times.contains("latency_percentiles_usec_get:p50="))
            try client.run("HELLO", "3")
            let histogram = try client.run("LATENCY", "HISTOGRAM", "get", "config", "odd")
            #expect(histogram["get"]?["calls"] == .integer(5))
            #expect(histogram["config|get"]?["calls"] == .integer(1))
            #expect(histogram["set"] == nil)
            #expect(try client.run("CONFIG", "RESETSTAT") == .ok)
            #expect(try client.run("INFO", "commandstats").text?.contains("cmdstat_get") == false)
        }

        @Test func `the slow log shows commands as they were sent, and no secrets`() throws {
            let server = try TestServer.martlet("--slowlog-log-slower-than", "0")
            let client = try server.client()
            let many = (0..<40).map { "\($0)" }
            for words in [
                ["INCR", "n"], ["DECRBY", "n", "5"], ["UNLINK", "a"], ["MGET"] + many,
                ["ECHO", String(repeating: "v", count: 200)], ["AUTH", "secret"],
                ["CONFIG", "SET", "requirepass", ""], ["SCAN", "0"],
                ["MULTI"], ["CONFIG", "SET", "slowlog-max-len", "1234"], ["EXEC"],
                ["MULTI"], ["SET", "in", "1"], ["MSET", "in", "2", "other", "3"], ["EXEC"],
            ] { _ = try client.run(words) }
            guard case .array(let entries) = try client.run("SLOWLOG", "GET", "-1") else {
                Issue.record("no list")
                return
            }
            let shown = entries.map { $0.items[3].texts }
            #expect(shown.contains(["INCR", "n"]) && shown.contains(["DECRBY", "n", "5"]))
            #expect(shown.contains(["UNLINK", "a"]) && shown.contains(["SCAN", "0"]))
            #expect(
                shown.contains(["MGET"] + many.prefix(30) + ["... (10 more arguments)"]))
            let cut = String(repeating: "v", count: 128) + "... (72 more bytes)"
            #expect(shown.contains(["ECHO", cut]))
            #expect(!shown.contains { $0.first == "AUTH" })
            #expect(shown.contains(["CONFIG", "SET", "(redacted)"]))
            #expect(!shown.contains { $0.contains("1234") })
            #expect(shown.count { $0 == ["SET", "in", "1"] } == 1)
            #expect(shown.count { $0 == ["MSET", "in", "2", "other", "3"] } == 1)
            #expect(!shown.contains { $0.isEmpty || $0 == ["EXEC"] })
        }

        @Test func `a pause holds clients back, and writes alone where that is asked for`() throws {
            let server = try TestServer.martlet()
            let (admin, client) = (try server.client(), try server.client())
            #expect(try admin.run("CLIENT", "PAUSE", "60000", "WRITE") == .ok)
            #expect(try client.run("GET", "a") == .null)
            try client.send(inline: "SET a 1")
            #expect(try admin.run("GET", "a") == .null)
            #expect(try admin.run("CLIENT", "UNPAUSE") == .ok)
            #expect(try client.reply() == .ok)
            #expect(try admin.run("CLIENT", "PAUSE", "50") == .ok)
            #expect(try client.run("GET", "a") == .bulk("1"))
        }

        @Test func `keys that reads find and miss are counted`() throws {
            let server = try TestServer.martlet()
            let client = try server.client()
            // Right after a transaction such as MSET, MGET would read its keys twice.
            for (key, value) in [("a", "1"), ("b", "2")] { try client.run("SET", key, value) }
            try client.run("MGET", "a", "b", "nope")
            try client.run("EXISTS", "a", "nope")
            try client.run("DGET", "b")
            try client.run("DGET", "nope")
            try client.run("TTL", "nope")
            // Commands that write are not reads, though they look.
            try client.run("SET", "a", "3", "NX")
            try client.run("GETDEL", "b")
            let info = try client.run("INFO", "stats").text ?? ""
            #expect(info.contains("keyspace_hits:4\r\nkeyspace_misses:4\r\n"))
            #expect(try client.run("CONFIG", "RESETSTAT") == .ok)
            let anew = try client.run("INFO", "stats").text ?? ""
            #expect(anew.contains("keyspace_hits:0\r\nkeyspace_misses:0\r\n"))
        }

        @Test func `keys past their deadlines are counted once, whoever comes to them first`()
            throws
        {
            let server = try TestServer.martlet()
            let client = try server.client()
            // The count at the start is approximate for keys that change meanwhile.
            let isCounted = try eventually {
                try client.run("INFO", "everything").text?.contains("partitions_counted:256\r\n")
                    ?? false
            }
            try #require(isCounted)
            for key in 0..<50 { try client.run("SET", "\(key)", "v", "PX", "1") }
            func expired() throws -> Bool {
                try client.run("INFO", "stats").text?.contains("expired_keys:50\r\n") ?? false
            }
            #expect(try eventually { try expired() })
            for key in 0..<20 { try client.run("SET", "\(key)", "v") }
            // The count is interpolated until the histogram's last bucket has passed.
            #expect(try eventually { try expired() })
        }

        @Test func `keys are counted soon after a start, though they are written to meanwhile`()
            throws
        {
            let before = try TestServer.martlet("--wal-sync", "1000")
            let keys = (0..<300).map { "key:\($0)" }
            try before.client().run(["MSET"] + keys.flatMap { [$0, "v"] })
            before.stop()
            try withExtendedLifetime(before) {
                let server = try TestServer.martlet(
                    ["--wal-sync", "1000"], directory: before.directory)
                let clients = try (0..<4).map { _ in try server.client() }
                let pipeline = keys.flatMap { TestClient.encode(["GETSET", $0, "v"]) }
                for _ in 0..<100 {
                    for client in clients { try client.send(pipeline) }
                    for client in clients { for _ in keys { _ = try client.reply() } }
                }
                #expect(
                    try eventually(withinSeconds: 10) {
                        try clients[0].run("DBSIZE") == .integer(300)
                    })
            }
        }

        @Test func `what CONFIG GET tells can be set again and changes nothing`() throws {
            let server = try TestServer.martlet("--password", "secret")
            let client = try server.client()
            #expect(try client.run("AUTH", "secret") == .ok)
            for names in [["requirepass"], ["proto-max-bulk-len", "loglevel"]] {
                let texts = try client.run(["CONFIG", "GET"] + names).texts
                #expect(try client.run(["CONFIG", "SET"] + texts) == .ok)
            }
            #expect(try server.client().run("AUTH", "secret") == .ok)
            #expect(try client.run("CONFIG", "SET", "proto-max-bulk-len", "16mb") == .ok)
            let twice = try client.run("CONFIG", "SET", "hz", "100", "hz", "100").text ?? ""
            #expect(twice.contains("duplicate parameter"))
            #expect(try client.run("CONFIG", "SET", "password", "") == .ok)
            #expect(try client.run("CONFIG", "SET", "password", "(set)").isError)
        }

        @Test func `settings are read, changed, and written into the file`() throws {
            let server = try TestServer.martlet()
            let client = try server.client()
            #expect(
                try client.run("CONFIG", "GET", "maxcl*", "save").texts == [
                    "maxclients", "10000", "save", "",
                ])
            #expect(try client.run("CONFIG", "SET", "maxclients", "77", "timeout", "9") == .ok)
            #expect(try client.run("CONFIG", "GET", "maxclients").texts == ["maxclients", "77"])
            let words = ["CONFIG", "SET", "password"].map { Array($0.utf8) }
            try client.send(TestClient.encode(words + [[0xFF]]))
            #expect(try client.reply().text?.hasSuffix("not valid UTF-8 text") == true)
            #expect(try client.run("CONFIG", "GET", "password").texts == ["password", ""])
            let unknown = "ERR Unknown option or number of arguments for CONFIG SET - 'nope'"
            #expect(try client.run("CONFIG", "SET", "nope", "1") == .error(unknown))
            let failed =
                try client.run("CONFIG", "SET", "timeout", "5", "maxclients", "x").text ?? ""
            #expect(
                failed.hasPrefix(
                    "ERR CONFIG SET failed (possibly related to argument 'maxclients') - ")
            )
            #expect(try client.run("CONFIG", "GET", "timeout").texts == ["timeout", "9"])
            let fileless = "ERR The server is running without a config file"
            #expect(try client.run("CONFIG", "REWRITE") == .error(fileless))
        }

        @Test func `REWRITE makes the file say what the server does`() throws {
            let home = FileManager.default.temporaryDirectory
                .appendingPathComponent("martlet-test-\(UUID().uuidString)")
            try FileManager.default.createDirectory(at: home, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: home) }
            let file = home.appendingPathComponent("martlet.conf")
            try "# mine\ntimeout 5\n".write(to: file, atomically: true, encoding: .utf8)
            let server = try TestServer.martlet([file.path], directory: home)
            let client = try server.client()
            try client.run("CONFIG", "SET", "timeout", "8", "maxclients", "66")
            #expect(try client.run("CONFIG", "REWRITE") == .ok)
            let text = try String(contentsOf: file, encoding: .utf8)
            #expect(text.hasPrefix("# mine\ntimeout 8\n") && text.contains("maxclients 66"))
        }

        @Test func `slow commands are kept for SLOWLOG`() throws {
            let server = try TestServer.martlet("--slowlog-log-slower-than", "0")
            let client = try server.client()
            try client.run("CLIENT", "SETNAME", "slow")
            for index in 0..<15 { try client.run("SET", "key\(index)", "value") }
            #expect(try client.run("SLOWLOG", "GET").items.count <= 10)
            let entry = try client.run("SLOWLOG", "GET", "1").items.first?.items ?? []
            #expect(entry.count == 6)
            #expect(entry.last == .bulk("slow"))
            #expect(try client.run("SLOWLOG", "GET", "-2").text?.hasPrefix("ERR count") == true)
            #expect(try client.run("SLOWLOG", "RESET") == .ok)
            // It is slow itself.
            #expect(try client.run("SLOWLOG", "LEN") == .integer(1))
        }

        @Test func `TIME tells the time`() throws {
            let server = try TestServer.martlet()
            let texts = try server.client().run("TIME").texts
            let seconds = Double(texts.first ?? "") ?? 0
            #expect(abs(seconds - Date().timeIntervalSince1970) < 60)
            #expect((0..<1_000_000).contains(Int(texts.last ?? "") ?? -1))
        }

        // MARK: SHUTDOWN

        @Test(arguments: ["SHUTDOWN", "SHUTDOWN NOSAVE", "shutdown save now force"])
        func `SHUTDOWN ends the node without a reply`(command: String) throws {
            let server = try TestServer.martlet()
            let bystanders = try (0..<3).map { _ in try server.client() }
            for client in bystanders { try client.run("PING") }
            let client = try server.client()
            try client.send(inline: "SET a 1", command, "SET a 2")
            #expect(try client.reply() == .ok)
            #expect(try client.receivedToEnd().isEmpty)
            #expect(server.ends())
            #expect(server.exitStatus == 0, "\(server.log)")
            let second = try TestServer.martlet(directory: server.directory)
            #expect(try second.client().run("GET", "a") == .bulk("1"))
        }

        @Test func `SHUTDOWN refuses what it does not understand`() throws {
            let server = try TestServer.martlet()
            let client = try server.client()
            for words in [["SAVE", "NOSAVE"], ["LATER"], ["ABORT", "NOW"]] {
                #expect(try client.run(["SHUTDOWN"] + words) == .error("ERR syntax error"))
            }
            #expect(try client.run("SHUTDOWN", "ABORT") == .error("ERR No shutdown in progress."))
            #expect(try client.run("PING") == .simple("PONG"))
        }
    }
}
