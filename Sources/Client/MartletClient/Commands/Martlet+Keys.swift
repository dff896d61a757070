internal import MartletRESP

// Keys, whatever their values. What a function does is what Redis' command of that name does.

extension Martlet {
    /// Deletes values. Returns how many there were.
    @discardableResult
    public func del(_ keys: Key...) async throws -> Int { try await del(keys) }

    @discardableResult
    public func del(_ keys: [Key]) async throws -> Int {
        try await count("DEL", keys, isRead: false)
    }

    /// How many of the keys have a value; one that is given twice counts twice.
    public func exists(_ keys: Key...) async throws -> Int {
        try await exists(keys)
    }

    public func exists(_ keys: [Key]) async throws -> Int {
        try await count("EXISTS", keys, isRead: true)
    }

    /// The same as `exists`, for programs that were written for servers with an eviction order.
    public func touch(_ keys: Key...) async throws -> Int {
        try await count("TOUCH", keys, isRead: true)
    }

    private func count(
        _ name: String, _ keys: [Key], isRead: Bool
    ) async throws -> Int {
        guard let first = keys.first else { return 0 }
        let words = [name] + keys as [any StoredValue]
        return try await isRead
            ? read(words, on: first).integer() : write(words, on: first).integer()
    }

    /// What kind of value there is, such as `string`; nil when there is none.
    public func type(_ key: Key) async throws -> String? {
        let name = try await read(["TYPE", key], on: key).status()
        return name == "none" ? nil : name
    }

    /// Moves a value to another key, and replaces what is there. Others may see it under both.
    public func rename(_ key: Key, to newKey: Key) async throws {
        _ = try await write(["RENAME", key, newKey], on: key).status()
    }

    /// Moves a value to another key that has none. Returns false when it has one.
    @discardableResult
    public func renamenx(_ key: Key, to newKey: Key) async throws -> Bool {
        try await write(["RENAMENX", key, newKey], on: key).flag()
    }

    /// Copies a value. Returns false when there is none, or already one under `copy`.
    @discardableResult
    public func copy(
        _ key: Key, to copy: Key, isReplacing: Bool = false
    ) async throws -> Bool {
        let words = ["COPY", key, copy] as [any StoredValue]
        return try await write(words + (isReplacing ? ["REPLACE"] : []), on: key).flag()
    }

    /// Copies a value to a key of another database.
    @discardableResult
    public func copy(
        _ key: Key, to copy: Key, database: Int, isReplacing: Bool = false
    ) async throws -> Bool {
        let words = ["COPY", key, copy, "DB", database] as [any StoredValue]
        return try await write(words + (isReplacing ? ["REPLACE"] : []), on: key).flag()
    }

    /// Moves a key to another database. Returns false if it does not exist, or exists there.
    @discardableResult
    public func move(_ key: Key, toDatabase database: Int) async throws -> Bool {
        try await write(["MOVE", key, database], on: key).flag()
    }

    public func randomkey() async throws -> Key? {
        try await readAllKeys(["RANDOMKEY"]).value(Key.self)
    }

    /// All keys that match, at once: for few. `scan` brings them by and by.
    ///
    /// - Parameter pattern: `*` stands for any text, `?` for one byte, `[a-c]` for one of several.
    public func keys(_ pattern: String = "*") async throws -> [Key] {
        try await readAllKeys(["KEYS", pattern]).values(Key.self).compactMap(\.self)
    }

    // MARK: Whole values

    /// The value in a form for `restore`, also at another cluster; nil when there is none.
    public func dump(_ key: Key) async throws -> [UInt8]? {
        try await read(["DUMP", key], on: key).value([UInt8].self)
    }

    /// Sets a value that `dump` has returned. Fails with `BUSYKEY` when there is one that must not
    /// be replaced.
    public func restore(
        _ key: Key, from dump: [UInt8], expiry: Expiry = .never, isReplacing: Bool = false
    ) async throws {
        let deadline: [any StoredValue]
        switch expiry {
        case .never, .unchanged: deadline = [0, dump]
        case .after(let duration): deadline = [max(1, duration.milliseconds), dump]
        case .at(let unixMs): deadline = [unixMs, dump, "ABSTTL"]
        }
        let words = ["RESTORE", key] + deadline + (isReplacing ? ["REPLACE"] : [])
        _ = try await write(words, on: key).status()
    }

    // MARK: What is known of a value

    /// How it is kept, such as `embstr`; nil when there is none.
    public func objectEncoding(_ key: Key) async throws -> String? {
        try await read(["OBJECT", "ENCODING", key], on: key).value(String.self)
    }

    public func objectRefcount(_ key: Key) async throws -> Int? {
        try await read(["OBJECT", "REFCOUNT", key], on: key).optionalInteger()
    }

    public func objectIdletime(_ key: Key) async throws -> Duration? {
        try await read(["OBJECT", "IDLETIME", key], on: key).optionalInteger()
            .map { .seconds($0) }
    }

    /// Fails on nodes that do not count accesses.
    public func objectFreq(_ key: Key) async throws -> Int? {
        try await read(["OBJECT", "FREQ", key], on: key).optionalInteger()
    }

    // MARK: Everything

    /// How many keys there are, about.
    public func dbsize() async throws -> Int { try await readAllKeys(["DBSIZE"]).integer() }

    /// Deletes everything that was there before, where the nodes' setting `flush` allows it.
    public func flushall() async throws {
        _ = try await write(["FLUSHALL"]).status()
    }

    /// Deletes the keys of this client's database one by one, which takes longer than `flushall`.
    /// The nodes must allow it.
    public func flushdb() async throws {
        _ = try await write(["FLUSHDB"]).status()
    }

    /// Whether some node answers.
    public func ping() async throws { _ = try await read(["PING"]).status() }
}
