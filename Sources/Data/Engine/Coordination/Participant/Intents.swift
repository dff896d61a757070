internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// The prepared writes that this replica has stored, and neither applied nor dropped.
///
/// An intent normally ends when its write arrives. One that outlives its transaction's lock, or a
/// restart, is *in doubt*: it blocks its key until the janitor has learned the decision.
struct Intents: Sendable {
    private struct Intent: Sendable {
        let id: TransactionID
        let record: [UInt8]
        /// In `stored`.
        let home: UInt64
        var isInDoubt = false
        /// It is a patch that this replica cannot apply before it has read the others.
        var lacksBase = false
    }

    /// An `IntentRecord` with unresolved intents.
    private struct Stored: InFlight {
        let name: [UInt8]
        /// Of the topology at its arrival; 0 after a restart.
        let epoch: UInt64
        let id: TransactionID
        var count = 0
        /// Empty once it is in a closed batch.
        var value: [UInt8] = []
    }

    private struct Doubt: Sendable {
        var count = 0
        /// When to ask the janitor.
        var dueNs: UInt64
        /// From then on it may be bypassed: see `mayBypass`. 0 once it may, and only keys that
        /// need a majority stay blocked.
        var blocksUntilNs: UInt64
        var wasBypassed = false
    }

    /// How long keys wait for a decision that cannot be learned.
    static let waitNs: UInt64 = 4_000_000_000
    /// The write may only be waiting for the disk.
    private static let graceNs: UInt64 = 30_000_000
    private static let retryNs: UInt64 = 500_000_000
    private static let repairedAtOnceMax = 256
    /// The record of a key that the transaction has only read. No object is encoded like it.
    static let unchanged: [UInt8] = [0]
    /// Room for two of the largest transactions.
    private static let (countMax, bytesMax) = (1 << 18, 1 << 30)
    private static let valueSizeMax = 1 << 20

    /// The next transaction's intent can arrive before the previous one's write.
    private var byKey = KeyTable<InlineFirst<Intent>>()
    private var stored = FlightTable<Stored>()
    /// The records of the open batch.
    private var open: [(id: TransactionID, home: UInt64)] = []
    /// Looked up, or iterated in sorted order.
    private var doubts: [TransactionID: Doubt] = [:]
    private var bytes = 0
    /// When a recovery last dropped an intent of each key, until the key has been repaired.
    private var droppedNs = KeyTable<UInt64>()
    private var nextRepair: (ns: UInt64, index: Int) = (0, 0)
    @inline(__always) var isEmpty: Bool { byKey.isEmpty }
    @inline(__always) var doubtCount: Int { doubts.count }
    var isFull: Bool { byKey.count + droppedNs.count >= Self.countMax || bytes >= Self.bytesMax }
    var keys: [ObjectKey] { byKey.keys }

    /// Why no further intent is stored for a peer; nil if it is.
    func refusal(_ context: borrowing ShardContext) -> PeerMessage.Refusal? {
        !context.space.allows(.reserve) ? .diskFull : isFull ? .overloaded : nil
    }

    /// Whether this replica's copy lacks no write that it was prepared for.
    @inline(__always)
    func isClear(_ key: ObjectKey) -> Bool {
        if injected(.directAfterDrop) { return !contains(key) }
        return !contains(key) && !wasDropped(on: key, sinceNs: 0)
    }

    func contains(_ key: ObjectKey) -> Bool { byKey.contains(key) }

    /// Whether a transaction that still has its lock is about to write the key.
    func isPrepared(_ key: ObjectKey) -> Bool { find(key) { !$0.isInDoubt } != nil }

    /// The same, unless the object has that write already.
    @inline(never)
    func isPrepared(_ key: ObjectKey, beyond object: borrowing Object) -> Bool {
        let (known, version) = (object.context, object.versions.highest)
        return find(key) {
            !$0.isInDoubt
                && (try? Object(headOfSent: $0.record)).map {
                    known.includes($0.context) && $0.versions.highest <= version
                } != true
        } != nil
    }

    func containsKey(in positions: ClosedRange<Position>) -> Bool {
        byKey.keys.indices.contains {
            positions.contains(byKey.keys[$0].position)
                && byKey.values[$0].contains(where: \.isInDoubt)
        }
    }

    /// Moves wait for intents, but not for ever: the decision's partition may need one first.
    var oldestEpoch: UInt64 {
        stored.least { doubts[$0.id]?.blocksUntilNs == 0 ? .max : $0.epoch }
    }

    func writes(of id: TransactionID) -> [TransactionDecision.Write] {
        byKey.keys.indices.compactMap { index in
            byKey.values[index].first { $0.id == id && $0.record != Self.unchanged }.map {
                .init(key: byKey.keys[index], record: $0.record)
            }
        }
    }

    func record(of id: TransactionID, on key: ObjectKey) -> [UInt8]? {
        find(key) { $0.id == id }.map { byKey.values[$0.index][$0.place].record }
    }

