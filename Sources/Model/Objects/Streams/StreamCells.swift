internal import MartletEssentials

// The cells of a stream. On disk and on the wire. Never reorder or reuse.
//
//     name                                       value
//     1                               metadata   last ID, greatest deleted ID, varint entries added
//     2, ID                           entry      varint count, that many sized fields; repeated if
//                                                several entries with this ID were copied here
//     3, group                        group      last delivered ID, varint entries read + 1, or 0
//     4, (group), consumer            consumer   varint time last seen; from level 4 on and if it
//                                                differs, varint time last active or 0
//     5, (group), ID                  pending    sized consumer, varint time, varint deliveries
//     6, (group), (consumer), ID      owned      empty: indexes the pending entries by consumer
//
// An ID is 16 bytes, and (x) is the size of x in 4 bytes followed by x; both are big-endian. Names
// are validated when a record is decoded. A malformed value reads as a default.

/// Builds the names of a stream's cells, and the prefixes that they share.
enum StreamName {
    private enum Tag: UInt8 { case metadata = 1, entry, group, consumer, pending, owned }

    static let metadata = [Tag.metadata.rawValue]
    static let entries = [Tag.entry.rawValue]
    static let groups = [Tag.group.rawValue]

    static func consumers(of group: [UInt8]) -> [UInt8] { [Tag.consumer.rawValue] + sized(group) }
    static func pending(of group: [UInt8]) -> [UInt8] { [Tag.pending.rawValue] + sized(group) }
    static func owned(in group: [UInt8]) -> [UInt8] { [Tag.owned.rawValue] + sized(group) }

    static func owned(in group: [UInt8], by consumer: [UInt8]) -> [UInt8] {
        owned(in: group) + sized(consumer)
    }

    /// The least name above all that begin with `prefix`.
    static func end(of prefix: [UInt8]) -> [UInt8] {
        var name = prefix
        while name.last == .max { name.removeLast() }
        name[name.count - 1] += 1
        return name
    }

    static func isValid(_ name: ArraySlice<UInt8>) -> Bool {
        let rest = name.dropFirst()
        return switch name.first.flatMap(Tag.init) {
        case nil: false
        case .metadata: rest.isEmpty
        case .entry: rest.count == StreamID.size
        case .group: true
        case .consumer: skipSized(rest) != nil
        case .pending: skipSized(rest)?.count == StreamID.size
        case .owned: skipSized(rest).flatMap(skipSized)?.count == StreamID.size
        }
    }

    private static func sized(_ part: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendBigEndian(UInt32(part.count))
        return bytes + part
    }

    private static func skipSized(_ bytes: ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
        let size = bytes.prefix(4).reduce(0) { $0 << 8 | Int($1) }
        return bytes.count >= 4 + size ? bytes.dropFirst(4 + size) : nil
    }
}

extension StreamMetadata {
    init(cell bytes: [UInt8]) {
        var reader = ByteReader(bytes)
        self.init(
            lastID: reader.idOrZero(), maxDeletedID: reader.idOrZero(),
            entriesAdded: Int64(clamping: reader.numberOrZero()))
    }

    var cell: [UInt8] {
        var bytes = lastID.bytes + maxDeletedID.bytes
        bytes.appendVarint(UInt64(clamping: entriesAdded))
        return bytes
    }
}

extension StreamEntry {
    /// At least one entry. A malformed one has a single empty field.
    static func all(inCell bytes: [UInt8], id: StreamID) -> [StreamEntry] {
        var (reader, entries) = (ByteReader(bytes), [StreamEntry]())
        while let count = try? reader.readCount(), count > 0, count.isMultiple(of: 2),
            let fields = try? (0..<count).map({ _ in try reader.readSized() })
        {
            entries.append(StreamEntry(id: id, fields: fields))
        }
        return entries.isEmpty ? [StreamEntry(id: id, fields: [[], []])] : entries
    }

    var cell: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendVarint(UInt64(fields.count))
        for field in fields { bytes.appendSized(field) }
        return bytes
    }
}

extension StreamGroup {
    init(name: [UInt8], cell bytes: [UInt8]) {
        var reader = ByteReader(bytes)
        let (id, read) = (reader.idOrZero(), reader.numberOrZero())
        self.init(
            name: name, lastDeliveredID: id,
            entriesRead: read == 0 ? nil : Int64(clamping: read - 1))
    }

    var cell: [UInt8] {
        var bytes = lastDeliveredID.bytes
        bytes.appendVarint(entriesRead.map { UInt64(clamping: $0) + 1 } ?? 0)
        return bytes
    }
}

extension StreamConsumer {
    init(name: [UInt8], cell bytes: [UInt8]) {
        var reader = ByteReader(bytes)
        self.init(name: name, seenMs: reader.numberOrZero())
        if let ms = try? reader.readVarint() { activeMs = ms == 0 ? nil : ms }
    }

    var cell: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendVarint(seenMs)
        if activeMs != seenMs { bytes.appendVarint(activeMs ?? 0) }
        return bytes
    }
}

extension PendingEntry {
    init(id: StreamID, cell bytes: [UInt8]) {
        var reader = ByteReader(bytes)
        self.init(
            id: id, consumer: (try? reader.readSized()) ?? [], deliveredMs: reader.numberOrZero(),
            deliveryCount: reader.numberOrZero())
    }

    var cell: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendSized(consumer)
        bytes.appendVarint(deliveredMs)
        bytes.appendVarint(deliveryCount)
        return bytes
    }
}

extension ByteReader {
    fileprivate mutating func idOrZero() -> StreamID {
        StreamID(bytes: ((try? readBytes(count: StreamID.size)) ?? [])[...])
    }

    fileprivate mutating func numberOrZero() -> UInt64 { (try? readVarint()) ?? 0 }
}
