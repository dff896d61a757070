internal import MartletRESP

/// A place in the cluster's change stream. It can be stored, and is valid at every node.
public struct ChangeCursor: Sendable, Hashable, RawRepresentable {
    public let rawValue: String

    public init(rawValue: String) { self.rawValue = rawValue }
}

/// A key that has been written or deleted.
public struct ChangedKey: Sendable, Hashable {
    public let database: Int
    public let key: Key

    public init(_ key: Key, in database: Int) { (self.database, self.key) = (database, key) }
}

/// Distinct keys of all databases that have changed, and the cursor after them.
public struct ChangePage: Sendable, Hashable {
    public let keys: [ChangedKey]
    /// Store it once the keys are processed.
    public let cursor: ChangeCursor
}

/// The pages of the change stream, as keys change.
///
///     let start = try await client.changeCursor()
///     for try await key in client.scan("user:*") { try await index(key) }
///     for try await page in client.changes(after: start, matching: "user:*") {
///         for change in page.keys { try await index(change.key) }
///         try save(page.cursor)
///     }
///
/// A key is reported at least once after its last change. Read it with `r` and `pr` at
/// ``Quorum/quorum``. A page without keys comes when the cursor has passed keys that do not match.
///
/// The sequence never ends by itself. It throws ``ClientError/Code/resync`` if it may have missed a
/// change: start again with a new cursor and a scan. After any other error, continue from the last
/// cursor.
public struct ChangePages: AsyncSequence, Sendable {
    let client: Martlet
    let start: ChangeCursor
    let pattern: String?
    let pageCount: Int

    public func makeAsyncIterator() -> Iterator { Iterator(source: self, cursor: start) }

    public struct Iterator: AsyncIteratorProtocol {
        /// Bounds how long a node that has stalled goes unnoticed.
        private static let wait = Duration.seconds(5)

        let source: ChangePages
        var cursor: ChangeCursor

        public mutating func next() async throws -> ChangePage? {
            while true {
                let page = try await source.client.readChanges(
                    after: cursor, matching: source.pattern, count: source.pageCount,
                    timeout: Self.wait)
                guard page.keys.isEmpty, page.cursor == cursor else {
                    cursor = page.cursor
                    return page
                }
            }
        }
    }
}

extension Martlet {
    /// The present end of the change stream.
    public func changeCursor() async throws -> ChangeCursor {
        try ChangePage(Response(await read(["DCHANGES", "$"]))).cursor
    }

    /// The keys that change after `cursor`, in the keyspaces that have `changes` set.
    ///
    /// - Parameter pattern: as for `scan`.
    /// - Parameter pageCount: the most keys in a page.
    public func changes(
        after cursor: ChangeCursor, matching pattern: String? = nil, pageCount: Int = 1000
    ) -> ChangePages {
        ChangePages(client: self, start: cursor, pattern: pattern, pageCount: pageCount)
    }

    /// One page of ``changes(after:matching:pageCount:)``.
    ///
    /// - Parameter wait: how long to wait for a key if there is none, on a connection of its own.
    public func readChanges(
        after cursor: ChangeCursor, matching pattern: String? = nil, count: Int = 1000,
        timeout wait: Duration = .zero
    ) async throws -> ChangePage {
        var words: [any StoredValue] = ["DCHANGES", cursor.rawValue, "COUNT", max(1, count)]
        if let pattern { words += ["MATCH", pattern] as [any StoredValue] }
        guard wait > .zero else { return try ChangePage(Response(await read(words))) }
        words += ["BLOCK", max(1, wait.clampedNs / 1_000_000)] as [any StoredValue]
        var command = Command(words.map(\.storedBytes), isRead: true)
        command.lease = Lease(.only)
        command.lease?.isLongLived = true
        let limit = Duration.nanoseconds(wait.clampedNs) + timeout
        return try ChangePage(Response(await carrier.carry(command, within: limit)))
    }
}

extension ChangePage {
    fileprivate init(_ response: Response) throws {
        let parts = try response.parts(2)
        cursor = ChangeCursor(rawValue: try parts[0].existingValue(String.self))
        keys = try parts[1].list {
            let pair = try $0.parts(2)
            return try ChangedKey(pair[1].existingValue(Key.self), in: pair[0].integer())
        }
    }
}
