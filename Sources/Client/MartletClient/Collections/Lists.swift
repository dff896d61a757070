// List commands.

/// The head (`left`) or the tail (`right`) of a list.
public enum ListEnd: String, Sendable, Hashable {
    case left = "LEFT"
    case right = "RIGHT"
}

extension Martlet {
    /// Prepends elements one by one, so that the last becomes the head. Returns the new length.
    @discardableResult
    public func lpush(_ key: Key, _ elements: [any StoredValue]) async throws -> Int {
        guard !elements.isEmpty else { return try await llen(key) }
        return try await run(.lpush(key, elements))
    }

    @discardableResult
    public func lpush(_ key: Key, _ elements: any StoredValue...) async throws -> Int {
        try await lpush(key, elements)
    }

    /// Appends elements. Returns the new length.
    @discardableResult
    public func rpush(_ key: Key, _ elements: [any StoredValue]) async throws -> Int {
        guard !elements.isEmpty else { return try await llen(key) }
        return try await run(.rpush(key, elements))
    }

    @discardableResult
    public func rpush(_ key: Key, _ elements: any StoredValue...) async throws -> Int {
        try await rpush(key, elements)
    }

    /// Like `lpush`, but returns 0 instead of creating the list.
    @discardableResult
    public func lpushx(_ key: Key, _ elements: [any StoredValue]) async throws -> Int {
        guard !elements.isEmpty else { return try await llen(key) }
        return try await run(.lpushx(key, elements))
    }

    /// Like `rpush`, but returns 0 instead of creating the list.
    @discardableResult
    public func rpushx(_ key: Key, _ elements: [any StoredValue]) async throws -> Int {
        guard !elements.isEmpty else { return try await llen(key) }
        return try await run(.rpushx(key, elements))
    }

    /// Removes and returns the first element; nil if the list does not exist.
    public func lpop<Stored: StoredValue>(_ key: Key, as type: Stored.Type = String.self)
        async throws -> Stored?
    {
        try await run(.lpop(key, as: type))
    }

    /// Removes and returns up to `count` elements, starting at the head.
    public func lpop<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type = String.self
    ) async throws -> [Stored] {
        try await run(.lpop(key, count: count, as: type))
    }

    /// Removes and returns the last element; nil if the list does not exist.
    public func rpop<Stored: StoredValue>(_ key: Key, as type: Stored.Type = String.self)
        async throws -> Stored?
    {
        try await run(.rpop(key, as: type))
    }

    /// Removes and returns up to `count` elements, starting at the tail.
    public func rpop<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type = String.self
    ) async throws -> [Stored] {
        try await run(.rpop(key, count: count, as: type))
    }

    /// Pops up to `count` elements from the first of the lists that exists; nil if none does.
    public func lmpop<Stored: StoredValue>(
        _ keys: [Key], from end: ListEnd, count: Int = 1, as type: Stored.Type = String.self
    ) async throws -> (key: Key, elements: [Stored])? {
        try await run(.lmpop(keys, from: end, count: count, as: type))
    }

    /// Pops an element, pushes it onto `destination` and returns it; nil if the first list does not
    /// exist.
    public func lmove<Stored: StoredValue>(
        _ key: Key, from end: ListEnd, to destination: Key, at destinationEnd: ListEnd,
        as type: Stored.Type = String.self
    ) async throws -> Stored? {
        try await run(.lmove(key, from: end, to: destination, at: destinationEnd, as: type))
    }

    /// The number of elements.
    public func llen(_ key: Key) async throws -> Int {
        try await run(.llen(key))
    }

    /// The elements from `start` to `end`, inclusive. Negative indices count from the tail.
    public func lrange<Stored: StoredValue>(
        _ key: Key, from start: Int = 0, to end: Int = -1, as type: Stored.Type = String.self
    ) async throws -> [Stored] {
        try await run(.lrange(key, from: start, to: end, as: type))
    }

    /// The element at `index`; nil if that is out of range.
    public func lindex<Stored: StoredValue>(
        _ key: Key, at index: Int, as type: Stored.Type = String.self
    ) async throws -> Stored? {
        try await run(.lindex(key, at: index, as: type))
    }

    /// The index of an element; nil if it is not found.
    ///
    /// - Parameter rank: which match to return: 1 is the first, -1 the last.
    /// - Parameter comparisonsMax: how many elements to examine; 0 means all.
    public func lpos(
        _ key: Key, of element: some StoredValue, rank: Int = 1, comparisonsMax: Int = 0
    ) async throws -> Int? {
        try await run(.lpos(key, of: element, rank: rank, comparisonsMax: comparisonsMax))
    }

    /// The indices of up to `count` matches; 0 means all.
    public func lpos(
        _ key: Key, of element: some StoredValue, count: Int, rank: Int = 1, comparisonsMax: Int = 0
    ) async throws -> [Int] {
        try await run(
            .lpos(key, of: element, count: count, rank: rank, comparisonsMax: comparisonsMax))
    }

    /// Replaces the element at `index`. Throws if there is none.
    public func lset(_ key: Key, at index: Int, to element: some StoredValue) async throws {
        try await run(.lset(key, at: index, to: element))
    }

    /// Inserts an element before the first `pivot`. Returns the new length; nil if the list or the
    /// pivot does not exist.
    @discardableResult
    public func linsert(_ key: Key, _ element: some StoredValue, before pivot: some StoredValue)
        async throws -> Int?
    {
        try await run(.linsert(key, element, before: pivot))
    }

    /// Inserts an element after the first `pivot`. Returns the new length; nil if the list or the
    /// pivot does not exist.
    @discardableResult
    public func linsert(_ key: Key, _ element: some StoredValue, after pivot: some StoredValue)
        async throws -> Int?
    {
        try await run(.linsert(key, element, after: pivot))
    }

    /// Removes the first `count` occurrences of an element: the last ones if `count` is negative,
    /// all if it is 0. Returns how many were removed.
    @discardableResult
    public func lrem(_ key: Key, _ element: some StoredValue, count: Int = 0) async throws -> Int {
        try await run(.lrem(key, element, count: count))
    }

    /// Keeps only the elements that `lrange` returns for these indices.
    public func ltrim(_ key: Key, from start: Int, to end: Int) async throws {
        try await run(.ltrim(key, from: start, to: end))
    }
}

