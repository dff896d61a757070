internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// The Merkle trees of a shard's partitions, and the log that keeps them durable.
///
/// Each batch includes the leaves that its writes have changed, so trees and data survive or are
/// lost together. The log is checkpointed now and then, one partition per pass.
struct Trees: Sendable {
    /// A log this small loads quickly at startup, and needs no checkpoint.
    private static let logBytesMax = 2 << 20
    /// A refinement splits each leaf into eight.
    private static let scaleStep = 3
    /// Partitions checked for refinement per tick.
    private static let partitionsPerTick = 2
    /// The backoff between suspicions doubles, up to this fraction of the scrub period.
    private static let backoffNsMin: UInt64 = 10_000_000_000
    private static let backoffDivisor: UInt64 = 32
    /// Bounds of a tombstone scan: its leaves, and the keys between two leaves with tombstones.
    private static let runLeavesMax = 1024
    private static let betweenMax = 64
    /// Lower log numbers are reserved for startup.
    static let numbersStart: UInt64 = 1 << 20

    /// Nil for all stored keys.
    let share: KeyShare?
    /// By partition.
    private var trees: [SumTree] = []
    private var partitioning: Partitioning
    private let loop: Int
    /// The partitions of this loop, ascending.
    private var own: [PartitionID]
    /// Leaves that this pass has changed; some more than once.
    private var touched: [(partition: PartitionID, leaf: Int)] = []
    /// Partitions whose trees are to be logged as a whole.
    private var whole: [PartitionID] = []
    /// Partitions whose purge watermarks are to be logged.
    private var moved: [PartitionID] = []
    private var lastNumber = Self.numbersStart
    private var loggedBytes = 0
    /// The running checkpoint: the next index of `own`, its first log number, and its size so far.
    private var checkpoint: (next: Int, from: UInt64, bytes: Int)?
    /// The size of the last checkpoint. The next waits until as much has been logged.
    private var checkpointBytes = 0
    private(set) var recount: Recount?
    /// Whether a record was repaired that the running count may have read already.
    private var mustRecount = false
    private var uncounted: [PartitionID] = []
    /// The index in `own` and the time of the next scrub.
    private var nextScrub: (place: Int, atNs: UInt64) = (0, 0)
    /// An index in `own`.
    private var nextRefinement = 0
    /// Partitions whose difference from a replica may be due to a wrong tree.
    private var suspected: [PartitionID] = []
    /// How long a partition is not suspected again. Looked up and never iterated.
    private var backoffs: [PartitionID: (untilNs: UInt64, restNs: UInt64)] = [:]
    /// Partitions with corrupt blocks that have not been scrubbed yet.
    private var corrupt: [PartitionID] = []
    /// When the running recount began, if it is for one of those.
    private var scrubStartNs: UInt64?
    /// The span of each partition's last such scrub. Looked up and never iterated.
    private var lastScrubs: [PartitionID: ClosedRange<UInt64>] = [:]
    /// Partitions that are being ingested off the loop, and cannot be counted. Never iterated.
    private var sealed: Set<PartitionID> = []
    /// Partitions in which the last recount met unreadable data. An empty leaf proves nothing
    /// there. Their trees are logged as unknown, so a restart counts them again. Never iterated.
    private(set) var lossy: Set<PartitionID> = []

    init(_ partitioning: Partitioning, loop: Int, loops: Int, share: KeyShare? = nil) {
        self.share = share
        self.partitioning = partitioning
        self.loop = loop
        own = partitioning.all.filter { partitioning.shard(of: $0, among: loops) == loop }
        trees = Array(repeating: SumTree(isKnown: true), count: partitioning.count)
    }

    mutating func start(with found: [SumTree]) {
        for partition in own { trees[partition.index] = found[partition.index] }
        uncounted = own.filter { !trees[$0.index].isKnown }
    }

    /// Starts trees that have no log. Every partition not known to be empty must be counted.
    mutating func start(beside all: Trees) {
        start(with: all.trees.map { SumTree(isKnown: $0.isKnown && $0.total.count == 0) })
        sealed = all.sealed
        uncounted.removeAll(where: sealed.contains)
        whole = own
    }

    /// The change that deletes the log.
    var deletion: WriteBatch.Change { .deleteRange(.trees, from: key(0), to: key(.max)) }

