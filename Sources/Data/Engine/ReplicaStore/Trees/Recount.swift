internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Counts a partition's records while they keep changing: to build its tree, census and expiry
/// index, to find what the disk has lost, or to refine its leaves.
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
    /// Of the part that was read; nil for a tree of only some keys.
    private(set) var census: KeyCensus?
    /// Whether the expiry index may lack keys of the partition.
    private let buildsIndex: Bool
    /// Whether the first read has been paid for, as it is where clients wait for the census.
    var isPrepaid = false
    /// The current segment and its sum so far.
    private var segment = 0
    private var sum = KeySum.zero
    /// Where the next scan starts.
    private var from: [UInt8]
    /// Digests written since the scan began, by record name.
    private var stored: [[UInt8]: KeyMark] = [:]
    private var lifetimes: [[UInt8]: (Lifetime, Database)] = [:]
    private(set) var token: UInt64?
    /// Whether a store has subtracted a digest from what was counted so far. That is wrong if the
    /// store replaced a record that the disk had lost.
    private(set) var hasSubtracted = false
    /// Whether a record or block could not be read, and is missing from the sums.
    private(set) var hasMetCorruption = false
    private(set) var restUntilNs: UInt64 = 0

    init(
        _ partition: PartitionID, from: [UInt8], scale: Int, isFiner: Bool, hasCensus: Bool = false,
        buildsIndex: Bool = false
    ) {
        (census, self.buildsIndex) = (hasCensus ? KeyCensus(isExact: true) : nil, buildsIndex)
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
            finer?.replace(old, with: new, at: position, in: segment, of: count)
            return
        }
        if name.lexicographicallyPrecedes(from) {
            sum.replace(old, with: new, at: position)
        } else if token != nil {
            stored[name] = new
            // The disk has stalled: abandon the scan.
            if stored.count > Self.storedMax { forget() }
        }
    }

    mutating func note(_ name: [UInt8], in database: Database, from old: Lifetime, to new: Lifetime)
    {
        if name.lexicographicallyPrecedes(from) {
            census?.replace(old, with: new, in: database)
        } else if token != nil {
            lifetimes[name] = (new, database)
        }
    }

    mutating func read(_ last: Position, _ scans: inout RangeScans, _ context: inout ShardContext) {
        invariant(token == nil, "a recount has two scans in flight")
        let limits = ScanLimits(
            entriesMax: context.settings.countedMax, bytesMax: Self.chunkBytesMax, cells: .verified)
        if !isPrepaid { context.pacer.spend(RangeScans.advanceCost) }
        token = scans.begin(from: from, to: RecordKey.end(of: last), limits, &context)
    }

    /// Abandons a failed scan and delays the retry.
    mutating func rest(_ nowNs: UInt64) {
        forget()
        restUntilNs = nowNs + Self.retryDelayNs
    }

    private mutating func forget() {
        (token, stored, lifetimes) = (nil, [:], [:])
    }

    /// Whether nothing has been found or written so far.
    var isEmpty: Bool { segment == 0 && sum == .zero && stored.isEmpty }

    /// - Parameter set: receives each completed segment, unless the tree is being refined.
    mutating func count(
        _ records: [Record], _ next: [UInt8]?, _ context: ShardContext,
        _ findings: inout [TreeFinding], _ set: (Int, KeySum) -> Void
    ) {
        let (routing, partitioning, scale) = (context.routing, context.routing.partitioning, scale)
        func isRead(_ name: [UInt8]) -> Bool {
            next.map { name.lexicographicallyPrecedes($0) } ?? true
        }
        var hasDeparted = false
        // Sums do not depend on the order.
        var found = stored.filter { isRead($0.key) }.map {
            (position: RecordKey.position(of: $0.key), digest: $0.value)
        }
        for (name, (lifetime, database)) in lifetimes where isRead(name) {
            census?.replace(.over, with: lifetime, in: database)
        }
        for record in records {
            let isCurrent = stored[record.key] == nil
            // Every record is a head, so one that does not decode is corrupt.
            guard let object = try? Object(head: record.value) else {
                hasMetCorruption = hasMetCorruption || isCurrent
                if isCurrent { findings.append(.corruptRecord(name: record.key)) }
                census?.noteUnreadable()
                continue
            }
            if census != nil { count(object, of: record, context, &findings) }
            guard isCurrent else { continue }
            let position = RecordKey.position(of: record.key)
            found.append((position, object.digest(at: position)))
            if object.hasDroppedValue, let key = record.objectKey {
                findings.append(.droppedValue(key, object))
            }
            hasDeparted = hasDeparted || !object.idleActors(of: routing.departed).isEmpty
        }
        if hasDeparted { findings.append(.departedActors(partition)) }
        let each = Segments.count(of: partitioning, scale: scale)
        func segmentOf(_ position: Position) -> Int {
            Segments.index(of: position, partitioning, scale: scale)
        }
        func advance(to place: Int) {
            while segment < place {
                if finer == nil {
                    set(segment, sum)
                } else {
                    finer?.set(sum, of: segment, of: each)
                }
                (segment, sum) = (segment + 1, .zero)
            }
        }
        for (position, digest) in found.sorted(by: { $0.position < $1.position }) {
            advance(to: segmentOf(position))
            sum.replace(.none, with: digest, at: position)
        }
        // The segment in which the next chunk begins stays open.
        advance(to: next.map { segmentOf(RecordKey.position(of: $0)) } ?? each)
        from = next ?? from
        forget()
    }

    /// Counts the key, and reports it if the expiry index may lack it. That holds also for a record
    /// that was replaced meanwhile: a store that keeps the expiry time writes no entry.
    private mutating func count(
        _ stored: Object, of record: Record, _ context: ShardContext,
        _ findings: inout [TreeFinding]
    ) {
        let flushStamp = context.routing.flushStamp
        let hasFlushed = flushStamp > .zero && stored.hasEvent(upTo: flushStamp)
        var object = stored
        if hasFlushed { object.dropEntries(upTo: flushStamp) }
        let (name, lifetime) = (record.key, object.lifetime)
        if lifetimes[name] == nil, lifetime != .over {
            census?.replace(.over, with: lifetime, in: RecordKey.database(ofHead: name.span))
        }
        let isUnclear = hasFlushed || buildsIndex && object.mayHideFieldTTLs
        let dueMs = isUnclear ? 0 : ExpiryEntry.dueMs(of: object, record.objectKey, lifetime)
        if dueMs <= (buildsIndex ? .max - 1 : context.expiredMs), let key = record.objectKey {
            findings.append(.expiring(ExpiryEntry(key: key, dueMs: dueMs)))
        }
    }
}
