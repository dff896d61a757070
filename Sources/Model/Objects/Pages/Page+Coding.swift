internal import MartletCausality
internal import MartletEssentials
internal import MartletHashing

// A node of a tree. On disk; the items also on the wire. Never reorder or reuse.
//
//     u8       height
//     …        height 0: items
//     varint   otherwise the number of children, and for each:
//       varint page number, varint count, u64 hash, u64 first key,
//       varint length of the first name plus 1, or 0 if it is left out; that name
//
//     items    u8 type of the cells, or 0 for an index; varint count; for each item the u64 key
//              (in an index only), the sized name and the sized payload

extension PackedItems {
    /// - Parameter type: nil for an index.
    func encode(as type: CollectionType?, into bytes: inout [UInt8]) {
        bytes.append(type?.rawValue ?? 0)
        bytes.appendVarint(UInt64(count))
        appendItems(withKeys: type == nil, to: &bytes)
    }

    /// Checks neither the order nor the payloads.
    ///
    /// - Parameter record: the reader's buffer.
    static func decode(from reader: inout ByteReader, of record: [UInt8]) throws(DecodingError)
        -> (type: CollectionType?, items: PackedItems)
    {
        let (kind, count) = (try reader.readByte(), try reader.readCount())
        let type = CollectionType(rawValue: kind)
        guard type != nil || kind == 0 else { throw .invalid("collection type") }
        var (ahead, size) = (reader, 0)
        for _ in 0..<count {
            if type == nil { try ahead.skip(8) }
            size += try ahead.skipSized().count + ahead.skipSized().count
        }
        var items = PackedItems(count: count, size: size)
        for _ in 0..<count {
            var key: UInt64 = type == nil ? try reader.readLittleEndian() : 0
            let (name, payload) = (try reader.skipSized(), try reader.skipSized())
            if let type { key = Cell.key(of: record.span.extracting(name), in: type) }
            items.append(key: key, name: record.span.extracting(name), hashesKey: type == nil) {
                $0.append(copying: record.span.extracting(payload))
            }
        }
        return (type, items)
    }
}

extension PackedTree.Node {
    /// Its children must be pages.
    func encode(as type: CollectionType?, into bytes: inout [UInt8]) {
        bytes.append(UInt8(branches.first.map { $0.height + 1 } ?? 0))
        guard !branches.isEmpty else { return items.encode(as: type, into: &bytes) }
        bytes.appendVarint(UInt64(branches.count))
        for branch in branches {
            bytes.appendVarint(branch.page)
            bytes.appendVarint(UInt64(branch.count))
            bytes.appendLittleEndian(branch.hash)
            bytes.appendLittleEndian(branch.firstKey)
            bytes.appendVarint(UInt64(branch.firstName.map { $0.count + 1 } ?? 0))
            if let name = branch.firstName { bytes += name }
        }
    }
}

extension PackedTree.Branch {
    init(from reader: inout ByteReader, of record: [UInt8]) throws(DecodingError) {
        let height = Int(try reader.readByte())
        guard height > 0 else {
            let items = try PackedItems.decode(from: &reader, of: record).items
            guard !items.isEmpty else { throw .invalid("empty page") }
            self.init(leaf: items)
            return
        }
        let count = try reader.readCount(max: 1024)
        guard count > 0 else { throw .invalid("empty page") }
        var branches: [Self] = []
        branches.reserveCapacity(count)
        for _ in 0..<count {
            let (page, count) = (try reader.readVarint(), try reader.readSize())
            let hash: UInt64 = try reader.readLittleEndian()
            var branch = Self(
                page: page, firstKey: try reader.readLittleEndian(), hash: hash, count: count,
                height: height - 1)
            let size = try reader.readSize()
            if size > 0 { branch.firstName = try reader.readBytes(count: size - 1) }
            branches.append(branch)
        }
        self.init(branches)
    }
}

extension CellChanges {
    /// The number of types, and the items of each.
    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(tables.count))
        for (type, items) in tables { items.encode(as: type, into: &bytes) }
    }

    /// - Parameter context: must contain every dot; nil if that was checked before.
    init(from reader: inout ByteReader, of record: [UInt8], within context: CausalContext?)
        throws(DecodingError)
    {
        self.init()
        for _ in 0..<(try reader.readCount(max: CollectionType.allCases.count)) {
            let (type, items) = try PackedItems.decode(from: &reader, of: record)
            guard let type, items.isSorted else { throw .invalid("order of cells") }
            for place in items.indices where !items[place].payloadRange.isEmpty {
                _ = try CellFacts(items[place], type: type, within: context)
            }
            add(items, of: type)
        }
    }
}
