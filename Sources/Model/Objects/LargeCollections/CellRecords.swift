public import MartletEssentials

// The record of one cell. On disk. Never reorder or reuse.
//
//     key    the prefix of its object and generation (`RecordKey.cells`), u8 type, then the cell's
//            key (u64, big endian) unless the type is ordered by name, then the cell's name
//     value  the cell's body (Cell+Coding), and a checksum
//
// So records sort as the cells do in memory.

extension CellChanges {
    /// Visits each cell's record. The value is nil for a cell that is gone.
    public func forEachRecord(prefix: [UInt8], _ body: (_ key: [UInt8], _ value: [UInt8]?) -> Void)
    {
        for (type, items) in tables {
            for place in items.indices {
                let item = items[place]
                var key: [UInt8] = []
                key.reserveCapacity(prefix.count + 9 + item.nameRange.count)
                key += prefix
                key.append(type.rawValue)
                if !type.isOrderedByName { key.appendBigEndian(item.key) }
                key += item.name
                guard !item.payloadRange.isEmpty else {
                    body(key, nil)
                    continue
                }
                var value: [UInt8] = []
                value.reserveCapacity(item.payloadRange.count + ByteReader.checksumSize)
                value += item.payload
                value.appendChecksum()
                body(key, value)
            }
        }
    }
}

/// Rebuilds an object from its outline and its cell records.
///
/// The outline has the number and a hash of the cells. So a cell that is missing or outdated makes
/// the object unreadable, and is never taken for a removed one.
public struct CellAssembly: Sendable {
    private let outline: Object
    private let prefixSize: Int
    private var builders: [CellTableBuilder] = []
    private var isCorrupt = false

    /// - Parameter prefixSize: of the prefix that all its record keys share.
    public init(outline: Object, prefixSize: Int) {
        invariant(outline.cellGeneration != nil, "a whole object needs no assembly")
        self.outline = outline
        self.prefixSize = prefixSize
    }

    /// Throws unless the value of a cell record has the right checksum.
    public static func check(_ value: Span<UInt8>) throws(DecodingError) {
        _ = try ByteReader.body(ofChecked: value)
    }

    /// Takes the next record, in the order of their keys. Returns false if it is corrupt.
    public mutating func add(key: Span<UInt8>, value: Span<UInt8>) -> Bool {
        do throws(DecodingError) {
            guard key.count > prefixSize, let type = CollectionType(rawValue: key[prefixSize])
            else {
                throw .invalid("type of a cell record")
            }
            let start = prefixSize + (type.isOrderedByName ? 1 : 9)
            guard start <= key.count else { throw .truncated }
            if builders.last?.type != type {
                builders.append(CellTableBuilder(type, within: outline.context))
            }
            let body = try ByteReader.body(ofChecked: value)
            try builders[builders.count - 1].append(
                name: key.extracting(start..<key.count), body: value.extracting(body))
        } catch {
            isCorrupt = true
        }
        return !isCorrupt
    }

    /// Nil unless the records were exactly those that the outline describes.
    public func finish() -> Object? {
        guard !isCorrupt else { return nil }
        let tables = builders.map { $0.finish(typeEntries: []) }
        let object = outline.filled { type in tables.first { $0.type == type } }
        return object.hasCells(of: outline) ? object : nil
    }
}

extension Object {
    /// This outline with the cells of other tables.
    func filled(with table: (CollectionType) -> CellTable?) -> Object {
        var (object, filled) = (self, Collections())
        filled.isExpired = collections?.isExpired ?? false
        filled.lastLife = collections?.lastLife
        for type in CollectionType.allCases {
            let (own, given) = (collections?.table(type), table(type))
            guard own != nil || given != nil else { continue }
            var table = given ?? CellTable(type)
            table.setTypeEntries(own?.typeEntries ?? [])
            if !table.isEmpty { filled.tables.append(table) }
        }
        object.collections = filled
        return object
    }

    /// Either may be an outline.
    func hasCells(of other: Object) -> Bool {
        CollectionType.allCases.allSatisfy { type in
            (collections?.table(type) ?? CellTable(type))
                .hasCells(of: other.collections?.table(type) ?? CellTable(type))
        }
    }
}
