internal import MartletCausality
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Keeping `BoundAccounts` and the eviction indexes.
extension ReplicaStore {
    /// About a millisecond of the loop. With one a tick, a shard counts 100,000 keys a second.
    private static let chunk = ScanLimits(entriesMax: 1000, bytesMax: 4 << 20)
    private static let recordNs: UInt64 = 8000
    /// Counts are repeated slowly, to correct what corruption has done to them or to an index.
    private static let (chunkPauseNs, partitionPauseNs): (UInt64, UInt64) = (
        500_000_000, 15_000_000_000
    )
    /// A count starts again if so many keys are stored during one of its scans.
    private static let storedMax = 65_536

    // MARK: Loads and stores

    @inline(never)
    mutating func noteBoundedLoad(_ handle: CacheHandle) {
        let usage = withEntry(handle) { BoundUsage($0.key, $0.object) }
        accounts.setSize(usage.bytes, of: handle)
    }

    /// Call when the entry's record is stored or deleted.
    ///
    /// - Parameter before: the lifetime of the former record.
    @inline(never)
    mutating func noteBoundedStore(
        _ handle: CacheHandle, before: Lifetime, _ context: inout ShardContext
    ) {
        let key = withEntry(handle) { $0.key }
        guard let bound = context.bounds.index(of: key) else { return }
        let new = withObject(handle) { BoundUsage(key, $0) }
        let size = accounts.setSize(new.bytes, of: handle)
        let old = before == .over ? BoundUsage() : BoundUsage(bytes: size, keys: 1)
        guard old.keys + new.keys > 0 else { return }
        updateIndex(key, copy(of: handle), in: bound, &context)
        let partition = context.routing.partition(of: key)
        accounts.usage[bound][partition.index]?.add(new, replacing: old)
        guard accounts.counting?.partition == partition, var counting = accounts.counting.take()
        else { return }
        let name = RecordKey.head(of: key)
        if name.lexicographicallyPrecedes(counting.next) {
            counting.found[bound].add(new, replacing: old)
        } else if counting.token != nil {
            counting.stored[name] = (bound, new)
        }
        if counting.stored.count < Self.storedMax { accounts.counting = counting }
    }

    mutating func updateIndex(
        _ key: ObjectKey, _ object: Object, in bound: Int, _ context: inout ShardContext
    ) {
        guard context.bounds.all[bound].bound.evicts else { return }
        let index = EvictionIndex(
            shard: context.settings.shard, bound: context.bounds.all[bound].id)
        context.write(index.update(key, object))
    }

    // MARK: Topology changes

    /// - Parameters:
    ///   - kept: the former index of each bound whose counts still hold.
    ///   - former: the bounds before the change.
    mutating func followBounds(
        _ kept: [Int?], former: [ShardBounds.Entry], _ context: inout ShardContext
    ) {
        let partitions = context.routing.partitioning.all
        if kept != former.indices.map({ $0 }) { accounts.counting = nil }
        accounts.usage = kept.map { index in
            index.map { accounts.usage[$0] } ?? partitions.map { _ in nil }
        }
        (accounts.hasUncounted, accounts.nextScanNs) = (true, 0)
        // A partition that returns is streamed, without stores.
        for partition in partitions where !context.routing.holds(partition) {
            accounts.invalidate(partition)
        }
        for (index, entry) in former.enumerated() where entry.bound.evicts && !kept.contains(index)
        {
            context.write(EvictionIndex(shard: context.settings.shard, bound: entry.id).deletion())
        }
    }

    /// Call when the open batch deletes the partitions' records.
    mutating func dropBounded(_ partitions: [PartitionID], _ context: inout ShardContext) {
        for partition in partitions {
            accounts.invalidate(partition)
            for entry in context.bounds.all where entry.bound.evicts {
                let index = EvictionIndex(shard: context.settings.shard, bound: entry.id)
                let positions = context.routing.partitioning.positions(of: partition)
                context.write(index.deletion(of: positions))
            }
        }
    }

    // MARK: Counting