    private func key(_ number: UInt64) -> [UInt8] {
        TreeLog.key(loop: loop, number, share: share?.id)
    }

    /// The log is unchanged: startup splits the trees that it loads in the same way.
    mutating func split(_ split: Split) {
        touched = touched.map { partition, leaf in
            let each = Segments.count(of: split.finer, scale: trees[partition.index].scale)
            return (split.parts(of: partition)[leaf / each], leaf % each)
        }
        trees = trees.flatMap { tree in
            let parts = tree.split(into: split.partCount)
            if injected(.splitMixesTrees) { return Array(parts.reversed()) }
            return parts
        }
        partitioning = split.finer
        if let partition = recount?.partition, scrubStartNs != nil { scrub(partition) }
        (recount, mustRecount, checkpoint) = (nil, false, nil)
        (own, whole, moved) = (split.parts(of: own), split.parts(of: whole), split.parts(of: moved))
        (uncounted, corrupt) = (split.parts(of: uncounted), split.parts(of: corrupt))
        suspected = split.parts(of: suspected)
        sealed = Set(split.parts(of: Array(sealed)))
        lossy = Set(split.parts(of: Array(lossy)))
        (backoffs, lastScrubs) = (split.copyToParts(backoffs), split.copyToParts(lastScrubs))
        nextScrub.place *= split.partCount
    }

    /// Nil while the tree is unknown.
    subscript(partition: PartitionID) -> SumTree? {
        trees[partition.index].isKnown ? trees[partition.index] : nil
    }

    /// Whether the partition is known to hold nothing but tombstones.
    func hasNoValues(in partition: PartitionID) -> Bool {
        trees[partition.index].isKnown && trees[partition.index].total.values == 0
    }

    /// The tree even if it is unknown: good enough to estimate where the keys are.
    func estimate(of partition: PartitionID) -> SumTree { trees[partition.index] }

    /// The next range of segments with tombstones, starting at a record key; nil if there is none.
    func tombstones(of partition: PartitionID, from: [UInt8]) -> KeyRange? {
        let last = partitioning.positions(of: partition).upperBound
        guard let tree = self[partition], !tree.leaves.isEmpty,
            from.lexicographicallyPrecedes(RecordKey.end(of: last))
        else { return nil }
        let first = Segments.index(
            of: RecordKey.position(of: from), partitioning, scale: tree.scale)
        let leaves = tree.leaves[first...]
        guard let start = leaves.firstIndex(where: { $0.tombstones > 0 }) else { return nil }
        // Reading a few keys in between is cheaper than another scan.
        var (end, between) = (start + 1, 0)
        for leaf in end..<min(leaves.endIndex, start + Self.runLeavesMax) {
            if leaves[leaf].tombstones > 0 {
                (end, between) = (leaf + 1, 0)
            } else {
                between += Int(leaves[leaf].count)
                if between > Self.betweenMax { break }
            }
        }
        return KeyRange(
            from: start == first ? from : name(of: start, partition),
            to: end == leaves.endIndex ? RecordKey.end(of: last) : name(of: end, partition))
    }

    /// The first record key of a leaf.
    private func name(of leaf: Int, _ partition: PartitionID) -> [UInt8] {
        let scale = trees[partition.index].scale
        return RecordKey.first(
            at: Segments.start(of: leaf, partition, partitioning, scale: scale))
    }

    /// Deleted and expired keys, according to the trees.
    var tombstoneCount: Int {
        trees.reduce(0) { $0 + Int($1.total.tombstones) }
    }

    /// Partitions of this shard that have or may have records, ascending.
    var inUse: [PartitionID] {
        own.filter { !trees[$0.index].isKnown || trees[$0.index].total.count > 0 }
    }

    // MARK: Changes

    /// A key's record is replaced in this pass's batch.
    ///
    /// - Parameters:
    ///   - name: the record's.
    ///   - old: the key's digest so far.
    mutating func note(
        _ position: Position, _ name: [UInt8], from old: KeyMark, to new: KeyMark
    ) {
        // The write has changed nothing that replicas compare.
        guard old != new else { return }
        let partition = partitioning.partition(of: position)
        let scale = trees[partition.index].scale
        let leaf = Segments.index(of: position, partitioning, scale: scale)
        let count = Segments.count(of: partitioning, scale: scale)
        trees[partition.index].replace(old, with: new, in: leaf, of: count)
        touched.append((partition, leaf))
        if injected(.countsOverStores), new != .none { return }
        if recount?.partition == partition {
            recount?.note(name, position, partitioning, from: old, to: new)
        }
    }

