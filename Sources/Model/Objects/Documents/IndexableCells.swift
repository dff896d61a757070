/// A hash or a document as one replica indexes it: whatever has expired, and with what a merge may
/// yet reveal.
///
/// After any merge, a cell has the value that it has at one of the replicas, unless it is
/// *contended* at one of them.
public struct IndexableCells: Sendable {
    private let table: CellTable
    /// False if a concurrent value of another type hides it.
    public let isShown: Bool
    /// Whether all cells are contended, since a type conflict or a TTL hides some.
    private let hidesCells: Bool

    /// Nil if the object has no elements of the type.
    public init?(_ object: Object, of type: CollectionType) {
        guard let stored = object.collections?.table(type), stored.hasElements else { return nil }
        isShown = object.collectionType == type
        table = isShown ? object.shownTable ?? stored : stored
        hidesCells = !isShown || table.hash != stored.hash
    }

    /// Also if it has expired.
    public func field(named name: [UInt8]) -> HashField? {
        guard let item = table.item(named: name) else { return nil }
        if let plain = PlainCell(item, type: table.type) {
            return HashField(name: name, value: Array(item.bytes[plain.value]))
        }
        let cell = Cell(item, type: table.type)
        return cell.hasContent
            ? HashField(name: name, value: cell.bytes, deadlineMs: cell.deadlineMs) : nil
    }

    public var document: DocumentView { DocumentView(table: table) }

    /// Whether the cell has increments, or assignments that the winner hides.
    ///
    /// - Parameter name: nil for any cell.
    public func isContended(_ name: [UInt8]?) -> Bool {
        guard !hidesCells else { return true }
        guard let name else {
            return table.cells.contains(in: table.cells.indices, where: isContended)
        }
        return table.item(named: name).map(isContended) ?? false
    }

    private func isContended(_ item: PackedItem) -> Bool {
        guard PlainCell(item, type: table.type) == nil else { return false }
        let entries = Cell(item, type: table.type).entries
        return entries.contains { $0.run != nil } || entries.count(where: \.isValue) > 1
    }
}
