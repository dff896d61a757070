import Foundation
import MartletRDB
import MartletRESP
import MartletTestSupport
import Testing

/// A node with the default budget, which the kernel keeps from taking much more.
private struct CappedNode {
    /// `memory`, `client-memory` and the program.
    private static let budget = (256 + 256 + 64) << 20
    /// The cap also counts stacks and other pages that are never touched.
    private static let cap = 1536 << 20

    let server: TestServer
    let client: TestClient

    init() throws {
        server = try TestServer.martlet(
            "--shards", "2", "--background-threads", "2", "--wal-sync", "1000",
            "--script-time-limit-ms", "60000")
        client = try server.client()
        let limit = try Process.run(
            URL(fileURLWithPath: "/usr/bin/prlimit"),
            arguments: ["--pid", "\(try figure("process_id"))", "--data=\(Self.cap)", "--core=0"])
        limit.waitUntilExit()
        try #require(limit.terminationStatus == 0)
    }

    /// Runs commands in which `MB` stands for a megabyte.
    func prepare(_ lines: String...) throws {
        for line in lines {
            let words = line.split(separator: " ").map {
                $0 == "MB" ? "x".times(1 << 20) : String($0)
            }
            let reply = try client.run(words)
            try #require(!reply.isError)
        }
    }

    /// Prints the time that `body` takes. It is not checked, since other tests share the machine.
    ///
    /// - Parameter error: a part of the expected error; nil if the command succeeds.
    func check(_ name: String, _ error: String?, _ body: () throws -> Reply) throws {
        let start = Date()
        let reply = try body()
        let ms = Int(-1000 * start.timeIntervalSinceNow)
        let peak = try figure("used_memory_peak")
        print("memory budget: \(ms) ms, peak \(peak >> 20) MiB: \(name)")
        let text = reply.isError ? reply.text : nil
        #expect(error.map { text?.contains($0) == true } ?? (text == nil), "\(name): \(text ?? "")")
        #expect(peak <= Self.budget, "\(name)")
    }

    func check(line: String, _ error: String?) throws {
        let words = line.split(separator: " ").map(String.init)
        try check(String(line.prefix(40)), error) { try client.run(words) }
    }

    func check(_ name: String, _ words: [String], payload: [UInt8], _ error: String?) throws {
        try check(name, error) {
            try client.send(TestClient.encode(words.map { Array($0.utf8) } + [payload]))
            return try client.reply()
        }
    }

    private func figure(_ name: String) throws -> Int {
        let lines = try client.run("INFO").text?.split(separator: "\r\n") ?? []
        let line = try #require(lines.first { $0.hasPrefix("\(name):") })
        return try #require(Int(line.dropFirst(name.count + 1)))
    }
}

extension String {
    fileprivate func times(_ count: Int) -> String { String(repeating: self, count: count) }
}

extension ProcessTests {
    /// Small requests that ask for gigabytes.
    @Suite(.serialized) struct MemoryBudgetTests {
        private let tooLarge = "ERR reply exceeds maximum allowed size"

        @Test func `repeated fields and picks stay within the budget`() throws {
            let node = try CappedNode()
            try node.prepare(
                "HSET h f MB", "SADD s MB", "ZADD z 1 MB", "XADD x 1-1 f MB", "XGROUP CREATE x g 0")
            let fields = " f".times(3000)
            try node.check(line: "HMGET h" + fields, tooLarge)
            try node.check(line: "HGETEX h PERSIST FIELDS 3000" + fields, tooLarge)
            try node.check(line: "HTTL h FIELDS 3000" + fields, nil)
            try node.check(line: "HRANDFIELD h -3000", nil)
            for line in [
                "HRANDFIELD h -3000 WITHVALUES", "SRANDMEMBER s -3000", "ZRANDMEMBER z -3000",
            ] {
                try node.check(line: line, "a negative count returns at most")
            }
            try node.check(line: "XCLAIM x g c 0" + " 1-1".times(3000) + " FORCE", tooLarge)
            let pattern = Array("[]".times(8 << 20).utf8)
            try node.check(
                "HSCAN MATCH", ["HSCAN", "h", "0", "MATCH"], payload: pattern, "pattern exceeds")
        }

        @Test func `repeated keys and patterns stay within the budget`() throws {
            let node = try CappedNode()
            try node.prepare(
                "SET k MB", "SETRANGE m 60000 x", "HSET h f MB", "SADD s MB", "ZADD z 1 MB",
                "XADD x 1-1 f MB", "XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >",
                "RPUSH l" + " h".times(3000))
            let streams = "STREAMS" + " x".times(3000) + " 0".times(3000)
            try node.check(line: "XREAD " + streams, tooLarge)
            try node.check(line: "XREADGROUP GROUP g c " + streams, tooLarge)
            try node.check(line: "MGET" + " k".times(3000), tooLarge)
            try node.check(line: "DCALL R 1 DO MGET" + " m".times(30_000), tooLarge)
            try node.check(line: "BITOP XOR d" + " k".times(3001), nil)
            try node.check(line: "ZUNIONSTORE d 3000" + " s".times(3000), "source keys exceed")
            try node.check(line: "ZUNION 3000" + " z".times(3000), "source keys exceed")
            for options in [
                "BY *->f ALPHA", "BY no GET *->f", "BY no GET *->f LIMIT 0 300 STORE d",
            ] {
                try node.check(line: "SORT l " + options, "SORT exceeds")
            }
            try node.check(line: "SORT l STORE d BY no" + " GET #".times(1000), "SORT exceeds")
        }

