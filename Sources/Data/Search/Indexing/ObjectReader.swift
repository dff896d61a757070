internal import MartletCausality
internal import MartletHashing
internal import MartletObjects
internal import MartletPlacement
internal import MartletQuery
internal import MartletRecords

/// Reads the objects of a snapshot, where no index has them yet.
struct ObjectReader {
    private static let pageCacheSize = 1 << 20

    private let snapshot: any IndexSnapshot
    private let flushed: Timestamp
    private let pages: PageCache

    /// - Parameter flushStamp: entries up to it are ignored, even if they are still stored.
    init(_ snapshot: any IndexSnapshot, flushStamp: UInt64) {
        (self.snapshot, flushed) = (snapshot, Timestamp(rawValue: flushStamp))
        pages = PageCache(snapshot.pages, sizeMax: Self.pageCacheSize)
    }

    /// Visits the head records of `start..<end`, until `body` returns false.
    func scan(
        from start: [UInt8], to end: [UInt8], _ body: (ObjectKey, _ record: Span<UInt8>) -> Bool
    ) throws(ReadFailure) {
        try snapshot.scan(.objects, from: start, to: end, fillsCache: false) { name, record in
            if let head = RecordKey.head(ofCell: name) {
                return .seek(RecordKey.allCells(ofHead: head).to)
            }
            guard let key = try? RecordKey.parseHead([UInt8](copying: name)) else { return .next }
            return body(key, record) ? .next : .stop
        }
    }

    func scan(_ positions: ClosedRange<Position>, _ body: (ObjectKey, Span<UInt8>) -> Bool)
        throws(ReadFailure)
    {
        let start = RecordKey.first(at: positions.lowerBound)
        try scan(from: start, to: RecordKey.end(of: positions.upperBound), body)
    }

    /// What each index has to know of a key; nil for one that has no row for it.
    func contents(of key: ObjectKey, _ record: Span<UInt8>, in indexes: [LocalIndex])
        -> [KeyContents?]
    {
        guard var object = object(key, record) else { return indexes.map { _ in .unreadable } }
        if flushed > .zero { object.dropEntries(upTo: flushed) }
        return indexes.map { KeyContents(object, for: $0.schema) }
    }

    /// Nil if it is corrupt.
    private func object(_ key: ObjectKey, _ record: Span<UInt8>) -> Object? {
        guard let head = try? Object(head: [UInt8](copying: record)) else { return nil }
        guard let generation = head.cellGeneration else { return head }
        let prefix = RecordKey.cells(ofHead: RecordKey.head(of: key), generation: generation)
        guard head.deltaCount == nil else {
            let paged = PagedCollection(opening: head, prefix: prefix, pages)
            return paged.isCorrupt ? nil : paged.object
        }
        // It was last written below feature level 4.
        var assembly = CellAssembly(outline: head, prefixSize: prefix.count)
        // After a failure some cells are missing, which `finish` notices.
        try? snapshot.scan(
            .objects, from: prefix, to: RecordKey.end(ofCells: prefix), fillsCache: false
        ) {
            assembly.add(key: $0, value: $1) ? .next : .stop
        }
        return assembly.finish()
    }
}

extension [UInt8] {
    init(copying span: Span<UInt8>) {
        self = []
        append(copying: span)
    }
}
