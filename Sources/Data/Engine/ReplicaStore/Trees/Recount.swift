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
    private static let retryDelayNs: UInt64 = 1_000_000_000
    /// Writes that can be remembered during one scan.
    private static let storedMax = 16_384

    let partition: PartitionID
    /// See `Segments`.
    let scale: Int
    /// The refined tree that is being built to replace the current one.
    private(set) var finer: SumTree?
    /// The current segment and its sum so far.
    private var segment = 0
    private var sum = KeySum.zero
    /// Where the next scan starts.
    private var from: [UInt8]
    /// Digests written since the scan began, by record name.
    private var stored: [[UInt8]: KeyMark] = [:]
    private(set) var token: UInt64?
    /// Whether a store has subtracted a digest from what was counted so far. That is wrong if the
    /// store replaced a record that the disk had lost.
    private(set) var hasSubtracted = false
    /// Whether a record or block could not be read, and is missing from the sums.
    private(set) var hasMetCorruption = false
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
        if injected(.finerTreesMissStores), finer != nil { return }
        let segment = Segments.index(of: position, partitioning, scale: scale)
        if old != .none, name.lexicographicallyPrecedes(from) { hasSubtracted = true }
        guard segment >= self.segment else {
            // The segment is already counted, and the current tree has the change.
            let count = Segments.count(of: partitioning, scale: scale)
            finer?.replace(old, with: new, in: segment, of: count)
            return
        }
        if name.lexicographicallyPrecedes(from) {
            sum.replace(old, with: new)
        } else if token != nil {
            stored[name] = new
            // The disk has stalled: abandon the scan.
            if stored.count > Self.storedMax { forget() }
        }
    }

    mutating func read(_ last: Position, _ scans: inout RangeScans, _ context: inout ShardContext) {
        invariant(token == nil, "a recount has two scans in flight")
        let limits = ScanLimits(
            entriesMax: context.settings.countedMax, bytesMax: Self.chunkBytesMax, cells: .verified)
        context.pacer.spend(RangeScans.advanceCost)
        token = scans.begin(from: from, to: RecordKey.end(of: last), limits, &context)
    }

    /// Abandons a failed scan and delays the retry.
    mutating func rest(_ nowNs: UInt64) {
        forget()
        restUntilNs = nowNs + Self.retryDelayNs
    }

    private mutating func forget() {
        token = nil
        stored = [:]
    }

    /// Whether nothing has been found or written so far.
    var isEmpty: Bool { segment == 0 && sum == .zero && stored.isEmpty }

    /// - Parameter set: receives each completed segment, unless the tree is being refined.
    mutating func count(
        _ records: [Record], _ next: [UInt8]?, _ routing: Routing, _ findings: inout [TreeFinding],
        _ set: (Int, KeySum) -> Void
    ) {
        let (partitioning, scale) = (routing.partitioning, scale)
        func segmentOf(_ name: [UInt8]) -> Int {
            Segments.index(of: RecordKey.position(of: name), partitioning, scale: scale)
        }
        var hasDeparted = false
        // Sums do not depend on the order.
        var found = stored.filter { name, _ in
            next.map { name.lexicographicallyPrecedes($0) } ?? true
        }
        .map { (segment: segmentOf($0.key), digest: $0.value) }
        for record in records where stored[record.key] == nil {
            // Every record is a head, so one that does not decode is corrupt.
            guard let object = try? Object(head: record.value) else {
                hasMetCorruption = true
                findings.append(.corruptRecord(name: record.key))
                continue
            }
            let digest = object.digest(at: RecordKey.position(of: record.key))
            found.append((segmentOf(record.key), digest))
            if object.hasDroppedValue, let key = record.objectKey {
                findings.append(.droppedValue(key, object))
            }
            hasDeparted = hasDeparted || !object.idleActors(of: routing.departed).isEmpty
        }
        if hasDeparted { findings.append(.departedActors(partition)) }
        let each = Segments.count(of: partitioning, scale: scale)
        // The segment in which the next chunk begins stays open.
        found.append((next.map(segmentOf) ?? each, .none))
        for (place, digest) in found.sorted(by: { $0.segment < $1.segment }) {
            while segment < place {
                if finer == nil {
                    set(segment, sum)
                } else {
                    finer?.set(sum, of: segment, of: each)
                }
                (segment, sum) = (segment + 1, .zero)
            }
            sum.replace(.none, with: digest)
        }
        from = next ?? from
        forget()
    }
}
