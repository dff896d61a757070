import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    @Suite struct LimitScenarios {}
}

extension ClusterScenarios.LimitScenarios {
    @Test(arguments: ["GET", "GETDEL", "LPOP"])
    func `a client that reads gets every reply of a pipeline of large values`(command: String)
        throws
    {
        let client = try Server.alone().connect()
        let (value, keys) = (
            [UInt8](repeating: 7, count: 1 << 20),
            (0..<100).map { command == "LPOP" ? "queue" : "key:\($0)" }
        )
        for key in keys {
            let words = [command == "LPOP" ? "RPUSH" : "SET", key].map { Array($0.utf8) }
            try #require(try !client.call(words + [value]).isError)
        }
        try client.send(keys.map { "\(command) \($0)\r\n" }.joined())
        for _ in keys {
            // Steadily, but more slowly than the node writes.
            usleep(20_000)
            let isWhole = try client.receive() == .bulk(value)
            #expect(isWhole)
        }
    }

    private func text(_ size: Int) -> String { String(repeating: "x", count: size) }

    @Test func `keys, values and commands have their limits`() throws {
        let node = try Server.alone(["value-max": "1mb", "command-max": "2mb"])
        let client = try node.connect()
        let key = text(64 << 10)
        #expect(try client.call("SET", key, "1") == .ok)
        #expect(try client.call("GET", key) == .bulk("1"))
        #expect(try client.call("SET", key + "x", "1").isError("ERR"))
        #expect(try client.call("GET", key + "x").isError("ERR"))
        #expect(try client.call("SET", "value", text(1 << 20)) == .ok)
        #expect(try client.call("STRLEN", "value") == .integer(1 << 20))
        #expect(try client.call("SET", "value", text((1 << 20) + 1)).isError("ERR"))
        #expect(try client.call("APPEND", "value", "x").isError("ERR"))
        #expect(try client.call("SETRANGE", "value", "1048576", "x").isError("ERR"))
        #expect(try client.call("STRLEN", "value") == .integer(1 << 20))

        let large = try node.connect()
        try large.send("*4\r\n$4\r\nMSET\r\n")
        try large.send("$1\r\na\r\n$1048576\r\n\(text(1 << 20))\r\n$1100000\r\n")
        #expect(try large.receiveToEnd().last?.isError == true)
        for request in ["*1048577\r\n", "*2\r\n$3\r\nGET\r\n$3000000\r\n", text(65_537)] {
            let broken = try node.connect()
            try broken.send(request)
            #expect(try broken.receiveToEnd().last?.text?.hasPrefix("ERR Protocol error") == true)
        }
        #expect(try client.call("GET", key) == .bulk("1"))
    }

    @Test func `a client that does not read waits`() throws {
        let node = try Server.alone([
            "value-max": "64kb", "client-output-limit": "1mb", "client-memory": "64mb",
        ])
        #expect(try node.call("SET", "key", text(60_000)) == .ok)
        let before = node.process?.residentBytes ?? 0
        let gets = Array(repeating: ["GET", "key"], count: 200)
        let flood = gets.flatMap { RedisConnection.encode($0.map { Array($0.utf8) }) }
        let slow = try node.connect()
        try slow.send(flood)
        try wait(for: "its replies to wait") {
            try node.info("mem_clients_normal").flatMap { Int($0) } ?? 0 > 100_000
        }
        #expect((node.process?.residentBytes ?? 0) - before < 64 << 20)
        // A client that reads gets everything, however much it is, and however late.
        for _ in gets { #expect(try slow.receive() == .bulk(text(60_000))) }
        let replies = try node.connect().pipeline(gets)
        #expect(replies.allSatisfy { $0 == .bulk(text(60_000)) })
    }

    @Test func `one client too many is told and closed`() throws {
        let node = try Server.alone(["maxclients": "5"])
        var clients = try (0..<4).map { _ in try node.connect() }
        for client in clients { #expect(try client.call("PING") == .simple("PONG")) }
        let sixth = try node.connect()
        #expect(try sixth.receiveToEnd() == [.error("ERR max number of clients reached")])
        clients.removeLast()
        try wait(for: "a place to be free") {
            try node.connect().call("PING") == .simple("PONG")
        }
        withExtendedLifetime(clients) {}
    }

    @Test func `an idle client is closed, one that works is not`() throws {
        let node = try Server.alone(["timeout": "1"])
        let idle = try node.connect()
        #expect(try idle.call("PING") == .simple("PONG"))
        let busy = try node.connect()
        try wait(for: "the idle client to be closed") {
            _ = try busy.call("PING")
            return try node.call("CLIENT", "LIST").text?.split(separator: "\n").count == 2
        }
        #expect(try idle.receiveToEnd() == [])
        #expect(try busy.call("PING") == .simple("PONG"))
    }

    @Test func `a command on more keys than a node takes on at once is carried out`() throws {
        let cluster = try Cluster(nodes: 3, ["request-timeout-ms": "10000"])
        let client = try cluster[0].connect()
        let keys = (0..<70_000).map { "key:\($0)" }
        let replies = try client.pipeline([
            ["MSET"] + keys.flatMap { [$0, "1"] }, ["INCR", keys[69_999]], ["EXISTS"] + keys,
            ["DEL"] + keys, ["SET", keys[69_999], "3"], ["EXISTS"] + keys,
        ])
        let all = Reply.integer(70_000)
        #expect(replies == [.ok, .integer(2), all, all, .ok, .integer(1)])
        #expect(try cluster[1].call("GET", keys[69_999]) == .bulk("3"))
    }

    @Test func `ten thousand commands in one segment are answered in order`() throws {
        let cluster = try Cluster(nodes: 3)
        let commands = (0..<2500).flatMap { index in
            [
                ["SET", "key:\(index % 100)", "\(index)"], ["GET", "key:\(index % 100)"],
                ["INCR", "count"], ["PING", "\(index)"],
            ]
        }
        let expected = (0..<2500).flatMap { index -> [Reply] in
            [.ok, .bulk("\(index)"), .integer(Int64(index + 1)), .bulk("\(index)")]
        }
        #expect(try cluster[0].connect().pipeline(commands) == expected)
        #expect(try cluster[1].call("GET", "count") == .bulk("2500"))
    }

    @Test func `a command may come one byte at a time`() throws {
        let node = try Server.alone()
        let client = try node.connect()
        for request in ["*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$5\r\nvalue\r\n", "SET key \"value\"\r\n"]
        {
            for byte in request.utf8 { try client.send([byte]) }
            #expect(try client.receive() == .ok)
        }
        #expect(try client.call("GET", "key") == .bulk("value"))
    }
}
