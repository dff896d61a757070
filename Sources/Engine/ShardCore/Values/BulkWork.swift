internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletHashing
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
public import MartletRecords

/// Work that runs on a worker, off the loop. `ShardEvent.bulkDone` has the result.
public enum BulkWork: Sendable {
    case pack(Packing)
    case load(Loading)
    case assemble(Assembling)
}

/// What a worker reports of its `BulkWork`.
public enum BulkResult: Sendable {
    /// - Parameters:
    ///   - records: nil where they cannot be read.
    ///   - next: the key to go on from; nil at the end of the range.
    case packed(token: UInt64, PackedRecords?, next: [UInt8]?)
    /// - Parameter tally: nil unless all records were stored.
    case loaded(token: UInt64, StreamTally?)
    case assembled(token: UInt64, AssemblyOutcome)
}

extension BulkWork {
    /// The result if no worker can run it.
    public var failure: BulkResult {
        switch self {
        case .pack(let packing): .packed(token: packing.token, nil, next: nil)
        case .load(let loading): .loaded(token: loading.token, nil)
        case .assemble(let assembling): .assembled(token: assembling.token, .overloaded)
        }
    }
}

/// Reads objects for a new replica. Pass each record of `start..<end`, within the limits, to `add`.
public struct Packing: Sendable {
    let token: UInt64
    public let start: [UInt8]
    public let end: [UInt8]
    public let limits: ScanLimits
    let share: KeyShare?
    private var records = PackedRecords()

    init(token: UInt64, start: [UInt8], end: [UInt8], bytesMax: Int, share: KeyShare?) {
        self.token = token
        self.start = start
        self.end = end
        limits = ScanLimits(entriesMax: .max, bytesMax: bytesMax)
        self.share = share
    }

    public mutating func add(key: Span<UInt8>, value: Span<UInt8>) {
        if let share {
            var name: [UInt8] = []
            name.append(copying: key)
            switch RecordKind(of: name) {
            case .head(let key): if !share.contains(key.bytes) { return }
            case .unknown: return
            }
        }
        if records.count == 0 { records = PackedRecords(capacity: limits.bytesMax * 9 / 8) }
        records.append(key: key, value: value)
    }

    public func result(next: [UInt8]?) -> BulkResult { .packed(token: token, records, next: next) }
}

/// Stores streamed records. Ingest what `sift` returns into the objects family unchanged.
public struct Loading: Sendable {
    let token: UInt64
    let chunks: [PackedRecords]
    var tally: StreamTally

    /// Tallies and returns the valid records, ascending. Anti-entropy brings the others one by one.
    public mutating func sift() -> [PackedRecords] { chunks.map { tally.take($0) } }

    /// Valid once the records are durable.
    public var result: BulkResult { .loaded(token: token, tally) }
}

/// The Merkle tree and key census of the records streamed into a partition.
public struct StreamTally: Sendable {
    private let partition: PartitionID
    private let partitioning: Partitioning
    private let flushed: Timestamp
    /// Records with later timestamps are rejected.
    var stampLimit = Timestamp.zero
    private(set) var tree: SumTree
    private(set) var census: KeyCensus
    private(set) var latestStamp = Timestamp.zero
    private var lastKey: [UInt8] = []

    init(of partition: PartitionID, scale: Int, _ context: ShardContext) {
        self.partition = partition
        partitioning = context.routing.partitioning
        flushed = context.routing.flushStamp
        tree = SumTree(isKnown: true, scale: scale)
        census = KeyCensus(flushed: flushed, nowMs: context.now.wallMs)
    }

    /// Returns the valid records: usually the whole chunk.
    fileprivate mutating func take(_ chunk: PackedRecords) -> PackedRecords {
        let (bytes, leaves) = (chunk.bytes, Segments.count(of: partitioning, scale: tree.scale))
        var sound: [PackedRecords.Place] = []
        var last = lastKey[...]
        for place in chunk.places {
            // Only whole objects are taken: anti-entropy brings whatever is left out.
            guard let position = RecordKey.position(ofHeadIn: bytes, at: place.key),
                partitioning.partition(of: position) == partition,
                last.lexicographicallyPrecedes(bytes[place.key]),
                let object = try? Object(decoding: bytes, at: place.value), accepts(object)
            else { continue }
            let leaf = Segments.index(of: position, partitioning, scale: tree.scale)
            tree.replace(.none, with: object.digest(at: position), in: leaf, of: leaves)
            census.add(
                object.lifetime, in: RecordKey.database(ofHead: bytes.span.extracting(place.key)))
            last = bytes[place.key]
            sound.append(place)
        }
        lastKey = Array(last)
        guard sound.count < chunk.count else { return chunk }
        var rest = PackedRecords()
        for place in sound {
            rest.append(
                key: bytes.span.extracting(place.key), value: bytes.span.extracting(place.value))
        }
        return rest
    }

    /// Whether a replica would store it as it is.
    private mutating func accepts(_ object: Object) -> Bool {
        let stamp = object.latestStamp
        guard stamp <= stampLimit,
            flushed == .zero || !object.hasEvent(upTo: flushed)
        else { return false }
        latestStamp = max(latestStamp, stamp)
        return true
    }
}
