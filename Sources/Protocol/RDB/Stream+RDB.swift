internal import MartletEssentials
internal import MartletObjects

// A stream in an RDB file. Redis defines the format. Numbers in brackets are the first revision
// with that field; revisions 1 and 2 are written.
//
//     nodes       each: a string with the base ID, and a string with a listpack
//     length, last ID, [2] first ID, [2] greatest deleted ID, [2] entries added
//     groups      each: name, last delivered ID, [2] entries read or -1
//       pending     each: raw ID, u64 delivery time, delivery count
//       consumers   each: name, u64 time seen, [3] u64 time active, raw pending IDs
//       [5] raw IDs of released entries
//     [4] idempotent producers
//
//     listpack    live entries, deleted entries, number of shared field names, the names, 0
//       entry     flags, ms and sequence relative to the base ID; the values for the shared names,
//                 or else a count with names and values; the number of the entry's items so far

extension [UInt8] {
    /// Redis' defaults of `stream-node-max-entries` and `stream-node-max-bytes`.
    private static let nodeEntriesMax = 100
    private static let nodeSizeMax = 4096

    mutating func appendRDB(_ entries: [StreamEntry], _ format: ListpackFormat) {
        for node in Self.nodes(of: entries) {
            appendRDB(string: node[node.startIndex].id.bytes)
            appendRDB(string: Self.listpack(of: node, format))
        }
    }

    mutating func appendRDB(endOf stream: StreamValue, _ outline: ValueOutline, as type: TypeCode) {
        appendRDB(length: UInt64(outline.entryCount))
        appendRDB(id: stream.metadata.lastID)
        if type != .stream1 {
            appendRDB(id: outline.firstID ?? .zero)
            appendRDB(id: stream.metadata.maxDeletedID)
            appendRDB(length: UInt64(clamping: stream.metadata.entriesAdded))
        }
        appendRDB(length: UInt64(stream.groups.count))
        for group in stream.groups { appendRDB(group, as: type) }
    }

    private mutating func appendRDB(_ group: StreamValue.Group, as type: TypeCode) {
        appendRDB(string: group.state.name)
        appendRDB(id: group.state.lastDeliveredID)
        if type != .stream1 { appendRDB(length: UInt64(bitPattern: group.state.entriesRead ?? -1)) }
        appendRDB(length: UInt64(group.pending.count))
        for entry in group.pending {
            append(contentsOf: entry.id.bytes)
            appendLittleEndian(entry.deliveredMs)
            appendRDB(length: entry.deliveryCount)
        }
        let owned = Dictionary(grouping: group.pending, by: \.consumer)
        appendRDB(length: UInt64(group.consumers.count))
        for consumer in group.consumers {
            appendRDB(string: consumer.name)
            appendLittleEndian(consumer.seenMs)
            let pending = owned[consumer.name] ?? []
            appendRDB(length: UInt64(pending.count))
            for entry in pending { append(contentsOf: entry.id.bytes) }
        }
    }

    private mutating func appendRDB(id: StreamID) {
        appendRDB(length: id.ms)
        appendRDB(length: id.sequence)
    }

    /// Entries with one ID stay in one node, because Redis rejects two nodes with one base ID.
    static func nodes(of entries: [StreamEntry]) -> [ArraySlice<StreamEntry>] {
        var nodes: [ArraySlice<StreamEntry>] = []
        var (start, size) = (0, 0)
        for (index, entry) in entries.enumerated() {
            let isFull = index - start >= nodeEntriesMax || size >= nodeSizeMax
            if isFull, entries[index - 1].id != entry.id {
                nodes.append(entries[start..<index])
                (start, size) = (index, 0)
            }
            size += entry.fields.reduce(0) { $0 + $1.count }
        }
        return entries.isEmpty ? [] : nodes + [entries[start...]]
    }

    private static func listpack(of entries: ArraySlice<StreamEntry>, _ format: ListpackFormat)
        -> [UInt8]
    {
        func part(_ offset: Int, of entry: StreamEntry) -> [[UInt8]] {
            Swift.stride(from: offset, to: entry.fields.count, by: 2).map { entry.fields[$0] }
        }
        let base = entries[entries.startIndex]
        let names = part(0, of: base)
        var pack = ListpackWriter(format)
        for number in [entries.count, 0, names.count] { pack.append(Int64(number)) }
        for name in names { pack.append(name) }
        pack.append(0)
        for entry in entries {
            let (sharesNames, start) = (part(0, of: entry) == names, pack.count)
            pack.append(sharesNames ? StreamDecoder.sameFieldsFlag : 0)
            pack.append(Int64(bitPattern: entry.id.ms &- base.id.ms))
            pack.append(Int64(bitPattern: entry.id.sequence &- base.id.sequence))
            if !sharesNames { pack.append(Int64(entry.fields.count / 2)) }
            for item in sharesNames ? part(1, of: entry) : entry.fields { pack.append(item) }
            pack.append(Int64(pack.count - start))
        }
        return pack.finish()
    }
}
