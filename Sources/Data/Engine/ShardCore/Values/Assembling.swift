public import MartletObjects
internal import MartletRecords

/// Reads the cell records of a large collection from before feature level 4.
/// Pass each record of `start..<end` to `add`.
public struct Assembling: Sendable {
    /// The number of the load that waits for it.
    let token: UInt64
    public let start: [UInt8]
    public let end: [UInt8]
    private var assembly: CellAssembly

    /// Nil unless the record is a readable outline of cell records.
    public init?(head name: [UInt8], _ record: [UInt8], token: UInt64 = 0) {
        guard Object.isOutline(record: record.span), let outline = try? Object(head: record),
            let generation = outline.cellGeneration, outline.deltaCount == nil
        else { return nil }
        self.token = token
        start = RecordKey.cells(ofHead: name, generation: generation)
        end = RecordKey.end(ofCells: start)
        assembly = CellAssembly(outline: outline, prefixSize: start.count)
    }

    /// Returns false if the record is corrupt.
    public mutating func add(key: Span<UInt8>, value: Span<UInt8>) -> Bool {
        assembly.add(key: key, value: value)
    }

    /// Nil if a cell is missing or corrupt.
    public var object: Object? { assembly.finish() }

    /// - Parameter isRead: whether the storage could read the range.
    public func result(isRead: Bool) -> BulkResult {
        .assembled(token: token, isRead ? object.map { .whole($0) } ?? .unreadable : .unreadable)
    }
}

/// The result of `Assembling`.
public enum AssemblyOutcome: Sendable {
    case whole(Object)
    case paged(PagedCollection)
    case unreadable
    case overloaded
}
