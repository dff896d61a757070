internal import MartletRESP

/// A `DPUT` with an expiry.
///
/// `DPUT` itself removes the expiry, so a `PEXPIRE` follows it in one transaction. That runs at the
/// key's first replica, where the expiry is also read: a concurrent `update` then never finds the
/// key between the two writes, which would make it drop the expiry for good.
struct ExpiringPut {
    private let client: Martlet
    private let key: Key
    private let consistency: Consistency

    init(_ client: Martlet, _ key: Key, _ consistency: Consistency) {
        (self.client, self.key, self.consistency) = (client, key, consistency)
    }

    /// The key's siblings, and the expiry that replaces `.unchanged` for them.
    func read<Value: StoredValue>(
        as type: Value.Type, resolving expiry: Expiry
    ) async throws -> (Versioned<Value>, Expiry) {
        var isRepeated = false
        while true {
            let seen = try await client.getVersioned(key, as: type, consistency: consistency)
            guard expiry == .unchanged else { return (seen, expiry) }
            guard !seen.values.isEmpty else { return (seen, .never) }
            if let current = try await currentExpiry() { return (seen, current) }
            // The values have expired between the two reads, or were deleted.
            if isRepeated { return (seen, .never) }
            isRepeated = true
        }
    }

    func run(
        _ value: some StoredValue, replacing context: CausalContext, expiry: Expiry
    ) async throws -> CausalContext {
        let expire: [any StoredValue]
        switch expiry {
        case .never:
            return try await client.put(key, value, replacing: context, consistency: consistency)
        case .unchanged:
            return try await run(value, replacing: context, expiry: currentExpiry() ?? .never)
        case .after(let duration): expire = try words("PEXPIRE", duration.milliseconds)
        case .at(let unixMs): expire = try words("PEXPIREAT", unixMs)
        }
        if let token = client.tokens?() {
            return try await runOnce(value, replacing: context, expire, token)
        }
        var pipeline = Pipeline()
        for words in [["DPUT", key, context.bytes, value], expire] {
            pipeline.append(words.map(\.storedBytes), on: key, isRead: false)
        }
        let responses = try await Transaction(merged).run(pipeline)
        // Without a key the second command changes nothing, so the error is that of the first.
        if case .error(let error) = responses[0], responses[1] == .integer(0) { throw error }
        if let failure = pipeline.failure(in: responses) { throw failure }
        return CausalContext(bytes: try responses[0].existingValue([UInt8].self))
    }

    /// `MULTI` takes no tokens, so these are two calls, each with a token of its own.
    private func runOnce(
        _ value: some StoredValue, replacing context: CausalContext, _ expire: [any StoredValue],
        _ token: IdempotencyToken
    ) async throws -> CausalContext {
        let written = try await client.once(token)
            .put(key, value, replacing: context, consistency: consistency)
        do throws(ClientError) {
            _ = try await merged.once(token.derived("expiry")).write(expire, on: key)
        } catch {
            throw ClientError(
                error.code,
                "the value was written, but its expiry may be missing: \(error.message)",
                .unknown)
        }
        return written
    }

    /// The client with this call's quorums for commands that take none themselves.
    private var merged: Martlet {
        guard consistency != Consistency() else { return client }
        return client.with(consistency: consistency.filled(from: client.consistency))
    }

    /// Refuses what `SET` refuses: `PEXPIRE` would delete the key.
    private func words(_ name: String, _ ms: Int64) throws(ClientError) -> [any StoredValue] {
        guard 1...Int64.max / 2 ~= ms else {
            throw ClientError(.misuse, "invalid expiry: \(ms) ms", .notDone)
        }
        return [name, key, ms]
    }

    /// Nil if there is no value.
    private func currentExpiry() async throws(ClientError) -> Expiry? {
        var command = Command(
            ["PEXPIRETIME".storedBytes, key.bytes], options: merged.options, key: key.bytes,
            isRead: true)
        command.node = command.slot.flatMap { client.carrier.slots?.first(of: $0) }
        let unixMs = try await client.send(command).integer()
        return unixMs == -2 ? nil : unixMs < 0 ? .never : .at(unixMs: Int64(unixMs))
    }
}
