internal import MartletRESP

/// All keys of a cluster, brought by and by.
///
/// A key that is there all the time is shown exactly once, whatever happens to nodes meanwhile; one
/// that comes or goes may be.
public struct KeyScan: AsyncSequence, Sendable {
    let client: Martlet
    let options: [any StoredValue]

    public func makeAsyncIterator() -> Iterator { Iterator(client: client, options: options) }

    public struct Iterator: AsyncIteratorProtocol {
        let client: Martlet
        let options: [any StoredValue]
        /// Where the next page begins; nil behind the last.
        private var cursor: Key? = "0"
        private var page: ArraySlice<Key> = []

        init(client: Martlet, options: [any StoredValue]) {
            self.client = client
            self.options = options
        }

        public mutating func next() async throws -> Key? {
            // A page may be empty, with others behind it.
            while page.isEmpty, let cursor {
                let reply = try await client.readAllKeys(["SCAN", cursor] + options)
                let parts = try reply.items()
                guard parts.count == 2 else { throw reply.unexpected("not a SCAN page") }
                let next = try parts[0].existingValue(Key.self)
                page = try parts[1].values(Key.self).compactMap(\.self)[...]
                self.cursor = next == "0" ? nil : next
            }
            return page.popFirst()
        }
    }
}

extension Martlet {
    /// All keys that match.
    ///
    ///     for try await key in client.scan("cart:*") { print(key) }
    ///
    /// - Parameter pattern: `*` stands for any text, `?` for one byte, `[a-c]` for one of several.
    /// - Parameter type: leave out keys with values of other types.
    /// - Parameter pageCount: about how many keys a node looks at for one answer.
    public func scan(
        _ pattern: String? = nil, type: String? = nil, pageCount: Int = 1000
    ) -> KeyScan {
        var options: [any StoredValue] = ["COUNT", max(1, pageCount)]
        if let pattern { options += ["MATCH", pattern] as [any StoredValue] }
        if let type { options += ["TYPE", type] as [any StoredValue] }
        return KeyScan(client: self, options: options)
    }
}
