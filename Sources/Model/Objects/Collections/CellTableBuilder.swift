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
    /// - Parameter size: the expected bytes of all cells.
    init(_ type: CollectionType, within context: CausalContext? = nil, size: Int = 0) {
        self.type = type
        self.context = context
        items = PackedItems(count: 0, size: size)
    }

    mutating func append(name: Span<UInt8>, body: Span<UInt8>) throws(DecodingError) {
        items.append(key: Cell.key(of: name, in: type), name: name) { $0.append(copying: body) }
        let item = items[items.count - 1]
        guard items.count == 1 || items[items.count - 2].precedes(item) else {
            throw .invalid("order of cells")
        }
        count(item, try CellFacts(item, type: type, within: context))
    }

    /// Appends an item of another table.
    mutating func append(_ item: PackedItem) {
        items.append(item)
        count(item, CellFacts(item, type: type))
    }

    private mutating func count(_ item: PackedItem, _ facts: CellFacts) {
        totals.add(facts.totals)
        facts.appendIndex(of: item, to: &index)
    }

    func finish(typeEntries: [WriteEvent], pages: PageVersion? = nil) -> CellTable {
        CellTable(
            type, typeEntries: typeEntries, cells: PackedTree(items, pages: pages),
            index: PackedTree(index.sorted(), pages: pages), totals: totals)
    }
}
