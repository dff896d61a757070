import MartletPlacement
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Large replies are streamed from a snapshot. Here a part has about four elements.
@Suite struct StreamedReplyTests {
    private let sessions: SessionCluster
    private var cluster: Cluster { sessions.cluster }
    /// Keys of which node 1 has no replica.
    private let keys: [String]
    private let numbers = (1...40).map(String.init)
    private var list: Reply { .array(numbers.map { .bulk($0) }) }

    init() throws {
        sessions = try SessionCluster(nodes: 4) { ($0.shards, $0.bounds.inlineCells) = (2, 2) }
        keys = sessions.keys { !$0.contains(1) }
        try sessions.ask("RPUSH \(keys[0]) " + numbers.joined(separator: " "))
    }

    /// The nodes that hold a snapshot.
    private var sources: [Int] {
        (1...4).filter {
            cluster[$0].process?.shards.contains { !$0.plane.context.replySources.isEmpty } == true
        }
    }

    /// Sends commands from a client that then does not read.
    private func stall(_ text: String, after setup: String = "PING", at node: Int = 1) throws
        -> ClientConnection
    {
        let connection = try sessions.send(setup, at: node)
        try sessions.replies(connection)
        connection.isStalled = true
        try sessions.send(text, on: connection)
        cluster.wait(ms: 200)
        try #require(!sources.isEmpty && (1..<200).contains(connection.queuedBytes), "\(text)")
        return connection
    }

    @Test(arguments: [2, 3]) func `a streamed reply equals the one in a transaction`(version: Int)
        throws
    {
        let pairs = numbers.map { "\($0) m\($0)" }.joined(separator: " ")
        let (hash, set, sorted, stream) = (keys[1], keys[2], keys[3], keys[4])
        try sessions.ask("HSET \(hash) \(pairs); SADD \(set) \(pairs); ZADD \(sorted) \(pairs)")
        try sessions.ask("HPEXPIRE \(hash) 1 FIELDS 3 1 2 3")
        try sessions.ask(numbers.map { "XADD \(stream) \($0) f v" }.joined(separator: ";"))
        let unordered = ["HGETALL \(hash)", "HKEYS \(hash)", "HVALS \(hash)", "SMEMBERS \(set)"]
        let ordered = [
            "LRANGE \(keys[0]) 3 -2", "ZRANGE \(sorted) 0 -1 WITHSCORES",
            "ZREVRANGEBYSCORE \(sorted) 38 2 LIMIT 3 21", "XRANGE \(stream) 2 +",
            "XREVRANGE \(stream) + - COUNT 23",
        ]
        for read in unordered + ordered {
            let connection = try stall(read, after: "HELLO \(version)")
            connection.endStall()
            let both = [
                .array(try sessions.replies(connection)),
                try sessions.ask("MULTI; \(read); EXEC", on: connection),
            ].map { (reply: Reply) in
                var bytes: [UInt8] = []
                ReplyEncoder(version: .three).encode(reply, into: &bytes)
                let lines = bytes.split(separator: 10).map { String(decoding: $0, as: UTF8.self) }
                return ordered.contains(read) ? lines : lines.sorted()
            }
            #expect(both[0] == both[1], "\(read)")
        }
    }

    @Test(arguments: [ConsistencyMode.available, .ordered, .linearizable])
    func `a pipeline gets one version of each reply, in order`(mode: ConsistencyMode) throws {
        sessions.setKeyspace("m", mode: mode)
        for node in 1...4 {
            let connection = try stall(
                "LRANGE m 0 -1; LPOP m; LRANGE m 0 -1; DEL m",
                after: "RPUSH m " + numbers.joined(separator: " "), at: node)
            #expect(try sessions.ask("EXISTS m") == .integer(0))
            connection.endStall()
            let rest = Reply.array(numbers.dropFirst().map { .bulk($0) })
            #expect(try sessions.replies(connection) == [list, .bulk("1"), rest, .integer(1)])
        }
    }

    @Test func `messages follow the reply`() throws {
        let connection = try stall("LRANGE \(keys[0]) 0 -1", after: "HELLO 3; SUBSCRIBE c")
        var messages = 0
        connection.onMessage = { _ in messages += 1 }
        try sessions.ask(String(repeating: "PUBLISH c x;", count: 100))
        connection.endStall()
        #expect(try sessions.replies(connection) == [list])
        cluster.wait(ms: 100)
        #expect(messages == 100 && sources.isEmpty)
    }

    @Test func `a client may write a long pipeline before it reads`() throws {
        let connection = try stall("LRANGE \(keys[0]) 0 -1")
        try sessions.send(String(repeating: "PING;", count: 1100), on: connection)
        cluster.wait(ms: 1000)
        #expect(!connection.isReadingPaused)
    }

    @Test func `the loss of the source closes the connection`() throws {
        let connection = try stall("LRANGE \(keys[0]) 0 -1")
        for node in sources { cluster.crash(node, losesPower: false) }
        connection.endStall()
        cluster.wait(ms: 7000)
        #expect(connection.isBroken && connection.answered.isEmpty)
    }

    @Test func `a client that has gone or stalled releases its snapshot`() throws {
        let read = "LRANGE \(keys[0]) 0 -1"
        try stall(read).close()
        cluster.wait(ms: 100)
        #expect(sources.isEmpty)
        let connection = try stall(read)
        cluster.wait(ms: 50_000)
        #expect(!sources.isEmpty)
        cluster.wait(ms: 13_000)
        #expect(connection.isBroken && sources.isEmpty)
        _ = try stall(read)
        cluster.crash(1, losesPower: false)
        cluster.wait(ms: 11_000)
        #expect(sources.isEmpty)
    }

    @Test func `clients cannot name the internal commands`() throws {
        for text in ["martlet.stream k LRANGE k 0 -1", "martlet.part 0 a b"] {
            #expect(try sessions.ask(text).summary.hasPrefix("ERR unknown command"))
        }
    }
}