extension Pipeline.Operation {
    public static func lpush(_ key: Key, _ elements: [any StoredValue]) -> Self where Value == Int {
        write("LPUSH", key, elements) { try $0.integer() }
    }

    public static func lpush(_ key: Key, _ elements: any StoredValue...) -> Self
    where Value == Int {
        lpush(key, elements)
    }

    public static func rpush(_ key: Key, _ elements: [any StoredValue]) -> Self where Value == Int {
        write("RPUSH", key, elements) { try $0.integer() }
    }

    public static func rpush(_ key: Key, _ elements: any StoredValue...) -> Self
    where Value == Int {
        rpush(key, elements)
    }

    public static func lpushx(_ key: Key, _ elements: [any StoredValue]) -> Self
    where Value == Int {
        write("LPUSHX", key, elements) { try $0.integer() }
    }

    public static func rpushx(_ key: Key, _ elements: [any StoredValue]) -> Self
    where Value == Int {
        write("RPUSHX", key, elements) { try $0.integer() }
    }

    public static func lpop<Stored: StoredValue>(_ key: Key, as type: Stored.Type) -> Self
    where Value == Stored? {
        write("LPOP", key) { try $0.value(Stored.self) }
    }

    public static func lpop(_ key: Key) -> Self where Value == String? {
        lpop(key, as: String.self)
    }

    public static func lpop<Stored: StoredValue>(_ key: Key, count: Int, as type: Stored.Type)
        -> Self where Value == [Stored]
    {
        write("LPOP", key, [count]) { try $0.optional { try $0.elements(Stored.self) } ?? [] }
    }

    public static func lpop(_ key: Key, count: Int) -> Self where Value == [String] {
        lpop(key, count: count, as: String.self)
    }

    public static func rpop<Stored: StoredValue>(_ key: Key, as type: Stored.Type) -> Self
    where Value == Stored? {
        write("RPOP", key) { try $0.value(Stored.self) }
    }

    public static func rpop(_ key: Key) -> Self where Value == String? {
        rpop(key, as: String.self)
    }

