import MartletClient
import MartletRESP
import MartletTestSupport
import Testing

extension ClusterScenarios {
    /// MartletClient's transactions, expiry and limits with real nodes.
    @Suite struct ClientFeatureScenarios {}
}

extension ClusterScenarios.ClientFeatureScenarios {
    private func client(_ cluster: Cluster, password: String? = nil) throws -> Martlet {
        try Martlet("127.0.0.1:\(cluster.ports[0])", password: password).with(timeout: .seconds(60))
    }

    @Test func `concurrent watches lose no update, and concurrent updates keep the expiry`()
        async throws
    {
        let cluster = try Cluster(nodes: 3)
        let clients = try (0..<3).map { _ in try client(cluster) }
        try await clients[0].put("cart", "", replacing: .nothing, expiry: .after(.seconds(1000)))
        let expiry = try #require(try await clients[0].expiretime("cart"))
        try await withThrowingTaskGroup(of: Void.self) { group in
            for client in clients + clients {
                group.addTask {
                    for _ in 0..<5 {
                        try await client.watch("count") { reader, transaction in
                            let count = try await reader.get("count", as: Int.self) ?? 0
                            transaction.set("count", to: count + 1)
                        }
                        try await client.update("cart", as: String.self) { _ in "milk" }
                    }
                }
            }
            try await group.waitForAll()
        }
        let strict = clients[0].with(consistency: Consistency(r: .all, w: .all))
        let (count, next) = try await strict.transaction(.get("count"), .incr("count"))
        #expect(count == "30" && next == 31)
        #expect(try await strict.expiretime("cart") == expiry)

        let last = try await strict.once().update("cart", as: String.self) { _ in "tea" }
        #expect(try await strict.expiretime("cart") == expiry)
        try await strict.put("cart", "paid", replacing: last.context)
        #expect(try await strict.getVersioned("cart").values == ["paid"])
        #expect(try await strict.ttl("cart") == .unlimited)
    }

    @Test func `replies and commands beyond the node's limits leave other writes alone`()
        async throws
    {
        let limits = ["value-max": "256kb", "client-output-limit": "2mb"]
        let cluster = try Cluster(nodes: 1, limits)
        let client = try client(cluster)
        let value = [UInt8](repeating: 7, count: 200 << 10)
        try await client.set("large", to: value)
        let keys = [Key](repeating: "large", count: 100)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                let isComplete = try await client.mget(keys, as: [UInt8].self).map { $0 == value }
                #expect(isComplete == keys.map { _ in true })
                let error = await #expect(throws: ClientError.self) {
                    try await client.set("larger", to: value + value)
                }
                #expect(error?.outcome == .notDone)
            }
            for _ in 0..<10 {
                group.addTask { for _ in 0..<30 { try await client.incr("count") } }
            }
            try await group.waitForAll()
        }
        #expect(try await client.get("count") == "300")
    }

    @Test func `a running client takes a new password`() async throws {
        let cluster = try Cluster(nodes: 1, ["password": "old"])
        let client = try client(cluster, password: "old")
        _ = try await client.command("CONFIG", "SET", "password", "new")
        // A transaction needs a new connection.
        let error = await #expect(throws: ClientError.self) {
            try await client.transaction(.incr("a"), .incr("a"))
        }
        #expect(error?.code == .wrongPassword)
        client.setPassword("new")
        #expect(try await client.transaction(.incr("a"), .incr("a")) == (1, 2))
    }
}
