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
    /// A start has read less than this in no time; what a pass adds by summing up is one tree.
    private static let logBytesMax = 2 << 20
    /// How much finer leaves become at once: eight for each.
    private static let scaleStep = 3
    /// Partitions looked at in one tick, whether their leaves have too many keys.
    private static let partitionsPerTick = 2
    /// After a first suspicion; then twice as long each time, up to this part of a scrub's period.
    private static let trustNs: UInt64 = 10_000_000_000
    private static let trustPart: UInt64 = 32
    /// Bounds of a run of segments with tombstones: its leaves, and keys between two of them.
    private static let runLeavesMax = 1024
    private static let betweenMax = 64
    /// Numbers below are those of what a start writes.
    static let numbersStart: UInt64 = 1 << 20

    /// The keys that they speak of; nil for all that are stored.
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
    /// While the log is summed up: which of `own` is next, where the new log begins, and what
    /// was written so far.
    private var summary: (next: Int, from: UInt64, bytes: Int)?
    /// What all trees take as they were written last: they are not written again before as much has
    /// changed.
    private var summaryBytes = 0
    private(set) var recount: Recount?
    /// Whether a record was repaired that the running count may have read already.
    private var mustRecount = false
    /// What counting has found, until `Forest.finishScan` takes it.
    var findings: [TreeFinding] = []
    private var uncounted: [PartitionID] = []
    /// Which of `own` is scrubbed next, and when.
    private var nextScrub: (place: Int, atNs: UInt64) = (0, 0)
    /// Whose leaves are looked at next, likewise.
    private var nextLook = 0
    /// Partitions that differ elsewhere, it may be by their trees and not by their keys.
    private var suspected: [PartitionID] = []
    /// How long a partition is not suspected again. Looked up and never iterated.
    private var trusts: [PartitionID: (untilNs: UInt64, restNs: UInt64)] = [:]
    /// Partitions in which the disk has corrupt blocks, and that were not read since.
    private var damaged: [PartitionID] = []
    /// Since when the one that is counted has been, where it is one of these.
    private var lookingSinceNs: UInt64?
    /// From when to when such partitions were read last. Looked up and never iterated.
    private var lookedOver: [PartitionID: ClosedRange<UInt64>] = [:]
    /// Partitions into which records are put past the loop: nothing can be counted there meanwhile.
    /// Looked up and never iterated.
    private var sealed: Set<PartitionID> = []

    init(_ partitioning: Partitioning, loop: Int, loops: Int, share: KeyShare? = nil) {
        self.share = share
        self.partitioning = partitioning
        self.loop = loop
        own = partitioning.all.filter { partitioning.shard(of: $0, among: loops) == loop }
        trees = Array(repeating: SumTree(isKnown: true), count: partitioning.count)
    }

    /// What a start has found.
    mutating func start(with found: [SumTree]) {
        for partition in own { trees[partition.index] = found[partition.index] }
        uncounted = own.filter { !trees[$0.index].isKnown }
    }

    /// These are new, and there is no log of them: all is counted, unless it is known to be empty.
    mutating func start(beside all: Trees) {
        start(with: all.trees.map { SumTree(isKnown: $0.isKnown && $0.total.count == 0) })
        sealed = all.sealed
        uncounted.removeAll(where: sealed.contains)
        whole = own
    }

    /// What deletes the log.
    var deletion: WriteBatch.Change { .deleteRange(.trees, from: key(0), to: key(.max)) }

    private func key(_ number: UInt64) -> [UInt8] {
        TreeLog.key(loop: loop, number, share: share?.id)
    }

    /// The log stays as it is: a start splits what it finds in the same way.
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
        if let partition = recount?.partition, lookingSinceNs != nil { scrub(partition) }
        (recount, mustRecount, summary) = (nil, false, nil)
        (own, whole, moved) = (split.parts(of: own), split.parts(of: whole), split.parts(of: moved))
        (uncounted, damaged) = (split.parts(of: uncounted), split.parts(of: damaged))
        suspected = split.parts(of: suspected)
        sealed = Set(split.parts(of: Array(sealed)))
        (trusts, lookedOver) = (split.handDown(trusts), split.handDown(lookedOver))
        nextScrub.place *= split.partCount
    }

    /// The partition's tree; nil as long as it is not known.
    subscript(partition: PartitionID) -> SumTree? {
        trees[partition.index].isKnown ? trees[partition.index] : nil
    }

    /// Whether the partition is known to hold nothing but tombstones.
    func hasNoValues(in partition: PartitionID) -> Bool {
        trees[partition.index].isKnown && trees[partition.index].total.values == 0
    }

    /// The tree, whether it is known or not: good enough to tell where there are many keys.
    func estimate(of partition: PartitionID) -> SumTree { trees[partition.index] }

    /// The next segments of the partition that have tombstones, from a record key on, as a range
    /// of record keys; nil where there are none.
    func tombstones(of partition: PartitionID, from: [UInt8]) -> KeyRange? {
        let last = partitioning.positions(of: partition).upperBound
        guard let tree = self[partition], !tree.leaves.isEmpty,
            from.lexicographicallyPrecedes(RecordKey.end(of: last))
        else { return nil }
        let first = Segments.index(
            of: RecordKey.position(of: from), partitioning, scale: tree.scale)
        let leaves = tree.leaves[first...]
        guard let start = leaves.firstIndex(where: { $0.tombstones > 0 }) else { return nil }
        // To read a few keys in between is cheaper than to begin another scan.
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

    /// Of deleted and expired keys, as far as trees are known.
    var tombstoneCount: Int {
        trees.reduce(0) { $0 + Int($1.total.tombstones) }
    }

    /// Partitions of this shard that have records, as far as is known, ascending.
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

    /// See `SumTree.cutMs`.
    func watermarkMs(of partition: PartitionID) -> UInt64 { trees[partition.index].cutMs }

    /// Tombstones of the partition are purged in this pass's batch. Returns whether that is news.
    mutating func advanceWatermark(of partition: PartitionID, to cutMs: UInt64) -> Bool {
        guard cutMs > trees[partition.index].cutMs else { return false }
        trees[partition.index].cutMs = cutMs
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
        // One that is in flight goes on, and is followed by another: with many corrupt records it
        // would never come to an end.
        if recount?.partition == partition { mustRecount = true }
        if !uncounted.contains(partition) { uncounted.append(partition) }
    }

    /// The tree may not be what the disk holds: the partition is scrubbed before it is its turn.
    /// Less and less often, since a key that is written to all the time differs as well.
    mutating func suspect(_ partition: PartitionID, _ context: ShardContext) {
        let nowNs = context.now.monotonicNs
        let trust = trusts[partition] ?? (untilNs: 0, restNs: Self.trustNs)
        // It was suspected recently.
        guard trust.untilNs <= nowNs, !suspected.contains(partition) else { return }
        suspected.append(partition)
        let restNsMax = max(Self.trustNs, context.settings.scrubPeriodNs / Self.trustPart)
        trusts[partition] = (nowNs + trust.restNs, min(2 * trust.restNs, restNsMax))
    }

    /// The disk has corrupt blocks of the partition: it is read as soon as may be.
    mutating func scrub(_ partition: PartitionID) {
        if !damaged.contains(partition) { damaged.append(partition) }
    }

    var isScrubbing: Bool { !damaged.isEmpty || lookingSinceNs != nil }

    /// When the last scrub began and ended; nil if there was none, or the tree is unknown again.
    func scrubbedNs(_ partition: PartitionID) -> ClosedRange<UInt64>? {
        trees[partition.index].isKnown ? lookedOver[partition] : nil
    }

    /// All that is stored is deleted in this pass's batch.
    mutating func dropAll() {
        trees = Array(repeating: SumTree(isKnown: true), count: partitioning.count)
        touched = []
        uncounted = []
        recount = nil
        mustRecount = false
        moved = []
        sealed = []
        whole = own
    }

    /// The same of one partition.
    mutating func drop(_ partition: PartitionID) {
        trees[partition.index] = SumTree(isKnown: true)
        touched.removeAll { $0.partition == partition }
        uncounted.removeAll { $0 == partition }
        if recount?.partition == partition { recount = nil }
        moved.removeAll { $0 == partition }
        sealed.remove(partition)
        whole.append(partition)
    }

    /// Records will be put into the partition that nobody here is told of: until `set`, or `drop`,
    /// it has no tree.
    mutating func seal(_ partition: PartitionID) {
        drop(partition)
        trees[partition.index].isKnown = false
        sealed.insert(partition)
    }

    /// This is what a sealed partition holds; nil: it is to be counted.
    mutating func set(_ tree: SumTree?, of partition: PartitionID) {
        drop(partition)
        trees[partition.index] = tree ?? SumTree(isKnown: false)
        if tree == nil { uncounted.append(partition) }
    }

    // MARK: The log

    /// Adds to the batch that is about to be closed what its stores have changed here.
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
        if summary == nil, loggedBytes > max(Self.logBytesMax, summaryBytes) {
            summary = (0, lastNumber, 0)
        }
        sumUp(into: &value, add)
        add(.put(.trees, key: key(lastNumber), value: value))
    }

    /// Writes the next tree again, and after the last one drops what came before all of them.
    private mutating func sumUp(into value: inout [UInt8], _ add: (WriteBatch.Change) -> Void) {
        guard let (next, from, bytes) = summary else { return }
        guard next < own.count else {
            add(.deleteRange(.trees, from: key(0), to: key(from)))
            summary = nil
            summaryBytes = bytes
            loggedBytes = 0
            return
        }
        let size = value.count
        append(own[next], to: &value)
        summary = (next + 1, from, bytes + value.count - size)
    }

    private func append(_ partition: PartitionID, to value: inout [UInt8]) {
        TreeLog.append(trees[partition.index], of: partitioning.name(of: partition), to: &value)
    }

    // MARK: Counting

    /// Goes on counting a partition whose tree is not known, as far as background work may.
    mutating func tick(
        _ wakeNs: inout UInt64, _ scans: inout RangeScans, _ context: inout ShardContext
    ) {
        if recount == nil {
            lookingSinceNs = nil
            if let next = uncounted.first {
                recount = makeRecount(of: next)
            } else if let next = damaged.popLast() {
                recount = makeRecount(of: next)
                lookingSinceNs = context.now.monotonicNs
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

    /// - Parameter scale: of the tree that is to replace the one there is.
    private func makeRecount(of partition: PartitionID, scale: Int? = nil) -> Recount {
        Recount(
            partition, from: RecordKey.first(at: partitioning.positions(of: partition).lowerBound),
            scale: scale ?? trees[partition.index].scale, isFiner: scale != nil)
    }

    /// A partition whose leaves have so many keys each that to compare a few of them means to read
    /// most others, and the scale that it is to have.
    private mutating func nextToRefine(_ context: ShardContext) -> (PartitionID, scale: Int)? {
        let scaleMax = min(context.settings.treeScaleMax, Segments.scaleMax(of: partitioning))
        guard scaleMax > 0, !own.isEmpty else { return nil }
        for _ in 0..<Self.partitionsPerTick {
            nextLook = (nextLook + 1) % own.count
            let tree = trees[own[nextLook].index]
            let leaves = Segments.count(of: partitioning, scale: tree.scale)
            guard tree.isKnown, tree.scale < scaleMax,
                Int(tree.total.count) > leaves * context.settings.leafKeysMax
            else { continue }
            let scale = min(tree.scale + Self.scaleStep, scaleMax)
            return (own[nextLook], scale)
        }
        return nil
    }

    /// Partitions whose trees are known are scrubbed as well, evenly over a period: what the
    /// disk has lost, or changed, shows by then.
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

    /// Takes in what was read for counting; false where it was not for that.
    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ context: inout ShardContext
    ) -> Bool {
        guard recount?.token == token, let partition = recount?.partition else { return false }
        guard case .chunk(let found, let next) = outcome else {
            recount?.rest(context.now.monotonicNs)
            return true
        }
        context.pacer.spend(RangeScans.remainingCost(of: found))
        let records = found.filter(by: share)
        let isOver = next == nil
        let wasKnown = trees[partition.index].isKnown
        // Thousands of leaves would be held against nothing.
        let isEmpty =
            isOver && records.isEmpty && trees[partition.index].leaves.isEmpty
            && recount?.isEmpty ?? false
        var hasLost = !isEmpty && count(records, next, of: partition, &context)
        let finer = recount?.finer
        if isOver, let finer { hasLost = finer.total != trees[partition.index].total }
        if hasLost {
            findings.append(.recordsLost(partition))
            if recount?.hasSubtracted == true {
                invalidate(partitioning.positions(of: partition).lowerBound)
            }
        }
        guard isOver else { return true }
        recount = nil
        if let sinceNs = lookingSinceNs {
            lookedOver[partition] = sinceNs...max(sinceNs, context.now.monotonicNs)
            findings.append(.scrubbed(partition))
        }
        if var finer, wasKnown, !mustRecount {
            finer.cutMs = trees[partition.index].cutMs
            trees[partition.index] = finer
            whole.append(partition)
            context.batches.noteStore()
            return true
        }
        guard !wasKnown, !mustRecount else {
            mustRecount = false
            return true
        }
        uncounted.removeAll { $0 == partition }
        trees[partition.index].isKnown = true
        whole.append(partition)
        context.batches.noteStore()
        context.counters.treesCounted += 1
        return true
    }

    /// Makes the leaves what was read; returns whether the tree spoke of something that is not
    /// there.
    private mutating func count(
        _ records: [Record], _ next: [UInt8]?, of partition: PartitionID,
        _ context: inout ShardContext
    ) -> Bool {
        let each = Segments.count(of: partitioning, scale: trees[partition.index].scale)
        var corrections = 0
        var hasLost = false
        let found = recount?.count(records, next, context.routing) { segment, sum in
            let known = trees[partition.index][segment]
            guard known != sum else { return }
            trees[partition.index].set(sum, of: segment, of: each)
            corrections += 1
            hasLost = hasLost || known != .zero
        }
        for record in found?.damaged ?? [] { findings.append(.corruptRecord(name: record.key)) }
        if found?.hasDeparted ?? false { findings.append(.departedActors(partition)) }
        if trees[partition.index].isKnown, corrections > 0 {
            context.counters.segmentsCorrected += UInt64(corrections)
            whole.append(partition)
            context.batches.noteStore()
        }
        return hasLost
    }
}