    private func find(_ key: ObjectKey, where matches: (Intent) -> Bool) -> (
        index: Int, place: Int
    )? {
        guard let index = byKey.index(of: key) else { return nil }
        return byKey.values[index].firstIndex(where: matches).map { (index, $0) }
    }

    // MARK: Storing

    /// Adds an intent to the open batch.
    mutating func add(
        _ record: [UInt8], of id: TransactionID, on key: ObjectKey, _ context: inout ShardContext
    ) {
        guard find(key, where: { $0.id == id }) == nil else { return }
        if open.last?.id != id
            || stored.update(open[open.count - 1].home, { $0.value.count < Self.valueSizeMax })
                != true
        {
            let name = IntentRecord.name(id, first: key.position, batch: context.batches.open)
            open.append(
                (id, stored.insert(Stored(name: name, epoch: context.routing.epoch, id: id))))
        }
        context.preparedWrites[id.driver, default: 0] += 1
        let home = open[open.count - 1].home
        _ = stored.update(home) { IntentRecord.append(key, record, to: &$0.value) }
        insert(Intent(id: id, record: record, home: home), on: key)
        context.batches.noteStore()
        context.work.noteStored(bytes: record.count)
    }

    private mutating func insert(_ intent: Intent, on key: ObjectKey) {
        _ = stored.update(intent.home) { $0.count += 1 }
        bytes += intent.record.count
        byKey.values[byKey.index(of: key) ?? byKey.insert(InlineFirst(), for: key)].append(intent)
    }

    @inline(__always)
    mutating func finishBatch(adding add: (WriteBatch.Change) -> Void) {
        while let (_, home) = open.popLast() {
            _ = stored.update(home) {
                add(.put(.meta, key: $0.name, value: exchange(&$0.value, with: [])))
            }
        }
    }

    /// After a change of the number of shards, a record has keys of several. Each recovers all of
    /// it, so that whichever finishes first can delete it.
    mutating func restore(_ records: [IntentRecord], _ context: inout ShardContext) {
        if injected(.tearsAfterRestart) { return }
        for record in records
        where record.writes.contains(where: {
            context.isOfThisShard(context.routing.partition(of: $0.key))
        }) {
            let home = stored.insert(Stored(name: record.name, epoch: 0, id: record.id))
            for write in record.writes {
                insert(Intent(id: record.id, record: write.record, home: home), on: write.key)
            }
            for write in record.writes { doubt(record.id, on: write.key, &context) }
        }
    }

    // MARK: Resolving

    func contains(_ record: [UInt8], on key: ObjectKey) -> Bool {
        find(key) { $0.record == record } != nil
    }

    /// A write has been merged. Returns the transaction whose intent it was.
    mutating func remove(_ record: [UInt8], on key: ObjectKey, _ context: inout ShardContext)
        -> TransactionID?
    {
        guard let found = find(key, where: { $0.record == record }) else { return nil }
        defer { remove(at: found, &context) }
        return byKey.values[found.index][found.place].id
    }

    mutating func remove(of id: TransactionID, on key: ObjectKey, _ context: inout ShardContext) {
        while let found = find(key, where: { $0.id == id }) { remove(at: found, &context) }
    }

    /// Returns the transaction and the key of each.
    ///
    /// - Parameter id: nil for those of all transactions.
    @discardableResult
    mutating func removeAll(of id: TransactionID?, _ context: inout ShardContext)
        -> [(TransactionID, ObjectKey)]
    {
        var removed: [(TransactionID, ObjectKey)] = []
        for key in byKey.keys {
            while let found = find(key, where: { id == nil || $0.id == id }) {
                removed.append((byKey.values[found.index][found.place].id, key))
                remove(at: found, &context)
            }
        }
        return removed
    }

    private mutating func remove(at found: (index: Int, place: Int), _ context: inout ShardContext)
    {
        let intent = byKey.values[found.index].remove(at: found.place)
        if byKey.values[found.index].isEmpty { byKey.remove(at: found.index) }
        bytes -= intent.record.count
        if intent.isInDoubt {
            doubts[intent.id]?.count -= 1
            if doubts[intent.id]?.count == 0 { doubts[intent.id] = nil }
        }
        let left = stored.update(intent.home) { home in
            home.count -= 1
            return home.count
        }
        invariant(left != nil, "an intent has outlived its record")
        if left == 0, let home = stored.remove(intent.home), home.value.isEmpty {
            context.write(.delete(.meta, key: home.name))
        }
    }

    /// The transaction has been recovered. It may have committed without this replica, which then
    /// lacks its write.
    mutating func drop(_ id: TransactionID, _ context: inout ShardContext) {
        for key in byKey.keys
        where find(key, where: { $0.id == id && $0.record != Self.unchanged }) != nil {
            droppedNs.values[droppedNs.index(of: key) ?? droppedNs.insert(0, for: key)] =
                context.now.monotonicNs
        }
        removeAll(of: id, &context)
    }

    @inline(__always) var hasDropped: Bool { !droppedNs.isEmpty }

