import MartletClient

/// Lets each user do so much in a window of time.
///
/// Increments that go through different nodes at the same moment do not see each other, so a few
/// more may pass. With `Balancing.hash` all of a key go through one node, as long as that is well.
struct RateLimiter {
    let client: Martlet
    let limit: Int
    let windowSeconds: Int

    func allows(_ user: String, atUnixSeconds now: Int) async throws -> Bool {
        let key: Key = "rate:\(user):\(now / windowSeconds)"
        let count = try await client.incr(key)
        // Only to tidy up: the next window has another key.
        if count == 1 { _ = try await client.expire(key, after: .seconds(2 * windowSeconds)) }
        return count <= limit
    }
}

func hurry(_ client: Martlet) async throws {
    let limiter = RateLimiter(client: client, limit: 3, windowSeconds: 60)
    var allowed: [Int] = []
    for second in 55..<62 where try await limiter.allows("ada", atUnixSeconds: second) {
        allowed.append(second)
    }
    print("rate limiter: allowed at seconds", allowed)
}
