internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// The last stage of a purge round: one walk over the partition's tombstones, in batches that every
/// replica first confirms and then deletes. Reading continues while batches are in flight.
struct PurgeDeletion: Sendable {
    private static let batchesMax = 4
    private static let batchCountMax = 512
    private static let batchBytesMax = 256 << 10

    private let replicas: ReplicaSet
    private let watermarkMs: UInt64
    /// Whether every record is read, and not only those of segments with tombstones.
    private let readsAll: Bool
    /// Where reading continues; nil at the end of the partition.
    private var cursor: [UInt8]?
    var reading: (scan: BackgroundScan, end: [UInt8])?
    /// Read, and in no batch yet.
    private var found: [PeerTombstone] = []
    private var foundBytes = 0
    private var batchesInFlight = 0
    /// Whether it has yet to tell the replicas of the proof, which an empty deletion does.
    var announces = false

    init(_ replicas: ReplicaSet, watermarkMs: UInt64, readsAll: Bool) {
        self.replicas = replicas
        self.watermarkMs = watermarkMs
        self.readsAll = readsAll
        cursor = RecordKey.first(at: replicas.positions.lowerBound)
    }

    var isDone: Bool { cursor == nil && found.isEmpty && batchesInFlight == 0 }

    private var holders: [NodeNumber] { Array(replicas.nodes[..<replicas.holders]) }

    private var isBatchFull: Bool {
        found.count >= Self.batchCountMax || foundBytes >= Self.batchBytesMax
    }

    /// What may be sent and read now.
    mutating func proceed(_ trees: Trees, _ context: ShardContext) -> [PurgeAction] {
        var range: KeyRange?
        if reading == nil, let from = cursor {
            range = nextRange(from: from, trees, context)
            if range == nil { cursor = nil }
        }
        var actions: [PurgeAction] = []
        if exchange(&announces, with: false) {
            batchesInFlight += 1
            actions.append(.poll(.delete([], watermarkMs: watermarkMs), holders))
        }
        while batchesInFlight < Self.batchesMax, isBatchFull || cursor == nil && !found.isEmpty {
            let tombstones = Array(found.prefix(Self.batchCountMax))
            found.removeFirst(tombstones.count)
            foundBytes -= tombstones.reduce(0) { $0 + $1.key.bytes.count }
            batchesInFlight += 1
            actions.append(.poll(.confirm(tombstones), holders))
        }
        if !isBatchFull, let range { actions.append(.scan(range, for: nil)) }
        return actions
    }

    /// Every replica has responded about a batch.
    ///
    /// - Parameter confirmed: the tombstones that all of them hold; none after the deletion.
    mutating func finishBatch(confirmed: [PeerTombstone]) -> [PurgeAction] {
        invariant(batchesInFlight > 0, "more batches were answered than sent")
        guard confirmed.isEmpty else {
            return [.poll(.delete(confirmed, watermarkMs: watermarkMs), holders)]
        }
        batchesInFlight -= 1
        return []
    }

    /// The next records that may have something to purge; nil if there are none.
    private func nextRange(from: [UInt8], _ trees: Trees, _ context: ShardContext) -> KeyRange? {
        guard readsAll else {
            guard let tree = trees[replicas.partition] else { return nil }
            let grid = SegmentGrid(
                partition: replicas.partition, partitioning: context.routing.partitioning,
                scale: tree.scale)
            let leafKeysMax = context.settings.exchangeThresholds.leafKeys
            return TombstoneRanges(tree: tree, grid: grid, leafKeysMax: leafKeysMax).next(
                from: from)
        }
        let end = RecordKey.end(of: replicas.positions.upperBound)
        return from.lexicographicallyPrecedes(end) ? KeyRange(from: from, to: end) : nil
    }

    mutating func finishScan(_ outcome: ScanOutcome, _ changes: ChangeFilter, _ routing: Routing)
        throws(PurgeBlocker)
    {
        guard let end = reading.take()?.end else { fatalError("a deletion was not reading") }
        guard case .chunk(let records, let next) = outcome else {
            throw PurgeBlocker(node: routing.node, reason: .unanswered)
        }
        cursor = next ?? end
        for record in records {
            guard let tombstone = tombstone(in: record, changes, routing) else { continue }
            found.append(tombstone)
            foundBytes += tombstone.key.bytes.count
        }
    }

    /// What this round may purge of a record; nil for nothing.
    private func tombstone(in record: Record, _ changes: ChangeFilter, _ routing: Routing)
        -> PeerTombstone?
    {
        let position = RecordKey.position(of: record.key)
        guard !changes.mayHaveChanged(position, in: replicas.partition),
            let object = try? Object(head: record.value)
        else { return nil }
        let digest = object.digest(at: position)
        guard digest.isTombstone else {
            guard readsAll,
                !ReplicaStore.retirableActors(in: object, departed: routing.departed).isEmpty
            else { return nil }
            return record.objectKey.map { PeerTombstone(living: PeerKey($0), digest: digest.value) }
        }
        // An expired entry that was stamped in an earlier run may be ahead of every clock.
        var isCovered = object.latestStamp.wallMs <= watermarkMs
        if injected(.watermarkFollowsClock) { isCovered = true }
        guard isCovered else { return nil }
        return record.objectKey.map { PeerTombstone(key: PeerKey($0), digest: digest.value) }
    }
}
