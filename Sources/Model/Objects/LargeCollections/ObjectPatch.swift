public import MartletCausality
public import MartletEssentials

// On the wire. Never reorder or reuse.
//
//     u8       6, which is no version of a head record
//     …        the outline (varint length, bytes)
//     u8       1: a causal context, the base, follows. 2: the parts replace ranges
//     varint   number of parts, ascending
//       u8     type
//       …      in a patch of ranges: the first and the last key (u64, little endian)
//       varint number of cells, ascending; each a name and a body (varint length, bytes). An empty
//              body stands for a removed cell
//     u32      checksum

/// An object described by its difference from what the receiver holds.
///
/// The receiver completes it with its own cells and merges the result like a whole object. So a
/// patch only saves bytes: there is no second merge rule. An outline is a patch without cells.
public struct ObjectPatch: Sendable {
    /// The result of completing a patch.
    public struct Completion: Sendable {
        /// Merging it has the effect of merging the sender's object. It may hold cells that the
        /// sender has not seen, so it must never be stored or sent as it is.
        public let object: Object
        /// All cells that the sender's new events have touched; nil if that is not known.
        public let scope: [CellName]?
    }

    struct Part: Sendable {
        let type: CollectionType
        /// The cells replace all with these keys; nil if they replace only themselves.
        let keys: ClosedRange<UInt64>?
        let items: PackedItems
    }

    static let marker: UInt8 = 6

    /// The sender's outline.
    public let head: Object
    /// The parts have every cell that an event outside this context has touched.
    public private(set) var base: CausalContext?
    private(set) var parts: [Part] = []

    /// Whether the record is a patch or an outline, judging by two bytes.
    @inline(__always)
    public static func isPatch(_ record: [UInt8]) -> Bool {
        record.first == marker || Object.isOutline(record: record.span)
    }

    /// The cells that a patch changes in its first type, without decoding them; 0 for a patch of
    /// ranges and for any other record.
    public static func changeCount(in record: [UInt8]) -> Int {
        var reader = ByteReader(record)
        do {
            guard try reader.readByte() == marker else { return 0 }
            _ = try reader.skipSized()
            guard try reader.readByte() == 1 else { return 0 }
            _ = try CausalContext(from: &reader)
            guard try reader.readCount() > 0 else { return 0 }
            try reader.skip(1)
            return try reader.readCount()
        } catch {
            return 0
        }
    }

    /// Nil if `own` is too far behind.
    ///
    /// A patch of ranges needs the object that its sketch was made of.
    public func completed(with own: Object) -> Completion? {
        let isBased = base.map(own.context.includes) ?? false
        if !isBased, head.context.ordering(to: own.context) == .before {
            return Completion(object: head.filled { own.collections?.table($0) }, scope: [])
        }
        var changes = CellChanges()
        let object = head.filled { type in
            var table = own.collections?.table(type)
            for part in parts where part.type == type {
                var changed = table.take() ?? CellTable(type)
                if let keys = part.keys {
                    // Replacing the whole range would rewrite an index page for each of its cells.
                    var (old, differing) = (changed.cells, PackedItems())
                    let ranks = old.ranks(of: keys)
                    for outside in [ranks.upperBound..<old.count, 0..<ranks.lowerBound]
                    where !outside.isEmpty {
                        old.replace(outside, with: PackedItems())
                    }
                    old.forEachDifference(to: PackedTree(part.items)) { old, new in
                        if let new {
                            differing.append(new)
                        } else if let old {
                            differing.appendName(of: old)
                        }
                        return true
                    }
                    changed.apply(changes: differing)
                } else {
                    changed.apply(changes: part.items)
                    changes.add(part.items, of: type)
                }
                table = changed
            }
            return table
        }
        guard !own.isCorrupt else { return nil }
        if isBased { return Completion(object: object, scope: changes.names) }
        return object.hasCells(of: head) ? Completion(object: object, scope: nil) : nil
    }

    // MARK: Coding

