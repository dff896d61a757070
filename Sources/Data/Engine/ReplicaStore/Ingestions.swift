internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletPlacement
internal import MartletRecords

/// Keeps streamed SST files from replacing what this replica has, or is about to write.
///
/// A file's record would win over an earlier write, and would contradict a cached absence. So a
/// file leaves out every key that is on the disk, or has been in the cache since its record
/// arrived. While a worker does that and ingests the file, its range is *fenced*: loads there wait.
struct Ingestions: Sendable {
    fileprivate struct Window: Sendable {
        let stream: UInt64
        /// Of the records that have arrived and are not ingested, if the partition is served.
        var watched: ClosedRange<Position>?
        /// Of the keys to leave out. Looked up and never iterated.
        var inUse: Set<Position> = []
        var fence: Fence?
    }

    fileprivate struct Fence: Sendable {
        let positions: ClosedRange<Position>
        var loads: [UInt64] = []
        /// Parts that were deleted meanwhile, which the file would bring back.
        var deleted: [ClosedRange<Position>] = []
        /// Set once the worker has finished: what has to be written before the loads begin.
        var release: Hold?
    }

    /// A stream ends if so many keys of one file are in use.
    private static let inUseMax = 1 << 18

    /// At most one for each stream.
    fileprivate var windows: [Window] = []

    func isOverrun(_ stream: UInt64) -> Bool {
        windows.contains { $0.stream == stream && $0.inUse.count > Self.inUseMax }
    }

    func isFenced(_ stream: UInt64) -> Bool {
        windows.contains { $0.stream == stream && $0.fence != nil }
    }

    func isFenced(_ position: Position) -> Bool {
        windows.contains { $0.fence?.positions.contains(position) == true }
    }

    @inline(__always)
    mutating func noteCached(at position: Position) {
        for index in windows.indices where windows[index].watched?.contains(position) == true {
            windows[index].inUse.insert(position)
        }
    }

    /// Whether a new load has to wait. It is started when the fence is lifted.
    @inline(__always)
    mutating func holdsBack(_ load: UInt64, at position: Position) -> Bool {
        if injected(.refillAdmitsLoads) { return false }
        for index in windows.indices
        where windows[index].fence?.positions.contains(position) == true {
            windows[index].fence?.loads.append(load)
            return true
        }
        return false
    }

    /// The stream has ended, and has no fence.
    mutating func end(_ stream: UInt64) {
        invariant(!isFenced(stream), "a stream has ended during an ingestion")
        windows.removeAll { $0.stream == stream }
    }

    fileprivate mutating func index(of stream: UInt64) -> Int {
        if let index = windows.firstIndex(where: { $0.stream == stream }) { return index }
        windows.append(Window(stream: stream))
        return windows.count - 1
    }
}

/// Records that are stored past the cache and the batches.
///
/// Invariant: while a worker may add records to a partition, its trees are sealed, and the disk
/// says that they are unknown.
extension ReplicaStore {
    mutating func seal(_ partition: PartitionID, _ context: inout ShardContext) {
        trees.each { $0.seal(partition) }
        context.batches.noteStore()
    }

    /// - Parameter isCounted: whether the tree of all keys has every record that was ingested.
    mutating func unseal(
        _ partitions: [PartitionID], isCounted: Bool, _ context: inout ShardContext
    ) {
        let sealed = partitions.filter { trees.whole.isSealed($0) }
        for partition in sealed {
            let isEmpty = trees.whole.estimate(of: partition).total.count == 0
            trees.each {
                $0.unseal(partition, isCounted: isCounted && ($0.share == nil || isEmpty))
            }
            vnodes.forgetLifetime(of: partition)
            context.batches.noteStore()
        }
        resetIndexes(of: sealed, hadRecords: false, &context)
    }

    /// Whether the key's partition is unverified and about to be refilled, so that writes to it
    /// should wait.
    ///
    /// One key in a file's range sends the file to level 0, from where compactions rewrite it for
    /// every level. The stream and the comparison after it bring what was refused.
    func awaitsRefill(_ key: ObjectKey, _ context: ShardContext) -> Bool {
        let partition = context.routing.partition(of: key)
        guard context.routing.unverified.withholds(partition), context.routing.usesBallots else {
            return false
        }
        return trees.whole.isSealed(partition)
            || context.routing.unverified.awaitsFirstExchange(partition)
                && trees.whole.estimate(of: partition).total.count == 0
                && context.routing.primaries(of: partition).contains {
                    $0 != context.routing.node && context.routing.canReach($0)
                }
    }

