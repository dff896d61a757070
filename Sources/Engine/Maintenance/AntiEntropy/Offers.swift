internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Answering another replica that compares keys with this one: what was missed here it is asked
/// for, and what it has missed itself it is sent.
///
/// Confined to its shard.
struct Offers: Sendable {
    private struct Offer: Sendable {
        let id: UInt64
        let node: NodeNumber
        let link: LinkID
        let replicas: ReplicaSet
        let share: KeyShare?
        let comparison: KeyComparison
        let scale: Int
        let digests: SegmentDigests
        let deadlineNs: UInt64
        var stage: Stage
        var payer = PurgeCredit.Payer.pacer

        /// Whether a purge waits for it: see `PurgeComparison`.
        var isForPurge: Bool { BackgroundRequestKind(of: id) == .purge }
    }

    private enum Stage: Sendable {
        /// Until background work may go on.
        case waiting(from: [UInt8], to: [UInt8])
        case reading(token: UInt64)
        /// The other one takes in what it has missed, and is answered then: so it sets the pace.
        case sending(id: UInt64, TreeAnswer)
    }

    /// Being looked at; more are refused, and come again.
    private static let countMax = 32
    /// Some more records than the other side has sent digests of: it will offer the rest again.
    /// They are looked at in one go, so with more of them clients would wait.
    private static let chunkMax = ScanLimits(entriesMax: 320, bytesMax: 320 << 10)
    private static let purgeChunkMax = ScanLimits(entriesMax: 1280, bytesMax: 320 << 10)

    /// Who compares a partition with this replica. Others have the same, as a rule: they come
    /// later, and find nothing to do.
    private struct Sender: Sendable {
        let node: NodeNumber
        /// Whether its turn is only kept for it so far.
        let isExpected: Bool
        let untilNs: UInt64
        /// Who was refused meanwhile.
        var next: NodeNumber?
    }

    /// As long as the other one waits for an answer.
    private static let senderNs = Exchanges.timeoutNs
    /// Whoever is refused asks again before that is over.
    private static let keptNs: UInt64 = 3_000_000_000

    private var offers: [Offer] = []
    private var lastSerial: UInt32 = 0
    private(set) var wakeNs = UInt64.max
    /// Looked up, never iterated.
    private var senders: [PartitionID: Sender] = [:]

    /// Whether `node` may go on comparing the partition with this one.
    mutating func admit(
        _ node: NodeNumber, to partition: PartitionID, _ nowNs: UInt64
    ) -> Bool {
        var next: NodeNumber?
        if let sender = senders[partition], sender.untilNs > nowNs {
            guard sender.node == node else {
                if sender.next == nil { senders[partition]?.next = node }
                return false
            }
            next = sender.next
        }
        senders[partition] = Sender(
            node: node, isExpected: false, untilNs: nowNs + Self.senderNs, next: next)
        return true
    }

    /// The exchange of `node` about the partition is over. Whoever was refused has the next turn.
    mutating func release(_ node: NodeNumber, from partition: PartitionID, _ nowNs: UInt64) {
        guard let sender = senders[partition], sender.node == node, !sender.isExpected else {
            return
        }
        senders[partition] = sender.next.map {
            Sender(node: $0, isExpected: true, untilNs: nowNs + Self.keptNs, next: nil)
        }
    }

    /// `node` holds the same of the partition: it needs no turn, should one be kept for it.
    mutating func noteEqual(_ node: NodeNumber, _ partition: PartitionID) {
        guard let sender = senders[partition] else { return }
        if sender.next == node { senders[partition]?.next = nil }
        if sender.node == node, sender.isExpected { senders[partition] = nil }
    }

    /// Whether another replica looks for what differs in the partition. To begin the same here
    /// would send everything twice.
    func isTaken(_ partition: PartitionID, _ nowNs: UInt64) -> Bool {
        senders[partition].map { $0.untilNs > nowNs } ?? false
    }

    mutating func answer(
        _ id: UInt64, from: [UInt8], to: [UInt8], _ comparison: KeyComparison, scale: Int,
        _ digests: [UInt8], by node: NodeNumber, link: LinkID, _ replicas: ReplicaSet,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard offers.count < Self.countMax else { return context.refuse(id, .overloaded, link) }
        guard let digests = try? SegmentDigests(digests), from.lexicographicallyPrecedes(to),
            scale <= Segments.scaleMax(of: context.routing.partitioning)
        else {
            return context.refuse(id, .corrupt, link)
        }
        offers.append(
            Offer(
                id: id, node: node, link: link, replicas: replicas,
                share: context.routing.share(of: replicas.partition, with: node),
                comparison: comparison,
                scale: scale, digests: digests,
                deadlineNs: context.now.monotonicNs + Exchanges.timeoutNs,
                stage: .waiting(from: from, to: to)))
        goOn(&shared, &store, &context)
    }

    /// Partitions were split: who has asked means another arc of the ring.
    mutating func refuseAll(_ context: inout ShardContext) {
        for offer in offers { context.refuse(offer.id, .epoch, offer.link) }
        (offers, senders) = ([], [:])
    }

    /// Called every tick.
    mutating func tick(
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        wakeNs = .max
        guard !offers.isEmpty else { return }
        let nowNs = context.now.monotonicNs
        offers.removeAll { $0.deadlineNs <= nowNs }
        goOn(&shared, &store, &context)
    }

    /// Reads what is compared with, in the order in which it was asked for.
    private mutating func goOn(
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        for index in offers.indices {
            guard case .waiting(let from, let to) = offers[index].stage else { continue }
            if offers[index].isForPurge {
                guard let payer = shared.purgePayer(orWakeAt: &wakeNs, &store, &context) else {
                    return
                }
                offers[index].payer = payer
            } else if !context.mayWorkInBackground(orWakeAt: &wakeNs) {
                continue
            }
            let limits = offers[index].isForPurge ? Self.purgeChunkMax : Self.chunkMax
            let token = shared.beginScan(
                from: from, to: to, limits, payer: offers[index].payer, &store, &context)
            offers[index].stage = .reading(token: token)
        }
    }

