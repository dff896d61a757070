public import MartletObjects
internal import MartletRecords

/// The head record of a `PagedCollection`.
public struct PagedHead: Sendable {
    public let outline: Object
    private let prefix: [UInt8]

    /// Nil for any other record.
    public init?(_ name: [UInt8], _ record: [UInt8]) {
        guard Object.isOutline(record: record.span), let outline = try? Object(head: record),
            let generation = outline.cellGeneration, outline.deltaCount != nil
        else { return nil }
        self.outline = outline
        prefix = RecordKey.cells(ofHead: name, generation: generation)
    }

    /// It may wait for the disk.
    public func open(_ cache: PageCache) -> PagedCollection {
        PagedCollection(opening: outline, prefix: prefix, cache)
    }
}
