// Set commands.

extension Martlet {
    /// Adds members. Returns how many are new.
    @discardableResult
    public func sadd(_ key: Key, _ members: [any StoredValue]) async throws -> Int {
        guard !members.isEmpty else { return 0 }
        return try await run(.sadd(key, members))
    }

    @discardableResult
    public func sadd(_ key: Key, _ members: any StoredValue...) async throws -> Int {
        try await sadd(key, members)
    }

    /// Removes members. Returns how many existed.
    @discardableResult
    public func srem(_ key: Key, _ members: [any StoredValue]) async throws -> Int {
        guard !members.isEmpty else { return 0 }
        return try await run(.srem(key, members))
    }

    @discardableResult
    public func srem(_ key: Key, _ members: any StoredValue...) async throws -> Int {
        try await srem(key, members)
    }

    /// All members, in no particular order. `sscan` reads a large set in pages.
    public func smembers<Stored: StoredValue>(_ key: Key, as type: Stored.Type = String.self)
        async throws -> [Stored]
    {
        try await run(.smembers(key, as: type))
    }

    /// The number of members.
    public func scard(_ key: Key) async throws -> Int {
        try await run(.scard(key))
    }

    /// Whether the set contains `member`.
    public func sismember(_ key: Key, _ member: some StoredValue) async throws -> Bool {
        try await run(.sismember(key, member))
    }

    /// Whether the set contains each of `members`.
    public func smismember(_ key: Key, _ members: [any StoredValue]) async throws -> [Bool] {
        guard !members.isEmpty else { return [] }
        return try await run(.smismember(key, members))
    }

    /// A random member; nil if the set does not exist.
    public func srandmember<Stored: StoredValue>(_ key: Key, as type: Stored.Type = String.self)
        async throws -> Stored?
    {
        try await run(.srandmember(key, as: type))
    }

    /// Up to `count` distinct random members. A negative `count` picks exactly that many, possibly
    /// with repeats.
    public func srandmember<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type = String.self
    ) async throws -> [Stored] {
        try await run(.srandmember(key, count: count, as: type))
    }

    /// The members that match a glob pattern, read in pages of about `pageCount`.
    public func sscan<Stored: StoredValue>(
        _ key: Key, matching pattern: String? = nil, pageCount: Int = 1000,
        as type: Stored.Type = String.self
    ) -> CollectionScan<Stored> {
        CollectionScan(self, "SSCAN", key, pattern, pageCount) { try $0.elements(Stored.self) }
    }

    /// Removes and returns a random member; nil if the set does not exist.
    public func spop<Stored: StoredValue>(_ key: Key, as type: Stored.Type = String.self)
        async throws -> Stored?
    {
        try await run(.spop(key, as: type))
    }

    /// Removes and returns up to `count` random members.
    public func spop<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type = String.self
    ) async throws -> [Stored] {
        try await run(.spop(key, count: count, as: type))
    }

    /// Moves a member to another set. Returns false if it is not in the first.
    @discardableResult
    public func smove(_ key: Key, _ member: some StoredValue, to destination: Key) async throws
        -> Bool
    {
        try await run(.smove(key, member, to: destination))
    }

    /// The members that are in any of the sets.
    public func sunion<Stored: StoredValue>(_ keys: [Key], as type: Stored.Type = String.self)
        async throws -> [Stored]
    {
        try await run(.sunion(keys, as: type))
    }

    /// Replaces `destination` with the result of `sunion`. Returns its size.
    @discardableResult
    public func sunionstore(_ keys: [Key], into destination: Key) async throws -> Int {
        try await run(.sunionstore(keys, into: destination))
    }

    /// The members that are in all of the sets.
    public func sinter<Stored: StoredValue>(_ keys: [Key], as type: Stored.Type = String.self)
        async throws -> [Stored]
    {
        try await run(.sinter(keys, as: type))
    }

    /// Replaces `destination` with the result of `sinter`. Returns its size.
    @discardableResult
    public func sinterstore(_ keys: [Key], into destination: Key) async throws -> Int {
        try await run(.sinterstore(keys, into: destination))
    }

    /// The members that are in the first of the sets and in no other.
    public func sdiff<Stored: StoredValue>(_ keys: [Key], as type: Stored.Type = String.self)
        async throws -> [Stored]
    {
        try await run(.sdiff(keys, as: type))
    }

    /// Replaces `destination` with the result of `sdiff`. Returns its size.
    @discardableResult
    public func sdiffstore(_ keys: [Key], into destination: Key) async throws -> Int {
        try await run(.sdiffstore(keys, into: destination))
    }

    /// The size of the intersection, counted no further than `limit`; 0 means no limit.
    public func sintercard(_ keys: [Key], limit: Int = 0) async throws -> Int {
        try await run(.sintercard(keys, limit: limit))
    }
}