    /// Called every tick, once the cluster has had a bound.
    mutating func countBounded(_ context: inout ShardContext) {
        guard context.space.allows(.upkeep) else { return }
        if !exchange(&accounts.hasStarted, with: true) {
            context.write(EvictionIndex.deletion(context.settings))
        }
        guard !context.bounds.isEmpty, accounts.counting?.token == nil,
            context.now.monotonicNs >= accounts.nextScanNs
        else { return }
        if accounts.counting.map({ !$0.isUrgent && accounts.hasUncounted }) ?? true {
            accounts.counting = nextCount(context)
        }
        guard let counting = accounts.counting else {
            return accounts.nextScanNs = context.now.monotonicNs + Self.partitionPauseNs
        }
        let last = context.routing.partitioning.positions(of: counting.partition).upperBound
        let token = scans.begin(
            from: counting.next, to: RecordKey.end(of: last), Self.chunk, &context)
        accounts.counting?.token = token
    }

    /// Takes the partitions in turn, the uncounted ones first. An empty one needs no scan.
    private mutating func nextCount(_ context: ShardContext) -> BoundAccounts.Counting? {
        let (partitioning, isUrgent) = (context.routing.partitioning, accounts.hasUncounted)
        for _ in 0..<partitioning.count {
            let partition = partitioning.partition(after: accounts.lastCounted)
            accounts.lastCounted = partition
            guard context.isOfThisShard(partition), context.routing.holds(partition),
                !isUrgent || !accounts.isCounted(partition)
            else { continue }
            let first = RecordKey.first(at: partitioning.positions(of: partition).lowerBound)
            let counting = BoundAccounts.Counting(
                partition: partition, isUrgent: isUrgent, next: first,
                found: accounts.usage.map { _ in BoundUsage() })
            guard trees.whole.hasNoValues(in: partition) else { return counting }
            finish(counting)
        }
        accounts.hasUncounted = false
        return nil
    }

    private mutating func finish(_ counting: BoundAccounts.Counting) {
        for (bound, usage) in counting.found.enumerated() {
            accounts.usage[bound][counting.partition.index] = usage
        }
    }

    /// Takes the result of the scan of `accounts.counting`.
    mutating func finishBoundedScan(_ outcome: ScanOutcome, _ context: inout ShardContext) {
        guard var counting = accounts.counting.take() else { fatalError("no count is running") }
        let (stored, nowNs) = (exchange(&counting.stored, with: [:]), context.now.monotonicNs)
        counting.token = nil
        accounts.nextScanNs = nowNs + Self.chunkPauseNs
        if case .overloaded = outcome { accounts.counting = counting }
        // An unreadable partition must not hold up the others.
        guard case .chunk(let records, let next) = outcome else { return }
        for record in records where stored[record.key] == nil {
            // A corrupt record is counted when its repair is stored.
            guard let key = record.objectKey, let bound = context.bounds.index(of: key),
                var object = try? Object(head: record.value)
            else { continue }
            let flushStamp = context.routing.flushStamp
            if flushStamp > .zero { object.dropEntries(upTo: flushStamp) }
            let usage = BoundUsage(key, object)
            guard usage.keys > 0 else { continue }
            counting.found[bound].add(usage)
            updateIndex(key, object, in: bound, &context)
            // It may have been cached before it had a bound.
            if counting.isUrgent, let handle = peek(key) {
                accounts.setSize(usage.bytes, of: handle)
            }
        }
        for (name, change) in stored where next.map({ name.lexicographicallyPrecedes($0) }) ?? true
        {
            counting.found[change.bound].add(change.usage)
        }
        if let next {
            counting.next = next
            accounts.counting = counting
        } else {
            finish(counting)
            accounts.nextScanNs = nowNs + Self.partitionPauseNs
        }
        guard accounts.hasUncounted else { return }
        // Small partitions do not wait for a tick each.
        let isSmall = next == nil && records.count < Self.chunk.entriesMax / 10
        accounts.nextScanNs = isSmall ? 0 : nowNs + UInt64(records.count) * Self.recordNs
        countBounded(&context)
    }
}
