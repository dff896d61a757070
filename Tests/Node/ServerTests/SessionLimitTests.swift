import Foundation
import MartletRESP
import MartletTestSupport
import Testing

extension ProcessTests {
    /// What clients can make a node hold, and for how long.
    @Suite struct SessionLimitTests {
        @Test func `one client too many is told so`() throws {
            let server = try TestServer.martlet("--maxclients", "2")
            let first = try server.client()
            let second = try server.client()
            #expect(try first.run("PING") == .simple("PONG"))
            #expect(try second.run("PING") == .simple("PONG"))
            let third = try server.client()
            #expect(try third.reply() == .error("ERR max number of clients reached"))
            #expect(third.isClosedByServer())
            #expect(try second.run("QUIT") == .ok)
            #expect(second.isClosedByServer())
            // A node counts a client out after it has closed the connection.
            #expect(try eventually { try Self.figure("connected_clients", first) == 1 })
            let fourth = try server.client()
            #expect(try fourth.run("PING") == .simple("PONG"))
            let info = try first.run("INFO", "stats").text ?? ""
            #expect(info.contains("rejected_connections:1\r\n"))
        }

        @Test func `a crowd of clients leaves the node what it needs to open`() throws {
            let server = try TestServer.martlet(
                ["--memory", "64mb", "--wal-sync", "1000"], filesMax: 256)
            let first = try server.client()
            var crowd: [TestClient] = []
            for _ in 0..<400 { crowd.append(try server.client()) }
            #expect(eventually { server.log.contains("maxclients reached") })
            #expect(try Self.figure("maxclients", first) == 128)
            #expect(try Self.figure("rejected_connections", first) > 200)
            let refusal = try first.run("CONFIG", "SET", "maxclients", "200").text ?? ""
            #expect(refusal.contains("ulimit"))
            #expect(try first.run("CONFIG", "SET", "maxclients", "100") == .ok)
            // Logs are rotated and table files made meanwhile.
            let value = String(repeating: "v", count: 1 << 20)
            for index in 0..<150 {
                #expect(try first.run("SET", "key\(index % 50)", value) == .ok)
            }
            #expect(try AdminPort(server).exchange("GET", "/health").0 == 200)
            #expect(server.isRunning)
        }

        @Test func `a client that reads is not idle, however long it takes`() throws {
            let server = try TestServer.martlet("--timeout", "1", "--wal-sync", "1000")
            let slow = try server.client()
            // One small write: a client that takes a second between two commands is idle.
            let fill = TestClient.encode(["SETRANGE", "large", "\(15 << 20)", "v"])
            try slow.send(fill + TestClient.encode(["GET", "large"]))
            // Less at a time than the system keeps for it, so that the node goes on writing.
            let bytes = try slow.receive(atLeast: 15 << 20, pieceMax: 128 << 10, pauseMs: 30)
            #expect(bytes > 15 << 20)
        }

        @Test func `a client hears why its command is refused while it still sends it`() throws {
            let server = try TestServer.martlet()
            let client = try server.client()
            let words = String(repeating: "$1\r\na\r\n", count: 1 << 20)
            try client.send(Array("*\(1 << 20)\r\n\(words)".utf8))
            #expect(try client.reply() == .error("ERR Protocol error: invalid multibulk length"))
            #expect(client.isClosedByServer())
            let other = try server.client()
            let names = [String](repeating: "get", count: 100_000)
            #expect(try other.run(["COMMAND", "INFO"] + names).text?.contains("at most") == true)
        }