    /// Whether a round that began at this time may have met the other replicas before they had a
    /// write, and meets this one after its intent has gone.
    @inline(__always)
    func wasDropped(on key: ObjectKey, sinceNs: UInt64) -> Bool {
        hasDropped && droppedNs.index(of: key).map { sinceNs < droppedNs.values[$0] } == true
    }

    /// This replica has merged the copies of a majority, in a round that began at this time.
    mutating func noteRepaired(_ key: ObjectKey, sinceNs: UInt64) {
        var isTooEarly = wasDropped(on: key, sinceNs: sinceNs)
        if injected(.earlyRoundEndsDrop) { isTooEarly = false }
        if !isTooEarly, let index = droppedNs.index(of: key) {
            droppedNs.remove(at: index)
        }
    }

    /// The next keys with dropped intents that this replica should read from a majority.
    mutating func takeUnrepaired(_ context: inout ShardContext) -> [ObjectKey] {
        guard hasDropped, context.now.monotonicNs >= nextRepair.ns else { return [] }
        let first = nextRepair.index < droppedNs.count ? nextRepair.index : 0
        let keys = Array(droppedNs.keys[first...].prefix(Self.repairedAtOnceMax))
        nextRepair = (context.now.monotonicNs + Self.retryNs / 2, first + keys.count)
        return keys.filter { key in
            let replicas = context.routing.allReplicas(of: key)
            var isNeeded =
                replicas.isStoredHere && !replicas.isSole
                && context.isOfThisShard(replicas.partition)
                && !context.routing.access(to: key).isLogged
            if injected(.forgetsDrops) { isNeeded = false }
            if !isNeeded { noteRepaired(key, sinceNs: .max) }
            return isNeeded && context.hasMajority(context.routing.replicas(of: key))
        }
    }

    // MARK: In doubt

    /// The transaction has no lock on the key any more.
    ///
    /// - Parameter hasWaited: whether the lock has already waited for the decision.
    mutating func doubt(
        _ id: TransactionID, on key: ObjectKey, hasWaited: Bool = false,
        _ context: inout ShardContext
    ) {
        guard let (index, place) = find(key, where: { $0.id == id && !$0.isInDoubt }) else {
            return
        }
        if injected(.dropsIntents) { return remove(at: (index, place), &context) }
        byKey.values[index][place].isInDoubt = true
        let nowNs = context.now.monotonicNs
        let isOver = hasWaited && Self.mayBypass(id, &context)
        let new = Doubt(
            dueNs: nowNs + Self.graceNs, blocksUntilNs: isOver ? 0 : nowNs + Self.waitNs)
        doubts[id, default: new].count += 1
    }

    mutating func noteMissingBase(of id: TransactionID, on key: ObjectKey) {
        if let (index, place) = find(key, where: { $0.id == id }) {
            byKey.values[index][place].lacksBase = true
        }
    }

    /// Whether the key's stored value must not be used.
    ///
    /// - Parameter isOrdered: whether the request waits for the locks of running transactions.
    @inline(never)
    mutating func blocks(_ key: ObjectKey, isOrdered: Bool, _ context: inout ShardContext) -> Bool {
        guard let index = byKey.index(of: key) else { return false }
        for intent in byKey.values[index]
        where !intent.lacksBase && (intent.isInDoubt || !isOrdered) {
            guard doubts[intent.id]?.blocksUntilNs == 0,
                context.atomicity(of: key) == .available
            else { return true }
            if doubts[intent.id]?.wasBypassed == false { context.counters.bypassedIntents += 1 }
            doubts[intent.id]?.wasBypassed = true
        }
        return false
    }

    /// Whether commands on the key should outwait their timeouts.
    func isWorthWaiting(for key: ObjectKey) -> Bool {
        find(key) { doubts[$0.id]?.blocksUntilNs ?? 0 > 0 } != nil
    }

    /// Decisions may be reachable now, so keys that nobody has used yet wait for them again.
    mutating func noteLinkOpened(_ now: Now) {
        for id in doubts.keys.sorted() where doubts[id]?.wasBypassed == false {
            doubts[id]?.blocksUntilNs = now.monotonicNs + Self.waitNs
            doubts[id]?.dueNs = 0
        }
    }

    /// Only if a majority of the decision's primaries is gone.
    private static func mayBypass(_ id: TransactionID, _ context: inout ShardContext) -> Bool {
        if injected(.bypassesSlowDecisions) { return true }
        let key = ObjectKey(TransactionDecision.key(of: id), in: .system)
        let replicas = context.routing.replicas(of: key)
        return !context.hasMajority(replicas)
    }

    mutating func tick(_ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs

        guard !doubts.isEmpty else { return }
        for (id, doubt) in doubts.sorted(by: { $0.key < $1.key }) {
            if doubt.blocksUntilNs <= nowNs {
                doubts[id]?.blocksUntilNs = Self.mayBypass(id, &context) ? 0 : nowNs
            }
            guard doubt.dueNs <= nowNs else { continue }
            doubts[id]?.dueNs = nowNs + Self.retryNs
            context.effects.append(.recoverTransaction(id))
        }
    }
}