    /// For prefetching: reads the leaf that a write at the position changes.
    @inline(__always)
    mutating func readLeaf(at position: Position) -> Int {
        let index = partitioning.partition(of: position).index
        let leaf = Segments.index(of: position, partitioning, scale: trees[index].scale)
        return trees[index].leaves.isEmpty ? 0 : Int(trees[index].leaves[leaf].count)
    }

    /// See `SumTree.cutMs`.
    func watermarkMs(of partition: PartitionID) -> UInt64 { trees[partition.index].cutMs }

    /// Returns whether the watermark has advanced.
    mutating func advanceWatermark(of partition: PartitionID, to watermarkMs: UInt64) -> Bool {
        guard watermarkMs > trees[partition.index].cutMs else { return false }
        trees[partition.index].cutMs = watermarkMs
        moved.append(partition)
        return true
    }

    /// Resets the partition's purge watermark. Returns whether it had one.
    mutating func resetWatermark(of partition: PartitionID) -> Bool {
        guard trees[partition.index].cutMs > 0 else { return false }
        trees[partition.index].cutMs = 0
        moved.append(partition)
        return true
    }

    /// A corrupt record is being replaced, so its old digest is unknown and the partition must be
    /// counted again.
    mutating func invalidate(_ position: Position) {
        let partition = partitioning.partition(of: position)
        if trees[partition.index].isKnown {
            trees[partition.index].isKnown = false
            whole.append(partition)
        }
        // A running recount finishes before the next starts. Otherwise many corrupt records would
        // restart it forever.
        if recount?.partition == partition { mustRecount = true }
        if !uncounted.contains(partition) { uncounted.append(partition) }
    }

    /// Schedules an early scrub, since the tree may not match the disk. Backs off, because a
    /// constantly written key also looks like a difference.
    mutating func suspect(_ partition: PartitionID, _ context: ShardContext) {
        let nowNs = context.now.monotonicNs
        let backoff = backoffs[partition] ?? (untilNs: 0, restNs: Self.backoffNsMin)
        // It was suspected recently.
        guard backoff.untilNs <= nowNs, !suspected.contains(partition) else { return }
        suspected.append(partition)
        let restNsMax = max(Self.backoffNsMin, context.settings.scrubPeriodNs / Self.backoffDivisor)
        backoffs[partition] = (nowNs + backoff.restNs, min(2 * backoff.restNs, restNsMax))
    }

    /// Schedules an immediate scrub of a partition with corrupt blocks.
    mutating func scrub(_ partition: PartitionID) {
        if !corrupt.contains(partition) { corrupt.append(partition) }
    }

    var isScrubbing: Bool { !corrupt.isEmpty || scrubStartNs != nil }

    /// When the last scrub began and ended; nil if there was none, or the tree is unknown again.
    func scrubbedNs(_ partition: PartitionID) -> ClosedRange<UInt64>? {
        trees[partition.index].isKnown ? lastScrubs[partition] : nil
    }

    /// Call when the open batch deletes all data.
    mutating func dropAll() {
        trees = Array(repeating: SumTree(isKnown: true), count: partitioning.count)
        touched = []
        uncounted = []
        recount = nil
        mustRecount = false
        moved = []
        sealed = []
        lossy = []
        whole = own
    }

    /// Call when the open batch deletes the partition.
    mutating func drop(_ partition: PartitionID) {
        trees[partition.index] = SumTree(isKnown: true)
        touched.removeAll { $0.partition == partition }
        uncounted.removeAll { $0 == partition }
        if recount?.partition == partition { recount = nil }
        moved.removeAll { $0 == partition }
        sealed.remove(partition)
        lossy.remove(partition)
        whole.append(partition)
    }

    /// Leaves the partition without a tree during bulk ingestion, until `set` or `drop`.
    mutating func seal(_ partition: PartitionID) {
        drop(partition)
        trees[partition.index].isKnown = false
        sealed.insert(partition)
    }

