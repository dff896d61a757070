/// The elements of a hash, set or sorted set, read page by page.
///
///     for try await (field, value) in client.hscan("user:1") { print(field, value) }
///
/// An element that exists throughout the scan is returned at least once. One that is added or
/// removed meanwhile may or may not be. The client's timeout applies to each page.
public struct CollectionScan<Element>: AsyncSequence, Sendable {
    private let client: Martlet
    private let request: @Sendable (_ cursor: Key) -> Pipeline.Operation<(Key, [Element])>

    init(
        _ client: Martlet, _ name: String, _ key: Key, _ pattern: String?, _ pageCount: Int,
        decode: @escaping @Sendable (Response) throws -> [Element]
    ) {
        self.client = client
        let match: Arguments = pattern.map { ["MATCH", $0] } ?? []
        let count = Swift.max(1, pageCount)
        request = { cursor in
            .read(name, key, [cursor, "COUNT", count], match) {
                let parts = try $0.parts(2)
                return (try parts[0].existingValue(Key.self), try decode(parts[1]))
            }
        }
    }

    public func makeAsyncIterator() -> Iterator { Iterator(self) }

    public struct Iterator: AsyncIteratorProtocol {
        private let scan: CollectionScan
        /// The cursor of the next page; nil after the last.
        private var cursor: Key? = "0"
        private var page: ArraySlice<Element> = []

        fileprivate init(_ scan: CollectionScan) { self.scan = scan }

        public mutating func next() async throws -> Element? {
            // An empty page does not end the scan.
            while page.isEmpty, let cursor {
                let (next, elements) = try await scan.client.run(scan.request(cursor))
                page = elements[...]
                self.cursor = next == "0" ? nil : next
            }
            return page.popFirst()
        }
    }
}
