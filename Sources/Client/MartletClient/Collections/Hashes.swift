// Hash commands. Field names are returned as `Key`, which holds any bytes.

/// What `hexpire` did to one field.
public enum FieldExpiryResult: Int, Sendable, Hashable {
    case absent = -2
    case conditionNotMet = 0
    case updated = 1
    /// The time has already passed, so the field was deleted.
    case deleted = 2

    fileprivate init(_ response: Response) throws {
        guard let result = Self(rawValue: try response.integer()) else {
            throw ClientError.unexpected("an unknown field expiry result")
        }
        self = result
    }
}

extension Martlet {
    /// The value of a field; nil if it does not exist.
    public func hget<Stored: StoredValue>(
        _ key: Key, _ field: some StoredValue, as type: Stored.Type = String.self
    ) async throws -> Stored? {
        try await run(.hget(key, field, as: type))
    }

    /// The values of the fields, in order; nil for those that do not exist.
    public func hmget<Stored: StoredValue>(
        _ key: Key, _ fields: [any StoredValue], as type: Stored.Type = String.self
    ) async throws -> [Stored?] {
        guard !fields.isEmpty else { return [] }
        return try await run(.hmget(key, fields, as: type))
    }

    /// All fields and their values. `hscan` reads a large hash in pages.
    public func hgetall<Stored: StoredValue>(_ key: Key, as type: Stored.Type = String.self)
        async throws -> [Key: Stored]
    {
        try await run(.hgetall(key, as: type))
    }

    /// The names of all fields.
    public func hkeys(_ key: Key) async throws -> [Key] {
        try await run(.hkeys(key))
    }

    /// The values of all fields.
    public func hvals<Stored: StoredValue>(_ key: Key, as type: Stored.Type = String.self)
        async throws -> [Stored]
    {
        try await run(.hvals(key, as: type))
    }

    /// The number of fields.
    public func hlen(_ key: Key) async throws -> Int {
        try await run(.hlen(key))
    }

    /// Whether the field exists.
    public func hexists(_ key: Key, _ field: some StoredValue) async throws -> Bool {
        try await run(.hexists(key, field))
    }

    /// The size of a field's value in bytes; 0 if it does not exist.
    public func hstrlen(_ key: Key, _ field: some StoredValue) async throws -> Int {
        try await run(.hstrlen(key, field))
    }

    /// A random field; nil if the hash does not exist.
    public func hrandfield(_ key: Key) async throws -> Key? {
        try await run(.hrandfield(key))
    }

    /// Up to `count` distinct random fields. A negative `count` picks exactly that many, possibly
    /// with repeats.
    public func hrandfield(_ key: Key, count: Int) async throws -> [Key] {
        try await run(.hrandfield(key, count: count))
    }

