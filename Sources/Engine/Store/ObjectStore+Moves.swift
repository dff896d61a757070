internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// Partitions on their way to this node, or away from it: see `Transfer`.
extension ObjectStore {
    /// Slots: a tenth of a millisecond, which clients do not notice. A million take 2.5 s.
    private static let sweptPerTick = 4096

    /// This node is to keep keys that it did not.
    mutating func gain(
        _ change: Routing.Change, isSeeded: (PartitionID) -> Bool, _ scope: inout Scope
    ) {
        let partitions = change.taken.filter(scope.isOfThisShard)
        clear(partitions.filter { !isSeeded($0) }, &scope)
        // What it has written there in want of a primary may lie elsewhere only; and it may stand
        // in for what it was a primary of.
        if change.widens || change.narrows || !partitions.isEmpty { scope.dots.endStandIns() }
        guard change.widens || !partitions.isEmpty else { return }
        scope.dots.beginAgain(scope.now, into: &scope.effects)
    }

    /// Drops what may be left of partitions from an earlier time: it was not kept up to date since.
    ///
    /// - Parameter isInUse: whether some of it is in memory in any case.
    mutating func clear(_ partitions: [PartitionID], isInUse: Bool = false, _ scope: inout Scope) {
        guard !partitions.isEmpty else { return }
        let arcs = partitions.map(scope.routing.partitioning.positions(of:))
        if isInUse || mayHoldOthers || arcs.contains(where: cache.isUnswept) {
            removeFromMemory { position in arcs.contains { $0.contains(position) } }
        }
        // A deletion in memory would have to be flushed before a table is put in there.
        delete(partitions.filter { trees[$0, nil]?.total.count != 0 }, &scope)
        forget(partitions, &scope)
    }

    private func delete(_ partitions: [PartitionID], _ scope: inout Scope) {
        for partition in partitions {
            scope.write(RecordKey.deletion(of: partition, scope.routing.partitioning))
        }
    }

    /// Deletes the object in `slot` if its key is only others' by now, and nobody works on it.
    mutating func shed(slot: Int, _ scope: inout Scope) {
        guard cache[slot].isIdle, cache[slot].mark != .none,
            !scope.routing.replicas(of: cache[slot].key).isStoredHere
        else { return }
        scope.counters.keysShed += 1
        scope.dots.noteLeft()
        _ = remove(slot: slot, &scope)
    }

    /// Others hold these partitions now, and have all that was ever here.
    mutating func leave(_ partitions: [PartitionID], _ scope: inout Scope) {
        let partitions = partitions.filter(scope.isOfThisShard)
        guard !partitions.isEmpty, scope.bug != .keepsWhatIsGiven else { return }
        scope.dots.noteLeft()
        delete(partitions, &scope)
        forget(partitions, &scope)
        beginSweep(of: partitions.map(scope.routing.partitioning.positions(of:)))
    }

    /// Partitions were dealt out anew, in a cluster that was found empty. What has come since must
    /// not stay in memory: when its partition comes back, it would pass for stored.
    mutating func noteOtherHolders() {
        beginSweep(of: [Position(rawValue: 0)...Position(rawValue: .max)])
    }

    /// The cluster was flushed: what this shard holds goes, in one batch.
    mutating func dropFlushed(_ scope: inout Scope) {
        let flushStamp = scope.routing.flushStamp
        scope.dots.pass(flushStamp)
        dropAll(&scope)
        // Past all epochs that were given out: a flush by a wrong clock does not move them.
        let usedMs = min(flushStamp.wallMs, max(scope.dots.epochCeilingMs, 1) - 1)
        scope.dots.moveHorizon(
            pastEpochMs: usedMs, hasForgotten: false, scope.now, into: &scope.effects)
        scope.batches.noteStore()
        let (partitioning, settings) = (scope.routing.partitioning, scope.settings)
        for partition in partitioning.all where scope.isOfThisShard(partition) {
            scope.effects.append(.write(RecordKey.deletion(of: partition, partitioning)))
        }
        let mark = FlushMark(
            shard: settings.shard, shards: settings.shards, stamp: flushStamp.rawValue)
        scope.effects.append(.write(.put(.meta, key: mark.key, value: mark.value)))
    }

    /// What a start has found.
    mutating func start(with found: FoundTrees, _ scope: inout Scope) {
        trees.start(with: found, &scope)
        mayHoldOthers = true
    }

    /// Drops what the last run was to drop: it has ended between hearing that others hold it and
    /// doing so. Not before a majority has confirmed the topology: a damaged disk may have brought
    /// back an older one, in which all was elsewhere.
    mutating func leaveOthers(_ scope: inout Scope) {
        guard mayHoldOthers else { return }
        mayHoldOthers = false
        let others = trees.whole.inUse.filter { !scope.routing.holds($0) }
        leave(others, &scope)
    }

    /// Lets go, little by little, of objects whose keys are others', and of those that
    /// hide what the disk has lost. Called every tick.
    mutating func sweepMemory(_ scope: Scope) {
        let partitioning = scope.routing.partitioning
        sweepDoubtful(Self.sweptPerTick, partitioning)
        guard cache.isSweeping else { return }
        sweepMemory(Self.sweptPerTick) { !scope.routing.holds(partitioning.partition(of: $0)) }
    }
}
