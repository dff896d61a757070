internal import MartletEssentials

/// Identifies a cell of an object.
public struct CellName: Sendable, Equatable {
    let type: CollectionType
    let key: UInt64
    let bytes: [UInt8]

    init(_ item: PackedItem, type: CollectionType) {
        self.type = type
        key = item.key
        bytes = Array(item.name)
    }

    public var size: Int { bytes.count }
}

/// Some cells of an object as they are now, including those that are gone.
public struct CellChanges: Sendable {
    /// Ascending by type. The items are sorted, and a removed cell has an empty payload.
    private(set) var tables: [(type: CollectionType, items: PackedItems)] = []

    init() {}

    /// The cells in which `new` differs from `old`; nil if there are more than `countMax`.
    public init?(from old: Object, to new: Object, countMax: Int = .max) {
        guard old.cellCount - new.cellCount <= countMax else { return nil }
        var count = 0
        let (olds, news) = (old.collections?.tables ?? [], new.collections?.tables ?? [])
        for type in CollectionType.allCases {
            let (before, after) = (
                olds.indices.first { olds[$0].type == type },
                news.indices.first { news[$0].type == type }
            )
            guard before != nil || after != nil else { continue }
            var items = PackedItems()
            let isComplete = (before.map { olds[$0].cells } ?? PackedTree())
                .forEachDifference(to: after.map { news[$0].cells } ?? PackedTree()) { old, new in
                    if let new { items.append(new) } else if let old { items.appendName(of: old) }
                    return count + items.count <= countMax
                }
            guard isComplete else { return nil }
            count += items.count
            add(items, of: type)
        }
    }

    /// The same; nil if writing or sending all of `new` is cheaper, and fits in memory.
    public init?(worthKeepingFrom old: Object, to new: Object) {
        let isHuge = new.isPaged && new.cellsSize > 8 << 20
        self.init(from: old, to: new, countMax: isHuge ? .max : new.cellCount)
    }

    /// The named cells of `object`. Names may repeat.
    public init(_ names: [CellName], of object: Object) {
        for type in CollectionType.allCases {
            let sorted = names.filter { $0.type == type }.sorted {
                $0.key == $1.key ? $0.bytes.lexicographicallyPrecedes($1.bytes) : $0.key < $1.key
            }
            let cells = object.collections?.table(type)?.cells
            var items = PackedItems()
            for (place, name) in sorted.enumerated() where place == 0 || sorted[place - 1] != name {
                if let item = cells?.find(key: name.key, name: name.bytes[...]).item {
                    items.append(item)
                } else {
                    items.append(Cell(name: name.bytes, key: name.key), type: type)
                }
            }
            add(items, of: type)
        }
    }

    mutating func add(_ items: PackedItems, of type: CollectionType) {
        if !items.isEmpty { tables.append((type, items)) }
    }

    public var count: Int { tables.reduce(0) { $0 + $1.items.count } }

    /// Of the names and bodies.
    public var size: Int { tables.reduce(0) { $0 + $1.items.size } }

    public var names: [CellName] {
        var names: [CellName] = []
        for (type, items) in tables {
            for place in items.indices { names.append(CellName(items[place], type: type)) }
        }
        return names
    }
}

extension Object {
    /// Of all types. An outline knows it too.
    public var cellCount: Int { collections?.sum { $0.count } ?? 0 }

    /// Whether it has cells that only keep the marks of removed increments.
    public var hasMarks: Bool { collections?.sum { $0.totals.markCount } ?? 0 > 0 }

    /// The mean length of a cell's name and value.
    public var meanCellSize: Int {
        max(0, (collections?.payloadSize ?? 0) / max(1, cellCount) - CellTable.entryOverhead)
    }

    /// About the bytes that all its values would take in memory.
    public var memorySize: Int {
        guard let collections else { return payloadSize }
        return payloadSize - collections.payloadSize
            + collections.tables.reduce(256) { $0 + $1.memorySize }
    }

    /// The generation of an outline's cell records; nil for a whole object.
    public var cellGeneration: UInt64? { collections?.generation }
}
