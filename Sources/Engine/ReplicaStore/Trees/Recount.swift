internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Counts a partition's records while they keep changing: to build its tree, to find what the disk
/// has lost, or to refine its leaves.
///
/// Records are read in order, off the loop. A scan may or may not see writes made while it runs, so
/// their digests are noted and take precedence. Writes to the part already read change the sum
/// directly.
struct Recount: Sendable {
    private static let chunkBytesMax = 256 << 10
    private static let restNs: UInt64 = 1_000_000_000
    /// What may be noted while a chunk is read.
    private static let storedMax = 16_384

    let partition: PartitionID
    /// Of the segments that are counted: see `Segments`.
    let scale: Int
    /// The tree that is made, where there is another one until it is done.
    private(set) var finer: SumTree?
    /// The segment that is being counted, and what was found of it so far.
    private var segment = 0
    private var sum = KeySum.zero
    /// Where to read on.
    private var from: [UInt8]
    /// Marks of what was stored since the request, by the records' names.
    private var stored: [[UInt8]: KeyMark] = [:]
    private(set) var token: UInt64?
    /// Whether a store has subtracted a digest from what was counted so far. That is wrong if the
    /// store replaced a record that the disk had lost.
    private(set) var hasSubtracted = false
    private(set) var restUntilNs: UInt64 = 0

    init(_ partition: PartitionID, from: [UInt8], scale: Int, isFiner: Bool) {
        self.partition = partition
        self.from = from
        self.scale = scale
        if isFiner { finer = SumTree(isKnown: true, scale: scale) }
    }

    mutating func note(
        _ name: [UInt8], _ position: Position, _ partitioning: Partitioning, from old: KeyMark,
        to new: KeyMark
    ) {
        let segment = Segments.index(of: position, partitioning, scale: scale)
        if old != .none, name.lexicographicallyPrecedes(from) { hasSubtracted = true }
        guard segment >= self.segment else {
            // Counted before: the tree that there is has it.
            if injected(.finerTreesMissStores), new != .none { return }
            let count = Segments.count(of: partitioning, scale: scale)
            finer?.replace(old, with: new, in: segment, of: count)
            return
        }
        if name.lexicographicallyPrecedes(from) {
            sum.replace(old, with: new)
        } else if token != nil {
            stored[name] = new
            // The disk stalls: what it says in the end comes too late.
            if stored.count > Self.storedMax { forget() }
        }
    }

    mutating func read(_ last: Position, _ scans: inout RangeScans, _ context: inout ShardContext) {
        let limits = ScanLimits(
            entriesMax: context.settings.countedMax, bytesMax: Self.chunkBytesMax)
        context.pacer.spend(RangeScans.advanceCost)
        token = scans.begin(from: from, to: RecordKey.end(of: last), limits, &context)
    }

    /// What was asked for cannot be had now.
    mutating func rest(_ nowNs: UInt64) {
        forget()
        restUntilNs = nowNs + Self.restNs
    }

    private mutating func forget() {
        token = nil
        stored = [:]
    }

    /// Whether nothing was found so far, nor stored meanwhile.
    var isEmpty: Bool { segment == 0 && sum == .zero && stored.isEmpty }

    /// - Parameter set: gets each segment that is counted, but for those of a finer tree.
    /// - Returns: those that cannot be read, and whether any speaks of members that are gone.
    mutating func count(
        _ records: [Record], _ next: [UInt8]?, _ routing: Routing, _ set: (Int, KeySum) -> Void
    ) -> (damaged: [Record], hasDeparted: Bool) {
        let partitioning = routing.partitioning
        var damaged: [Record] = []
        var hasDeparted = false
        var found = stored.filter { name, _ in
            next.map { name.lexicographicallyPrecedes($0) } ?? true
        }.sorted { $0.key.lexicographicallyPrecedes($1.key) }
        for record in records where stored[record.key] == nil {
            // Every record is a head: one that is no object is corrupt.
            guard let object = try? Object(decoding: record.value) else {
                damaged.append(record)
                continue
            }
            found.append((record.key, object.digest(at: RecordKey.position(of: record.key))))
            hasDeparted = hasDeparted || !object.idleActors(of: routing.departed).isEmpty
        }
        let each = Segments.count(of: partitioning, scale: scale)
        let end =
            next.map {
                Segments.index(of: RecordKey.position(of: $0), partitioning, scale: scale)
            } ?? each
        // What was read lies from this segment on up to where the next chunk begins.
        var sums = Array(repeating: KeySum.zero, count: end - segment + 1)
        sums[0] = sum
        for (name, mark) in found {
            let place = Segments.index(
                of: RecordKey.position(of: name), partitioning, scale: scale)
            sums[place - segment].replace(.none, with: mark)
        }
        for (place, sum) in zip(segment..<end, sums) {
            if finer == nil { set(place, sum) } else { finer?.set(sum, of: place, of: each) }
        }
        segment = end
        sum = sums[sums.count - 1]
        from = next ?? from
        forget()
        return (damaged, hasDeparted)
    }
}
