public import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
public import MartletMembership
public import MartletObjects
public import MartletPlacement
internal import MartletQuery
public import MartletRecords

/// Keeps one shard's indexes equal to its objects. docs/internals/indexes.md has the design.
///
/// Every store updates them. A *backfill* indexes the other keys of a partition and then marks it
/// as complete, and a *sweep* removes the postings that a reset has left.
///
/// Confined to its shard.
public struct ShardIndexes: ShardIndexer {
    private struct Index {
        let local: LocalIndex
        /// Whether its marks have been read.
        var isLoaded = false
        /// By partition: the batch that has completed it. Nil while it is not complete.
        var completedBatches: [UInt64?]
        var unswept = SlotSet()
    }

    private struct Backfill {
        let partition: PartitionID
        let ids: [UInt32]
        var next: [UInt8]
    }

    private struct Sweep {
        let id: UInt32
        let slots: SlotSet
        var next: [UInt8]
    }

    private enum Step: Equatable {
        case load(UInt32)
        case backfill, sweep
        /// Its result is of no use any more.
        case cancelled
    }

    /// A step is repeated if so many keys are stored during it.
    private static let storedMax = 65_536
    private static let retryNs: UInt64 = 500_000_000
    /// A sweep reads all postings, so it waits for the next partitions of a rebalance.
    private static let sweepDelayNs: UInt64 = 2_000_000_000

    private let node: NodeIndexes
    private let shard: (index: Int, count: Int)
    private var topology: Topology
    private var indexes: [Index] = []
    private var (backfill, sweep): (Backfill?, Sweep?)
    /// The step that a worker has, and the keys that were stored meanwhile. They are looked up and
    /// never iterated.
    private var (step, stored): (Step?, Set<ObjectKey>) = (nil, [])
    /// Complete partitions that queries do not know of, since their batch is not written yet.
    private var unpublished: [(id: UInt32, partition: PartitionID)] = []
    /// Whether some partition may lack its backfill.
    private var mayLackBackfill = true
    private var lastBackfilled = PartitionID(rawValue: 0)
    private var repairCount = 0
    private var (retryAtNs, sweepAtNs): (UInt64, UInt64?) = (0, nil)
    private var lateChanges: [WriteBatch.Change] = []

    public init(_ node: NodeIndexes, _ topology: Topology, shard: Int, of count: Int) {
        (self.node, self.topology, self.shard) = (node, topology, (shard, count))
        node.adopt(topology)
    }

    public var isActive: Bool { !indexes.isEmpty }

    private var partitioning: Partitioning { topology.partitioning }

    private func isOwn(_ partition: PartitionID) -> Bool {
        partitioning.shard(of: partition, among: shard.count) == shard.index
    }

    // MARK: Topologies

    /// Deletes the records of dropped indexes, which a crash can leave behind.
    public mutating func start(_ writes: inout IndexWrites) {
        var first: UInt32 = 1
        for end in topology.indexes.maintained.map(\.id) + [topology.indexes.lastID + 1] {
            if first < end, shard.index == 0 {
                writes.changes.append(IndexKeys.deletion(of: first...end - 1))
            }
            first = end &+ 1
        }
        adopt(topology, &writes)
    }

    public mutating func adopt(_ next: Topology, _ writes: inout IndexWrites) {
        node.adopt(next)
        let former = exchange(&topology, with: next).partitioning
        let ids = next.indexes.maintained.map(\.id)
        if ids != indexes.map(\.local.id) || former != partitioning { cancel() }
        // Each shard does, since one that is behind goes on writing.
        for id in indexes.map(\.local.id) where !ids.contains(id) {
            writes.changes.append(IndexKeys.deletion(of: id...id))
        }
        indexes = ids.compactMap { id in
            indexes.first { $0.local.id == id }
                ?? node.index(id).map {
                    Index(local: $0, completedBatches: former.all.map { _ in nil })
                }
        }
        mayLackBackfill = true
        guard former != partitioning else { return }
        unpublished = []
        for place in indexes.indices {
            let completed = exchange(
                &indexes[place].completedBatches, with: partitioning.all.map { _ in nil })
            for whole in former.all where completed[whole.index] != nil {
                for part in partitioning.parts(of: whole, in: former) {
                    complete(part, at: place, &writes)
                }
            }
        }
    }

    private mutating func cancel() {
        backfill = nil
        if step != nil { step = .cancelled }
    }

    // MARK: Stores

    public func covers(_ key: ObjectKey) -> Bool { indexes.contains { $0.local.covers(key) } }

