internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// This replica's records in some segments, with the digests by which another compares them.
struct DigestedRecords: Sendable {
    private let scale: Int
    /// The ID of the request in which the digests travel.
    private let salt: UInt64
    private(set) var digests = SegmentDigests()
    /// One for each digest.
    private(set) var records: [Record] = []

    /// A corrupt record is left out, and restored from other replicas.
    init(
        _ found: [Record], in segments: [Int], scale: Int, salt: UInt64,
        _ outbox: inout Outbox<MaintenanceNotice>, _ context: inout ShardContext
    ) {
        (self.scale, self.salt) = (scale, salt)
        records.reserveCapacity(found.count)
        let limit = context.clock.stampLimit(context.now)
        var next = 0
        for record in found {
            let position = RecordKey.position(of: record.key)
            let segment = Segments.index(of: position, context.routing.partitioning, scale: scale)
            while next < segments.count, segments[next] <= segment {
                digests.begin(segments[next])
                next += 1
            }
            guard next > 0, segments[next - 1] == segment else { continue }
            guard let object = try? Object(head: record.value) else {
                CorruptionRepair.report(recordKey: record.key, &outbox, &context)
                continue
            }
            // No other replica accepts it until its timestamps are corrected.
            if context.clock.isSound, object.latestStamp > limit, let key = record.objectKey {
                outbox.post(.corruptionRepair(.settleStamps(key)), &context)
            }
            var isMoving: Bool { !context.routing.transfers.isEmpty }
            if injected(.movesNoTombstones), !object.hasValue, isMoving { continue }
            let digest = object.digest(at: position).value
            let events = context.settings.guessesWildly ? digest & 3 : object.context.eventCount
            digests.append(
                KeyDigest(position: position.rawValue, mark: digest, events: events, salt: salt))
            records.append(record)
        }
        for segment in segments[next...] { digests.begin(segment) }
    }

    /// The request that compares these keys, which were read from `range`.
    func request(_ range: KeyRange, _ comparison: KeyComparison) -> PeerMessage {
        let keys = KeyRangeDigests(
            from: range.from, to: range.to, comparison, scale: UInt8(scale),
            digests: digests.encoded)
        return MaintenanceRequest.antiEntropy(.keys(keys))
            .message(id: salt, position: RecordKey.position(of: range.from).rawValue)
    }
}

extension [Record] {
    /// The records as they are sent to another replica.
    var entries: [HandoffEntry] {
        compactMap { record in
            record.objectKey.map { HandoffEntry(key: PeerKey($0), record: record.value) }
        }
    }

    /// Those that a peer wants, of the part before `end` that it has compared.
    func wanted(_ indices: [UInt16], before end: [UInt8]) -> [Record] {
        indices.compactMap { Int($0) < count ? self[Int($0)] : nil }
            .filter { $0.key.lexicographicallyPrecedes(end) }
    }
}