    /// Like `hrandfield`, with the values.
    public func hrandfieldWithValues<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type = String.self
    ) async throws -> [(field: Key, value: Stored)] {
        try await run(.hrandfieldWithValues(key, count: count, as: type))
    }

    /// The fields that match a glob pattern and their values, read in pages of about `pageCount`.
    public func hscan<Stored: StoredValue>(
        _ key: Key, matching pattern: String? = nil, pageCount: Int = 1000,
        as type: Stored.Type = String.self
    ) -> CollectionScan<(field: Key, value: Stored)> {
        CollectionScan(self, "HSCAN", key, pattern, pageCount) { try $0.fields(Stored.self) }
    }

    /// Sets a field and removes its expiry. Returns whether the field is new.
    @discardableResult
    public func hset(_ key: Key, _ field: some StoredValue, to value: some StoredValue) async throws
        -> Bool
    {
        try await run(.hset(key, field, to: value))
    }

    /// Sets fields and removes their expiry. Returns how many are new.
    @discardableResult
    public func hset(_ key: Key, _ values: [some StoredValue & Hashable: any StoredValue])
        async throws -> Int
    {
        guard !values.isEmpty else { return 0 }
        return try await run(.hset(key, values))
    }

    /// Sets a field unless it exists. Returns whether it was set.
    @discardableResult
    public func hsetnx(_ key: Key, _ field: some StoredValue, to value: some StoredValue)
        async throws -> Bool
    {
        try await run(.hsetnx(key, field, to: value))
    }

    /// Deletes fields. Returns how many existed.
    @discardableResult
    public func hdel(_ key: Key, _ fields: [any StoredValue]) async throws -> Int {
        guard !fields.isEmpty else { return 0 }
        return try await run(.hdel(key, fields))
    }

    @discardableResult
    public func hdel(_ key: Key, _ fields: any StoredValue...) async throws -> Int {
        try await hdel(key, fields)
    }

    /// Deletes fields and returns their values.
    public func hgetdel<Stored: StoredValue>(
        _ key: Key, _ fields: [any StoredValue], as type: Stored.Type = String.self
    ) async throws -> [Stored?] {
        guard !fields.isEmpty else { return [] }
        return try await run(.hgetdel(key, fields, as: type))
    }

    /// Adds to the integer in a field, which starts at 0. Returns the new value.
    @discardableResult
    public func hincrby(_ key: Key, _ field: some StoredValue, by amount: Int = 1) async throws
        -> Int
    {
        try await run(.hincrby(key, field, by: amount))
    }

    /// Adds to the decimal number in a field, which starts at 0. Returns the new value.
    @discardableResult
    public func hincrbyfloat(_ key: Key, _ field: some StoredValue, by amount: Double) async throws
        -> Double
    {
        try await run(.hincrbyfloat(key, field, by: amount))
    }

    /// Sets fields and their expiry. If `condition` does not hold for every field, it sets none and
    /// returns false.
    @discardableResult
    public func hsetex(
        _ key: Key, _ values: [some StoredValue & Hashable: any StoredValue],
        if condition: SetCondition? = nil, expiry: Expiry
    ) async throws -> Bool {
        guard !values.isEmpty else { return true }
        return try await run(.hsetex(key, values, if: condition, expiry: expiry))
    }

    /// Returns the values of fields and changes their expiry.
    public func hgetex<Stored: StoredValue>(
        _ key: Key, _ fields: [any StoredValue], expiry: Expiry, as type: Stored.Type = String.self
    ) async throws -> [Stored?] {
        guard !fields.isEmpty else { return [] }
        return try await run(.hgetex(key, fields, expiry: expiry, as: type))
    }

    /// Makes fields expire after `duration`. Returns a result for each.
    @discardableResult
    public func hexpire(
        _ key: Key, _ fields: [any StoredValue], after duration: Duration,
        if condition: ExpiryCondition? = nil
    ) async throws -> [FieldExpiryResult] {
        guard !fields.isEmpty else { return [] }
        return try await run(.hexpire(key, fields, after: duration, if: condition))
    }

    /// Makes fields expire at a time in milliseconds since 1970. Returns a result for each.
    @discardableResult
    public func hexpire(
        _ key: Key, _ fields: [any StoredValue], atUnixMs moment: Int64,
        if condition: ExpiryCondition? = nil
    ) async throws -> [FieldExpiryResult] {
        guard !fields.isEmpty else { return [] }
        return try await run(.hexpire(key, fields, atUnixMs: moment, if: condition))
    }

    /// Removes the expiry of fields. Returns for each whether it had one.
    @discardableResult
    public func hpersist(_ key: Key, _ fields: [any StoredValue]) async throws -> [Bool] {
        guard !fields.isEmpty else { return [] }
        return try await run(.hpersist(key, fields))
    }

    /// The time to live of each field.
    public func httl(_ key: Key, _ fields: [any StoredValue]) async throws -> [TimeToLive] {
        guard !fields.isEmpty else { return [] }
        return try await run(.httl(key, fields))
    }

    /// When each field expires, in milliseconds since 1970; nil if it has no expiry or does not
    /// exist.
    public func hexpiretime(_ key: Key, _ fields: [any StoredValue]) async throws -> [Int64?] {
        guard !fields.isEmpty else { return [] }
        return try await run(.hexpiretime(key, fields))
    }
}

extension Pipeline.Operation {
    public static func hget<Stored: StoredValue>(
        _ key: Key, _ field: some StoredValue, as type: Stored.Type
    ) -> Self where Value == Stored? {
        read("HGET", key, [field]) { try $0.value(Stored.self) }
    }

    public static func hget(_ key: Key, _ field: some StoredValue) -> Self where Value == String? {
        hget(key, field, as: String.self)
    }

    public static func hmget<Stored: StoredValue>(
        _ key: Key, _ fields: [any StoredValue], as type: Stored.Type
    ) -> Self where Value == [Stored?] {
        read("HMGET", key, fields) { try $0.values(Stored.self) }
    }

    public static func hmget(_ key: Key, _ fields: [any StoredValue]) -> Self
    where Value == [String?] {
        hmget(key, fields, as: String.self)
    }

    public static func hgetall<Stored: StoredValue>(_ key: Key, as type: Stored.Type) -> Self
    where Value == [Key: Stored] {
        read("HGETALL", key) {
            Dictionary(try $0.fields(Stored.self).map { ($0.field, $0.value) }) { $1 }
        }
    }

    public static func hgetall(_ key: Key) -> Self where Value == [Key: String] {
        hgetall(key, as: String.self)
    }

    public static func hkeys(_ key: Key) -> Self where Value == [Key] {
        read("HKEYS", key) { try $0.elements(Key.self) }
    }

    public static func hvals<Stored: StoredValue>(_ key: Key, as type: Stored.Type) -> Self
    where Value == [Stored] {
        read("HVALS", key) { try $0.elements(Stored.self) }
    }

    public static func hvals(_ key: Key) -> Self where Value == [String] {
        hvals(key, as: String.self)
    }

    public static func hlen(_ key: Key) -> Self where Value == Int {
        read("HLEN", key) { try $0.integer() }
    }

    public static func hexists(_ key: Key, _ field: some StoredValue) -> Self where Value == Bool {
        read("HEXISTS", key, [field]) { try $0.flag() }
    }

    public static func hstrlen(_ key: Key, _ field: some StoredValue) -> Self where Value == Int {
        read("HSTRLEN", key, [field]) { try $0.integer() }
    }

