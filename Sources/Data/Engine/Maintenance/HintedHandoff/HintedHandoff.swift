internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Delivers the hints that this shard keeps for other nodes.
///
/// A chunk is read off the loop, sent as one message, and deleted once the receiver has it past an
/// fsync. The receiver sets the pace by when it responds, and by its window. One fsync acknowledges
/// many chunks, so their deletion is paced too.
struct HintedHandoff: MaintenanceJob {
    enum Notice: Sendable {
        /// This node's response to hints that it has delivered to itself.
        case localResponse(PeerResponse)
        /// The key's hints have timestamps that no clock can have issued.
        case settleStamps(ObjectKey)
        /// The node lacks nothing of the partition, even if hints for it were dropped.
        case foundEqual(NodeNumber, PartitionID)
    }

    private struct Chunk: Sendable {
        let target: NodeNumber
        let partition: PartitionID
        /// The last change to a hint before these were read.
        let since: UInt64
        /// Each key, with the name and the size of its hint's record.
        var hints: [(key: ObjectKey, name: [UInt8], size: Int, isPatch: Bool)] = []
        /// What it takes of the receiver's window.
        var bytes = 0

        /// The part of `bytes` that is charged when the hints are deleted.
        var deletionCost: Int { hints.count * Pacer.bulkRecordCost }
    }

    /// A chunk that its receiver has stored, except for the refused hints.
    private struct Acknowledged: Sendable {
        let chunk: Chunk
        let receiver: NodeNumber
        let refused: [HandoffRefusal]
    }

    /// After this time the chunk was lost, or the receiver is stalled.
    private static let timeoutNs: UInt64 = 15_000_000_000

    var outbox = Outbox<MaintenanceNotice>()
    private(set) var wakeNs = UInt64.max
    /// Ascending by target.
    private var deliveries: [HintDelivery] = []
    private var chunks = RequestTable<Chunk>(nil)
    /// Oldest first. They count towards the window until they are deleted.
    private var acknowledged: [Acknowledged] = []
    private var lastScan: UInt64 = 0
    private var nextSecondNs: UInt64 = 0

    func delivery(to target: NodeNumber) -> HintDelivery? {
        deliveries.first { $0.target == target }
    }

    /// Nil if the target has no hints any more, or its pass has ended.
    private func runningDelivery(to target: NodeNumber) -> Int? {
        deliveries.firstIndex { $0.target == target && $0.isRunning }
    }

    /// The chunks that have been sent for the target, and are not deleted yet.
    private func openChunks(of target: NodeNumber) -> [Chunk] {
        (chunks.entries.map(\.pending) + acknowledged.map(\.chunk)).filter { $0.target == target }
    }

    // MARK: Passes

    mutating func tick(_: Void, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        let targets = store.hints.accounts.targets
        if !targets.elementsEqual(deliveries.lazy.map(\.target)) {
            deliveries = targets.map { delivery(to: $0) ?? HintDelivery(target: $0) }
            cancelChunks { !targets.contains($0) }
        }
        guard !deliveries.isEmpty else { return }
        deleteAcknowledged(&store, &context)
        let nowNs = context.now.monotonicNs
        for index in deliveries.indices {
            if !deliveries[index].isRunning, nowNs >= deliveries[index].restUntilNs,
                store.hints.accounts.records(of: deliveries[index].target) > 0
            {
                store.hints.watchChanges(true)
                deliveries[index].start()
            }
            readNext(index, store.hints, &context)
        }
        store.hints.watchChanges(deliveries.contains(where: \.isRunning))
        for entry in chunks.expire(nowNs) {
            for node in entry.waiting { context.noteTimeout(of: node) }
            fail(entry.pending, nowNs)
        }
        guard nowNs >= nextSecondNs else { return }
        nextSecondNs = nowNs + 1_000_000_000
        for index in deliveries.indices { deliveries[index].secondPassed() }
        store.hints.enforceAge(&context)
        for target in targets { clearUnsharedDirty(of: target, &store, &context) }
    }