extension Pipeline.Operation {
    public static func sadd(_ key: Key, _ members: [any StoredValue]) -> Self where Value == Int {
        write("SADD", key, members) { try $0.integer() }
    }

    public static func sadd(_ key: Key, _ members: any StoredValue...) -> Self where Value == Int {
        sadd(key, members)
    }

    public static func srem(_ key: Key, _ members: [any StoredValue]) -> Self where Value == Int {
        write("SREM", key, members) { try $0.integer() }
    }

    public static func srem(_ key: Key, _ members: any StoredValue...) -> Self where Value == Int {
        srem(key, members)
    }

    public static func smembers<Stored: StoredValue>(_ key: Key, as type: Stored.Type) -> Self
    where Value == [Stored] {
        read("SMEMBERS", key) { try $0.elements(Stored.self) }
    }

    public static func smembers(_ key: Key) -> Self where Value == [String] {
        smembers(key, as: String.self)
    }

    public static func scard(_ key: Key) -> Self where Value == Int {
        read("SCARD", key) { try $0.integer() }
    }

    public static func sismember(_ key: Key, _ member: some StoredValue) -> Self
    where Value == Bool {
        read("SISMEMBER", key, [member]) { try $0.flag() }
    }

    public static func smismember(_ key: Key, _ members: [any StoredValue]) -> Self
    where Value == [Bool] {
        read("SMISMEMBER", key, members) { try $0.list { try $0.flag() } }
    }

    public static func srandmember<Stored: StoredValue>(_ key: Key, as type: Stored.Type) -> Self
    where Value == Stored? {
        read("SRANDMEMBER", key) { try $0.value(Stored.self) }
    }

    public static func srandmember(_ key: Key) -> Self where Value == String? {
        srandmember(key, as: String.self)
    }

    public static func srandmember<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type
    ) -> Self where Value == [Stored] {
        read("SRANDMEMBER", key, [count]) { try $0.elements(Stored.self) }
    }

    public static func srandmember(_ key: Key, count: Int) -> Self where Value == [String] {
        srandmember(key, count: count, as: String.self)
    }

    public static func spop<Stored: StoredValue>(_ key: Key, as type: Stored.Type) -> Self
    where Value == Stored? {
        write("SPOP", key) { try $0.value(Stored.self) }
    }

    public static func spop(_ key: Key) -> Self where Value == String? {
        spop(key, as: String.self)
    }

    public static func spop<Stored: StoredValue>(_ key: Key, count: Int, as type: Stored.Type)
        -> Self where Value == [Stored]
    {
        write("SPOP", key, [count]) { try $0.elements(Stored.self) }
    }

    public static func spop(_ key: Key, count: Int) -> Self where Value == [String] {
        spop(key, count: count, as: String.self)
    }

    public static func smove(_ key: Key, _ member: some StoredValue, to destination: Key) -> Self
    where Value == Bool {
        write("SMOVE", key, [destination, member]) { try $0.flag() }
    }

    public static func sunion<Stored: StoredValue>(_ keys: [Key], as type: Stored.Type) -> Self
    where Value == [Stored] {
        read("SUNION", routedBy: keys.first, keys) { try $0.elements(Stored.self) }
    }

    public static func sunion(_ keys: [Key]) -> Self where Value == [String] {
        sunion(keys, as: String.self)
    }

    public static func sunionstore(_ keys: [Key], into destination: Key) -> Self
    where Value == Int {
        write("SUNIONSTORE", destination, keys) { try $0.integer() }
    }

    public static func sinter<Stored: StoredValue>(_ keys: [Key], as type: Stored.Type) -> Self
    where Value == [Stored] {
        read("SINTER", routedBy: keys.first, keys) { try $0.elements(Stored.self) }
    }

    public static func sinter(_ keys: [Key]) -> Self where Value == [String] {
        sinter(keys, as: String.self)
    }

    public static func sinterstore(_ keys: [Key], into destination: Key) -> Self
    where Value == Int {
        write("SINTERSTORE", destination, keys) { try $0.integer() }
    }

    public static func sdiff<Stored: StoredValue>(_ keys: [Key], as type: Stored.Type) -> Self
    where Value == [Stored] {
        read("SDIFF", routedBy: keys.first, keys) { try $0.elements(Stored.self) }
    }

    public static func sdiff(_ keys: [Key]) -> Self where Value == [String] {
        sdiff(keys, as: String.self)
    }

    public static func sdiffstore(_ keys: [Key], into destination: Key) -> Self where Value == Int {
        write("SDIFFSTORE", destination, keys) { try $0.integer() }
    }

    public static func sintercard(_ keys: [Key], limit: Int = 0) -> Self where Value == Int {
        read("SINTERCARD", routedBy: keys.first, .counted(keys), ["LIMIT", limit]) {
            try $0.integer()
        }
    }
}
