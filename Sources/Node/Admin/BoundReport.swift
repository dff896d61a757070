internal import MartletEssentials
public import MartletMembership
internal import MartletPlacement

/// A size bound and its usage in the whole cluster.
public struct BoundReport: Sendable {
    private let bound: SizeBound
    private let bytes: Int
    private let isComplete: Bool
    private let evictions: Int

    public init(_ bound: SizeBound, bytes: Int, isComplete: Bool, evictions: Int) {
        (self.bound, self.bytes) = (bound, bytes)
        (self.isComplete, self.evictions) = (isComplete, evictions)
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"prefix", "prefix_hex", "database", "size_max", "evict", "size", "complete", "full",
    ///      "evictions"}
    ///
    /// Either the prefix or the database is null. `size` lacks some partitions unless `complete`.
    /// While `full`, writes that add data are refused. Each node counts evictions from its start.
    var json: JSON {
        let (prefix, database) = (bound.scope.prefix, bound.scope.database)
        return [
            "prefix": database == nil ? JSON.readable(prefix) : .null,
            "prefix_hex": database == nil ? JSON.hexadecimal(prefix) : .null,
            "database": database.map { JSON.integer($0.index) } ?? .null,
            "size_max": .integer(bound.sizeMax),
            "evict": .string(bound.evicts ? "lru" : "none"),
            "size": .integer(bytes),
            "complete": .bool(isComplete),
            "full": .bool(bytes > bound.refusalSize),
            "evictions": .integer(evictions),
        ]
    }
}