    /// A chunk has arrived for a partition that this node serves.
    mutating func watch(_ chunk: PackedRecords, of stream: UInt64, _ context: inout ShardContext) {
        let index = ingestions.index(of: stream)
        var watched = ingestions.windows[index].watched
        for place in chunk.places {
            guard let position = RecordKey.position(ofHeadIn: chunk.bytes, at: place.key) else {
                continue
            }
            watched =
                min(
                    watched?.lowerBound ?? position, position)...max(
                    watched?.upperBound ?? position, position)
            if cache.guess(at: position) != nil { ingestions.windows[index].inUse.insert(position) }
            // A write that arrives later changes nothing, and is acknowledged without an entry.
            if journals.isOn, let key = RecordKey.owner(of: Array(chunk.bytes[place.key])) {
                journals.note(key, &context)
                context.batches.noteStore()
            }
        }
        ingestions.windows[index].watched = watched
    }

    /// Returns the positions that a file for this range has to leave out, beside those on the disk.
    mutating func fence(
        _ positions: ClosedRange<Position>, for stream: UInt64, _ context: inout ShardContext
    ) -> Set<Position> {
        let index = ingestions.index(of: stream)
        invariant(ingestions.windows[index].fence == nil, "a stream ingests two files at once")
        ingestions.windows[index].fence = Ingestions.Fence(positions: positions)
        recentChanges.noteAll(batch: context.batches.open)
        resetIndexes(
            of: context.routing.partitioning.partitions(of: positions), hadRecords: false, &context)
        context.batches.noteStore()
        if injected(.refillIgnoresCache) { return [] }
        // Intents and blocked clients wait for a store.
        let awaited = readsAhead.flatMap(\.keys) + acceptor.keys + reportedKeys
        let others = loads.positions + awaited.map(\.position)
        return ingestions.windows[index].inUse.union(others.filter(positions.contains))
    }

    /// The open batch deletes these partitions.
    mutating func undoIngestions(into partitions: [PartitionID], _ partitioning: Partitioning) {
        for index in ingestions.windows.indices {
            guard let fence = ingestions.windows[index].fence, fence.release == nil else {
                continue
            }
            for partition in partitioning.partitions(of: fence.positions)
            where partitions.contains(partition) {
                ingestions.windows[index].fence?.deleted.append(
                    partitioning.positions(of: partition).clamped(to: fence.positions))
                trees.each { $0.seal(partition) }
            }
        }
    }

    /// The worker has finished with the fenced range. Returns whether the trees have its records.
    ///
    /// - Parameter tally: nil if it is unknown what the file has added.
    mutating func finishIngestion(
        of stream: UInt64, _ tally: StreamTally?, _ context: inout ShardContext
    ) -> Bool {
        let index = ingestions.index(of: stream)
        guard let fence = ingestions.windows[index].fence, fence.release == nil else {
            fatalError("a file was ingested without a fence")
        }
        delete(fence.deleted, &context)
        ingestions.windows[index].fence?.release =
            fence.deleted.isEmpty ? Hold.none : context.batches.holdForStores
        liftFences(&context)
        for partition in context.routing.partitioning.partitions(of: fence.positions) {
            accounts.invalidate(partition)
        }
        guard let tally, fence.deleted.isEmpty else { return false }
        _ = context.clock.accepts(tally.latestStamp, context.now)
        if injected(.seedsWithoutTree) { return true }
        trees.whole.add(tally.tree, to: tally.partition)
        return true
    }

    private func delete(_ ranges: [ClosedRange<Position>], _ context: inout ShardContext) {
        for range in ranges {
            context.write(
                .deleteRange(
                    .objects, from: RecordKey.first(at: range.lowerBound),
                    to: RecordKey.end(of: range.upperBound)))
        }
    }

    mutating func liftFences(_ context: inout ShardContext) {
        for (index, window) in ingestions.windows.enumerated() {
            guard let fence = window.fence, fence.release.map(context.batches.isReached) == true
            else { continue }
            let end = fence.positions.upperBound
            ingestions.windows[index] = Ingestions.Window(
                stream: window.stream,
                watched: window.watched.map { end...max(end, $0.upperBound) },
                inUse: window.inUse.filter { $0 >= end })
            for load in fence.loads {
                if let key = loads.key(of: load) { read(key, as: load, for: nil, &context) }
            }
        }
    }
}
