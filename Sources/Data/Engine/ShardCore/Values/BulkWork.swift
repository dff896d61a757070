public import MartletEngineInterface
internal import MartletHashing
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
public import MartletRecords

/// Work that runs on a worker, off the loop. `ShardEvent.bulkDone` has the result.
public enum BulkWork: Sendable {
    case pack(Packing)
    case load(Loading)
    case loadFile(FileLoading)
    case assemble(Assembling)
    /// Something that reads pages, and so may wait for the disk.
    case readPages(@Sendable () -> BulkResult, otherwise: BulkResult)
    /// A step of a backfill or a sweep.
    case index(IndexWork)
}

/// What a worker reports of its `BulkWork`.
public enum BulkResult: Sendable {
    /// - Parameters:
    ///   - chunk: nil if the records cannot be read.
    ///   - next: the key to continue from; nil at the end of the range.
    case packed(token: UInt64, chunk: PackedChunk?, next: [UInt8]?)
    /// - Parameter tally: nil unless all records were stored.
    case loaded(token: UInt64, StreamTally?)
    case assembled(token: UInt64, AssemblyOutcome)
    /// The pages that a command will need are in the cache.
    case prefetched(command: UInt64)
    indirect case copyStep(CopyStep)
    indirect case precomputed(Precomputed)
    /// Nil if the work has failed.
    indirect case indexed(IndexChunk?)
    /// Memory was freed.
    case released
}

/// One step of sending a collection to another replica.
public struct CopyStep: Sendable {
    let copy: UInt64
    var source: CopySource
    let link: LinkID
    let id: UInt64
    let hold: Hold
    /// Nil if it has failed.
    var response: [UInt8]?
}

extension BulkWork {
    /// The result if no worker can run it.
    public var failure: BulkResult {
        switch self {
        case .pack(let packing): .packed(token: packing.token, chunk: nil, next: nil)
        case .load(let loading): .loaded(token: loading.token, nil)
        case .loadFile(let loading): .loaded(token: loading.token, nil)
        case .assemble(let assembling): .assembled(token: assembling.token, .overloaded)
        case .readPages(_, let failure): failure
        case .index: .indexed(nil)
        }
    }
}

/// A chunk of a partition, ready to be sent.
public struct PackedChunk: Sendable {
    let contents: StreamResponse.Contents
    let recordCount: Int
    /// Of keys and values, before compression.
    let payloadSize: Int
}

/// Reads objects for a new replica. Pass each record of `start..<end`, within the limits, to `add`.
public struct Packing: Sendable {
    let token: UInt64
    public let start: [UInt8]
    public let end: [UInt8]
    public let limits: ScanLimits
    let share: KeyShare?
    private let fileTally: StreamTally?
    private var records = PackedRecords()
    /// With it, small paged collections are sent whole. Anti-entropy brings the others.
    var pages: PageCache?

    /// - Parameter fileTally: an empty tally to produce an SST file; nil for plain records.
    init(
        token: UInt64, start: [UInt8], end: [UInt8], bytesMax: Int, share: KeyShare?,
        fileTally: StreamTally?
    ) {
        self.fileTally = fileTally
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

    /// - Parameter step: is called for each record, so that the worker can yield.
    /// - Parameter buildTable: makes an SST file of one or more records.
    public func result<Failure>(
        next: [UInt8]?, step: () -> Void, buildTable: (PackedRecords) throws(Failure) -> [UInt8]
    ) throws(Failure) -> BulkResult {
        var tally = fileTally
        let sent = tally?.take(records, step: step) ?? records
        var contents = StreamResponse.Contents.records(sent.bytes)
        if let tally, sent.count > 0 {
            contents = .file(try buildTable(sent), summary: tally.summary)
        }
        let chunk = PackedChunk(
            contents: contents, recordCount: sent.count, payloadSize: sent.payloadSize)
        return .packed(token: token, chunk: chunk, next: next)
    }
}

/// Stores streamed records. Ingest what `sift` returns into the objects family unchanged.
public struct Loading: Sendable {
    let token: UInt64
    let chunks: [PackedRecords]
    var tally: StreamTally

    /// Tallies and returns the valid records, ascending. Anti-entropy brings the others one by one.
    public mutating func sift(step: () -> Void) -> [PackedRecords] {
        chunks.map { tally.take($0, step: step) }
    }

    /// Valid once the records are durable.
    public var result: BulkResult { .loaded(token: token, tally) }
}

/// Stores an SST file that another node has built. Its keys must lie in `start..<end`.
public struct FileLoading: Sendable {
    let token: UInt64
    public let file: [UInt8]
    public let start: [UInt8]
    public let end: [UInt8]
    /// Including the file's records.
    let tally: StreamTally

    /// Valid once the file is durable.
    public var result: BulkResult { .loaded(token: token, tally) }
}