    public mutating func update(
        _ key: ObjectKey, from old: IndexedVersion?, to new: Object, _ writes: inout IndexWrites
    ) {
        if step != nil, step != .cancelled {
            stored.insert(key)
            if stored.count > Self.storedMax { step = .cancelled }
        }
        guard old != nil || new.needsCollections else { return }
        let partition = partitioning.partition(of: key.position)
        for index in indexes where indexes.count == 1 || index.local.covers(key) {
            let schema = index.local.schema
            let (before, after) = (
                old.flatMap { KeyContents($0.object, for: schema) }, KeyContents(new, for: schema)
            )
            // An earlier version may have been cached, and lost by the disk before the backfill.
            let isDifference =
                old?.batch ?? 0 > index.completedBatches[partition.index] ?? .max
                && before?.state != .unreadable
            guard after != nil || before != nil || old != nil && !isDifference else { continue }
            index.local.update(
                key, from: before, to: after, isDifference: isDifference, into: &writes.changes)
        }
        if injected(.indexesLate) { lateChanges += exchange(&writes.changes, with: []) }
    }

    public mutating func reset(
        _ arcs: [ClosedRange<Position>], hadRecords: Bool, _ writes: inout IndexWrites
    ) {
        let slots = arcs.reduce(into: SlotSet()) { $0.formUnion(SlotSet($1)) }
        node.noteReset(slots, epoch: topology.epoch)
        if case .load = step { step = .cancelled }
        for partition in arcs.flatMap(partitioning.partitions(of:)) {
            if backfill?.partition == partition { cancel() }
            let positions = partitioning.positions(of: partition)
            for place in indexes.indices {
                let index = indexes[place].local
                indexes[place].completedBatches[partition.index] = nil
                remove(.complete, of: partition, index.keys, &writes)
                guard hadRecords else { continue }
                writes.changes += index.deletions(of: positions)
                writes.changes.append(
                    .put(IndexKeys.family, key: index.keys.state(.unswept, positions), value: []))
                indexes[place].unswept.formUnion(SlotSet(positions))
            }
        }
        (mayLackBackfill, sweepAtNs) = (true, nil)
    }

    // MARK: Marks

    private mutating func complete(
        _ partition: PartitionID, at place: Int, _ writes: inout IndexWrites
    ) {
        let name = indexes[place].local.keys.state(.complete, partitioning.positions(of: partition))
        writes.changes.append(.put(IndexKeys.family, key: name, value: []))
        indexes[place].completedBatches[partition.index] = writes.batch
        unpublished.append((indexes[place].local.id, partition))
    }

    /// Also removes the marks of the partitions that it was split from.
    private func remove(
        _ mark: PartitionMark, of partition: PartitionID, _ keys: IndexKeys,
        _ writes: inout IndexWrites
    ) {
        for level in 0...partitioning.doublings {
            let whole = PartitionID(rawValue: partition.rawValue >> level)
            let positions = Partitioning(count: partitioning.count >> level).positions(of: whole)
            writes.changes.append(.delete(IndexKeys.family, key: keys.state(mark, positions)))
        }
    }

    private mutating func load(_ states: [[UInt8]], at place: Int, _ writes: inout IndexWrites) {
        indexes[place].isLoaded = true
        for (mark, positions) in states.compactMap(indexes[place].local.keys.parse(state:)) {
            let parts = partitioning.partitions(of: positions)
            for partition in parts where isOwn(partition) {
                if mark == .unswept {
                    indexes[place].unswept.formUnion(SlotSet(positions))
                } else if parts.count > 1 {
                    complete(partition, at: place, &writes)
                } else {
                    indexes[place].completedBatches[partition.index] = 0
                    unpublished.append((indexes[place].local.id, partition))
                }
            }
        }
    }

    private mutating func publish(writtenBatch: UInt64) {
        unpublished.removeAll { [indexes, node, partitioning, repairCount] id, partition in
            guard
                let batch = indexes.first(where: { $0.local.id == id })?.completedBatches[
                    partition.index]
            else { return true }
            guard batch <= writtenBatch else { return false }
            node.noteComplete(
                SlotSet(partitioning.positions(of: partition)), in: id, repairCount: repairCount)
            return true
        }
    }

    // MARK: Steps

