import MartletClient

/// Increments add up, through whichever nodes they go at the same time.
func count(_ client: Martlet) async throws {
    try await withThrowingDiscardingTaskGroup { group in
        for _ in 0..<100 { group.addTask { try await client.incr("views") } }
    }
    print("counter:", try await client.get("views", as: Int.self) ?? 0)
}
