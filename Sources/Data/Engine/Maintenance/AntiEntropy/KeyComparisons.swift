internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Serves other replicas that compare keys with this one, for anti-entropy or for a purge.
///
/// It sends the requester what that lacks, and only then responds with the keys that it wants
/// itself. The requester thus sets the pace.
struct KeyComparisons: MaintenanceJob {
    private struct Comparison: Sendable {
        let requester: PeerRequester
        let replicas: ReplicaSet
        let share: KeyShare?
        let keys: KeyRangeDigests
        let digests: SegmentDigests
        /// When the requester stops waiting.
        let deadlineNs: UInt64
        /// Nil until the pacer allows it.
        var scan: BackgroundScan?
    }

    /// More are refused, and retried.
    private static let countMax = 32
    /// A few more records than the requester has sent digests of; it sends the rest again. They are
    /// compared in one step, so more would keep clients waiting.
    private static let chunkMax = ScanLimits(entriesMax: 320, bytesMax: 320 << 10)
    private static let purgeChunkMax = ScanLimits(entriesMax: 1280, bytesMax: 320 << 10)

    var outbox = Outbox<MaintenanceNotice>()
    private(set) var wakeNs = UInt64.max
    /// In the order of arrival.
    private var reading: [Comparison] = []
    /// Objects on their way to requesters, with the responses that follow them.
    private var sending = RequestTable<(PeerRequester, AntiEntropyResponse, KeyRangeDigests)>(.push)

    /// The keys of which it has read records that a requester may still receive.
    var rangesInFlight: [KeyRange] {
        (reading.filter { $0.scan != nil }.map(\.keys) + sending.entries.map(\.pending.2)).map {
            KeyRange(from: $0.from, to: $0.to)
        }
    }

    mutating func serve(
        _ keys: KeyRangeDigests, of partition: PartitionID, _ requester: PeerRequester,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard reading.count + sending.entries.count < Self.countMax else {
            return requester.refuse(.overloaded, &context)
        }
        guard let digests = try? SegmentDigests(keys.digests),
            keys.from.lexicographicallyPrecedes(keys.to),
            Int(keys.scale) <= Segments.scaleMax(of: context.routing.partitioning)
        else { return requester.refuse(.corrupt, &context) }
        reading.append(
            Comparison(
                requester: requester, replicas: context.routing.replicas(of: partition),
                share: context.routing.share(of: partition, with: requester.node), keys: keys,
                digests: digests, deadlineNs: context.now.monotonicNs + AntiEntropy.timeoutNs))
        beginScans(&store, &context)
    }

    mutating func tick(_: Void, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        let nowNs = context.now.monotonicNs
        _ = sending.expire(nowNs)
        reading.removeAll { $0.deadlineNs <= nowNs }
        beginScans(&store, &context)
    }

    private mutating func beginScans(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for index in reading.indices where reading[index].scan == nil {
            let range = KeyRange(from: reading[index].keys.from, to: reading[index].keys.to)
            if reading[index].requester.isPurge {
                // Without credit, the pacer has no grant for the others either.
                guard let payer = store.purgePayer(orWakeAt: &wakeNs, &context) else { return }
                reading[index].scan = store.beginScan(
                    of: range, Self.purgeChunkMax, payer: payer, &context)
            } else if context.mayWorkInBackground(orWakeAt: &wakeNs) {
                reading[index].scan = store.beginScan(of: range, Self.chunkMax, &context)
            }
        }
    }

    mutating func finishScan(
        _ token: ReadToken, _ outcome: ScanOutcome, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let index = reading.firstIndex(where: { $0.scan?.token == token }),
            let scan = reading[index].scan
        else { return }
        let one = reading.remove(at: index)
        let (requester, partition, mode) = (
            one.requester, one.replicas.partition, one.keys.comparison
        )
        let mayBeBehind = context.confirmation.mayBeBehindPurge(partition)
        // A purge or a complete exchange relies on being sent everything that it lacks.
        let (needsAll, corruptRecords) = (
            requester.isPurge || mode == .complete, context.counters.corruptRecords
        )
        guard case .chunk(let records, let next) = outcome, !(needsAll && mayBeBehind)
        else { return requester.refuse(.unreadable, &context) }
        store.pay(for: records, of: scan, &context.pacer)
        let own = DigestedRecords(
            records.filter(by: one.share), in: one.digests.indices, scale: Int(one.keys.scale),
            salt: requester.id, &outbox, &context)
        guard mode != .complete || corruptRecords == context.counters.corruptRecords else {
            return requester.refuse(.unreadable, &context)
        }
        let difference = one.digests.compare(with: own.digests, insists: mode != .usual)
        var wanted = difference.wanted
        // Nothing is sent to or from a replica that may hold purged values.
        var entries =
            mode == .behind || mayBeBehind ? [] : difference.missed.map { own.records[$0] }.entries
        if injected(.wantsNothingNew) { wanted = invert(wanted, count: one.digests.count) }
        if injected(.wantsNothingNew) { entries = [] }
        if injected(.repairsTheSame) { wanted = Array(0..<one.digests.count) }
        if mode == .insisting, !requester.isPurge, wanted.isEmpty, entries.isEmpty {
            // The keys are equal and the leaves were not: a tree counts what its disk has lost.
            outbox.post(.corruptionRepair(.suspectTree(partition)), &context)
        }
        let response = AntiEntropyResponse.wanted(wanted.map { UInt16($0) }, until: next)
        guard !entries.isEmpty else { return requester.respond(response, &context) }
        let id = sending.issue(
            (requester, response, one.keys), to: [requester.node], deadlineNs: one.deadlineNs)
        let work = AntiEntropy.charge(entries, &context)
        outbox.post(.antiEntropy(.sent(work, partition, to: requester.node)), &context)
        context.send(.handoff(id: id, entries: entries), to: requester.node, about: one.replicas)
    }

    mutating func receive(
        _ response: PeerResponse, _: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // Late or duplicate.
        guard let entry = sending.accept(response.id, from: response.node) else { return }
        let (requester, wanted, keys) = entry.pending
        guard case .handedOver(_, _, let refused) = response.message,
            refused.isEmpty || keys.comparison != .complete
        else { return requester.refuse(.overloaded, &context) }
        requester.respond(wanted, &context)
    }

    /// The requesters mean other arcs of the ring.
    mutating func split(_: Split, _: inout ReplicaStore, _ context: inout ShardContext) {
        for requester in sending.entries.map(\.pending.0) + reading.map(\.requester) {
            requester.refuse(.epoch, &context)
        }
        sending.cancel { _ in true }
        reading = []
    }
}

// MARK: Injected bugs

extension KeyComparisons {
    private func invert(_ indices: [Int], count: Int) -> [Int] {
        (0..<count).filter { !indices.contains($0) }
    }
}
