public import MartletCausality
public import MartletEssentials

// On the wire. Never reorder or reuse.
//
//     …        the requester's causal context
//     u8       whether a sketch follows
//     varint   number of its ranges, ascending by type and key
//       u8     type
//       u64    the range's first key; the first of a type is 0, and each ends before the next
//       u64    the sum of the hashes of its cells

/// What a replica says about its copy of a collection when it asks for the cells that it lacks.
///
/// The context is enough if the other side remembers what has changed since. Otherwise a *sketch*
/// locates the differences: the hashes of about √n ranges of cells.
public struct CellQuery: Sendable {
    private struct Segment: Sendable {
        let type: CollectionType
        let firstKey: UInt64
        let hash: UInt64
    }

    public let context: CausalContext
    private var sketch: [Segment]?

    public var hasSketch: Bool { sketch != nil }

    public init(_ object: Object, withSketch: Bool) {
        context = object.context
        guard withSketch else { return }
        sketch = (object.collections?.tables ?? []).flatMap { table -> [Segment] in
            let cells = table.cells
            let step = max(1, Int((Double(cells.count) / 3).squareRoot()))
            var keys: [UInt64] = [0]
            for rank in stride(from: step, to: cells.count, by: step)
            where cells[rank].key != keys.last {
                keys.append(cells[rank].key)
            }
            return keys.indices.map { place in
                let last = place + 1 < keys.count ? keys[place + 1] - 1 : .max
                let hash = cells.hashSum(of: cells.ranks(of: keys[place]...last))
                return Segment(type: table.type, firstKey: keys[place], hash: hash)
            }
        }
    }

    /// The ranges in which `object` differs from the sketch, as a patch. Nil without a sketch, or
    /// if most cells differ, or more than about `sizeMax` bytes.
    public func patch(to object: Object, sizeMax: Int = .max) -> [UInt8]? {
        guard let sketch else { return nil }
        var differing: [(table: CellTable, keys: ClosedRange<UInt64>)] = []
        for type in CollectionType.allCases {
            let table = object.collections?.table(type) ?? CellTable(type)
            var segments = sketch.filter { $0.type == type }
            if segments.isEmpty { segments = [Segment(type: type, firstKey: 0, hash: 0)] }
            for (place, segment) in segments.enumerated() {
                let last = place + 1 < segments.count ? segments[place + 1].firstKey - 1 : .max
                let keys = segment.firstKey...last
                if table.cells.hashSum(of: table.cells.ranks(of: keys)) != segment.hash {
                    differing.append((table, keys))
                }
            }
        }
        let count = differing.reduce(0) { $0 + $1.table.cells.ranks(of: $1.keys).count }
        guard count <= object.cellCount / 2,
            count * (object.cellsSize / max(1, object.cellCount)) <= sizeMax
        else { return nil }
        let parts = differing.map { table, keys in
            var items = PackedItems()
            table.cells.forEach(in: table.cells.ranks(of: keys)) { items.append($0) }
            return ObjectPatch.Part(type: table.type, keys: keys, items: items)
        }
        return ObjectPatch.encode(object.outline(), nil, parts)
    }

    public func encoded() -> [UInt8] {
        var bytes: [UInt8] = []
        context.encode(into: &bytes)
        bytes.append(hasSketch ? 1 : 0)
        guard let sketch else { return bytes }
        bytes.appendVarint(UInt64(sketch.count))
        for segment in sketch {
            bytes.append(segment.type.rawValue)
            bytes.appendLittleEndian(segment.firstKey)
            bytes.appendLittleEndian(segment.hash)
        }
        return bytes
    }

    public init(decoding bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes)
        context = try CausalContext(from: &reader)
        let hasSketch = try reader.readByte()
        guard hasSketch <= 1 else { throw .invalid("flag of a sketch") }
        if hasSketch == 1 { sketch = try Self.readSketch(from: &reader) }
        try reader.finish()
    }

    private static func readSketch(from reader: inout ByteReader) throws(DecodingError) -> [Segment]
    {
        var sketch: [Segment] = []
        for _ in 0..<(try reader.readCount(max: 1 << 16)) {
            guard let type = CollectionType(rawValue: try reader.readByte()) else {
                throw .invalid("collection type")
            }
            let segment = Segment(
                type: type, firstKey: try reader.readLittleEndian(),
                hash: try reader.readLittleEndian())
            let isInOrder =
                if let last = sketch.last, last.type == type {
                    last.firstKey < segment.firstKey
                } else {
                    sketch.last?.type.rawValue ?? 0 < type.rawValue && segment.firstKey == 0
                }
            guard isInOrder else { throw .invalid("order of a sketch") }
            sketch.append(segment)
        }
        return sketch
    }
}
