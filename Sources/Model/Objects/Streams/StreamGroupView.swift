internal import MartletEssentials

/// The consumers and pending entries of one consumer group.
public struct StreamGroupView: Sendable {
    let table: CellTable
    public let state: StreamGroup

    public var consumerCount: Int {
        table.ranks(withPrefix: StreamName.consumers(of: state.name)).count
    }

    /// Ascending by name.
    public func consumers() -> [StreamConsumer] {
        let prefix = StreamName.consumers(of: state.name)
        return table.cells.map(table.ranks(withPrefix: prefix)) {
            StreamConsumer(name: Array($0.name.dropFirst(prefix.count)), cell: table.value(of: $0))
        }
    }

    public func consumer(named name: [UInt8]) -> StreamConsumer? {
        table.item(named: StreamName.consumers(of: state.name) + name).map {
            StreamConsumer(name: name, cell: table.value(of: $0))
        }
    }

    public func hasConsumer(_ name: [UInt8]) -> Bool { consumer(named: name) != nil }

    /// An entry that was delivered to two consumers concurrently counts for both, until it is
    /// claimed or acknowledged.
    ///
    /// - Parameter consumer: nil for the whole group.
    public func pendingCount(of consumer: [UInt8]? = nil) -> Int {
        table.ranks(withPrefix: prefix(consumer)).count
    }

    public var lastPendingID: StreamID? {
        table.ranks(withPrefix: prefix(nil)).last.map { StreamID(bytes: table.cells[$0].name) }
    }

    public func pendingEntry(_ id: StreamID) -> PendingEntry? {
        table.item(named: prefix(nil) + id.bytes).map(pendingEntry(of:))
    }

    /// Ascending by ID. `indices` is within `0..<pendingCount()`.
    public func pending(at indices: Range<Int>) -> [PendingEntry] {
        let start = table.ranks(withPrefix: prefix(nil)).lowerBound
        return table.cells.map(
            start + indices.lowerBound..<start + indices.upperBound, pendingEntry(of:))
    }

    /// The first `countMax` pending entries in a range that `isWanted` accepts.
    ///
    /// - Parameter consumer: nil for the whole group.
    public func pending(
        of consumer: [UInt8]? = nil, from first: StreamID = .zero, through last: StreamID = .max,
        countMax: Int = .max, where isWanted: (PendingEntry) -> Bool = { _ in true }
    ) -> [PendingEntry] {
        guard countMax > 0 else { return [] }
        var found: [PendingEntry] = []
        let ranks = table.ranks(withPrefix: prefix(consumer), from: first, through: last)
        _ = table.cells.contains(in: ranks) { item in
            let entry =
                consumer == nil ? pendingEntry(of: item) : pendingEntry(StreamID(bytes: item.name))
            if let entry, entry.consumer == consumer ?? entry.consumer, isWanted(entry) {
                found.append(entry)
            }
            return found.count == countMax
        }
        return found
    }

    /// Whether every pending entry was delivered to this consumer and to no other. It allocates
    /// nothing per entry.
    func isSoleOwner(_ consumer: [UInt8]) -> Bool {
        let ranks = table.ranks(withPrefix: prefix(nil))
        guard pendingCount(of: consumer) == ranks.count else { return false }
        var start: [UInt8] = []
        start.appendSized(consumer)
        return !table.cells.contains(in: ranks) { item in
            guard let plain = PlainCell(item, type: .stream) else { return true }
            return !item.bytes[plain.value].starts(with: start)
        }
    }

    /// Visits the IDs of `pending(of:)`, each with its other `owners`.
    func forEachPendingID(of consumer: [UInt8], _ body: (StreamID, [[UInt8]]) -> Void) {
        table.cells.forEach(in: table.ranks(withPrefix: prefix(consumer))) { item in
            let id = StreamID(bytes: item.name)
            let owners = owners(of: id)
            guard (owners.count > 1 ? pendingEntry(id)?.consumer : owners.first) == consumer else {
                return
            }
            body(id, owners.filter { $0 != consumer })
        }
    }

    /// The consumers whose index has the ID: several after concurrent deliveries.
    func owners(of id: StreamID) -> [[UInt8]] {
        let values = table.item(named: prefix(nil) + id.bytes).map(table.values) ?? []
        return values.map { PendingEntry(id: id, cell: $0).consumer }
    }

    var value: StreamValue.Group {
        // A value must equal what its `DUMP` payload decodes to.
        StreamValue.Group(
            state, consumers: consumers().map { StreamConsumer(name: $0.name, seenMs: $0.seenMs) }
        ).with(pending: pending())
    }

    private func prefix(_ consumer: [UInt8]?) -> [UInt8] {
        consumer.map { StreamName.owned(in: state.name, by: $0) }
            ?? StreamName.pending(of: state.name)
    }

    private func pendingEntry(of item: PackedItem) -> PendingEntry {
        PendingEntry(id: StreamID(bytes: item.name), cell: table.value(of: item))
    }
}
