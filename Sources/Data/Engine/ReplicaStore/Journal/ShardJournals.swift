internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// Writes the names of changed keys to this shard's journal, in the batch that changes them.
///
/// A journal outlives a restart. If the node then has fewer shards, the remaining ones also keep
/// the surplus journals, which are only read and trimmed.
struct ShardJournals: Sendable {
    /// The only thing that a store tests while the change stream is off.
    private(set) var isOn = false
    /// For each of the shard's journals.
    var bytesMax = 1 << 30
    private(set) var entryCount = 0

    private var stream: ChangeStream?
    private var retentionMs: UInt64 = 0
    private var hasSoleCopies = false
    /// The first is the shard's own. Empty until the cluster has had a change policy.
    private var journals: [Journal] = []
    /// Nil once `journals` is made from it.
    private var found: FoundJournals?
    /// What the open batch still has to take.
    private var entries: [JournalEntry] = []
    private var writes: [WriteBatch.Change] = []
    /// The ends of the shard's own journal after the last batches, ascending. The first is
    /// readable.
    private var ends: [(batch: UInt64, position: JournalPosition)] = []
    /// Nothing is read until this batch, which starts the journals anew, is durable.
    private var startBatch: UInt64 = 0

    init(_ found: FoundJournals) { self.found = found }

    var bytes: Int { journals.reduce(0) { $0 + $1.bytes } }

    // MARK: Writing

    /// Call when the open batch changes what a read of the key returns.
    mutating func note(_ key: ObjectKey, _ context: inout ShardContext) {
        if injected(.journalsAtOneReplica), !isFirstReplica(of: key, &context) { return }
        let entry = JournalEntry(key.bytes, in: key.database)
        guard stream?.includes(entry.key, in: entry.database) == true, entries.last != entry else {
            return
        }
        entries.append(entry)
    }

    var hasWrites: Bool { !entries.isEmpty || !writes.isEmpty }

    mutating func finishBatch(adding add: (WriteBatch.Change) -> Void, _ context: ShardContext) {
        for change in exchange(&writes, with: []) { add(change) }
        guard !entries.isEmpty else { return }
        let (run, nowMs) = (context.settings.trustHorizonMs, context.now.wallMs)
        var (first, size) = (0, 0)
        for index in entries.indices {
            size += entries[index].key.count
            guard
                index + 1 == min(entries.count, first + JournalRecord.entriesMax)
                    || size >= JournalRecord.bytesMax
            else { continue }
            add(journals[0].append(Array(entries[first...index]), run: run, nowMs: nowMs))
            (first, size) = (index + 1, 0)
        }
        add(journals[0].tail)
        entryCount += entries.count
        entries.removeAll(keepingCapacity: entries.count <= JournalRecord.entriesMax)
        ends.removeFirst(lastReadableIndex(context))
        ends.append((context.batches.open, journals[0].end))
    }

    /// Call every tick while the stream is on.
    mutating func trim(_ context: inout ShardContext) {
        guard context.space.allows(.upkeep) else { return }
        // A wrong clock must neither date a journal nor empty it.
        let nowMs = context.clock.isShared ? context.expiredMs : 0
        for index in journals.indices {
            if journals[index].completeSinceMs == Journal.undated, nowMs > 0 {
                journals[index].completeSinceMs = nowMs
                writes += journals[index].state
            }
            writes += journals[index].trim(
                retentionMs: retentionMs, bytesMax: bytesMax, nowMs: nowMs)
        }
        if !writes.isEmpty { context.batches.noteStore() }
        if context.batches.durable < startBatch { context.syncSoon() }
    }

    // MARK: Starting anew

    /// Call at the start, and as soon as the routing has adopted a topology.
    mutating func adopt(_ topology: Topology, _ context: inout ShardContext) {
        guard let stream = topology.changeStream else { return }
        (self.stream, isOn) = (stream, !stream.policies.isEmpty)
        retentionMs = UInt64(stream.retentionSeconds) * 1000
        hasSoleCopies = isOn && !topology.hasRedundantJournals
        let found = found.take()
        if let found { open(found, stream.generation, context.settings) }
        let outdated = journals.indices.filter { journals[$0].generation != stream.generation }
        guard found != nil || !outdated.isEmpty else { return }
        entries = []
        for index in outdated {
            writes += journals[index].reset(generation: stream.generation)
            if context.expiredMs > 0 { journals[index].completeSinceMs = context.expiredMs }
        }
        for journal in journals { writes += journal.state }
        noteStart(&context)
        // A directory that was rolled back may have lost entries of this generation, too.
        if found?.isSuspect == true || !context.routing.unverified.partitions.isEmpty {
            invalidate(&context)
        }
    }

    private mutating func open(
        _ found: FoundJournals, _ generation: UInt64, _ settings: ShardSettings
    ) {
        let isCurrent =
            !found.journals.isEmpty && found.journals.allSatisfy { $0.generation == generation }
        let count = max(found.journals.count, settings.shards)
        for index in stride(from: settings.shard, to: count, by: settings.shards) {
            var journal = found.journals.dropFirst(index).first ?? Journal(index: index)
            // A new shard has missed nothing.
            if isCurrent, index >= found.journals.count {
                writes += journal.reset(generation: generation)
                journal.completeSinceMs = 0
            }
            journal.boot = settings.acknowledgesDurable ? 0 : found.boot
            journals.append(journal)
        }
    }

    /// Makes every existing cursor get `RESYNC`.
    mutating func invalidate(_ context: inout ShardContext) {
        guard isOn else { return }
        for index in journals.indices {
            writes += journals[index].invalidate(run: context.settings.trustHorizonMs)
        }
        noteStart(&context)
    }

    /// Keys in corrupt blocks are repaired by merges, which are journaled. Sole copies just vanish.
    mutating func noteCorruption(_ context: inout ShardContext) {
        if hasSoleCopies { invalidate(&context) }
    }

    private mutating func noteStart(_ context: inout ShardContext) {
        context.batches.noteStore()
        (startBatch, ends) = (context.batches.open, [(0, journals[0].end)])
    }

    // MARK: Reading

    /// Entries are readable once writes of their batch may be acknowledged.
    private func lastReadableIndex(_ context: ShardContext) -> Int {
        let isDurable = context.settings.acknowledgesDurable
        return ends.lastIndex {
            context.batches.isReached(Hold(batch: $0.batch, isDurable: isDurable))
        } ?? 0
    }

    /// Nil while the journals cannot be read.
    func extents(_ context: ShardContext) -> [JournalExtent]? {
        guard !journals.isEmpty, context.batches.durable >= startBatch else { return nil }
        let readable = ends[lastReadableIndex(context)].position
        return journals.map { journal in
            let end = journal.index == context.settings.shard ? readable : journal.end
            return JournalExtent(
                journal: journal.index, generation: journal.generation, start: journal.start,
                end: end.sequence < journal.start.sequence ? journal.start : end,
                completeSinceMs: journal.completeSinceMs)
        }
    }
}

extension ReplicaStore {
    @inline(never)
    mutating func journalChange(
        of handle: CacheHandle, isMerge: Bool, _ context: inout ShardContext
    ) {
        if injected(.journalsOnlyOwnWrites), isMerge { return }
        let key = withEntry(handle) { $0.key }
        journals.note(key, &context)
    }
}

// MARK: Injected bugs

extension ShardJournals {
    private func isFirstReplica(of key: ObjectKey, _ context: inout ShardContext) -> Bool {
        context.routing.replicas(of: key).nodes.first == context.settings.node
    }
}