    /// This node never compares a partition that it does not share with the target. Once the target
    /// is back, the partition's own replicas repair it and report on that.
    private func clearUnsharedDirty(
        of target: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard context.routing.canReach(target) || !context.routing.members.contains(target)
        else { return }
        for partition in store.hints.accounts.dirty(of: target) {
            let holders = context.routing.holders(of: partition)
            if holders.contains(target), holders.contains(context.routing.node) { continue }
            store.hints.clearDirty(target, partition, &context)
        }
    }

    /// Reads the next chunk if the window has room for it, or else ends a pass that is complete.
    private mutating func readNext(_ index: Int, _ hints: HintStore, _ context: inout ShardContext)
    {
        guard deliveries[index].isRunning, deliveries[index].scan == nil else { return }
        let delivery = deliveries[index]
        let bytesInFlight = openChunks(of: delivery.target).reduce(0) { $0 + $1.bytes }
        guard bytesInFlight == 0 || bytesInFlight < delivery.windowBytes,
            context.mayWorkInBackground(orWakeAt: &wakeNs)
        else { return }
        var first = delivery.partition
        while let partition = hints.accounts.next(delivery.target, from: first) {
            // A partition whose new replicas are unreachable waits, and the others go ahead.
            let replicas = context.routing.replicas(of: partition)
            guard delivery.destination(replicas, context.routing) != nil else {
                first = partition.index + 1
                continue
            }
            let next = partition.index == delivery.partition ? delivery.next : nil
            let range = HintRecord.range(delivery.target, replicas.positions)
            lastScan += 1
            let token = ReadToken(.hints, lastScan)
            deliveries[index].partition = partition.index
            deliveries[index].scan = HintDelivery.Scan(
                token: token, partition: partition, isFromStart: next == nil,
                since: hints.changes.last)
            let limits = context.pacer.isIdle ? HintDelivery.chunkMax : HintDelivery.busyChunkMax
            // The scan must see what was stored and deleted so far.
            return context.effects.append(
                .scan(
                    from: next ?? range.start, to: range.end, limits, token,
                    after: context.batches.holdForStores))
        }
        guard bytesInFlight == 0 else { return }
        // What was refused, or has changed meanwhile, goes with the next pass.
        let records = delivery.deliveredInPass
        pause(index, hasFailed: records == 0 || delivery.hasSkipped, context.now.monotonicNs)
        if records > 0 {
            let left = hints.accounts.records(of: delivery.target)
            context.effects.append(
                .hintNotice(.delivered(delivery.target, records: records, left: left)))
        }
    }

    /// No hint is deleted for a response that comes after this.
    private mutating func endPass(_ index: Int) {
        let target = deliveries[index].target
        cancelChunks { $0 == target }
        deliveries[index].isRunning = false
        deliveries[index].scan = nil
    }

    private mutating func cancelChunks(ofTargets isCancelled: (NodeNumber) -> Bool) {
        chunks.cancel { isCancelled($0.target) }
        acknowledged.removeAll { isCancelled($0.chunk.target) }
    }

    /// Ends the pass, and delays the next.
    private mutating func pause(_ index: Int, hasFailed: Bool, _ nowNs: UInt64) {
        endPass(index)
        deliveries[index].pause(hasFailed: hasFailed, nowNs)
    }

    private mutating func fail(_ chunk: Chunk, _ nowNs: UInt64) {
        // Another chunk of the pass has failed already.
        guard let index = runningDelivery(to: chunk.target) else { return }
        pause(index, hasFailed: true, nowNs)
    }

    // MARK: Chunks

