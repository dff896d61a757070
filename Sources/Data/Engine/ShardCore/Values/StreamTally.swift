internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletHashing
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// The Merkle tree and census of the streamed records in one SST file.
public struct StreamTally: Sendable {
    let partition: PartitionID
    private let partitioning: Partitioning
    private let flushed: Timestamp
    /// Records with later timestamps are rejected.
    private var stampLimit = Timestamp.zero
    /// So are those with an actor that this node may still use: only a merge notices lost dots.
    private var ownActors: (node: NodeNumber, sinceMs: UInt64)?
    private var indexesExpiry = false
    private(set) var tree: SumTree
    private(set) var latestStamp = Timestamp.zero
    /// Of the first and the last record; nil without any.
    private(set) var positions: ClosedRange<Position>?
    /// The earliest entry of the expiry index.
    private(set) var dueMs = UInt64.max
    private(set) var lastKey: [UInt8]

    /// - Parameter lastKey: records up to this key are rejected.
    init(of partition: PartitionID, scale: Int, after lastKey: [UInt8], _ routing: Routing) {
        (self.partition, self.lastKey) = (partition, lastKey)
        (partitioning, flushed) = (routing.partitioning, routing.flushStamp)
        tree = SumTree(isKnown: true, scale: scale)
        tree.census = KeyCensus(isExact: true)
    }

    /// Call before a worker gets more records.
    ///
    /// - Parameter trustHorizonMs: nil if the node renews its actors anyway.
    mutating func prepare(trustHorizonMs: UInt64?, _ context: ShardContext) {
        stampLimit = context.clock.stampLimit(context.now)
        ownActors = trustHorizonMs.map { (context.routing.node, max($0, 1)) }
        (indexesExpiry, dueMs) = (context.routing.level >= .sixth, .max)
    }

    /// Returns the valid records: usually the whole chunk. Anti-entropy brings the others.
    ///
    /// - Parameter step: is called for each record.
    mutating func take(
        _ chunk: PackedRecords, index: inout [WriteBatch.Change], step: () -> Void = {}
    ) -> PackedRecords {
        let bytes = chunk.bytes
        var sound: [PackedRecords.Place] = []
        var last = lastKey[...]
        for place in chunk.places {
            step()
            guard let position = RecordKey.position(ofHeadIn: bytes, at: place.key),
                partitioning.partition(of: position) == partition,
                last.lexicographicallyPrecedes(bytes[place.key]),
                let object = try? Object(skimming: bytes, at: place.value), accepts(object)
            else { continue }
            count(object, at: position, bytes.span.extracting(place.key), isAdded: true)
            if indexesExpiry { addEntry(for: object, named: bytes[place.key], to: &index) }
            positions = (positions?.lowerBound ?? position)...position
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

    /// Takes back a record that was taken. Its entry in the expiry index is harmless.
    mutating func remove(at position: Position, name: Span<UInt8>, value: Span<UInt8>) {
        var bytes: [UInt8] = []
        bytes.append(copying: value)
        guard let object = try? Object(skimming: bytes, at: bytes.indices) else {
            fatalError("a record has changed in its SST file")
        }
        count(object, at: position, name, isAdded: false)
    }

    private mutating func count(
        _ object: Object, at position: Position, _ name: Span<UInt8>, isAdded: Bool
    ) {
        let (digest, lifetime) = (object.digest(at: position), object.lifetime)
        tree.replace(
            isAdded ? .none : digest, with: isAdded ? digest : .none, at: position,
            in: Segments.index(of: position, partitioning, scale: tree.scale),
            of: Segments.count(of: partitioning, scale: tree.scale))
        tree.census?.replace(
            isAdded ? .over : lifetime, with: isAdded ? lifetime : .over,
            in: RecordKey.database(ofHead: name))
    }

    private mutating func addEntry(
        for object: Object, named name: ArraySlice<UInt8>, to index: inout [WriteBatch.Change]
    ) {
        if injected(.streamsSkipExpiryIndex) { return }
        var key: ObjectKey? { RecordKey.owner(of: Array(name)) }
        let atMs = ExpiryEntry.dueMs(of: object, key, object.lifetime)
        guard atMs < .max, let key else { return }
        index.append(
            .put(.trees, key: ExpiryEntry(key: key, dueMs: atMs).name(partitioning), value: []))
        dueMs = min(dueMs, atMs)
    }

    /// Whether a replica would store it as it is.
    private mutating func accepts(_ object: Object) -> Bool {
        let stamp = object.latestStamp
        guard stamp <= stampLimit, flushed == .zero || !object.hasEvent(upTo: flushed),
            ownActors.map({ object.context.newestEpochMs(of: $0.node) < $0.sinceMs }) ?? true
        else { return false }
        latestStamp = max(latestStamp, stamp)
        return true
    }
}
