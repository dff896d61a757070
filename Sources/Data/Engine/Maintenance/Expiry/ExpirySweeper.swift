internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Drops the payloads of expired keys, and removes expired fields, as the `ExpiryIndex` names them.
///
/// An expired key is invisible at once. This frees its space and takes it out of the key count.
/// The pacer slows down when clients are busy, which is when most keys expire. So each write with a
/// TTL also pays for two expiries of its size, and the sweeper keeps up with any rate of writes.
struct ExpirySweeper: MaintenanceJob {
    private struct Scan: Sendable {
        let token: UInt64
        let arc: Int
        let dueMs: UInt64
        /// Entries from this time on are not read.
        let endMs: UInt64
    }

    /// Eviction reads the same family.
    private static let firstToken: UInt64 = 1 << 63
    private static let scansMax = 16
    private static let scanSizes = 8...512
    private static let queuedMax = 8192
    private static let loadsMax = 4096
    /// Scans that find few entries cost more than these do. On average they are this far apart,
    /// which delays expiry by about a second if every partition has some. A burst is not delayed.
    private static let scanPauseNs: UInt64 = 5_000_000
    private static let scanBurstNs = 512 * scanPauseNs
    /// A busy arc is read only so far ahead: renewals leave many deletion markers beyond.
    private static let lookaheadMs: UInt64 = 1000
    /// Credit that is kept when writes pause, and the most debt.
    private static let creditRange = -(64 << 20)...256 * Pacer.recordCost
    private static let retryMsMin: UInt64 = 1000

    private(set) var wakeNs = UInt64.max
    private var scans: [Scan] = []
    private var lastToken = Self.firstToken
    private var scanDueNs: UInt64 = 0
    /// How many due entries the last scan of each arc has found. Looked up and never iterated.
    private var yields: [Int: Int] = [:]
    private var queue = FIFO<ExpiryEntry>()
    /// By task. Looked up and never iterated.
    private var loading: [UInt64: (entry: ExpiryEntry, payer: PurgeCredit.Payer)] = [:]
    private var lastTask: UInt32 = 0
    /// In the pacer's unit.
    private var credit = 0

    static func owns(_ token: ReadToken) -> Bool {
        token.family == .trees && token.number > firstToken
    }

    mutating func tick(_: Void, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        credit = min(max(credit, Self.creditRange.lowerBound), Self.creditRange.upperBound)
        credit += 2 * exchange(&store.expiryIndex.storedCost, with: 0)
        advance(&store, &context)
    }

    private mutating func advance(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard context.clock.isShared, context.expiredMs > context.settings.expiryGraceMs,
            context.space.allows(.reserve)
        else { return }
        // Most of the shard's room for loads is for clients.
        while let entry = queue.first,
            loading.count < min(Self.loadsMax, context.settings.parkedMax / 4 + 1),
            context.hashesToSweep.count < ShardContext.hashesToSweepMax,
            credit > 0 || context.mayWorkInBackground(orWakeAt: &wakeNs),
            begin(entry, payer: credit > 0 ? .credit : .pacer, &store, &context)
        {
            _ = queue.popFirst()
        }
        let untilMs = context.expiredMs - context.settings.expiryGraceMs
        while scans.count < Self.scansMax,
            queue.count + scans.count * Self.scanSizes.upperBound < Self.queuedMax,
            scanDueNs <= context.now.monotonicNs,
            let (arc, dueMs, from) = store.expiryIndex.takeDue(untilMs: untilMs)
        {
            scan(arc, dueMs: dueMs, from: from, &context)
        }
    }

    // MARK: Reading the index

    private mutating func scan(
        _ arc: Int, dueMs: UInt64, from: [UInt8], _ context: inout ShardContext
    ) {
        let (nowNs, yield) = (context.now.monotonicNs, yields[arc] ?? 0)
        if yield < Self.scanSizes.upperBound / 2 {
            scanDueNs = max(scanDueNs, nowNs - min(nowNs, Self.scanBurstNs)) + Self.scanPauseNs
        }
        lastToken += 1
        let endMs = yield > 0 ? context.expiredMs + Self.lookaheadMs : .max
        scans.append(Scan(token: lastToken, arc: arc, dueMs: dueMs, endMs: endMs))
        let count = min(max(4 * yield, Self.scanSizes.lowerBound), Self.scanSizes.upperBound)
        context.effects.append(
            .scan(
                from: from, to: ExpiryEntry.start(of: arc, atMs: endMs),
                ScanLimits(entriesMax: count, bytesMax: 256 << 10), ReadToken(.trees, lastToken),
                after: context.batches.holdForStores))
    }

