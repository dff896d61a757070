internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletHashing
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
public import MartletRecords

/// What a worker does with the records of a partition on its way, so that no loop has to touch each
/// of them. What comes of it is told by `ShardEvent.bulkDone`.
public enum BulkWork: Sendable {
    case pack(Packing)
    case load(Loading)
}

/// What has come of a `BulkWork`.
public enum BulkResult: Sendable {
    /// - Parameters:
    ///   - records: nil where they cannot be read.
    ///   - next: the key to go on from; nil at the end of the range.
    case packed(token: UInt64, PackedRecords?, next: [UInt8]?)
    /// - Parameter tally: nil where the records were not stored, or not all.
    case loaded(token: UInt64, StreamTally?)
}

extension BulkWork {
    /// What is told where no worker can do it.
    public var failure: BulkResult {
        switch self {
        case .pack(let packing): .packed(token: packing.token, nil, next: nil)
        case .load(let loading): .loaded(token: loading.token, nil)
        }
    }
}

/// Reading objects for a new replica: each record from `start` up to `end`, as far as the limits
/// go, is to be handed to `add`.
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

/// Storing what a new replica was sent: what `sift` returns is to be put among the objects as it
/// is.
public struct Loading: Sendable {
    let token: UInt64
    let chunks: [PackedRecords]
    var tally: StreamTally

    /// Returns the records that may be stored, ascending, and takes note of them. What is left out
    /// comes when replicas are compared, where it can be seen to one by one.
    public mutating func sift() -> [PackedRecords] { chunks.map { tally.take($0) } }

    /// Once they are stored, durably.
    public var result: BulkResult { .loaded(token: token, tally) }
}

/// What the records that were put into a partition add up to.
public struct StreamTally: Sendable {
    private let partition: PartitionID
    private let partitioning: Partitioning
    private let flushed: Timestamp
    /// No later timestamp is taken.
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

    /// Returns those that are sound: usually, the chunk itself.
    fileprivate mutating func take(_ chunk: PackedRecords) -> PackedRecords {
        let (bytes, leaves) = (chunk.bytes, Segments.count(of: partitioning, scale: tree.scale))
        var sound: [PackedRecords.Place] = []
        var last = lastKey[...]
        for place in chunk.places {
            // Only heads are taken: anti-entropy brings whatever is left out.
            guard let position = RecordKey.position(ofHeadIn: bytes, at: place.key),
                partitioning.partition(of: position) == partition,
                last.lexicographicallyPrecedes(bytes[place.key]),
                let object = try? Object(decoding: bytes, at: place.value), accepts(object)
            else { continue }
            let leaf = Segments.index(of: position, partitioning, scale: tree.scale)
            tree.replace(.none, with: object.digest(at: position), in: leaf, of: leaves)
            census.add(object.lifetime)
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
            flushed == .zero || !object.containsEvent(where: { $0.stamp <= flushed })
        else { return false }
        latestStamp = max(latestStamp, stamp)
        return true
    }
}