        /// Workers read them faster than the loop serves them.
        @Test func `large values that are read from the disk at once wait for each other`() throws {
            let settings = ["--memory", "256mb", "--client-memory", "256mb", "--wal-sync", "1000"]
            let before = try TestServer.martlet(settings)
            let keys = (0..<60).map { "large:\($0)" }
            let writer = try before.client()
            let value = String(repeating: "v", count: 16 << 20)
            for key in keys { try writer.run("SET", key, value) }
            before.stop()
            try withExtendedLifetime(before) {
                // Replaying the log and compacting such values takes memory, too.
                let settling = try TestServer.martlet(settings, directory: before.directory)
                // That takes seconds, and a minute beside the other tests.
                let isSettled = try eventually(withinSeconds: 300) {
                    let text = try AdminPort(settling).exchange("GET", "/metrics").1
                    return ["pending_compaction_bytes", "running_compactions"].allSatisfy {
                        text.contains("\nmartlet_storage_\($0) 0\n")
                    }
                }
                try #require(isSettled)
                settling.stop()
                let server = try TestServer.martlet(settings, directory: before.directory)
                let readers = try (0..<4).map { _ in try server.client() }
                for reader in readers { try reader.send(TestClient.encode(["MGET"] + keys)) }
                let polite = try server.client()
                for index in 1...100 {
                    #expect(try polite.run("INCR", "small") == .integer(Int64(index)))
                }
                // Each is evicted, or gets an error.
                for reader in readers {
                    _ = try reader.receive(atLeast: 1, pieceMax: 1 << 20, pauseMs: 0)
                }
                #expect(try Self.figure("used_memory_peak", polite) < 640 << 20)
            }
        }

        @Test func `the peak of memory is the node's own, not that of who has started it`() throws {
            let size = 300 << 20
            let server = try withExtendedLifetime([UInt8](repeating: 1, count: size)) {
                try TestServer.martlet("--memory", "64mb")
            }
            let peak = try Self.figure("used_memory_peak", try server.client())
            #expect((1 << 20..<size).contains(peak))
        }

        @Test func `names are short, and clients are listed in turn`() throws {
            let server = try TestServer.martlet("--wal-sync", "1000")
            let client = try server.client()
            let name = String(repeating: "n", count: 1024)
            #expect(try client.run("CLIENT", "SETNAME", name) == .ok)
            #expect(try client.run("CLIENT", "SETNAME", name + "n").isError)
            #expect(try client.run("CLIENT", "SETINFO", "lib-name", name + "n").isError)
            #expect(try client.run("HELLO", "3", "SETNAME", name + "n").isError)
            var crowd: [TestClient] = []
            for _ in 0..<600 { crowd.append(try server.client()) }
            for each in crowd { try each.run("PING") }
            // One that goes before it is its turn keeps nobody waiting.
            for each in crowd.prefix(50) { try each.send(inline: "CLIENT LIST") }
            crowd.removeFirst(50)
            for each in crowd.prefix(50) { try each.send(inline: "CLIENT LIST", "PING") }
            for each in crowd.prefix(50) {
                let lines = try each.reply().text?.split(separator: "\n") ?? []
                #expect(lines.count > 550)
                let ids = lines.compactMap { $0.split(separator: " ").first?.dropFirst(3) }
                #expect(ids.compactMap { Int($0) } == ids.compactMap { Int($0) }.sorted())
                #expect(try each.reply() == .simple("PONG"))
            }
        }

        @Test func `clients that do not read are closed until all hold little enough`() throws {
            let server = try TestServer.martlet(
                "--client-memory", "64mb", "--client-output-limit", "40mb", "--value-max", "8mb",
                "--command-max", "32mb", "--wal-sync", "1000")
            let small = try server.client()
            try small.run("SET", "large", String(repeating: "v", count: 8 << 20))
            var deaf: [TestClient] = []
            for _ in 0..<60 {
                let client = try server.client()
                for _ in 0..<4 { try client.send(TestClient.encode(["GET", "large"])) }
                deaf.append(client)
            }
            #expect(try eventually { try Self.figure("evicted_clients", small) > 10 })
            // Nobody says anything meanwhile, but the one that asks.
            #expect(
                try eventually(withinSeconds: 60) {
                    try Self.figure("mem_clients_normal", small) <= 64 << 20
                })
            #expect(try small.run("PING") == .simple("PONG"))
        }

        @Test func `an idle client is disconnected, one that talks is not`() throws {
            let server = try TestServer.martlet("--timeout", "3")
            let busy = try server.client()
            // While the second is idle for so long, the busy one is older than that.
            for _ in 0..<2 {
                let idle = try server.client()
                try idle.run("PING")
                let isClosed = try eventually {
                    let answer = try busy.run("PING")
                    #expect(answer == .simple("PONG"))
                    return idle.isClosedByServer(withinMs: 0)
                }
                #expect(isClosed)
            }
        }

