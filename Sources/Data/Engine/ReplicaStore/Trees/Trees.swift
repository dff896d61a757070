internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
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
    /// The same for censuses; some more than once.
    private var recounted: [PartitionID] = []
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
    /// Whether some partition's census may not be exact.
    private var mayLackCensus = false
    private var schedule = ScrubSchedule()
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
        trees = Array(repeating: empty, count: partitioning.count)
    }

    private var empty: SumTree {
        var tree = SumTree(isKnown: true)
        if share == nil { tree.census = KeyCensus(isExact: true) }
        return tree
    }

    mutating func start(with found: [SumTree]) {
        for partition in own {
            var tree = found[partition.index]
            if share == nil, tree.census == nil, tree.isKnown {
                // Until it is counted, all keys are taken for those of database 0.
                tree.census = KeyCensus(isExact: tree.total.count == 0)
                if tree.total.values > 0 { tree.census?.add(tree.total.values, in: .zero) }
            }
            trees[partition.index] = tree
        }
        mayLackCensus = share == nil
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
        (recounted, mayLackCensus) = (split.parts(of: recounted), share == nil)
        schedule.split(split)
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

    func isSealed(_ partition: PartitionID) -> Bool { sealed.contains(partition) }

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
        trees[partition.index].replace(old, with: new, at: position, in: leaf, of: count)
        touched.append((partition, leaf))
        if injected(.countsOverStores), new != .none { return }
        if recount?.partition == partition {
            recount?.note(name, position, partitioning, from: old, to: new)
        }
    }

    /// The same for the key's lifetime.
    mutating func note(_ key: ObjectKey, _ name: [UInt8], from old: Lifetime, to new: Lifetime) {
        let (partition, database) = (partitioning.partition(of: key.position), key.database)
        trees[partition.index].census?.replace(old, with: new, in: database)
        recounted.append(partition)
        if recount?.partition == partition { recount?.note(name, in: database, from: old, to: new) }
    }

    /// The expiry index begins, and has none of the stored keys.
    mutating func recountKeys() {
        for partition in inUse { trees[partition.index].census?.isExact = false }
        if let partition = recount?.partition { cancelRecount(of: partition) }
        mayLackCensus = true
    }

    private mutating func cancelRecount(of partition: PartitionID) {
        guard recount?.partition == partition else { return }
        if scrubStartNs != nil { scrub(partition) }
        (recount, mustRecount) = (nil, false)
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
        trees = Array(repeating: empty, count: partitioning.count)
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
        trees[partition.index] = empty
        touched.removeAll { $0.partition == partition }
        uncounted.removeAll { $0 == partition }
        if recount?.partition == partition { recount = nil }
        moved.removeAll { $0 == partition }
        sealed.remove(partition)
        lossy.remove(partition)
        whole.append(partition)
    }

    // MARK: Streams

    /// Makes the tree unknown until `unseal` or `drop`. It still follows the stores.
    mutating func seal(_ partition: PartitionID) {
        cancelRecount(of: partition)
        trees[partition.index].isKnown = false
        sealed.insert(partition)
        whole.append(partition)
    }

    /// Gives a sealed tree without keys the scale of its stream's source, as far as memory allows.
    mutating func adopt(scale: Int, for partition: PartitionID, _ settings: ShardSettings) {
        guard trees[partition.index].total.count == 0 else { return }
        replace(
            partition, by: trees[partition.index].emptied(scale: min(scale, scaleMax(settings))))
    }

    private mutating func replace(_ partition: PartitionID, by tree: SumTree) {
        trees[partition.index] = tree
        touched.removeAll { $0.partition == partition }
        whole.append(partition)
    }

    /// Adds the keys of an ingested file. `unseal` logs them.
    mutating func add(_ tree: SumTree, to partition: PartitionID) {
        invariant(sealed.contains(partition), "records were ingested past a known tree")
        trees[partition.index].add(tree)
    }

    mutating func unseal(_ partition: PartitionID, isCounted: Bool) {
        guard sealed.remove(partition) != nil else { return }
        if !isCounted, !uncounted.contains(partition) { uncounted.append(partition) }
        trees[partition.index].isKnown = !uncounted.contains(partition)
        whole.append(partition)
        mayLackCensus = share == nil
    }

    // MARK: The log

    /// Logs the changed trees and leaves in the closing batch.
    mutating func close(_ format: TreeLog.Format, into add: (WriteBatch.Change) -> Void) {
        guard !touched.isEmpty || !whole.isEmpty || !moved.isEmpty || !recounted.isEmpty else {
            return
        }
        var value: [UInt8] = []
        if !whole.isEmpty {
            for partition in whole { append(partition, format, to: &value) }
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
            TreeLog.append(leaves, format, to: &value)
            touched.removeAll(keepingCapacity: touched.count < 4096)
        }
        if !recounted.isEmpty { appendCensuses(format, to: &value) }
        lastNumber += 1
        loggedBytes += value.count
        if checkpoint == nil, loggedBytes > max(Self.logBytesMax, checkpointBytes) {
            checkpoint = (0, lastNumber, 0)
        }
        continueCheckpoint(format, into: &value, add)
        add(.put(.trees, key: key(lastNumber), value: value))
    }

    /// Logs the next whole tree. After the last one, deletes the log before the checkpoint.
    private mutating func continueCheckpoint(
        _ format: TreeLog.Format, into value: inout [UInt8], _ add: (WriteBatch.Change) -> Void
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
        append(own[next], format, to: &value)
        checkpoint = (next + 1, from, bytes + value.count - size)
    }

    private mutating func appendCensuses(_ format: TreeLog.Format, to value: inout [UInt8]) {
        defer { recounted.removeAll(keepingCapacity: recounted.count < 4096) }
        guard format == .level6 else { return }
        recounted.sort()
        for (index, partition) in recounted.enumerated()
        where index == 0 || partition != recounted[index - 1] {
            guard let census = trees[partition.index].census else { continue }
            TreeLog.append(census, of: partitioning.name(of: partition), to: &value)
        }
    }

    private func append(_ partition: PartitionID, _ format: TreeLog.Format, to value: inout [UInt8])
    {
        var tree = trees[partition.index]
        if lossy.contains(partition) { tree.isKnown = false }
        TreeLog.append(tree, of: partitioning.name(of: partition), format, to: &value)
    }

    // MARK: Counting

    /// Starts or continues a recount, as far as the pacer allows.
    mutating func tick(
        _ wakeNs: inout UInt64, _ scans: inout RangeScans, _ context: inout ShardContext
    ) {
        // A recount writes what it finds.
        guard context.space.allows(.upkeep) else { return }
        if recount == nil { recount = nextRecount(&context) }
        // Nothing is being counted, or the next read has to wait.
        guard let partition = recount?.partition, recount?.token == nil,
            context.now.monotonicNs >= recount?.restUntilNs ?? 0,
            recount?.isPrepaid == true || context.mayWorkInBackground(orWakeAt: &wakeNs)
        else { return }
        recount?.read(partitioning.positions(of: partition).upperBound, &scans, &context)
    }

    private mutating func nextRecount(_ context: inout ShardContext) -> Recount? {
        scrubStartNs = nil
        schedule.noteIdle(context.now)
        if let next = uncounted.first(where: { !sealed.contains($0) }) {
            return makeRecount(of: next)
        }
        if let index = corrupt.lastIndex(where: { !sealed.contains($0) }) {
            scrubStartNs = context.now.monotonicNs
            return makeRecount(of: corrupt.remove(at: index))
        }
        if mayLackCensus, suspected.isEmpty {
            if let next = own.first(where: {
                trees[$0.index].isKnown && trees[$0.index].census?.isExact != true
            }) {
                var recount = makeRecount(of: next)
                recount.isPrepaid = true
                return recount
            }
            mayLackCensus = false
        }
        if let (next, scale) = rescale(&context) { return makeRecount(of: next, scale: scale) }
        let next = suspected.popLast() ?? schedule.next(among: own, trees, context)
        return next.flatMap { sealed.contains($0) ? nil : makeRecount(of: $0) }
    }

    /// - Parameter scale: that of a refined tree to build.
    private func makeRecount(of partition: PartitionID, scale: Int? = nil) -> Recount {
        let tree = trees[partition.index]
        return Recount(
            partition, from: RecordKey.first(at: partitioning.positions(of: partition).lowerBound),
            scale: scale ?? tree.scale, isFiner: scale != nil, hasCensus: share == nil,
            buildsIndex: !tree.isKnown || tree.census?.isExact != true)
    }

    /// The partitions that have keys share the memory for leaves.
    private func scaleMax(_ settings: borrowing ShardSettings) -> Int {
        let count = own.count { !trees[$0.index].leaves.isEmpty || sealed.contains($0) }
        return Segments.scaleMax(of: partitioning, trees: count, bytesMax: settings.treeBytesMax)
    }

    /// Coarsens trees that take too much memory. Returns a partition with too many keys per leaf
    /// for efficient comparison, and its new scale.
    private mutating func rescale(_ context: inout ShardContext) -> (PartitionID, scale: Int)? {
        for _ in 0..<min(Self.partitionsPerTick, own.count) {
            nextRefinement = (nextRefinement + 1) % own.count
            let (partition, tree) = (own[nextRefinement], trees[own[nextRefinement].index])
            let leaves = Segments.count(of: partitioning, scale: tree.scale)
            let isCrowded = Int(tree.total.count) > leaves * context.settings.leafKeysMax
            guard tree.isKnown, isCrowded || tree.scale > 0 else { continue }
            let scaleMax = scaleMax(context.settings)
            if tree.scale > scaleMax {
                replace(partition, by: tree.coarsened(to: scaleMax))
                context.batches.noteStore()
            } else if isCrowded, tree.scale < scaleMax {
                return (partition, min(tree.scale + Self.scaleStep, scaleMax))
            }
        }
        return nil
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
        if recount?.isPrepaid == false { context.pacer.spend(RangeScans.remainingCost(of: found)) }
        recount?.isPrepaid = false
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
        if isLossy || isOver, isLossy != lossy.contains(partition) {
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
        let census = recount.take()?.census
        if let sinceNs = scrubStartNs {
            lastScrubs[partition] = sinceNs...max(sinceNs, context.now.monotonicNs)
            findings.append(.scrubbed(partition))
        }
        if exchange(&mustRecount, with: false) { return }
        if var finer, wasKnown {
            finer.cutMs = trees[partition.index].cutMs
            finer.scrubbedMs = trees[partition.index].scrubbedMs
            trees[partition.index] = finer
        } else if !wasKnown {
            uncounted.removeAll { $0 == partition }
            trees[partition.index].isKnown = true
            context.counters.treesCounted += 1
        }
        trees[partition.index].census = census
        if schedule.isScrubbing { trees[partition.index].scrubbedMs = context.now.wallMs }
        // Below feature level 6 the log has neither the census nor the time.
        guard finer != nil || !wasKnown || context.routing.level >= .sixth else { return }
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
        recount?.count(records, next, context, &findings) { segment, sum in
            let known = trees[partition.index][segment]
            // Equal sums may have different locators.
            trees[partition.index].set(sum, of: segment, of: each)
            guard known != sum else { return }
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
