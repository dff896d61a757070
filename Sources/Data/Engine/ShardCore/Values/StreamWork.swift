internal import MartletEssentials
internal import MartletHashing
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
public import MartletRecords

// What workers do for the streams of partitions.

/// Reads objects for a replica. Pass each record of `start..<end`, within the limits, to `add`.
public struct Packing: Sendable {
    let token: UInt64
    public let start: [UInt8]
    public let end: [UInt8]
    public let limits: ScanLimits
    let share: KeyShare?

    private var records = PackedRecords()
    /// With it, small paged collections are sent whole. Anti-entropy brings the others.
    var pages: PageCache?

    init(
        token: UInt64, start: [UInt8], end: [UInt8], bytesMax: Int, share: KeyShare?
    ) {
        self.token = token
        self.start = start
        self.end = end
        limits = ScanLimits(entriesMax: .max, bytesMax: bytesMax)
        self.share = share
    }

    /// Returns whether there is room for more.
    public mutating func add(key: Span<UInt8>, value: Span<UInt8>) -> Bool {
        if let share {
            var name: [UInt8] = []
            name.append(copying: key)
            switch RecordKind(of: name) {
            case .head(let key): if !share.contains(key.bytes) { return true }
            case .unknown: return true
            }
        }
        if records.count == 0 { records = PackedRecords(capacity: limits.bytesMax * 9 / 8) }
        if Object.isOutline(record: value), let whole = whole(key: key, outline: value) {
            records.append(key: key, value: whole.span)
        } else {
            records.append(key: key, value: value)
        }
        return records.payloadSize < limits.bytesMax
    }

    private func whole(key: Span<UInt8>, outline: Span<UInt8>) -> [UInt8]? {
        var (name, record): ([UInt8], [UInt8]) = ([], [])
        name.append(copying: key)
        record.append(copying: outline)
        guard let pages, let head = PagedHead(name, record),
            head.outline.payloadSize <= pages.limits.wholeSizeMax
        else { return nil }
        // It seems corrupt if it has changed since the scan began.
        let paged = head.open(pages)
        return paged.isCorrupt ? nil : paged.object.encoded()
    }

    public func result(next: [UInt8]?) -> BulkResult {
        .packed(token: token, chunk: records, next: next)
    }
}

/// Adds records to the SST file of a stream, which it begins if there is none.
public struct Appending: Sendable {
    public let stream: UInt64
    let chunks: [PackedRecords]
    var tally: StreamTally
    /// The size at which the file is finished.
    public let fileBytes: Int

    /// Returns the records for the file, ascending, and their entries for the expiry index. Those
    /// are to be written before the result is reported.
    ///
    /// - Parameter step: is called for each record, so that the worker can yield.
    public mutating func sift(step: () -> Void) -> (
        chunks: [PackedRecords], index: [WriteBatch.Change]
    ) {
        var index: [WriteBatch.Change] = []
        let valid = chunks.map { tally.take($0, index: &index, step: step) }
        return (valid, index)
    }

    public func result(isFinished: Bool) -> BulkResult {
        .appended(stream: stream, tally, isFinished: isFinished)
    }
}

/// Ingests the finished file of a stream, without the keys that this replica has: see `Ingestions`.
///
/// Pass each stored key of `start..<end` to `exclude`, and then keep the records that `keeps`
/// wants.
public struct Ingesting: Sendable {
    public let stream: UInt64
    let positions: ClosedRange<Position>
    /// Looked up and never iterated.
    var excluded: Set<Position>
    var tally: StreamTally

    public var start: [UInt8] { RecordKey.first(at: positions.lowerBound) }
    public var end: [UInt8] { RecordKey.end(of: positions.upperBound) }
    public var keepsAll: Bool { excluded.isEmpty }

    public mutating func exclude(_ name: Span<UInt8>) {
        if injected(.refillReplacesLocalKeys) { return }
        excluded.insert(Self.position(of: name))
    }

    public mutating func keeps(_ name: Span<UInt8>, _ value: Span<UInt8>) -> Bool {
        let position = Self.position(of: name)
        guard excluded.contains(position) else { return true }
        tally.remove(at: position, name: name, value: value)
        return false
    }

    /// Valid once the records are written.
    public var result: BulkResult { .ingested(stream: stream, tally) }

    private static func position(of name: Span<UInt8>) -> Position {
        var position: UInt64 = 0
        for index in 0..<min(name.count, 8) { position = position << 8 | UInt64(name[index]) }
        return Position(rawValue: position)
    }
}