    mutating func finishScan(
        _ token: ReadToken, _ outcome: ScanOutcome, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let index = deliveries.firstIndex(where: { $0.scan?.token == token }),
            let scan = deliveries[index].scan.take()
        else { return }
        let (target, nowNs) = (deliveries[index].target, context.now.monotonicNs)
        switch outcome {
        case .overloaded: pause(index, hasFailed: true, nowNs)
        case .unreadable:
            // The rest of the partition must not hold up the others. The next pass tries again, and
            // anti-entropy is to look there.
            store.hints.markDirty(target, scan.partition, &context)
            deliveries[index].hasSkipped = true
            deliveries[index].partition = scan.partition.index + 1
            deliveries[index].next = nil
        case .chunk(let records, let next):
            deliveries[index].next = next
            if next == nil { deliveries[index].partition = scan.partition.index + 1 }
            if !records.isEmpty {
                let groups = deliveries[index].groups(
                    of: records, in: scan.partition, &context.routing)
                let chunk = Chunk(target: target, partition: scan.partition, since: scan.since)
                for (node, records) in groups {
                    send(records, as: chunk, to: node, &store, &context)
                }
                if groups.isEmpty, !context.routing.isTiered {
                    pause(index, hasFailed: false, nowNs)
                }
            } else if scan.isFromStart, next == nil, scan.since == store.hints.changes.last {
                // The account counts hints that do not exist.
                var account = store.hints.accounts.account(target, scan.partition)
                account.removeHints()
                store.hints.keep(account, of: target, scan.partition, &context)
            }
        }
        readNext(index, store.hints, &context)
    }