    public mutating func advance(
        allowance: Int, nowNs: UInt64, state: (PartitionID) -> PartitionState,
        _ writes: inout IndexWrites
    ) -> IndexWork? {
        if injected(.indexesLate) { writes.changes += exchange(&lateChanges, with: []) }
        if allowance > 0, case let count = node.repairCount,
            exchange(&repairCount, with: count) != count
        {
            reset(
                partitioning.all.filter(isOwn).map(partitioning.positions(of:)), hadRecords: true,
                &writes)
        }
        if !unpublished.isEmpty { publish(writtenBatch: writes.writtenBatch) }
        guard step == nil, nowNs >= retryAtNs else { return nil }
        let (storage, allowance) = (node.storage, min(allowance, node.limits.chunkCostMax))
        if let index = indexes.first(where: { !$0.isLoaded })?.local {
            step = .load(index.id)
            return { try? IndexChunk(statesOf: index, storage.snapshot()) }
        }
        guard allowance > 0 else { return nil }
        if backfill == nil, mayLackBackfill { backfill = nextBackfill(state, &writes) }
        if let backfill {
            step = .backfill
            let wanted = indexes.map(\.local).filter { backfill.ids.contains($0.id) }
            let end = RecordKey.end(of: partitioning.positions(of: backfill.partition).upperBound)
            return { [flushStamp = topology.flushStamp] in
                let reader = ObjectReader(storage.snapshot(), flushStamp: flushStamp)
                return try? IndexChunk(
                    backfilling: wanted, (backfill.next, end), reader, allowance: allowance)
            }
        }
        if sweep == nil { sweep = nextSweep(nowNs: nowNs) }
        guard let sweep, let index = indexes.first(where: { $0.local.id == sweep.id })?.local else {
            sweep = nil
            return nil
        }
        step = .sweep
        return {
            // The storage reports a failure, and `finish` repeats the step.
            try? IndexChunk(
                sweeping: index, sweep.slots, from: sweep.next, storage.snapshot(),
                allowance: allowance)
        }
    }

    /// Takes the partitions in turn, so that an unreadable one holds up no other.
    private mutating func nextBackfill(
        _ state: (PartitionID) -> PartitionState, _ writes: inout IndexWrites
    ) -> Backfill? {
        for _ in 0..<partitioning.count {
            let partition = partitioning.partition(after: lastBackfilled)
            lastBackfilled = partition
            guard isOwn(partition),
                case let places = indexes.indices.filter({
                    indexes[$0].completedBatches[partition.index] == nil
                }),
                !places.isEmpty
            else { continue }
            switch state(partition) {
            case .notHeld: break
            case .empty: for place in places { complete(partition, at: place, &writes) }
            case .stored:
                let first = RecordKey.first(at: partitioning.positions(of: partition).lowerBound)
                return Backfill(
                    partition: partition, ids: places.map { indexes[$0].local.id }, next: first)
            }
        }
        mayLackBackfill = false
        return nil
    }

    private mutating func nextSweep(nowNs: UInt64) -> Sweep? {
        guard let place = indexes.firstIndex(where: { !$0.unswept.isEmpty }) else { return nil }
        sweepAtNs = sweepAtNs ?? nowNs + Self.sweepDelayNs
        guard nowNs >= sweepAtNs ?? 0 else { return nil }
        let (index, slots) = (
            indexes[place].local, exchange(&indexes[place].unswept, with: SlotSet())
        )
        return Sweep(id: index.id, slots: slots, next: index.keys.postings.from)
    }

    public mutating func finish(_ chunk: IndexChunk?, nowNs: UInt64, _ writes: inout IndexWrites)
        -> [ObjectKey]
    {
        guard let step = step.take() else { fatalError("no worker has a step of the indexes") }
        var stored = exchange(&stored, with: [])
        if injected(.backfillsOverStores) { stored = [] }
        guard step != .cancelled else { return [] }
        guard let chunk else {
            (backfill, retryAtNs) = (nil, nowNs + Self.retryNs)
            return []
        }
        // A store in a partition that is not complete writes all records of its key.
        let entries = chunk.entries.filter { !stored.contains($0.key) }
        for entry in entries { writes.changes += entry.changes }
        switch step {
        case .load(let id):
            for place in indexes.indices where indexes[place].local.id == id {
                load(chunk.states, at: place, &writes)
            }
        case .backfill:
            continueBackfill(from: chunk.next, &writes)
            return entries.map(\.key)
        case .sweep: continueSweep(from: chunk.next, &writes)
        case .cancelled: break
        }
        return []
    }

    private mutating func continueBackfill(from next: [UInt8]?, _ writes: inout IndexWrites) {
        if let next {
            backfill?.next = next
            return
        }
        guard let done = backfill.take() else { fatalError("the backfill was cancelled") }
        for place in indexes.indices where done.ids.contains(indexes[place].local.id) {
            complete(done.partition, at: place, &writes)
        }
    }

    private mutating func continueSweep(from next: [UInt8]?, _ writes: inout IndexWrites) {
        if let next {
            sweep?.next = next
            return
        }
        guard let done = sweep.take(), let index = indexes.first(where: { $0.local.id == done.id })
        else { fatalError("the sweep was cancelled") }
        for run in done.slots.subtracting(index.unswept).ranges {
            for partition in partitioning.partitions(of: SlotSet.positions(of: run)) {
                remove(.unswept, of: partition, index.local.keys, &writes)
            }
        }
    }
}
