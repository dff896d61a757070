// HyperLogLog commands.

extension Martlet {
    /// Adds elements to a HyperLogLog, and creates it if necessary. Returns whether it has changed.
    @discardableResult
    public func pfadd(_ key: Key, _ elements: [any StoredValue]) async throws -> Bool {
        try await run(.pfadd(key, elements))
    }

    @discardableResult
    public func pfadd(_ key: Key, _ elements: any StoredValue...) async throws -> Bool {
        try await pfadd(key, elements)
    }

    /// The estimated number of distinct elements, with a standard error of 0.81 %.
    public func pfcount(_ key: Key) async throws -> Int {
        try await run(.pfcount(key))
    }

    /// The estimated number of distinct elements in the union of several HyperLogLogs.
    public func pfcount(_ keys: [Key]) async throws -> Int {
        guard !keys.isEmpty else { return 0 }
        return try await run(.pfcount(keys))
    }

    /// Merges HyperLogLogs into `destination`, which keeps its own elements.
    public func pfmerge(_ keys: [Key], into destination: Key) async throws {
        try await run(.pfmerge(keys, into: destination))
    }
}

extension Pipeline.Operation {
    public static func pfadd(_ key: Key, _ elements: [any StoredValue]) -> Self
    where Value == Bool {
        write("PFADD", key, elements) { try $0.flag() }
    }

    public static func pfadd(_ key: Key, _ elements: any StoredValue...) -> Self
    where Value == Bool {
        pfadd(key, elements)
    }

    public static func pfcount(_ key: Key) -> Self where Value == Int {
        read("PFCOUNT", key) { try $0.integer() }
    }

    public static func pfcount(_ keys: [Key]) -> Self where Value == Int {
        read("PFCOUNT", routedBy: keys.first, keys) { try $0.integer() }
    }

    public static func pfmerge(_ keys: [Key], into destination: Key) -> Self where Value == Void {
        write("PFMERGE", destination, keys) { try $0.status() }
    }
}