    mutating func finishScan(
        _ token: ReadToken, _ outcome: ScanOutcome, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard Self.owns(token) else { return }
        guard let index = scans.firstIndex(where: { $0.token == token.number }) else {
            fatalError("a scan of the expiry index has ended twice")
        }
        let scan = scans.remove(at: index)
        guard case .chunk(let records, let next) = outcome else {
            scanDueNs = context.now.monotonicNs + Self.retryMsMin * 1_000_000
            return store.expiryIndex.rewind(scan.arc, toMs: scan.dueMs)
        }
        let untilMs = context.expiredMs - min(context.expiredMs, context.settings.expiryGraceMs)
        let due = records.lazy.compactMap { ExpiryEntry(name: $0.key) }.prefix {
            $0.dueMs <= untilMs
        }
        let count = queue.count
        for entry in due { queue.append(entry) }
        let yield = queue.count - count
        yields[scan.arc] = yield > 0 ? yield : nil
        let unread = yield < records.count ? records[yield].key : next
        let dueMs = unread.flatMap(ExpiryEntry.init)?.dueMs ?? scan.endMs
        if dueMs < .max { store.expiryIndex.rewind(scan.arc, toMs: dueMs, name: unread) }
        advance(&store, &context)
    }

    // MARK: Expiring keys

    /// Returns false if the store has no room for a load.
    private mutating func begin(
        _ entry: ExpiryEntry, payer: PurgeCredit.Payer, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        spend(Pacer.recordCost, of: payer, &context)
        let partition = context.routing.partition(of: entry.key)
        guard context.routing.holds(partition), !context.routing.isStreaming(entry.key) else {
            // The partition is either gone, or arriving.
            let isGone = store.trees.whole[partition]?.total.count == 0
            replace(entry, byMs: isGone ? .max : entry.dueMs, &store, &context)
            return true
        }
        if let handle = store.peek(entry.key) {
            expire(entry, handle, payer: payer, &store, &context)
            return true
        }
        lastTask &+= 1
        let task = BackgroundRequestKind.sweep.id(lastTask)
        guard KeyLoad.begin(entry.key, task: task, &store, &context) else { return false }
        loading[task] = (entry, payer)
        return true
    }

    mutating func finishLoad(
        _ load: KeyLoad, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let (entry, payer) = loading.removeValue(forKey: load.task) else {
            fatalError("a key was loaded for no entry of the expiry index")
        }
        switch load.outcome {
        case .loaded(let handle): expire(entry, handle, payer: payer, &store, &context)
        case .failed: replace(entry, byMs: entry.dueMs, &store, &context)
        }
    }

    private mutating func expire(
        _ entry: ExpiryEntry, _ handle: CacheHandle, payer: PurgeCredit.Payer,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        spend(store.size(of: handle, isPassSpent: false), of: payer, &context)
        let (dueMs, isDeleted) = store.expire(entry, handle: handle, &context)
        guard !isDeleted else { return }
        // Only a write removes fields. It comes to the other replicas too, and moves their entries.
        if dueMs <= context.expiredMs, context.home(of: entry.key) == context.routing.node,
            context.hashesToSweep.count < ShardContext.hashesToSweepMax
        {
            context.hashesToSweep.append(store.withObject(handle) { ExpiredHash(entry.key, $0) })
        }
        replace(entry, byMs: dueMs, &store, &context)
    }

    /// A key that is overdue is looked at again after as long as it is overdue.
    private func replace(
        _ entry: ExpiryEntry, byMs dueMs: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        store.expiryIndex.remove(entry, &context)
        guard dueMs < .max else { return }
        let nowMs = max(context.expiredMs, entry.dueMs)
        let pauseMs = min(
            max(nowMs - min(dueMs, nowMs), Self.retryMsMin), context.settings.expiryRetryMsMax)
        let atMs = dueMs > nowMs ? dueMs : nowMs + pauseMs
        store.expiryIndex.insert(ExpiryEntry(key: entry.key, dueMs: atMs), &context)
    }

    private mutating func spend(
        _ cost: Int, of payer: PurgeCredit.Payer, _ context: inout ShardContext
    ) {
        switch payer {
        case .credit: credit -= cost
        case .pacer: context.pacer.spend(cost)
        }
    }
}