    private mutating func send(
        _ records: [Record], as empty: Chunk, to node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var chunk = empty
        var entries: [HandoffEntry] = []
        entries.reserveCapacity(records.count)
        chunk.hints.reserveCapacity(records.count)
        for record in records {
            // A scrub finds what cannot be read. It must not stop the others.
            guard let key = try? HintRecord.parseKey(record.key),
                let hint = try? HintRecord.parseValue(record.value)
            else {
                context.counters.corruptRecords += 1
                continue
            }
            let size = record.key.count + record.value.count
            chunk.hints.append((key, record.key, size, ObjectPatch.isPatch(hint.record)))
            chunk.bytes += size + Pacer.bulkRecordCost
            entries.append(HandoffEntry(key: PeerKey(key), record: hint.record))
        }
        guard !entries.isEmpty else { return }
        if injected(.dropsHintsEarly) { drop(chunk, &store.hints, &context) }
        let deadlineNs = context.now.monotonicNs + Self.timeoutNs
        let id = chunks.issue(chunk, to: [node], deadlineNs: deadlineNs)
        context.pacer.spend(chunk.bytes - chunk.deletionCost)
        guard node != context.routing.node else {
            let handoff = IncomingHandoff(
                link: nil, node: context.routing.node, id: id, entries: entries)
            return outbox.post(.handoffReceiver(handoff), &context)
        }
        let replicas = context.routing.replicas(of: chunk.partition)
        context.send(.handoff(id: id, entries: entries), to: node, about: replicas)
    }

    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if let refusal = response.message.refusal {
            context.noteRefusal(refusal, by: response.node)
        }
        // Late or duplicate.
        guard let chunk = chunks.accept(response.id, from: response.node)?.pending else { return }
        guard case .handedOver(_, let windowBytes, let refused) = response.message else {
            return fail(chunk, context.now.monotonicNs)
        }
        guard let index = runningDelivery(to: chunk.target) else {
            fatalError("a chunk of hints has outlived its pass")
        }
        let isRemote = context.routing.regions.isRemote(response.node)
        deliveries[index].windowBytes = min(
            Int(clamping: windowBytes), isRemote ? HintDelivery.remoteWindowBytesMax : .max)
        acknowledged.append(Acknowledged(chunk: chunk, receiver: response.node, refused: refused))
        deleteAcknowledged(&store, &context)
    }

    private mutating func deleteAcknowledged(
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        while !acknowledged.isEmpty, context.mayWorkInBackground(orWakeAt: &wakeNs) {
            delete(acknowledged.removeFirst(), &store, &context)
        }
    }

    /// Deletes the hints that the receiver has stored, unless they have changed since.
    private mutating func delete(
        _ stored: Acknowledged, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (chunk, refused) = (stored.chunk, stored.refused)
        guard let index = runningDelivery(to: chunk.target) else {
            fatalError("an acknowledged chunk of hints has outlived its pass")
        }
        context.pacer.spend(chunk.deletionCost)
        var account = store.hints.accounts.account(chunk.target, chunk.partition)
        var isKept = [Bool](repeating: false, count: chunk.hints.count)
        for refusal in refused where isKept.indices.contains(refusal.index) {
            // Nobody can merge a corrupt hint. It is dropped, and the account records the loss.
            guard refusal.reason != .corrupt else {
                context.counters.hintsDropped += 1
                account.dirtySinceMs = max(account.dirtySinceMs, context.now.wallMs)
                continue
            }
            isKept[refusal.index] = true
            if injected(.dropsRefusedHints) { isKept[refusal.index] = false }
            if refusal.reason == .clock {
                outbox.post(.hintedHandoff(.settleStamps(chunk.hints[refusal.index].key)), &context)
            }
        }
        var (removed, removedBytes) = (0, 0)
        for (place, hint) in chunk.hints.enumerated() where !isKept[place] {
            var isUnchanged = store.hints.isUnchangedSinceRead(
                hint.key, of: chunk.target, since: chunk.since)
            // A patch never changes, but it may have been dropped.
            if hint.isPatch { isUnchanged = chunk.since >= store.hints.changes.forgotten }
            if injected(.dropsChangedHints) { isUnchanged = true }
            guard isUnchanged else { continue }
            store.hints.remove(
                hint.key, name: hint.name, isPatch: hint.isPatch, of: chunk.target, &context)
            account.records -= 1
            account.bytes -= hint.size
            removed += 1
            removedBytes += hint.size
        }
        if removed > 0 || account.dirtySinceMs > 0 {
            if account.records <= 0 { account.removeHints() }
            store.hints.keep(account, of: chunk.target, chunk.partition, &context)
        }
        if HintDelivery.isFull(count: removed, bytes: removedBytes) {
            outbox.post(.antiEntropy(.hintBacklog(stored.receiver)), &context)
        }
        context.counters.hintsDelivered += UInt64(removed)
        deliveries[index].delivered += UInt64(removed)
        deliveries[index].deliveredInPass += removed
        readNext(index, store.hints, &context)
    }

    // MARK: Other events

    mutating func receive(
        _ notice: Notice, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch notice {
        case .localResponse(let response): receive(response, &store, &context)
        case .settleStamps(let key): store.hints.carryOut(.settle, key, &context)
        case .foundEqual(let node, let partition): store.hints.clearDirty(node, partition, &context)
        }
    }

    mutating func noteReachable(_ node: NodeNumber, _: Forest, _: inout ShardContext) {
        for index in deliveries.indices where deliveries[index].target == node {
            deliveries[index].endPause()
        }
    }

    mutating func noteLost(_ node: NodeNumber, _: inout ReplicaStore, _ context: inout ShardContext)
    {
        for entry in chunks.fail(node) { fail(entry.pending, context.now.monotonicNs) }
    }

    /// Passes go by partition numbers, so they start again.
    mutating func split(_: Split, _: inout ReplicaStore, _: inout ShardContext) {
        for index in deliveries.indices { endPass(index) }
    }

    /// The hints of a member that is away may have another destination now.
    mutating func follow(_: Routing.Change, _: inout ReplicaStore, _ context: inout ShardContext) {
        for index in deliveries.indices where !context.routing.canReach(deliveries[index].target) {
            deliveries[index].endPause()
        }
    }

    mutating func interrupt(_ change: Routing.Change, _: inout ShardContext) {
        for (index, delivery) in deliveries.enumerated() {
            let partitions =
                openChunks(of: delivery.target).map(\.partition)
                + (delivery.scan.map { [$0.partition] } ?? [])
            if partitions.contains(where: change.concerns) { endPass(index) }
        }
    }
}

// MARK: Injected bugs

extension HintedHandoff {
    private func drop(_ chunk: Chunk, _ hints: inout HintStore, _ context: inout ShardContext) {
        for hint in chunk.hints {
            hints.remove(
                hint.key, name: hint.name, isPatch: hint.isPatch, of: chunk.target, &context)
        }
    }
}