    /// The patch for a receiver that has seen `base`.
    ///
    /// - Parameter changes: every cell that an event outside `base` has touched.
    public static func encode(outline: [UInt8], base: CausalContext, _ changes: CellChanges)
        -> [UInt8]
    {
        encode(
            outline, base, changes.tables.map { Part(type: $0.type, keys: nil, items: $0.items) })
    }

    static func encode(_ outline: [UInt8], _ base: CausalContext?, _ parts: [Part]) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(
            parts.reduce(2 * outline.count) { $0 + 24 + $1.items.size + 3 * $1.items.count })
        bytes.append(marker)
        bytes.appendSized(outline)
        bytes.append(base == nil ? 2 : 1)
        base?.encode(into: &bytes)
        bytes.appendVarint(UInt64(parts.count))
        for part in parts {
            bytes.append(part.type.rawValue)
            if let keys = part.keys {
                bytes.appendLittleEndian(keys.lowerBound)
                bytes.appendLittleEndian(keys.upperBound)
            }
            bytes.appendVarint(UInt64(part.items.count))
            part.items.appendItems(withKeys: false, to: &bytes)
        }
        bytes.appendChecksum()
        return bytes
    }

    public init(decoding bytes: [UInt8]) throws(DecodingError) {
        let isOutline = bytes.first != Self.marker
        var reader = isOutline ? ByteReader([]) : try ByteReader(checking: bytes, in: bytes.indices)
        if !isOutline { try reader.skip(1) }
        let range = isOutline ? bytes.indices : try reader.skipSized()
        head = try Object(decoding: bytes, at: range, allowsOutline: true)
        guard head.cellGeneration != nil else { throw .invalid("outline of a patch") }
        guard !isOutline else { return }
        switch try reader.readByte() {
        case 1: base = try CausalContext(from: &reader)
        case 2: break
        default: throw .invalid("kind of a patch")
        }
        for _ in 0..<(try reader.readCount()) {
            parts.append(try readPart(from: &reader, of: bytes))
        }
        try reader.finish()
    }

    private func readPart(
        from reader: inout ByteReader, of bytes: [UInt8]
    ) throws(DecodingError) -> Part {
        guard let type = CollectionType(rawValue: try reader.readByte()) else {
            throw .invalid("collection type")
        }
        var keys: ClosedRange<UInt64>?
        if base == nil {
            let (first, last): (UInt64, UInt64) = try (
                reader.readLittleEndian(), reader.readLittleEndian()
            )
            guard first <= last else { throw .invalid("range of a patch") }
            keys = first...last
        }
        if let last = parts.last {
            let isAfter = last.keys?.upperBound ?? .max < keys?.lowerBound ?? 0
            guard last.type.rawValue < type.rawValue || last.type == type && isAfter else {
                throw .invalid("order of a patch's parts")
            }
        }
        var items = PackedItems()
        for place in 0..<(try reader.readCount()) {
            let (name, body) = (try reader.skipSized(), try reader.skipSized())
            let key = Cell.key(of: bytes.span.extracting(name), in: type)
            items.append(key: key, name: bytes.span.extracting(name)) { $0 += bytes[body] }
            guard place == 0 || items[place - 1].precedes(items[place]), keys?.contains(key) ?? true
            else { throw .invalid("order of cells") }
            if !body.isEmpty || keys != nil {
                _ = try CellFacts(items[place], type: type, within: head.context)
            }
        }
        return Part(type: type, keys: keys, items: items)
    }
}

extension ByteReader {
    /// Skips a varint length and that many bytes, and returns where these lie.
    mutating func skipSized() throws(DecodingError) -> Range<Int> {
        let size = try readCount()
        try skip(size)
        return offset - size..<offset
    }
}

extension Object {
    /// Like `init(head:)`, for a record that may also be a patch.
    public init(headOfSent record: [UInt8]) throws(DecodingError) {
        self =
            ObjectPatch.isPatch(record)
            ? try ObjectPatch(decoding: record).head : try Object(decoding: record)
    }
}
