/// How `sort` orders elements. By default it compares them as numbers, in ascending order.
public struct SortOptions: Sendable, Hashable {
    /// Compare the values that this pattern names instead of the elements. `*` stands for the
    /// element, as in `weight:*`, or `user:*->age` for a hash field. Without `*` nothing is sorted.
    public var by: String?
    public var isDescending: Bool
    /// Compare as text.
    public var isAlphabetic: Bool
    /// Which of the sorted elements to return, such as `0..<10`.
    public var limit: Range<Int>?

    public init(
        by: String? = nil, isDescending: Bool = false, isAlphabetic: Bool = false,
        limit: Range<Int>? = nil
    ) {
        self.by = by
        self.isDescending = isDescending
        self.isAlphabetic = isAlphabetic
        self.limit = limit
    }

    fileprivate func arguments(get patterns: [String]) -> Arguments {
        var arguments = Arguments.limit(limit)
        if let by { arguments += ["BY", by] as Arguments }
        for pattern in patterns { arguments += ["GET", pattern] as Arguments }
        if isDescending { arguments.append("DESC") }
        if isAlphabetic { arguments.append("ALPHA") }
        return arguments
    }
}

extension Martlet {
    /// The elements of a list, set or sorted set, sorted.
    public func sort<Stored: StoredValue>(
        _ key: Key, _ options: SortOptions = SortOptions(), as type: Stored.Type = String.self
    ) async throws -> [Stored] {
        try await run(.sort(key, options, as: type))
    }

    /// Sorts, then returns for each element the value that each of `patterns` names; nil where
    /// there is none. The pattern `#` stands for the element itself.
    public func sort<Stored: StoredValue>(
        _ key: Key, _ options: SortOptions = SortOptions(), get patterns: [String],
        as type: Stored.Type = String.self
    ) async throws -> [Stored?] {
        try await run(.sort(key, options, get: patterns, as: type))
    }

    /// Replaces `destination` with a list of the result of `sort`. Returns its length.
    @discardableResult
    public func sort(
        _ key: Key, _ options: SortOptions = SortOptions(), get patterns: [String] = [],
        into destination: Key
    ) async throws -> Int {
        try await run(.sort(key, options, get: patterns, into: destination))
    }
}

extension Pipeline.Operation {
    public static func sort<Stored: StoredValue>(
        _ key: Key, _ options: SortOptions = SortOptions(), as type: Stored.Type
    ) -> Self where Value == [Stored] {
        read("SORT_RO", key, options.arguments(get: [])) { try $0.elements(Stored.self) }
    }

    public static func sort(_ key: Key, _ options: SortOptions = SortOptions()) -> Self
    where Value == [String] {
        sort(key, options, as: String.self)
    }

    public static func sort<Stored: StoredValue>(
        _ key: Key, _ options: SortOptions = SortOptions(), get patterns: [String],
        as type: Stored.Type
    ) -> Self where Value == [Stored?] {
        read("SORT_RO", key, options.arguments(get: patterns)) { try $0.values(Stored.self) }
    }

    public static func sort(
        _ key: Key, _ options: SortOptions = SortOptions(), get patterns: [String]
    ) -> Self where Value == [String?] {
        sort(key, options, get: patterns, as: String.self)
    }

    public static func sort(
        _ key: Key, _ options: SortOptions = SortOptions(), get patterns: [String] = [],
        into destination: Key
    ) -> Self where Value == Int {
        write("SORT", key, options.arguments(get: patterns), ["STORE", destination]) {
            try $0.integer()
        }
    }
}
