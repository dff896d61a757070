public import MartletRDB

/// A key of the source, in its database.
public struct SourceKey: Sendable, Hashable, Comparable {
    public let name: [UInt8]
    public let database: UInt64

    public init(_ name: [UInt8], in database: UInt64) {
        (self.name, self.database) = (name, database)
    }

    public static func < (left: SourceKey, right: SourceKey) -> Bool {
        left.database == right.database
            ? left.name.lexicographicallyPrecedes(right.name) : left.database < right.database
    }
}

/// The keys on which the stream cannot be replayed, because a command on them could not be.
///
/// Such a key is copied from the source instead, at an offset that is ahead of the follower's. The
/// commands up to that offset are skipped, and their other keys become stale too. After it the key
/// is replayed again.
public struct StaleKeys: Sendable {
    private struct Copy {
        var offset = -1
        /// False if the key was written while it was read, so that replay cannot start from it.
        var isExact = false
    }

    private var copies: [SourceKey: Copy] = [:]

    /// - Parameter keys: those that were stale before, and whose copies are unknown.
    public init(_ keys: [SourceKey] = []) { for key in keys { copies[key] = Copy() } }

    public var isEmpty: Bool { copies.isEmpty }

    /// Whether the command that ends at `offset` must not be replayed.
    public func prevent(_ command: AOFCommand, endingAt offset: Int) -> Bool {
        guard !isEmpty else { return false }
        return !command.lookupPrefixes.isEmpty
            || command.locate(command.knownKeys ?? []).contains { key in
                copies[key].map { !$0.isExact || $0.offset >= offset } ?? false
            }
    }

    /// Whether the key has to be copied to get the effect of the command that ends at `offset`.
    public func needsCopy(of key: SourceKey, for offset: Int) -> Bool {
        copies[key]?.offset ?? -1 < offset
    }

    public mutating func noteCopy(of key: SourceKey, at offset: Int, isExact: Bool) {
        copies[key] = Copy(offset: offset, isExact: isExact)
    }

    /// Forgets those of the keys that are replayed from the committed offset on, and returns the
    /// others.
    public mutating func settle(_ keys: [SourceKey], committed offset: Int) -> [SourceKey] {
        keys.filter { key in
            guard let copy = copies[key], copy.isExact, copy.offset <= offset else { return true }
            copies[key] = nil
            return false
        }
    }
}