    /// Takes in own records; false where they were not read for this.
    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ exchanges: inout Exchanges,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let index = offers.firstIndex { offer in
            guard case .reading(token) = offer.stage else { return false }
            return true
        }
        guard let index else { return false }
        let offer = offers[index]
        guard case .chunk(let records, let next) = outcome,
            // A purge relies on being sent everything that it lacks.
            !offer.isForPurge || !context.confirmation.mayBeBehindPurge(offer.replicas.partition)
        else {
            offers.remove(at: index)
            context.refuse(offer.id, .unreadable, offer.link)
            return true
        }
        shared.pay(for: records, payer: offer.payer, &store, &context)
        let (own, held) = shared.digest(
            records.filter(by: offer.share), in: offer.digests.indices, scale: offer.scale,
            salt: offer.id, &context)
        let difference = offer.digests.compare(with: own, insists: offer.comparison != .usual)
        if !offer.isForPurge {
            context.pacer.noteCompared(keys: held.count - difference.missed.count)
        }
        var wanted = difference.wanted
        if injected(.wantsNothingNew) {
            wanted = (0..<offer.digests.count).filter { !wanted.contains($0) }
        }
        if injected(.repairsTheSame) { wanted = Array(0..<offer.digests.count) }
        let answer = TreeAnswer.wanted(wanted.map { UInt16($0) }, until: next ?? [])
        let missed =
            offer.comparison == .behind || injected(.wantsNothingNew)
                || context.confirmation.mayBeBehindPurge(offer.replicas.partition)
            ? [] : difference.missed.map { held[$0] }
        let entries = missed.entries
        if offer.comparison == .insisting, !offer.isForPurge, wanted.isEmpty, entries.isEmpty {
            // The keys are the same, and leaves were not: a tree speaks of what the disk has lost.
            shared.notices.post(.healing(.suspectTree(offer.replicas.partition)), &context)
        }
        guard !entries.isEmpty else {
            offers.remove(at: index)
            self.answer(offer, answer, &context)
            return true
        }
        lastSerial &+= 1
        let id = BackgroundRequestKind.offer.id(lastSerial)
        offers[index].stage = .sending(id: id, answer)
        exchanges.noteSent(entries, of: offer.replicas.partition, to: offer.node, &context)
        context.send(.handoff(id: id, entries: entries), to: offer.node, about: offer.replicas)
        return true
    }

    private func answer(_ offer: Offer, _ answer: TreeAnswer, _ context: inout ShardContext) {
        context.effects.append(
            .answer(offer.link, .treeTold(id: offer.id, answer), after: .none))
    }

    /// The other replica has taken in what it had missed, or has not.
    mutating func noteHandedOver(_ id: UInt64, isTaken: Bool, _ context: inout ShardContext) {
        for (index, offer) in offers.enumerated() {
            guard case .sending(id, let answer) = offer.stage else { continue }
            offers.remove(at: index)
            guard isTaken else { return context.refuse(offer.id, .overloaded, offer.link) }
            return self.answer(offer, answer, &context)
        }
    }
}

extension [Record] {
    /// As they go to another replica.
    var entries: [HandoffEntry] {
        compactMap { record in
            let key: ObjectKey
            switch RecordKind(of: record.key) {
            case .head(let head): key = head
            case .unknown: return nil
            }
            return HandoffEntry(key: PeerKey(key), record: record.value)
        }
    }
}

extension MaintenanceContext {
    /// The digests of own records in some segments of `scale`, and the records that they stand for.
    /// One that is damaged is told to nobody, and given back by others.
    mutating func digest(
        _ records: [Record], in segments: [Int], scale: Int, salt: UInt64,
        _ context: inout ShardContext
    ) -> (SegmentDigests, [Record]) {
        let partitioning = context.routing.partitioning
        var digests = SegmentDigests()
        var held: [Record] = []
        held.reserveCapacity(records.count)
        let limit = context.clock.stampLimit(context.now)
        var next = 0
        for record in records {
            let position = RecordKey.position(of: record.key)
            let segment = Segments.index(of: position, partitioning, scale: scale)
            while next < segments.count, segments[next] <= segment {
                digests.begin(segments[next])
                next += 1
            }
            guard next > 0, segments[next - 1] == segment else { continue }
            guard let object = try? Object(decoding: record.value) else {
                reportCorrupt(record.key, &context)
                continue
            }
            // No other replica takes it before its stamps are settled, which reading it does.
            if context.clock.isSound, object.latestStamp > limit,
                let key = (try? RecordKey.parseHead(record.key)) ?? nil
            {
                notices.post(.settleStamps(key), &context)
            }
            if injected(.movesNoTombstones), !object.hasValue, !context.routing.transfers.isEmpty {
                continue
            }
            let mark = object.digest(at: position).value
            digests.append(
                KeyDigest(
                    position: position.rawValue, mark: mark,
                    events: context.settings.guessesWildly ? mark & 3 : object.context.eventCount,
                    salt: salt))
            held.append(record)
        }
        while next < segments.count {
            digests.begin(segments[next])
            next += 1
        }
        return (digests, held)
    }

    mutating func reportCorrupt(_ name: [UInt8], _ context: inout ShardContext) {
        let key: ObjectKey
        switch RecordKind(of: name) {
        case .head(let head): key = head
        case .unknown: return
        }
        context.counters.corruptRecords += 1
        notices.post(.restore(key), &context)
    }
}
