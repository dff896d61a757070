/// The writes of one command to a stream. Ranges are removed first, whatever the order of calls.
public struct StreamEdits: Sendable, Equatable {
    struct CellWrite: Sendable, Equatable, CellEdit {
        let name: [UInt8]
        /// Nil removes the cell.
        var value: [UInt8]?

        func apply(to cell: inout Cell, _ write: Write, order: UInt64) {
            if let value {
                cell.assign(bytes: value, write.event)
            } else {
                cell.entries.removeAll()
            }
        }
    }

    /// The names from `start` up to but not including `end`.
    struct NameRange: Sendable, Equatable {
        let start: [UInt8]
        let end: [UInt8]
    }

    private(set) var removedRanges: [NameRange] = []
    private(set) var writes: [CellWrite] = []
    /// For keyspace notifications.
    public var createsConsumer = false

    public init() {}

    /// The writes that build `stream` from nothing.
    init(_ stream: StreamValue) {
        set(stream.metadata)
        for (index, entry) in stream.entries.enumerated() {
            if index > 0, stream.entries[index - 1].id == entry.id {
                writes[writes.count - 1].value? += entry.cell
            } else {
                add(entry)
            }
        }
        for group in stream.groups {
            set(group.state)
            for consumer in group.consumers { set(consumer, inGroup: group.state.name) }
            for entry in group.pending { add(entry, toGroup: group.state.name) }
        }
    }

    init(cells: [HashField]) { writes = cells.map { CellWrite(name: $0.name, value: $0.value) } }

    /// Nil if there is nothing to write.
    public var mutation: Mutation? {
        removedRanges.isEmpty && writes.isEmpty ? nil : .edit(.stream(self))
    }

    public var removesEntry: Bool {
        writes.contains { $0.value == nil && $0.name.starts(with: StreamName.entries) }
    }

    /// The metadata does not count, because `XDEL` has to update it.
    var isRemoval: Bool {
        writes.allSatisfy { $0.value == nil || $0.name == StreamName.metadata }
    }

    /// An upper bound of what the writes add to a payload size.
    var growthMax: Int {
        writes.reduce(0) { size, write in
            size + (write.value.map { write.name.count + $0.count + CellTable.entryOverhead } ?? 0)
        }
    }

    // MARK: Entries

    public mutating func set(_ metadata: StreamMetadata) {
        writes.append(CellWrite(name: StreamName.metadata, value: metadata.cell))
    }

    public mutating func add(_ entry: StreamEntry) {
        writes.append(CellWrite(name: StreamName.entries + entry.id.bytes, value: entry.cell))
    }

    public mutating func removeEntry(_ id: StreamID) {
        writes.append(CellWrite(name: StreamName.entries + id.bytes))
    }

    public mutating func removeEntries(through id: StreamID) {
        removedRanges.append(
            NameRange(start: StreamName.entries, end: StreamName.entries + id.bytes + [0]))
    }

    // MARK: Groups

    public mutating func set(_ group: StreamGroup) {
        writes.append(CellWrite(name: StreamName.groups + group.name, value: group.cell))
    }

    /// Also removes what concurrent writes have left of an earlier group with the same name.
    public mutating func create(_ group: StreamGroup) {
        removeMembers(ofGroup: group.name)
        set(group)
    }

    public mutating func removeGroup(_ name: [UInt8]) {
        removeMembers(ofGroup: name)
        writes.append(CellWrite(name: StreamName.groups + name))
    }

    public mutating func set(_ consumer: StreamConsumer, inGroup group: [UInt8]) {
        let name = StreamName.consumers(of: group) + consumer.name
        writes.append(CellWrite(name: name, value: consumer.cell))
    }

    /// Returns the number of its pending entries, which are removed with it.
    public mutating func removeConsumer(_ name: [UInt8], from group: StreamGroupView) -> Int {
        var count = 0
        let prefix = StreamName.pending(of: group.state.name)
        if group.isSoleOwner(name) {
            count = group.pendingCount()
            removeAll(withPrefix: prefix)
        } else {
            group.forEachPendingID(of: name) { id, otherOwners in
                count += 1
                for owner in otherOwners {
                    writes.append(
                        CellWrite(
                            name: StreamName.owned(in: group.state.name, by: owner) + id.bytes))
                }
                writes.append(CellWrite(name: prefix + id.bytes))
            }
        }
        removeAll(withPrefix: StreamName.owned(in: group.state.name, by: name))
        writes.append(CellWrite(name: StreamName.consumers(of: group.state.name) + name))
        return count
    }

    /// Adds a pending entry, or takes it from its current consumer.
    public mutating func set(_ entry: PendingEntry, in group: StreamGroupView) {
        removeOwners(of: entry.id, in: group)
        add(entry, toGroup: group.state.name)
    }

    public mutating func removePending(_ id: StreamID, from group: StreamGroupView) {
        removeOwners(of: id, in: group)
        writes.append(CellWrite(name: StreamName.pending(of: group.state.name) + id.bytes))
    }

    private mutating func add(_ entry: PendingEntry, toGroup group: [UInt8]) {
        let id = entry.id.bytes
        writes.append(CellWrite(name: StreamName.pending(of: group) + id, value: entry.cell))
        writes.append(
            CellWrite(name: StreamName.owned(in: group, by: entry.consumer) + id, value: []))
    }

    private mutating func removeOwners(of id: StreamID, in group: StreamGroupView) {
        for owner in group.owners(of: id) {
            writes.append(
                CellWrite(name: StreamName.owned(in: group.state.name, by: owner) + id.bytes))
        }
    }

    private mutating func removeMembers(ofGroup name: [UInt8]) {
        removeAll(withPrefix: StreamName.consumers(of: name))
        removeAll(withPrefix: StreamName.pending(of: name))
        removeAll(withPrefix: StreamName.owned(in: name))
    }

    private mutating func removeAll(withPrefix prefix: [UInt8]) {
        removedRanges.append(NameRange(start: prefix, end: StreamName.end(of: prefix)))
    }
}
