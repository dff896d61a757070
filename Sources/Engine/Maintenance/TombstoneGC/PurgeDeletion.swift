internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// The last stage of a purge round: one walk over the partition's tombstones, in batches that every
/// replica first confirms and then deletes. Reading goes on while batches are in flight.
///
/// Confined to its shard.
struct PurgeDeletion: Sendable {
    private struct Batch: Sendable {
        var poll: PurgePoll
        /// Nil once the replicas have been told to delete them.
        var tombstones: [PeerTombstone]?
        /// The places of those that some replica does not hold as they are.
        var refused: Set<UInt16> = []
    }

    private static let batchesMax = 4
    private static let batchCountMax = 512
    private static let batchBytesMax = 256 << 10

    private let replicas: ReplicaSet
    private let cutMs: UInt64
    /// Whether every record is read, and not only those of segments with tombstones.
    private let readsAll: Bool
    /// Where reading goes on; nil at the end of the partition.
    private var cursor: [UInt8]?
    private var reading: (scan: PurgeScan, end: [UInt8])?
    /// Read, and in no batch yet.
    private var found: [PeerTombstone] = []
    private var foundBytes = 0
    private var batches: [Batch] = []
    /// The last replica that did not hold a tombstone.
    private(set) var dissenter: NodeNumber?

    init(_ replicas: ReplicaSet, cutMs: UInt64, readsAll: Bool) {
        self.replicas = replicas
        self.cutMs = cutMs
        self.readsAll = readsAll
        cursor = RecordKey.first(at: replicas.positions.lowerBound)
    }

    var isDone: Bool { cursor == nil && found.isEmpty && batches.isEmpty }

    private var isBatchFull: Bool {
        found.count >= Self.batchCountMax || foundBytes >= Self.batchBytesMax
    }

    /// Sends and reads what may be sent and read now.
    mutating func goOn(
        _ participant: inout PurgeParticipant, _ wakeNs: inout UInt64,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) throws(PurgeHold) {
        for batch in batches { try batch.poll.checkTimeout(context) }
        var run: KeyRange?
        if reading == nil, let from = cursor {
            run = nextRun(from: from, store.trees.whole)
            if run == nil { cursor = nil }
        }
        while batches.count < Self.batchesMax, isBatchFull || cursor == nil && !found.isEmpty {
            let tombstones = Array(found.prefix(Self.batchCountMax))
            found.removeFirst(tombstones.count)
            foundBytes -= tombstones.reduce(0) { $0 + $1.key.bytes.count }
            let poll = ask(
                .tombstones(position: replicas.firstPosition, tombstones), &shared, &context)
            batches.append(Batch(poll: poll, tombstones: tombstones))
            participant.begin(tombstones, cutMs: nil, poll.id, for: .own, &shared, &store, &context)
        }
        guard !isBatchFull, let run,
            let scan = shared.beginPurgeScan(run, orWakeAt: &wakeNs, &store, &context)
        else {
            return
        }
        reading = (scan, run.to)
    }

    private func ask(
        _ question: TreeQuestion, _ shared: inout MaintenanceContext, _ context: inout ShardContext
    ) -> PurgePoll {
        PurgePoll(replicas.nodes[..<replicas.holders], question, about: replicas, &shared, &context)
    }

    // MARK: Own records

    /// The next records of which something may have to go; nil where there are none.
    private func nextRun(from: [UInt8], _ trees: Trees) -> KeyRange? {
        guard readsAll else { return trees.tombstones(of: replicas.partition, from: from) }
        let end = RecordKey.end(of: replicas.positions.upperBound)
        return from.lexicographicallyPrecedes(end) ? KeyRange(from: from, to: end) : nil
    }

    func awaits(scan token: UInt64) -> Bool { reading?.scan.token == token }

    mutating func finishScan(
        _ outcome: ScanOutcome, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) throws(PurgeHold) {
        guard let (scan, end) = reading.take() else { return }
        guard case .chunk(let records, let next) = outcome else {
            throw PurgeHold(node: context.routing.node, reason: .unanswered)
        }
        shared.pay(for: records, payer: scan.payer, &store, &context)
        cursor = next ?? end
        for record in records {
            guard let tombstone = tombstone(in: record, store, context) else { continue }
            found.append(tombstone)
            foundBytes += tombstone.key.bytes.count
        }
    }

    /// What this round may purge of a record; nil for nothing.
    private func tombstone(
        in record: Record, _ store: ReplicaStore, _ context: borrowing ShardContext
    ) -> PeerTombstone? {
        let position = RecordKey.position(of: record.key)
        guard !store.changes.mayHaveChanged(position, in: replicas.partition),
            let object = try? Object(decoding: record.value)
        else { return nil }
        let mark = object.digest(at: position)
        let isDue =
            mark.isTombstone
            // An expired entry that was stamped in an earlier run may be ahead of every clock.
            ? object.latestStamp.wallMs <= cutMs || injected(.watermarkFollowsClock)
            : readsAll
                && !ReplicaStore.retirableActors(in: object, departed: context.routing.departed)
                    .isEmpty
        guard isDue else { return nil }
        let key: ObjectKey
        switch RecordKind(of: record.key) {
        case .head(let head): key = head
        case .unknown: return nil
        }
        return mark.isTombstone
            ? PeerTombstone(key: PeerKey(key), mark: mark.value)
            : PeerTombstone(living: PeerKey(key), mark: mark.value)
    }

    // MARK: The replicas' answers

    func awaits(_ id: UInt64, from node: NodeNumber) -> Bool {
        batches.contains { $0.poll.awaits(id, from: node) }
    }

    mutating func note(
        _ answer: PeerMessage, to id: UInt64, from node: NodeNumber,
        _ participant: inout PurgeParticipant, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) throws(PurgeHold) {
        guard let index = batches.firstIndex(where: { $0.poll.id == id }) else { return }
        guard case .treeTold(_, .differing(let places)) = answer else {
            throw PurgeHold(answer, from: node)
        }
        batches[index].poll.noteAnswer(from: node)
        if !places.isEmpty, !injected(.purgesByMajority) {
            batches[index].refused.formUnion(places)
            dissenter = node
        }
        guard batches[index].poll.waiting.isEmpty else { return }
        let batch = batches.remove(at: index)
        guard let all = batch.tombstones else { return }
        let agreed = all.indices.filter { !batch.refused.contains(UInt16($0)) }.map { all[$0] }
        guard !agreed.isEmpty else { return }
        let poll = ask(
            .purge(position: replicas.firstPosition, cutMs: cutMs, agreed), &shared, &context)
        batches.append(Batch(poll: poll, tombstones: nil))
        participant.begin(agreed, cutMs: cutMs, poll.id, for: .own, &shared, &store, &context)
    }
}
