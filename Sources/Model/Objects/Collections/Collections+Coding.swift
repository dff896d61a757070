internal import MartletCausality
internal import MartletEssentials

// The collections of a head record. On disk and on the wire. Never reorder or reuse.
//
//     u8       flags: 1 found expired, 2 paged (an outline, from feature level 4 on)
//     u64      in an outline: the generation of the cell records; 0 on the wire
//     varint   if paged: the number of deltas
//     varint   number of tables, ascending by type
//       u8     type: see `CollectionType`
//       varint number of type entries, ascending by dot; each an event
//       varint number of cells
//       …      in a whole record each cell, ascending by key and name (see `Cell.key`): its name
//              (varint length, bytes) and its body (Cell+Coding)
//       …      in an outline instead: u64 digest, u64 hash, varint payload size, varint number of
//              cells with a TTL, u64 earliest and u64 latest timestamp, u8 flags, varint ms since
//              1970 at which the last field expires plus 1, or 0
//
// The flags of an outline's table: 1 some cell has content. From feature level 5 on, 2 the varint
// number of cells with only marks follows, and 4 the u64 timestamp of the latest content. From
// feature level 6 on, 8 a paged string lacks its root.

extension Collections {
    /// - Parameter generation: nil for a whole record.
    func encode(
        into bytes: inout [UInt8], outlining generation: UInt64?, deltaCount: Int?,
        _ lastLife: LastLifeOutline?
    ) {
        bytes.append((isExpired ? 1 : 0) | (deltaCount == nil ? 0 : 2))
        if let generation { bytes.appendLittleEndian(generation) }
        if let deltaCount { bytes.appendVarint(UInt64(deltaCount)) }
        bytes.appendVarint(UInt64(tables.count))
        for (index, table) in tables.enumerated() {
            bytes.append(table.type.rawValue)
            bytes.appendVarint(UInt64(table.typeEntries.count))
            for event in table.typeEntries { event.encode(into: &bytes) }
            bytes.appendVarint(UInt64(table.count))
            guard generation == nil else {
                table.encodeOutline(lastLife?.index == index ? lastLife : nil, into: &bytes)
                continue
            }
            invariant(table.outline == nil, "an outline was taken for a whole collection")
            table.cells.forEach(in: table.cells.indices) { item in
                bytes.appendVarint(UInt64(item.nameRange.count))
                bytes += item.bytes[item.nameRange.lowerBound..<item.payloadRange.upperBound]
            }
        }
    }

    /// - Parameter record: the reader's buffer.
    /// - Parameter known: collections whose dots are all in `context`.
    init(
        from reader: inout ByteReader, of record: [UInt8], within context: CausalContext,
        isOutline: Bool, known: Collections?
    ) throws(DecodingError) {
        self.init()
        let flags = try reader.readByte()
        guard flags <= (isOutline ? 3 : 1) else { throw .invalid("collection flags") }
        guard !context.isEmpty else { throw .invalid("collection without a context") }
        isExpired = flags & 1 == 1
        if isOutline { generation = try reader.readLittleEndian(UInt64.self) }
        if flags & 2 != 0 { deltaCount = try reader.readSize() }
        for _ in 0..<(try reader.readCount(max: CollectionType.allCases.count)) {
            guard let type = CollectionType(rawValue: try reader.readByte()),
                tables.last.map({ $0.type.rawValue < type.rawValue }) ?? true
            else { throw .invalid("collection type") }
            var events: [WriteEvent] = []
            for _ in 0..<(try reader.readCount()) {
                let event = try WriteEvent(from: &reader, within: context)
                guard events.last.map({ $0.dot < event.dot }) ?? true else {
                    throw .invalid("order of type entries")
                }
                events.append(event)
            }
            let table =
                isOutline
                ? try CellTable(type, typeEntries: events, outlineFrom: &reader)
                : try Self.readTable(
                    type, events, from: &reader, of: record, within: context,
                    known: known?.tables.first { $0.type == type })
            guard !table.isEmpty else { throw .invalid("empty collection") }
            tables.append(table)
        }
    }

    private static func readTable(
        _ type: CollectionType, _ events: [WriteEvent], from reader: inout ByteReader,
        of record: [UInt8], within context: CausalContext, known: CellTable?
    ) throws(DecodingError) -> CellTable {
        let count = try reader.readCount()
        if var table = known,
            let changes = try table.changes(
                toCells: count, from: &reader, of: record, within: context)
        {
            if !changes.isEmpty { table.apply(changes: changes) }
            table.setTypeEntries(events)
            return table
        }
        var builder = CellTableBuilder(type, within: context, count: count, size: reader.remaining)
        for _ in 0..<count { try builder.append(from: &reader, of: record) }
        return builder.finish(typeEntries: events)
    }
}