        @Test func `a long command is carried out to its end though its client has gone`() throws {
            let server = try TestServer.martlet("--wal-sync", "1000")
            let keys = (0..<30_000).map { "key:\($0)" }
            let other = try server.client()
            do {
                let client = try server.client()
                try client.send(TestClient.encode(["MSET"] + keys.flatMap { [$0, "1"] }))
            }
            let isDone = try eventually {
                try other.run(["EXISTS"] + keys) == .integer(Int64(keys.count))
            }
            #expect(isDone)
        }

        @Test func `a client that does not read its replies stops being read itself`() throws {
            let server = try TestServer.martlet(
                "--client-output-limit", "4mb", "--value-max", "512kb", "--wal-sync", "1000")
            let other = try server.client()
            let value = String(repeating: "v", count: 100_000)
            try other.run("SET", "big", value)
            let lazy = try server.client()
            // 40 MB of replies, asked for by some kilobytes.
            let ask = TestClient.encode(["GET", "big"])
            try lazy.send((0..<400).flatMap { _ in ask })
            usleep(1_000_000)
            // It may write all before it reads: what it may leave unread is kept for it.
            let held = try Self.figure("mem_clients_normal", other)
            #expect(held < 4 << 20)
            // It reads after all: nothing was lost.
            for _ in 0..<400 {
                let reply = try lazy.reply()
                #expect(reply.text?.utf8.count == 100_000, "\(reply)")
            }
        }

        @Test func `a reply larger than the limit reaches a client that reads`() throws {
            let server = try TestServer.martlet(
                "--client-output-limit", "1mb", "--value-max", "512kb", "--wal-sync", "1000")
            let client = try server.client()
            for index in 0..<40 {
                try client.run("SET", "key\(index)", String(repeating: "v", count: 500_000))
            }
            #expect(try client.run(["MGET"] + (0..<40).map { "key\($0)" }).items.count == 40)
        }

        @Test func `half-sent commands of all clients together are bounded`() throws {
            let server = try TestServer.martlet(
                "--client-memory", "80mb", "--client-output-limit", "1mb", "--value-max", "512kb")
            let small = try server.client()
            try small.run("PING")
            // Each announces a command of 100 arguments and sends half of it: 25 MB.
            let part =
                Array("*100\r\n".utf8)
                + (0..<50).flatMap { _ in
                    Array("$500000\r\n".utf8) + [UInt8](repeating: 120, count: 500_000) + [13, 10]
                }
            var hogs: [TestClient] = []
            for _ in 0..<5 {
                let hog = try server.client()
                try? hog.send(part)
                hogs.append(hog)
            }
            #expect(eventually { server.log.contains("client-memory") })
            #expect(try small.run("PING") == .simple("PONG"))
            let evicted = try Self.figure("evicted_clients", small)
            #expect(evicted >= 1)
            #expect(try eventually { try Self.figure("mem_clients_normal", small) < 80 << 20 })
        }

        @Test func `KEYS refuses what would be more than the output limit`() throws {
            let server = try TestServer.martlet(
                "--client-output-limit", "1mb", "--value-max", "512kb", "--wal-sync", "1000")
            let client = try server.client()
            let name = String(repeating: "n", count: 50_000)
            for index in 0..<30 { try client.run("SET", "\(index)\(name)", "1") }
            let refusal = "ERR more keys than client-output-limit allows: use SCAN"
            #expect(try client.run("KEYS", "*") == .error(refusal))
            #expect(try client.run("KEYS", "7n*").items.count == 1)
        }

        private static func figure(_ name: String, _ client: TestClient) throws -> Int {
            let info = try client.run("INFO", "everything").text ?? ""
            let line = info.split(separator: "\r\n").first { $0.hasPrefix("\(name):") }
            return line.flatMap { Int($0.dropFirst(name.count + 1)) } ?? -1
        }
    }
}