        @Test func `the replies of a transaction stay within the budget`() throws {
            let node = try CappedNode()
            try node.prepare("RPUSH l" + " MB".times(12))
            try node.client.send(inline: "MULTI\r\nSET a 1" + "\r\nLRANGE l 0 -1".times(300))
            for _ in 0..<302 { _ = try node.client.reply() }
            try node.check("EXEC", "the replies of the transaction exceed") {
                try node.client.run("EXEC").items.last ?? .null
            }
            #expect(try node.client.run("GET", "a") == .bulk("1"))
        }

        @Test func `compressed payloads stay within the budget`() throws {
            let node = try CappedNode()
            let cases: [(String, [UInt8], String?)] = [
                ("30 million digits", PackedPayload.digits(30_000_000), "collection exceeds"),
                (
                    "the same in nodes", PackedPayload.digits(30_000, nodes: 1000),
                    "collection exceeds"
                ),
                ("2 million digits", PackedPayload.digits(2_000_000), "payload exceeds"),
                (
                    "300 strings of 1 MiB", PackedPayload.strings(300, size: 1 << 20),
                    "payload exceeds"
                ),
                (
                    "an element of 20 MiB", PackedPayload.strings(1, size: 20 << 20),
                    "string exceeds"
                ),
                ("a wide stream entry", PackedPayload.stream(fields: 8_000_000), "payload exceeds"),
                ("a small list", PackedPayload.digits(132, nodes: 2), nil),
            ]
            for (name, payload, error) in cases {
                try node.check("RESTORE " + name, ["RESTORE", "r", "0"], payload: payload, error)
            }
            #expect(try node.client.run("LLEN", "r") == .integer(266))
            let libraries = (0..<1000).map { index in
                let code = """
                    #!lua name=l\(index)
                    local d = 'x' for i = 1, 17 do d = d .. d end
                    for i = 1, 4 do redis.register_function{function_name = 'f\(index)_' .. i,
                        callback = function() end, description = d} end
                    """
                return Array(code.utf8)
            }
            // A busy machine may reach the time limit of a library first.
            try node.check(
                "FUNCTION RESTORE", ["FUNCTION", "RESTORE"],
                payload: FunctionPayload.encode(libraries), "ERR")
        }

        @Test func `concurrent scripts that need much memory take turns`() throws {
            let node = try CappedNode()
            try node.client.run("SET", "k", "[" + #"{"a":1},"#.times(125_000) + "0]")
            let code = """
                local items = cjson.decode(redis.call('GET', 'k'))
                redis.call('INCR', KEYS[1])
                return #items
                """
            let clients = try (0..<50).map { _ in try node.server.client() }
            for (index, client) in clients.enumerated() {
                try client.send(TestClient.encode(["EVAL", code, "1", "n\(index)"]))
            }
            for client in clients { #expect(try client.reply() == .integer(125_001)) }
            try node.check(line: "GET n49", nil)
        }

        @Test func `scripts stay within the budget`() throws {
            let node = try CappedNode()
            try node.prepare("SET k MB")
            let prelude = """
                local mb = redis.call('GET', 'k')
                local function many(v, n) local t = {} for i = 1, n do t[i] = v end return t end

                """
            let (reply, heap) = ("reply exceeded the size limit", "exceeded the memory limit")
            let cases = [
                ("return redis.call('MGET', unpack(many('k', 3000)))", tooLarge),
                ("return many(mb, 3000)", reply),
                ("return many(many('a', 2500), 2500)", reply),
                ("local t = {} for i = 1, 40 do t = {t, t} end return t", reply),
                ("redis.call('RPUSH', 'l', table.concat(many(mb, 17)))", "string exceeds"),
                ("redis.call('RPUSH', 'l', unpack(many(mb, 70)))", "command exceeds"),
                ("redis.call('RPUSH', 'l', unpack(many(mb, 3000)))", heap),
                ("redis.call('SET', mb, 1)", "key exceeds"),
                ("cjson.encode(many(mb, 3000))", heap),
                ("cmsgpack.pack(many(mb, 3000))", heap),
                ("struct.pack(('s'):rep(3000), unpack(many(mb, 3000)))", heap),
                ("for i = 1, 3000 do redis.call('PUBLISH', 'c', mb) end", heap),
            ]
            for (code, error) in cases {
                try node.check(code, error) { try node.client.run("EVAL", prelude + code, "0") }
            }
            #expect(try node.client.run("EXISTS", "l") == .integer(0))
        }
    }
}
