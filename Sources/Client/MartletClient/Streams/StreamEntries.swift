/// The entries of a stream, as they arrive.
///
///     for try await entry in client.entries(of: "events") { print(entry.id, entry["kind"]) }
///
/// It never ends by itself. It throws if the task is cancelled or a read fails; make a new one
/// then, after the last ID or for the same consumer, and no entry is missed.
public struct StreamEntries: AsyncSequence, Sendable {
    let client: Martlet
    let key: Key
    let member: (group: Key, consumer: Key)?
    let start: StreamID?
    let pageCount: Int

    public func makeAsyncIterator() -> Iterator { Iterator(self) }

    public struct Iterator: AsyncIteratorProtocol {
        private let source: StreamEntries
        /// The last ID that was read. For a consumer it is nil once its pending entries are done.
        private var position: StreamID?
        private var page: ArraySlice<StreamEntry> = []

        fileprivate init(_ source: StreamEntries) {
            self.source = source
            position = source.start
        }

        public mutating func next() async throws -> StreamEntry? {
            while page.isEmpty { page = try await readPage()[...] }
            return page.popFirst()
        }

        private mutating func readPage() async throws -> [StreamEntry] {
            let (client, key, count) = (source.client, source.key, source.pageCount)
            switch (source.member, position) {
            case (nil, nil):
                position = try await client.xrevrange(key, count: 1).first?.id ?? .zero
                return []
            case (nil, let id?):
                let found = try await client.xread(after: [key: id], count: count, timeout: nil)
                position = found[key]?.last?.id ?? id
                return found[key] ?? []
            case (let (group, consumer)?, let id?):
                let entries = try await client.xreadgroup(
                    key, group: group, consumer: consumer, pendingAfter: id, count: count)
                position = entries.last?.id
                return entries
            case (let (group, consumer)?, nil):
                let found = try await client.xreadgroup(
                    [key], group: group, consumer: consumer, count: count, timeout: nil)
                return found[key] ?? []
            }
        }
    }
}
