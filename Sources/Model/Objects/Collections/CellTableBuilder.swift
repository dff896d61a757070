internal import MartletCausality
internal import MartletEssentials
internal import MartletHashing

/// Validates cells that arrive in order, and makes a table of them.
struct CellTableBuilder: Sendable {
    let type: CollectionType
    private let context: CausalContext?
    private var items: PackedItems
    private var index = PackedItems()
    private var totals = CellTotals()

    /// - Parameter context: must contain every dot; nil if that was checked before.
    /// - Parameter count: the announced number of cells, which is not trusted beyond one leaf.
    /// - Parameter size: the expected bytes of all cells.
    init(
        _ type: CollectionType, within context: CausalContext? = nil, count: Int = 0, size: Int = 0
    ) {
        self.type = type
        self.context = context
        items = PackedItems(count: min(count, PageLimits().leafCountMax), size: size)
    }

    mutating func append(name: Span<UInt8>, body: Span<UInt8>) throws(DecodingError) {
        items.append(key: Cell.key(of: name, in: type), name: name) { $0.append(copying: body) }
        guard items.isInOrder(at: items.count - 1) else { throw .invalid("order of cells") }
        let item = items[items.count - 1]
        count(try CellFacts(item, type: type, within: context))
    }

    /// Appends the next cell of a whole record, in one pass over it.
    ///
    /// - Parameter record: the reader's buffer.
    mutating func append(from reader: inout ByteReader, of record: [UInt8]) throws(DecodingError) {
        let size = try reader.readCount()
        let name = reader.offset..<reader.offset + size
        try reader.skip(size)
        let key = Cell.key(of: record.span.extracting(name), in: type)
        let facts = try CellFacts(
            name: name, key: key, from: &reader, of: record, type: type, within: context)
        items.append(
            key: key, nameSize: size, of: record.span.extracting(name.lowerBound..<reader.offset))
        guard items.isInOrder(at: items.count - 1) else { throw .invalid("order of cells") }
        count(facts)
    }

    /// Appends an item of another table.
    mutating func append(_ item: PackedItem) {
        items.append(item)
        count(CellFacts(item, type: type))
    }

    /// - Parameter facts: of the last item.
    private mutating func count(_ facts: CellFacts) {
        totals.add(facts.totals)
        if facts.indexKey != nil { facts.appendIndex(of: items[items.count - 1], to: &index) }
    }

    func finish(typeEntries: [WriteEvent], pages: PageVersion? = nil) -> CellTable {
        CellTable(
            type, typeEntries: typeEntries, cells: PackedTree(items, pages: pages),
            index: PackedTree(index.sorted(), pages: pages), totals: totals)
    }
}