    /// Sets a sealed partition's tree; nil schedules a recount.
    mutating func set(_ tree: SumTree?, of partition: PartitionID) {
        drop(partition)
        trees[partition.index] = tree ?? SumTree(isKnown: false)
        if tree == nil { uncounted.append(partition) }
    }

    // MARK: The log

    /// Logs the changed trees and leaves in the closing batch.
    mutating func close(into add: (WriteBatch.Change) -> Void) {
        guard !touched.isEmpty || !whole.isEmpty || !moved.isEmpty else { return }
        var value: [UInt8] = []
        if !whole.isEmpty {
            for partition in whole { append(partition, to: &value) }
            whole = []
        }
        for partition in moved {
            TreeLog.append(
                cutMs: watermarkMs(of: partition), of: partitioning.name(of: partition), to: &value)
        }
        moved = []
        if !touched.isEmpty {
            let leaves = touched.map { partition, leaf in
                let name = TreeLog.LeafName(partition: partitioning.name(of: partition), leaf: leaf)
                return TreeLog.Leaf(name, sum: trees[partition.index][leaf])
            }
            TreeLog.append(leaves, to: &value)
            touched.removeAll(keepingCapacity: touched.count < 4096)
        }
        lastNumber += 1
        loggedBytes += value.count
        if checkpoint == nil, loggedBytes > max(Self.logBytesMax, checkpointBytes) {
            checkpoint = (0, lastNumber, 0)
        }
        continueCheckpoint(into: &value, add)
        add(.put(.trees, key: key(lastNumber), value: value))
    }

    /// Logs the next whole tree. After the last one, deletes the log before the checkpoint.
    private mutating func continueCheckpoint(
        into value: inout [UInt8], _ add: (WriteBatch.Change) -> Void
    ) {
        guard let (next, from, bytes) = checkpoint else { return }
        guard next < own.count else {
            add(.deleteRange(.trees, from: key(0), to: key(from)))
            checkpoint = nil
            checkpointBytes = bytes
            loggedBytes = 0
            return
        }
        let size = value.count
        append(own[next], to: &value)
        checkpoint = (next + 1, from, bytes + value.count - size)
    }

    private func append(_ partition: PartitionID, to value: inout [UInt8]) {
        var tree = trees[partition.index]
        if lossy.contains(partition) { tree.isKnown = false }
        TreeLog.append(tree, of: partitioning.name(of: partition), to: &value)
    }

    // MARK: Counting

    /// Starts or continues a recount, as far as the pacer allows.
    mutating func tick(
        _ wakeNs: inout UInt64, _ scans: inout RangeScans, _ context: inout ShardContext
    ) {
        if recount == nil {
            scrubStartNs = nil
            if let next = uncounted.first(where: { !sealed.contains($0) }) {
                recount = makeRecount(of: next)
            } else if let next = corrupt.popLast() {
                recount = makeRecount(of: next)
                scrubStartNs = context.now.monotonicNs
            } else if let (next, scale) = nextToRefine(context) {
                recount = makeRecount(of: next, scale: scale)
            } else if let next = suspected.popLast() ?? nextToScrub(context) {
                recount = makeRecount(of: next)
            }
            if let next = recount?.partition, sealed.contains(next) { recount = nil }
        }
        // Nothing is being counted, or the next read has to wait.
        guard let partition = recount?.partition, recount?.token == nil,
            context.now.monotonicNs >= recount?.restUntilNs ?? 0,
            context.mayWorkInBackground(orWakeAt: &wakeNs)
        else { return }
        recount?.read(partitioning.positions(of: partition).upperBound, &scans, &context)
    }

    /// - Parameter scale: that of a refined tree to build.
    private func makeRecount(of partition: PartitionID, scale: Int? = nil) -> Recount {
        Recount(
            partition, from: RecordKey.first(at: partitioning.positions(of: partition).lowerBound),
            scale: scale ?? trees[partition.index].scale, isFiner: scale != nil)
    }

