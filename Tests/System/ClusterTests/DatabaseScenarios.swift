import MartletClient
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Numbered databases. `SessionDifferentialTests` compares their commands with Redis.
    @Suite struct DatabaseScenarios {}
}

extension Server {
    /// Runs the commands in a database.
    fileprivate func run(in database: Int, _ lines: [String]) throws -> [Reply] {
        let commands = (["SELECT \(database)"] + lines).map {
            $0.split(separator: " ").map(String.init)
        }
        let replies = try connect().pipeline(commands)
        try #require(replies[0] == .ok)
        return Array(replies.dropFirst())
    }
}

extension ClusterScenarios.DatabaseScenarios {
    private static let databases = [0, 1, 15]

    /// Database n has the keys 0 to 599 + n, whose values name it.
    private static func keys(of database: Int) -> [String] {
        (0..<600 + database).map { "key:\($0)" }
    }

    private func expectKeys(in databases: [Int], at node: Server) throws {
        for database in databases {
            let keys = Self.keys(of: database)
            let values = try node.run(in: database, keys.map { "GET \($0)" })
            #expect(values.allSatisfy { $0 == .bulk("in\(database)") })
            let listed = try node.run(in: database, ["KEYS *"])[0].items?.compactMap(\.text)
            #expect(listed?.sorted() == keys.sorted())
            try wait(for: "database \(database) to be counted", within: .seconds(120)) {
                try node.run(in: database, ["DBSIZE"]) == [.integer(Int64(keys.count))]
            }
        }
    }

    @Test func `databases stay apart through an absence, a join, a flush and a restore`() throws {
        let cluster = try Cluster(nodes: 3, ["flush": "yes"])
        #expect(try cluster[2].stop() == .exited(0))
        for database in Self.databases {
            let writes = Self.keys(of: database).map { "SET \($0) in\(database)" }
            #expect(try cluster[0].run(in: database, writes).allSatisfy { $0 == .ok })
        }
        try cluster[2].start()
        try cluster.waitUntilReady()
        // The new node is streamed to, and forwards a quarter of its commands.
        let joined = try cluster.add()
        try cluster.waitForRest()
        try expectKeys(in: Self.databases, at: joined)
        #expect(try joined.run(in: 2, ["KEYS *", "RANDOMKEY"]) == [.array([]), .null])
        let report = try joined.order("explain", "key:614", "15")
        #expect(!report.contains("never seen"), "\(report)")
        #expect(try joined.order("explain", "key:614").contains("never seen"))
        for key in Self.keys(of: 0).prefix(12) {
            let replies = try joined.run(
                in: 1,
                ["MULTI", "MOVE \(key) 2", "EXISTS \(key)", "EXEC", "SELECT 2", "MOVE \(key) 1"])
            #expect(replies[3] == .array([.integer(1), .integer(0)]) && replies[5] == .integer(1))
        }

        cluster[1].kill()
        try wait(for: "a flush with a node down") { try joined.run(in: 1, ["FLUSHDB"]) == [.ok] }
        try cluster[1].start()
        try cluster.waitUntilReady()
        #expect(try cluster[1].run(in: 1, ["KEYS *"]) == [.array([])])

        let folder = try TemporaryFolder()
        try joined.order("backup", folder.path("all"))
        for node in cluster.nodes { node.kill() }
        let restored = try Cluster(nodes: 1, ["restore": folder.path("all"), "flush": "yes"])
        try expectKeys(in: [0, 15], at: restored[0])
        #expect(try restored[0].run(in: 1, ["KEYS *", "FLUSHALL"]) == [.array([]), .ok])
        #expect(try restored[0].run(in: 15, ["KEYS *"]) == [.array([])])
    }

    @Test func `a context of one database is refused in another`() throws {
        let client = try Server.alone().connect()
        guard case .bulk(let token) = try client.call("DPUT", "k", "", "zero") else {
            throw Failure("there is no context")
        }
        #expect(try client.call("SELECT", "1") == .ok)
        func words(_ text: String) -> [[UInt8]] {
            text.split(separator: " ").map { [UInt8]($0.utf8) }
        }
        let refusal = Reply.error("ERR the causal context belongs to another key")
        #expect(try client.call(words("DDEL k") + [token]) == refusal)
        #expect(try client.call(words("DCALL AFTER") + [token] + words("DO DGET k")) == refusal)
        guard case .bulk(let own) = try client.call("DPUT", "k", "", "one") else {
            throw Failure("there is no context")
        }
        #expect(try !client.call(words("DCALL AFTER") + [own] + words("DO DGET k")).isError)
        #expect(try client.call("CLIENT", "INFO").text?.contains(" db=1 ") == true)
    }

    @Test func `the client library keeps to its database`() async throws {
        let node = try Server.alone(["flush": "yes"])
        var configuration = Martlet.Configuration(nodes: [node.place.client.text])
        configuration.database = 3
        let client = try Martlet(configuration)
        try await client.set("a", to: "three")
        #expect(try await client.copy("a", to: "b", database: 0))
        #expect(try await client.keys() == ["a"])
        try await client.flushdb()
        #expect(try await client.keys() == [])
        #expect(try node.call("MGET", "a", "b") == .array([.null, .bulk("three")]))
    }
}
