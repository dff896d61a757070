internal import MartletRESP

// Dynamo's interface: all siblings, and writes that say what their writer has seen.

extension Martlet {
    /// All values of `key` that nobody has replaced yet, with the context that replaces them.
    ///
    /// With `seen`, the answer is no older than that, whichever replicas it takes.
    public func getVersioned<Value: StoredValue>(
        _ key: Key, as type: Value.Type = String.self, after seen: CausalContext = .nothing,
        consistency: Consistency = Consistency()
    ) async throws -> Versioned<Value> {
        let reply = try await patient(consistency).read(
            ["DGET", key] + consistency.readWords, on: key,
            options: seen == .nothing ? [] : ["AFTER".storedBytes, seen.bytes])
        let parts = try reply.items()
        guard parts.count == 2 else { throw reply.unexpected("\(parts.count) parts instead of 2") }
        return Versioned(
            values: try parts[1].values(type).compactMap(\.self),
            context: CausalContext(bytes: try parts[0].existingValue([UInt8].self)))
    }

    /// Sets a value that replaces what `context` has seen. What came meanwhile stays beside it.
    ///
    /// Like `set`, it removes the key's expiry. Returns the context that has seen this value, too.
    @discardableResult
    public func put(
        _ key: Key, _ value: some StoredValue, replacing context: CausalContext,
        consistency: Consistency = Consistency()
    ) async throws -> CausalContext {
        let words = ["DPUT", key, context.bytes, value] + consistency.writeWords
        let reply = try await patient(consistency).write(words, on: key)
        return CausalContext(bytes: try reply.existingValue([UInt8].self))
    }

    /// The same, and sets the key's expiry, which applies to all its siblings.
    ///
    /// Value and expiry are two writes: see <doc:Promises>.
    @discardableResult
    public func put(
        _ key: Key, _ value: some StoredValue, replacing context: CausalContext, expiry: Expiry,
        consistency: Consistency = Consistency()
    ) async throws -> CausalContext {
        try await ExpiringPut(patient(consistency), key, consistency)
            .run(value, replacing: context, expiry: expiry)
    }

    /// Deletes the values that `context` has seen. What came meanwhile stays.
    @discardableResult
    public func delete(
        _ key: Key, replacing context: CausalContext, consistency: Consistency = Consistency()
    ) async throws -> CausalContext {
        let words = ["DDEL", key, context.bytes] + consistency.writeWords
        let reply = try await patient(consistency).write(words, on: key)
        return CausalContext(bytes: try reply.existingValue([UInt8].self))
    }

    /// Reads all siblings, and replaces them by what `merge` makes of them; nil deletes them.
    ///
    ///     try await client.update("cart", as: String.self) { siblings in
    ///         Set(siblings.flatMap { $0.split(separator: ",") } + ["milk"]).joined(separator: ",")
    ///     }
    ///
    /// Nothing is lost when others do the same at the same time: what `merge` has not seen is there
    /// for the next one. A write that was refused is begun anew, with what is there by then, so
    /// `merge` may be called several times. One whose outcome is unknown is not: it might be merged
    /// twice.
    ///
    /// The key keeps its expiry.
    @discardableResult
    public func update<Value: StoredValue>(
        _ key: Key, as type: Value.Type = Value.self, consistency: Consistency = Consistency(),
        _ merge: ([Value]) throws -> Value?
    ) async throws -> Versioned<Value> {
        try await update(key, as: type, expiry: .unchanged, consistency: consistency, merge)
    }

    /// The same, and sets the key's expiry. Any but `.unchanged` saves a read.
    @discardableResult
    public func update<Value: StoredValue>(
        _ key: Key, as type: Value.Type = Value.self, expiry: Expiry,
        consistency: Consistency = Consistency(), _ merge: ([Value]) throws -> Value?
    ) async throws -> Versioned<Value> {
        var attempts = 0
        while true {
            let (seen, expiry) = try await ExpiringPut(patient(consistency), key, consistency)
                .read(as: type, resolving: expiry)
            let merged = try merge(seen.values)
            attempts += 1
            do {
                guard let merged else {
                    let context = try await delete(
                        key, replacing: seen.context, consistency: consistency)
                    return Versioned(values: [], context: context)
                }
                let context = try await put(
                    key, merged, replacing: seen.context, expiry: expiry, consistency: consistency)
                return Versioned(values: [merged], context: context)
            } catch let error as ClientError where error.isRetryable {
                guard attempts < Self.updatesMax else { throw error }
            }
        }
    }

    /// Each has been repeated already where that was safe: more would only keep the caller waiting.
    private static var updatesMax: Int { 3 }
}