    /// A partition with too many keys per leaf for efficient comparison, and its new scale.
    private mutating func nextToRefine(_ context: ShardContext) -> (PartitionID, scale: Int)? {
        let scaleMax = min(context.settings.treeScaleMax, Segments.scaleMax(of: partitioning))
        guard scaleMax > 0, !own.isEmpty else { return nil }
        for _ in 0..<Self.partitionsPerTick {
            nextRefinement = (nextRefinement + 1) % own.count
            let tree = trees[own[nextRefinement].index]
            let leaves = Segments.count(of: partitioning, scale: tree.scale)
            guard tree.isKnown, tree.scale < scaleMax,
                Int(tree.total.count) > leaves * context.settings.leafKeysMax
            else { continue }
            let scale = min(tree.scale + Self.scaleStep, scaleMax)
            return (own[nextRefinement], scale)
        }
        return nil
    }

    /// Scrubs known trees evenly over the period, to detect what the disk has lost or changed.
    private mutating func nextToScrub(_ context: ShardContext) -> PartitionID? {
        let nowNs = context.now.monotonicNs
        guard !own.isEmpty else { return nil }
        let pauseNs = context.settings.scrubPeriodNs / UInt64(own.count)
        guard nextScrub.atNs > 0 else {
            nextScrub = (0, nowNs + pauseNs)
            return nil
        }
        // An admin may have set another period.
        nextScrub.atNs = min(nextScrub.atNs, nowNs + pauseNs)
        guard nowNs >= nextScrub.atNs else { return nil }
        let next = nextScrub.place
        nextScrub = ((next + 1) % own.count, nowNs + pauseNs)
        return own[next]
    }

    /// Handles a scan result, unless it is for other work or for an abandoned recount.
    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, into findings: inout [TreeFinding],
        _ context: inout ShardContext
    ) {
        guard recount?.token == token, let partition = recount?.partition else { return }
        guard case .chunk(let found, let next) = outcome else {
            recount?.rest(context.now.monotonicNs)
            return
        }
        context.pacer.spend(RangeScans.remainingCost(of: found))
        let records = found.filter(by: share)
        let isOver = next == nil
        let wasKnown = trees[partition.index].isKnown
        // Skip comparing thousands of leaves of an empty partition.
        let isEmpty =
            isOver && records.isEmpty && trees[partition.index].leaves.isEmpty
            && recount?.isEmpty ?? false
        var hasLost = !isEmpty && count(records, next, of: partition, &findings, &context)
        let finer = recount?.finer
        if isOver, let finer { hasLost = finer.total != trees[partition.index].total }
        let isLossy = recount?.hasMetCorruption == true
        if share == nil, isLossy || isOver, isLossy != lossy.contains(partition) {
            lossy.formSymmetricDifference([partition])
            whole.append(partition)
            context.batches.noteStore()
        }
        if hasLost {
            findings.append(.recordsLost(partition))
            if recount?.hasSubtracted == true {
                invalidate(partitioning.positions(of: partition).lowerBound)
            }
        }
        guard isOver else { return }
        recount = nil
        if let sinceNs = scrubStartNs {
            lastScrubs[partition] = sinceNs...max(sinceNs, context.now.monotonicNs)
            findings.append(.scrubbed(partition))
        }
        if var finer, wasKnown, !mustRecount {
            finer.cutMs = trees[partition.index].cutMs
            trees[partition.index] = finer
        } else if !wasKnown, !mustRecount {
            uncounted.removeAll { $0 == partition }
            trees[partition.index].isKnown = true
            context.counters.treesCounted += 1
        } else {
            return mustRecount = false
        }
        whole.append(partition)
        context.batches.noteStore()
    }

    /// Corrects the leaves from the records. Returns whether the tree had counted missing ones.
    private mutating func count(
        _ records: [Record], _ next: [UInt8]?, of partition: PartitionID,
        _ findings: inout [TreeFinding], _ context: inout ShardContext
    ) -> Bool {
        let each = Segments.count(of: partitioning, scale: trees[partition.index].scale)
        var corrections = 0
        var hasLost = false
        recount?.count(records, next, context.routing, &findings) { segment, sum in
            let known = trees[partition.index][segment]
            guard known != sum else { return }
            trees[partition.index].set(sum, of: segment, of: each)
            corrections += 1
            hasLost = hasLost || known != .zero
        }
        if trees[partition.index].isKnown, corrections > 0 {
            context.counters.segmentsCorrected += UInt64(corrections)
            whole.append(partition)
            context.batches.noteStore()
        }
        return hasLost
    }
}