    public static func rpop<Stored: StoredValue>(_ key: Key, count: Int, as type: Stored.Type)
        -> Self where Value == [Stored]
    {
        write("RPOP", key, [count]) { try $0.optional { try $0.elements(Stored.self) } ?? [] }
    }

    public static func rpop(_ key: Key, count: Int) -> Self where Value == [String] {
        rpop(key, count: count, as: String.self)
    }

    public static func lmpop<Stored: StoredValue>(
        _ keys: [Key], from end: ListEnd, count: Int = 1, as type: Stored.Type
    ) -> Self where Value == (key: Key, elements: [Stored])? {
        write("LMPOP", routedBy: keys.first, .counted(keys), [end.rawValue, "COUNT", count]) {
            try $0.popped { try $0.elements(Stored.self) }
        }
    }

    public static func lmpop(_ keys: [Key], from end: ListEnd, count: Int = 1) -> Self
    where Value == (key: Key, elements: [String])? {
        lmpop(keys, from: end, count: count, as: String.self)
    }

    public static func lmove<Stored: StoredValue>(
        _ key: Key, from end: ListEnd, to destination: Key, at destinationEnd: ListEnd,
        as type: Stored.Type
    ) -> Self where Value == Stored? {
        write("LMOVE", key, [destination, end.rawValue, destinationEnd.rawValue]) {
            try $0.value(Stored.self)
        }
    }

    public static func lmove(
        _ key: Key, from end: ListEnd, to destination: Key, at destinationEnd: ListEnd
    ) -> Self where Value == String? {
        lmove(key, from: end, to: destination, at: destinationEnd, as: String.self)
    }

    public static func llen(_ key: Key) -> Self where Value == Int {
        read("LLEN", key) { try $0.integer() }
    }

    public static func lrange<Stored: StoredValue>(
        _ key: Key, from start: Int = 0, to end: Int = -1, as type: Stored.Type
    ) -> Self where Value == [Stored] {
        read("LRANGE", key, [start, end]) { try $0.elements(Stored.self) }
    }

    public static func lrange(_ key: Key, from start: Int = 0, to end: Int = -1) -> Self
    where Value == [String] {
        lrange(key, from: start, to: end, as: String.self)
    }

    public static func lindex<Stored: StoredValue>(_ key: Key, at index: Int, as type: Stored.Type)
        -> Self where Value == Stored?
    {
        read("LINDEX", key, [index]) { try $0.value(Stored.self) }
    }

    public static func lindex(_ key: Key, at index: Int) -> Self where Value == String? {
        lindex(key, at: index, as: String.self)
    }

    public static func lpos(
        _ key: Key, of element: some StoredValue, rank: Int = 1, comparisonsMax: Int = 0
    ) -> Self where Value == Int? {
        read("LPOS", key, [element, "RANK", rank, "MAXLEN", comparisonsMax]) {
            try $0.optional { try $0.integer() }
        }
    }

    public static func lpos(
        _ key: Key, of element: some StoredValue, count: Int, rank: Int = 1, comparisonsMax: Int = 0
    ) -> Self where Value == [Int] {
        read("LPOS", key, [element, "RANK", rank, "MAXLEN", comparisonsMax, "COUNT", count]) {
            try $0.list { try $0.integer() }
        }
    }

    public static func lset(_ key: Key, at index: Int, to element: some StoredValue) -> Self
    where Value == Void {
        write("LSET", key, [index, element]) { try $0.status() }
    }

    public static func linsert(
        _ key: Key, _ element: some StoredValue, before pivot: some StoredValue
    ) -> Self where Value == Int? {
        write("LINSERT", key, ["BEFORE", pivot, element]) { try $0.positiveInteger() }
    }

    public static func linsert(
        _ key: Key, _ element: some StoredValue, after pivot: some StoredValue
    ) -> Self where Value == Int? {
        write("LINSERT", key, ["AFTER", pivot, element]) { try $0.positiveInteger() }
    }

    public static func lrem(_ key: Key, _ element: some StoredValue, count: Int = 0) -> Self
    where Value == Int {
        write("LREM", key, [count, element]) { try $0.integer() }
    }

    public static func ltrim(_ key: Key, from start: Int, to end: Int) -> Self where Value == Void {
        write("LTRIM", key, [start, end]) { try $0.status() }
    }
}
