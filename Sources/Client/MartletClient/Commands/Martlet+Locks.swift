internal import MartletRESP

/// A lock that is held.
public struct HeldLock: Sendable, Hashable {
    public let key: Key
    /// Greater than that of every earlier holder. Pass it to whatever the lock protects, which
    /// must refuse a token lower than one that it has seen: a holder may pause beyond its lease.
    public let fencingToken: Int64
    /// The key's value.
    let owner: String
}

extension ClientError.Code {
    /// Another holder had the lock for as long as the caller would wait.
    public static let lockBusy = Self(rawValue: "lock-busy")
    /// The lease could not be renewed in time, and the work under it was cancelled.
    public static let lockLost = Self(rawValue: "lock-lost")
}

// Locks and leader election, on keys of a linearizable keyspace.

extension Martlet {
    private static let ifOwner = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end "
    private static let renewal = LuaScript(
        ifOwner + "return redis.call('PEXPIRE', KEYS[1], ARGV[2])")
    private static let release = LuaScript(ifOwner + "return redis.call('DEL', KEYS[1])")
    private static let lockPauseMsMax = 200

    /// The key's fencing token; nil if it does not exist or has another value than `value`.
    public func fencingToken(of key: Key, ifEqual value: (any StoredValue)? = nil) async throws
        -> Int64?
    {
        let words: [any StoredValue] = ["FENCE", key] + (value.map { ["IFEQ", $0] } ?? [])
        guard case .integer(let token) = try await command(words: words, on: key, isRead: true)
        else { return nil }
        return token
    }

    /// Runs `body` while holding a lock, and renews the lock meanwhile.
    ///
    ///     try await client.withLock("lock:report") { lock in
    ///         try await storage.write(report, token: lock.fencingToken)
    ///     }
    ///
    /// If a renewal does not succeed before the lease ends, `body` is cancelled and the call throws
    /// `lockLost`. The key must be linearizable.
    ///
    /// - Parameter leaseTime: how long the lock outlives a holder that has crashed.
    /// - Parameter waiting: how long to wait for the lock before throwing `lockBusy`; nil for ever.
    /// - Parameter name: what ``leader(of:)`` shows as the holder.
    public func withLock<Value: Sendable>(
        _ key: Key, leaseTime: Duration = .seconds(10), waiting: Duration? = .seconds(30),
        as name: String = "",
        _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        let leaseTime = max(leaseTime, .milliseconds(1))
        let (lock, end) = try await acquire(key, as: name, leaseTime, waiting: waiting)
        let result = await withTaskGroup(of: Result<Value, any Error>?.self) { group in
            group.addTask {
                do { return .success(try await body(lock)) } catch { return .failure(error) }
            }
            group.addTask {
                await self.keep(lock, until: end, leaseTime)
                let lost = ClientError(
                    .lockLost, "the lock '\(key)' could not be renewed", .unknown)
                return Task.isCancelled ? nil : .failure(lost)
            }
            defer { group.cancelAll() }
            for await case let first? in group { return first }
            return .failure(CancellationError())
        }
        await unlock(key, owner: lock.owner)
        return try result.get()
    }

    /// Waits until this candidate is the leader of `key`, and runs `body` for as long as it is.
    ///
    /// It is ``withLock(_:leaseTime:waiting:as:_:)`` without a limit on waiting. To run again after
    /// losing the leadership, call it in a loop.
    public func lead<Value: Sendable>(
        _ key: Key, as name: String, leaseTime: Duration = .seconds(10),
        _ body: @escaping @Sendable (HeldLock) async throws -> Value
    ) async throws -> Value {
        try await withLock(key, leaseTime: leaseTime, waiting: nil, as: name, body)
    }

    /// The name of the current leader, or holder of the lock; nil if there is none.
    public func leader(of key: Key) async throws -> String? {
        try await read(["GET", key], on: key).value(String.self).map { owner in
            String(owner.drop { $0 != " " }.dropFirst())
        }
    }

    private func acquire(_ key: Key, as name: String, _ leaseTime: Duration, waiting: Duration?)
        async throws -> (HeldLock, end: ContinuousClock.Instant)
    {
        let limit = waiting.map { ContinuousClock.now + $0 }
        var pauseMs = 2
        while true {
            let owner = "\(UInt64.random(in: 0 ... .max))-\(UInt64.random(in: 0 ... .max)) \(name)"
            let end = ContinuousClock.now + leaseTime
            var failure = ClientError(.lockBusy, "the lock '\(key)' is held", .notDone)
            do {
                let reply = try await write(
                    ["SET", key, owner, "NX", "PX", leaseTime.wholeMs], on: key)
                if reply != .null, let token = try await fencingToken(of: key, ifEqual: owner) {
                    return (HeldLock(key: key, fencingToken: token, owner: owner), end)
                }
            } catch {
                await unlock(key, owner: owner)
                guard let known = error as? ClientError,
                    known.isRetryable || known.outcome == .unknown,
                    !Task.isCancelled
                else { throw error }
                failure = known
            }
            if let limit, ContinuousClock.now >= limit { throw failure }
            pauseMs = min(2 * pauseMs, Self.lockPauseMsMax)
            try await Task.sleep(for: .milliseconds(Int.random(in: pauseMs / 2...pauseMs)))
        }
    }

    /// Returns when the lease has ended, or the task is cancelled. A lease counts from before its
    /// request, so it ends here no later than at the cluster.
    private func keep(_ lock: HeldLock, until first: ContinuousClock.Instant, _ leaseTime: Duration)
        async
    {
        var end = first
        while !Task.isCancelled, ContinuousClock.now < end {
            // Cancellation is checked below.
            try? await Task.sleep(for: min(leaseTime / 4, end - ContinuousClock.now))
            let start = ContinuousClock.now
            guard !Task.isCancelled, start < end else { return }
            let reply = await withTaskGroup(of: Response?.self) { [end] group in
                group.addTask {
                    // A failed renewal is repeated while the lease lasts.
                    try? await self.eval(
                        Self.renewal, keys: [lock.key], arguments: [lock.owner, leaseTime.wholeMs])
                }
                group.addTask {
                    // It is cancelled when the renewal comes first.
                    try? await Task.sleep(until: end)
                    return nil
                }
                defer { group.cancelAll() }
                return await group.next() ?? nil
            }
            if reply == .integer(0) { return }
            if reply == .integer(1) { end = start + leaseTime }
        }
    }

    /// Also for a caller that is cancelled. If it fails, the lock expires.
    private func unlock(_ key: Key, owner: String) async {
        _ = await Task { try await self.eval(Self.release, keys: [key], arguments: [owner]) }.result
    }
}

extension Duration {
    /// Rounded up.
    fileprivate var wholeMs: Int { Int((self / .milliseconds(1)).rounded(.up)) }
}