    public static func hrandfield(_ key: Key) -> Self where Value == Key? {
        read("HRANDFIELD", key) { try $0.value(Key.self) }
    }

    public static func hrandfield(_ key: Key, count: Int) -> Self where Value == [Key] {
        read("HRANDFIELD", key, [count]) { try $0.elements(Key.self) }
    }

    public static func hrandfieldWithValues<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type
    ) -> Self where Value == [(field: Key, value: Stored)] {
        read("HRANDFIELD", key, [count, "WITHVALUES"]) { try $0.fields(Stored.self) }
    }

    public static func hrandfieldWithValues(_ key: Key, count: Int) -> Self
    where Value == [(field: Key, value: String)] {
        hrandfieldWithValues(key, count: count, as: String.self)
    }

    public static func hset(_ key: Key, _ field: some StoredValue, to value: some StoredValue)
        -> Self where Value == Bool
    {
        write("HSET", key, [field, value]) { try $0.flag() }
    }

    public static func hset(_ key: Key, _ values: [some StoredValue & Hashable: any StoredValue])
        -> Self where Value == Int
    {
        write("HSET", key, .sorted(values) { [$0, $1] }) { try $0.integer() }
    }

    public static func hsetnx(_ key: Key, _ field: some StoredValue, to value: some StoredValue)
        -> Self where Value == Bool
    {
        write("HSETNX", key, [field, value]) { try $0.flag() }
    }

    public static func hdel(_ key: Key, _ fields: [any StoredValue]) -> Self where Value == Int {
        write("HDEL", key, fields) { try $0.integer() }
    }

    public static func hdel(_ key: Key, _ fields: any StoredValue...) -> Self where Value == Int {
        hdel(key, fields)
    }

    public static func hgetdel<Stored: StoredValue>(
        _ key: Key, _ fields: [any StoredValue], as type: Stored.Type
    ) -> Self where Value == [Stored?] {
        write("HGETDEL", key, .fields(fields)) { try $0.values(Stored.self) }
    }

    public static func hgetdel(_ key: Key, _ fields: [any StoredValue]) -> Self
    where Value == [String?] {
        hgetdel(key, fields, as: String.self)
    }

    public static func hincrby(_ key: Key, _ field: some StoredValue, by amount: Int = 1) -> Self
    where Value == Int {
        write("HINCRBY", key, [field, amount]) { try $0.integer() }
    }

    public static func hincrbyfloat(_ key: Key, _ field: some StoredValue, by amount: Double)
        -> Self where Value == Double
    {
        write("HINCRBYFLOAT", key, [field, amount]) { try $0.number() }
    }

    public static func hsetex(
        _ key: Key, _ values: [some StoredValue & Hashable: any StoredValue],
        if condition: SetCondition? = nil, expiry: Expiry
    ) -> Self where Value == Bool {
        write(
            "HSETEX", key, .option(condition.map { "F" + $0.rawValue }), expiry.wordsOfSet,
            ["FIELDS", values.count], .sorted(values) { [$0, $1] }
        ) { try $0.flag() }
    }

    public static func hgetex<Stored: StoredValue>(
        _ key: Key, _ fields: [any StoredValue], expiry: Expiry, as type: Stored.Type
    ) -> Self where Value == [Stored?] {
        write("HGETEX", key, expiry.wordsOfGet, .fields(fields)) { try $0.values(Stored.self) }
    }

    public static func hgetex(_ key: Key, _ fields: [any StoredValue], expiry: Expiry) -> Self
    where Value == [String?] {
        hgetex(key, fields, expiry: expiry, as: String.self)
    }

    public static func hexpire(
        _ key: Key, _ fields: [any StoredValue], after duration: Duration,
        if condition: ExpiryCondition? = nil
    ) -> Self where Value == [FieldExpiryResult] {
        write("HPEXPIRE", key, [duration.milliseconds], condition.words, .fields(fields)) {
            try $0.list(FieldExpiryResult.init)
        }
    }

    public static func hexpire(
        _ key: Key, _ fields: [any StoredValue], atUnixMs moment: Int64,
        if condition: ExpiryCondition? = nil
    ) -> Self where Value == [FieldExpiryResult] {
        write("HPEXPIREAT", key, [moment], condition.words, .fields(fields)) {
            try $0.list(FieldExpiryResult.init)
        }
    }

    public static func hpersist(_ key: Key, _ fields: [any StoredValue]) -> Self
    where Value == [Bool] {
        write("HPERSIST", key, .fields(fields)) { try $0.list { try $0.integer() == 1 } }
    }

    public static func httl(_ key: Key, _ fields: [any StoredValue]) -> Self
    where Value == [TimeToLive] {
        read("HPTTL", key, .fields(fields)) { try $0.list { TimeToLive(pttl: try $0.integer()) } }
    }

    public static func hexpiretime(_ key: Key, _ fields: [any StoredValue]) -> Self
    where Value == [Int64?] {
        read("HPEXPIRETIME", key, .fields(fields)) {
            try $0.list { try $0.integer() }.map { $0 < 0 ? nil : Int64($0) }
        }
    }
}
