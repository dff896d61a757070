internal import MartletRESP

/// In which case a value is set.
public enum SetCondition: String, Sendable, Hashable {
    case isAbsent = "NX"
    case isPresent = "XX"
}

// Values. What a function does is what Redis' command of that name does.

extension Martlet {
    /// The value of `key`; nil when there is none.
    ///
    /// Of concurrent values it is the one with the latest timestamp: `getVersioned` has all.
    public func get<Value: StoredValue>(
        _ key: Key, as type: Value.Type = String.self
    ) async throws -> Value? {
        try await read(["GET", key], on: key).value(type)
    }

    /// Sets the value, whatever was there. Returns false only when `condition` did not hold.
    @discardableResult
    public func set(
        _ key: Key, to value: some StoredValue, if condition: SetCondition? = nil,
        expiry: Expiry = .never
    ) async throws -> Bool {
        let reply = try await write(Self.setting(key, value, condition, expiry), on: key)
        return reply == .null ? false : try reply.status() == "OK"
    }

    /// Sets the value, and returns the one before, also when `condition` did not hold.
    public func set<Value: StoredValue>(
        _ key: Key, to value: some StoredValue, if condition: SetCondition? = nil,
        expiry: Expiry = .never, returning type: Value.Type
    ) async throws -> Value? {
        try await write(Self.setting(key, value, condition, expiry) + ["GET"], on: key).value(type)
    }

    static func setting(
        _ key: Key, _ value: some StoredValue, _ condition: SetCondition?, _ expiry: Expiry
    ) -> [any StoredValue] {
        ["SET", key, value] + (condition.map { [$0.rawValue] } ?? []) + expiry.wordsOfSet
    }

    /// The value of `key`, which from now on goes when `expiry` says.
    public func getex<Value: StoredValue>(
        _ key: Key, expiry: Expiry, as type: Value.Type = String.self
    ) async throws -> Value? {
        try await write(["GETEX", key] + expiry.wordsOfGet, on: key).value(type)
    }

    /// Deletes the value and returns it.
    public func getdel<Value: StoredValue>(
        _ key: Key, as type: Value.Type = String.self
    ) async throws -> Value? {
        try await write(["GETDEL", key], on: key).value(type)
    }

    /// Sets many values. Each is set by itself: others may see some before the rest.
    public func mset(_ values: [Key: any StoredValue]) async throws {
        guard !values.isEmpty else { return }
        _ = try await write(["MSET"], pairs: values).status()
    }

    /// Sets many values if none of the keys has one. Returns whether it did.
    @discardableResult
    public func msetnx(_ values: [Key: any StoredValue]) async throws -> Bool {
        guard !values.isEmpty else { return true }
        return try await write(["MSETNX"], pairs: values).flag()
    }

    /// Sets many values with one expiry. Returns false, and sets none, unless `condition` holds for
    /// every key.
    @discardableResult
    public func msetex(
        _ values: [Key: any StoredValue], if condition: SetCondition? = nil, expiry: Expiry
    ) async throws -> Bool {
        guard !values.isEmpty else { return true }
        var options = expiry.wordsOfSet
        if let condition { options.append(condition.rawValue) }
        return try await write(["MSETEX", values.count], pairs: values, options: options).flag()
    }

    /// Deletes the key if it has this value, as when a lock is released. Returns whether it did.
    @discardableResult
    public func delex(_ key: Key, ifEqual value: some StoredValue) async throws -> Bool {
        try await write(["DELEX", key, "IFEQ", value], on: key).flag()
    }

    /// The XXH3 hash of the value, in hexadecimal; nil when there is none.
    public func digest(_ key: Key) async throws -> String? {
        try await read(["DIGEST", key], on: key).value(String.self)
    }

    /// Sorts by key: an idempotency token is bound to the command's bytes, and the order of a
    /// dictionary differs between processes.
    private func write(
        _ head: [any StoredValue], pairs: [Key: any StoredValue], options: [any StoredValue] = []
    ) async throws
        -> MartletRESP.Reply
    {
        let sorted = pairs.sorted { $0.key.bytes.lexicographicallyPrecedes($1.key.bytes) }
        let words = sorted.flatMap { key, value in [key, value] as [any StoredValue] }
        return try await write(head + words + options, on: sorted.first?.key)
    }

    // MARK: Parts of values

    /// Appends to the value. Returns how many bytes it has now.
    @discardableResult
    public func append(
        _ more: some StoredValue, to key: Key
    ) async throws -> Int {
        try await write(["APPEND", key, more], on: key).integer()
    }

    /// How many bytes the value has; 0 when there is none.
    public func strlen(_ key: Key) async throws -> Int {
        try await read(["STRLEN", key], on: key).integer()
    }

    /// The bytes from `start` to `end`, that one included; negative places count from the end.
    public func getrange<Value: StoredValue>(
        _ key: Key, from start: Int = 0, to end: Int = -1, as type: Value.Type = [UInt8].self
    ) async throws -> Value {
        try await read(["GETRANGE", key, start, end], on: key).existingValue(type)
    }

    /// Overwrites a part of the value. Returns how many bytes it has now.
    @discardableResult
    public func setrange(
        _ key: Key, at offset: Int, to part: some StoredValue
    ) async throws -> Int {
        try await write(["SETRANGE", key, offset, part], on: key).integer()
    }

    // MARK: Counters

    /// Adds to the number under `key`, which begins at 0. Returns what it is now.
    ///
    /// Concurrent increments all count, at whichever nodes. One whose outcome is unknown is never
    /// repeated without a token (see `once(_:)`): it fails, and says so.
    @discardableResult
    public func incr(_ key: Key, by amount: Int = 1) async throws -> Int {
        try await write(["INCRBY", key, amount], on: key).integer()
    }

    /// Takes from the number under `key`. Returns what it is now.
    @discardableResult
    public func decr(_ key: Key, by amount: Int = 1) async throws -> Int {
        try await write(["DECRBY", key, amount], on: key).integer()
    }

    /// Adds to the decimal number under `key`. Returns what it is now.
    @discardableResult
    public func incrbyfloat(
        _ key: Key, by amount: Double
    ) async throws -> Double {
        try await write(["INCRBYFLOAT", key, amount], on: key).existingValue(Double.self)
    }
}