extension CellTable {
    /// What turns its cells into the next `count` of a whole record, of which only those that
    /// differ are decoded. Nil, without moving the reader, unless it is one leaf and at most half
    /// differ.
    fileprivate func changes(
        toCells count: Int, from reader: inout ByteReader, of record: [UInt8],
        within context: CausalContext
    ) throws(DecodingError) -> PackedItems? {
        guard count > 1, let known = cells.onlyLeaf else { return nil }
        var (ahead, next, changes) = (reader, 0, PackedItems())
        for _ in 0..<count {
            let nameSize = try ahead.readCount()
            let name = ahead.offset..<ahead.offset + nameSize
            // A body says where it ends, so the cell ends where the known one does.
            if next < known.count, case let size = known.size(of: next..<next + 1),
                size <= ahead.remaining,
                known.has(
                    record.span.extracting(name.lowerBound..<name.lowerBound + size),
                    nameSize: nameSize, at: next)
            {
                try ahead.skip(size)
                next += 1
                continue
            }
            try ahead.skip(nameSize)
            let key = Cell.key(of: record.span.extracting(name), in: type)
            _ = try CellFacts(
                name: name, key: key, from: &ahead, of: record, type: type, within: context)
            let rank = known.lowerBound(key: key, name: record[name])
            guard rank >= next, 2 * changes.count < count else { return nil }
            for gone in next..<rank { changes.appendName(of: known[gone]) }
            changes.append(
                key: key, nameSize: nameSize,
                of: record.span.extracting(name.lowerBound..<ahead.offset))
            guard changes.isInOrder(at: changes.count - 1) else { return nil }
            let isReplaced =
                rank < known.count && known.key(at: rank) == key
                && known.name(at: rank) == record[name]
            next = isReplaced ? rank + 1 : rank
        }
        guard 2 * (changes.count + known.count - next) <= count else { return nil }
        for gone in next..<known.count { changes.appendName(of: known[gone]) }
        reader = ahead
        return changes
    }

    fileprivate func encodeOutline(
        _ lastLife: Collections.LastLifeOutline?, into bytes: inout [UInt8]
    ) {
        bytes.appendLittleEndian(totals.digest)
        bytes.appendLittleEndian(hash)
        bytes.appendVarint(UInt64(totals.payloadSize))
        bytes.appendVarint(UInt64(totals.expiringCount))
        bytes.appendLittleEndian(totals.earliestStamp.rawValue)
        bytes.appendLittleEndian(totals.latestStamp.rawValue)
        bytes.append(
            (hasElements ? 1 : 0) | (totals.markCount > 0 ? 2 : 0) | (lastLife == nil ? 0 : 4)
                | (isRemnant ? 8 : 0))
        bytes.appendVarint((lastLife == nil ? endMs : lastLife?.endMs).map { $0 + 1 } ?? 0)
        if totals.markCount > 0 { bytes.appendVarint(UInt64(totals.markCount)) }
        if let lastLife { bytes.appendLittleEndian(lastLife.latestContent.rawValue) }
    }

    fileprivate init(
        _ type: CollectionType, typeEntries: [WriteEvent], outlineFrom reader: inout ByteReader
    ) throws(DecodingError) {
        var totals = CellTotals()
        let count = try reader.readSize()
        totals.digest = try reader.readLittleEndian()
        let hash: UInt64 = try reader.readLittleEndian()
        totals.payloadSize = try reader.readSize()
        totals.expiringCount = try reader.readSize()
        totals.earliestStamp = Timestamp(rawValue: try reader.readLittleEndian())
        totals.latestStamp = Timestamp(rawValue: try reader.readLittleEndian())
        let (flags, end) = (try reader.readByte(), try reader.readVarint())
        if flags & 2 != 0 { totals.markCount = try reader.readSize() }
        guard flags <= (type == .string ? 15 : 7), totals.markCount <= count else {
            throw .invalid("outline")
        }
        let outline = Outline(
            count: count, hash: hash, hasElements: flags & 1 != 0, endMs: end == 0 ? nil : end - 1,
            latestContent: flags & 4 == 0
                ? nil : Timestamp(rawValue: try reader.readLittleEndian()),
            isRemnant: flags & 8 != 0)
        self.init(type, typeEntries: typeEntries, totals: totals, outline: outline)
    }
}

extension ByteReader {
    /// A number that is small enough to be added up.
    mutating func readSize() throws(DecodingError) -> Int {
        let size = try readVarint()
        guard size < 1 << 44 else { throw .invalid("size") }
        return Int(size)
    }
}
