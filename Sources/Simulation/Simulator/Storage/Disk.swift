internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletCommands
internal import MartletConsensus
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// A node's storage: what its process has written, and what a power failure leaves of it.
struct Disk {
    /// The families, by the keys that RocksDB gets. Looked up, and sorted before it is iterated.
    private struct Tables {
        private var families = [[[UInt8]: [UInt8]]](repeating: [:], count: Family.allCases.count)

        subscript(family: Family) -> [[UInt8]: [UInt8]] {
            get { families[family.index] }
            _modify { yield &families[family.index] }
        }

        /// They are not among the objects, as scans skip them.
        var cells = CellRecords()

        var objects: Objects { Objects(table: self[.objects], cells: cells) }

        mutating func apply(_ change: WriteBatch.Change) {
            guard !cells.apply(change) else { return }
            switch change {
            case .put(let family, let key, let value): self[family][key] = value
            case .delete(let family, let key): self[family][key] = nil
            case .deleteRange(let family, let start, let end):
                self[family] = self[family].filter { key, _ in
                    key.lexicographicallyPrecedes(start) || !key.lexicographicallyPrecedes(end)
                }
            }
        }

        var flushMarks: [FlushMark] {
            self[.meta].keys.sorted { $0.lexicographicallyPrecedes($1) }
                .filter { $0.starts(with: FlushMark.keysStart) }
                .compactMap { try? FlushMark(key: $0, value: self[.meta][$0] ?? []) }
        }
    }

    /// The records of objects, by their keys.
    struct Objects {
        fileprivate let table: [[UInt8]: [UInt8]]
        let cells: CellRecords

        /// The whole record, also of a collection that has one for each cell.
        subscript(key: ObjectKey) -> [UInt8]? {
            let name = RecordKey.head(of: key)
            return table[name].map { cells.whole($0, named: name) }
        }

        fileprivate func contains(where isWanted: ([UInt8]) -> Bool) -> Bool {
            table.contains { isWanted(cells.whole($1, named: $0)) }
        }

        var isEmpty: Bool { table.isEmpty }

        /// Ascending by position.
        var keys: [ObjectKey] {
            table.keys.compactMap { (try? RecordKey.parseHead($0)) ?? nil }
                .sorted { $0.position < $1.position }
        }
    }

    /// What one pass of one shard's loop has stored.
    struct Batch {
        var shard: Int
        var number: UInt64
        var changes: [WriteBatch.Change]
    }

    /// What a node knows of itself. Always durable at once.
    struct Facts {
        var topology: Topology?
        /// Builds below this level refuse the directory.
        var directoryLevel = FeatureLevel.initial
        /// The stamp of the last flush that the topology has told of.
        var flushBegun: UInt64 = 0
        /// What the node holds writes for.
        var promise: Preparation?
        /// What the node has agreed to with the others.
        var consensus = RaftStored.empty
        /// As of the last clean stop.
        var trustHorizonMs: UInt64 = 0
        /// No actor epoch that was given out is greater.
        var epochCeilingMs: UInt64 = 0
        /// It was put back to an earlier state, or is a copy: the next start is told so by the
        /// file system.
        var isRestored = false
    }

    var facts = Facts()
    /// As the process sees it: RocksDB over the page cache.
    private var written = Tables()
    private var durable = Tables()
    private(set) var unsynced: [Batch] = []
    /// What `loseCell` has taken from paged collections.
    private var lostPages: [(key: [UInt8], value: [UInt8])] = []

    var records: Objects { written.objects }
    /// Hints and their accounts.
    var hints: [[UInt8]: [UInt8]] { written[.hints] }

    var keys: [ObjectKey] { records.keys }

    /// An empty disk, on which the node has been told again which member it is.
    var wiped: Disk {
        var empty = Disk()
        empty.facts.topology = facts.topology
        empty.facts.directoryLevel = facts.topology?.featureLevel ?? .initial
        return empty
    }

    /// In no particular order.
    var tombstones: [Position] {
        written[.objects].filter { Object.digest(of: Record(key: $0, value: $1)).isTombstone }
            .keys.map { RecordKey.position(of: $0) }
    }

    mutating func write(_ batch: Batch) {
        Self.apply(batch, to: &written)
        unsynced.append(batch)
    }

    /// Puts objects in past the log, above all that is written.
    mutating func ingest(_ records: [Record]) {
        for record in records {
            written[.objects][record.key] = record.value
            durable[.objects][record.key] = record.value
        }
        // The log must not bring back what they have replaced.
        var replayed = durable
        for batch in unsynced { Self.apply(batch, to: &replayed) }
        for record in records where replayed[.objects][record.key] != record.value {
            unsynced[unsynced.count - 1].changes.append(
                .put(.objects, key: record.key, value: record.value))
        }
    }

    /// Logs changes that belong to no shard's batch.
    mutating func writeFromWorker(_ changes: [WriteBatch.Change]) {
        for change in changes { written.apply(change) }
        guard unsynced.isEmpty else { return unsynced[unsynced.count - 1].changes += changes }
        for change in changes { durable.apply(change) }
    }

    /// Makes the first `count` unsynced batches durable and returns them.
    mutating func sync(_ count: Int) -> [Batch] {
        let synced = Array(unsynced.prefix(count))
        for batch in synced { Self.apply(batch, to: &durable) }
        unsynced.removeFirst(synced.count)
        return synced
    }

    /// - Precondition: all is synced.
    mutating func dropUnfinishedCopies() {
        invariant(unsynced.isEmpty, "a start finds what is not on the disk")
        let markers = scan(.meta, from: CopyMarker.keysStart, to: CopyMarker.keysEnd, .unlimited)
        for marker in markers.records {
            for change in CopyMarker.cleanup(of: marker.key, read: { written[.objects][$0] }) {
                written.apply(change)
                durable.apply(change)
            }
        }
    }

    /// What a start does first: drops what a flush covers that the last run had not come to.
    /// Returns whether there was any.
    ///
    /// - Precondition: all is synced.
    mutating func finishFlush(_ partitioning: Partitioning) -> Bool {
        invariant(unsynced.isEmpty, "a start finds what is not on the disk")
        let partitions = FlushMark.unfinished(facts.flushBegun, written.flushMarks, partitioning)
        guard facts.flushBegun > 0, !partitions.isEmpty else { return false }
        for partition in partitions {
            written.apply(RecordKey.deletion(of: partition, partitioning))
        }
        written[.hints] = written[.hints].filter { key, _ in
            let account = (try? HintRecord.parseAccountKey(key).partition)
                .flatMap { partitioning.partitions(named: $0).first }
            let hint = try? HintRecord.parseKey(key).position
            guard let partition = account ?? hint.map(partitioning.partition(of:)) else {
                return true
            }
            return !partitions.contains(partition)
        }
        written.apply(TreeLog.dropping(partitions, partitioning))
        let mark = FlushMark(shard: 0, shards: 1, stamp: facts.flushBegun)
        written.apply(.put(.meta, key: mark.key, value: mark.value))
        durable = written
        return true
    }

    /// The trees of a share of the keys, or of all, as the log has them; nil if it is unreadable.
    func trees(_ sharding: Sharding, share: UInt64? = nil) -> [SumTree]? {
        var trees = Array(
            repeating: SumTree(isKnown: records.isEmpty && share == nil),
            count: sharding.partitioning.count)
        let found = scan(.trees, from: TreeLog.keysStart, to: TreeLog.keysEnd, .unlimited).records
        for record in found where TreeLog.share(in: record.key) == share {
            guard (try? TreeLog.apply(record.value, to: &trees, sharding.partitioning)) != nil
            else { return nil }
        }
        return trees
    }

    /// What a start does next: reads the trees that the last run has left.
    ///
    /// - Precondition: all is synced.
    mutating func findTrees(_ sharding: Sharding) -> FoundTrees {
        invariant(unsynced.isEmpty, "a start finds what is not on the disk")
        let records = scan(.trees, from: TreeLog.keysStart, to: TreeLog.keysEnd, .unlimited).records
        let (trees, changes) = TreeLog.begin(
            records, sharding.partitioning, loops: sharding.shards,
            TreeLog.Format(facts.topology?.featureLevel ?? .initial),
            holdsData: !self.records.isEmpty)
        for change in changes { written.apply(change) }
        durable = written
        return trees
    }

    /// Marks every partition as unverified.
    mutating func openGaps(_ topology: Topology) {
        for change in Rollback.gaps(topology) {
            written.apply(change)
            durable.apply(change)
        }
    }

    var stampsUsedMs: UInt64 {
        let found = scan(
            .meta, from: TimestampHighWaterMark.keysStart, to: TimestampHighWaterMark.keysEnd,
            .unlimited)
        return TimestampHighWaterMark.latestMs(in: found.records.map(\.value))
    }

    /// Partitions of which something may be missing.
    var gaps: [PartitionName] {
        scan(.meta, from: NodeFactKey.gaps, to: NodeFactKey.gapsEnd, .unlimited).records
            .compactMap { NodeFactKey.gap(in: $0.key) }
    }

    var ballots: BallotRecords? {
        BallotRecords(
            scan(.meta, from: BallotRecords.keysStart, to: BallotRecords.keysEnd, .unlimited)
                .records)
    }

    /// The records of the accepted proposals among these.
    private static func accepted(_ records: [Record]) -> [(key: ObjectKey, record: [UInt8])] {
        BallotRecords(records.filter { $0.key.starts(with: BallotRecords.intentsStart) })?.accepted
            ?? []
    }

    var intents: [IntentRecord] {
        scan(.meta, from: IntentRecord.keysStart, to: IntentRecord.keysEnd, .unlimited).records
            .compactMap(IntentRecord.init)
    }

    /// Loses what was not synced, but for the first `survivors` batches of the log; returns the
    /// keys whose newest state is gone.
    mutating func losePower(survivors: Int) -> [ObjectKey] {
        _ = sync(survivors)
        var lost: [ObjectKey] = []
        for batch in unsynced {
            for key in batch.changes.flatMap(Self.keys) where !lost.contains(key) {
                lost.append(key)
            }
        }
        written = durable
        unsynced = []
        return lost
    }

    /// Including the keys of an intent, which may be the only copy of a committed write.
    private static func keys(of change: WriteBatch.Change) -> [ObjectKey] {
        if case .put(.meta, let key, let value) = change, key.starts(with: IntentRecord.keysStart) {
            return IntentRecord(Record(key: key, value: value))?.writes.map(\.key) ?? []
        }
        return key(of: change).map { [$0] } ?? []
    }

    /// What a change adds to, be it as a replica or as a hint.
    private static func key(of change: WriteBatch.Change) -> ObjectKey? {
        switch change {
        case .put(.objects, let key, _): (try? RecordKey.parseHead(key)) ?? nil
        case .put(.hints, let key, _): try? HintRecord.parseKey(key)
        case .put(.meta, let key, let value): accepted([Record(key: key, value: value)]).first?.key
        case .put, .delete, .deleteRange: nil
        }
    }

    /// Keys whose state the node loses if `earlier` is restored, ascending by position. That
    /// includes what `earlier` has of a partition that was still being streamed: a start drops it.
    func keysLost(to earlier: Disk, of node: NodeNumber) -> [ObjectKey] {
        let changed = keys.filter { key in
            records[key] != earlier.records[key]
                || earlier.facts.topology?.replicas(of: key).holders.contains(node) == false
        }
        // An intent is a copy of a write that may be committed already.
        let kept = earlier.intents
        let prepared = intents.flatMap { intent in
            let known = kept.filter { $0.id == intent.id }.flatMap(\.writes).map(\.key)
            return intent.writes.map(\.key).filter { !known.contains($0) }
        }
        let before = earlier.ballots?.accepted ?? []
        let accepted = (ballots?.accepted ?? []).filter { one in !before.contains { $0 == one } }
        return Set(changed + prepared + accepted.map(\.key)).sorted { $0.position < $1.position }
    }

    /// Keys of which this disk keeps hints that `earlier` does not have like that.
    func hintsThatDiffer(from earlier: Disk) -> [ObjectKey] {
        let keys = hints.keys.filter { hints[$0] != earlier.hints[$0] }
            .compactMap { try? HintRecord.parseKey($0) }
        return Set(keys).sorted { $0.position < $1.position }
    }

    var hasDurableRecords: Bool { !durable[.objects].isEmpty }

    /// Whether some of them hold values that do not expire: others may be gone at any time.
    var hasLastingValues: Bool {
        durable.objects.contains { record in
            guard let object = try? Object(decoding: record) else { return false }
            return object.hasValue && object.deadlineMs == nil
        }
    }

    var durableKeys: [ObjectKey] { durable.objects.keys }

    /// Whether some record cannot be read.
    var hasDamagedRecords: Bool {
        written.objects.contains { !Self.isReadable($0) }
    }

    static func isReadable(_ record: [UInt8]) -> Bool { (try? Object(decoding: record)) != nil }

    /// Whether a power failure may take away what was written to the key last.
    func hasUnsynced(_ key: ObjectKey) -> Bool {
        unsynced.contains { $0.changes.contains { Self.key(of: $0) == key } }
    }

    /// Changes a record behind everybody's back, in place and for ever.
    mutating func tamper(_ key: ObjectKey, _ change: (inout [UInt8]?) -> Void) {
        let name = RecordKey.head(of: key)
        change(&written[.objects][name])
        let record = written[.objects][name]
        durable[.objects][name] = record
        // Nor does a log bring back what was there.
        for batch in unsynced.indices {
            for place in unsynced[batch].changes.indices {
                guard case .put(.objects, name, _) = unsynced[batch].changes[place] else {
                    continue
                }
                unsynced[batch].changes[place] =
                    record.map { .put(.objects, key: name, value: $0) }
                    ?? .delete(.objects, key: name)
            }
        }
    }

    /// Loses one cell record or page of a large collection. Returns false if it has none.
    @discardableResult
    mutating func loseCell(of key: ObjectKey, at place: Int = 0) -> Bool {
        let names = written.cells.names(ofHead: RecordKey.head(of: key))
        guard !names.isEmpty else { return false }
        let (name, head) = (names[place % names.count], RecordKey.head(of: key))
        if PagedHead(head, written[.objects][head] ?? []) != nil, let value = written.cells[name] {
            lostPages.append((name, value))
        }
        let loss = WriteBatch.Change.delete(.objects, key: name)
        written.apply(loss)
        durable.apply(loss)
        for batch in unsynced.indices { unsynced[batch].changes.append(loss) }
        return true
    }

    /// With the pages that a fault has taken. A node rightly writes to a collection until it visits
    /// such a page, and the ledger must read what it writes.
    var intactCells: CellRecords {
        var cells = written.cells
        for (key, value) in lostPages where cells[key] == nil {
            _ = cells.apply(.put(.objects, key: key, value: value))
        }
        return cells
    }

    /// What is in place of a record that lies in a block which cannot be read: it is not found by
    /// scans, and a read of it fails.
    static let lostInBlock: [UInt8] = []

    func isLostInBlock(_ key: [UInt8]) -> Bool { written[.objects][key] == Self.lostInBlock }

    /// Whether the event is known here, as the process sees the disk: from the key's record, or
    /// from a hint that is kept for one of `targets`.
    func isWritten(_ dot: Dot, of key: ObjectKey, orFor targets: [NodeNumber]) -> Bool {
        Self.knows(written, dot, key, targets)
    }

    /// The same, of what a power failure leaves.
    func isDurable(_ dot: Dot, of key: ObjectKey, orFor targets: [NodeNumber]) -> Bool {
        Self.knows(durable, dot, key, targets)
    }

    /// Whether its durable record has the dot, and not only an intent.
    func hasMerged(_ dot: Dot, of key: ObjectKey) -> Bool {
        let record = durable[.objects][RecordKey.head(of: key)]
        return record.flatMap { try? Object(headOfSent: $0) }?.context.contains(dot) ?? false
    }
    private static func knows(
        _ tables: Tables, _ dot: Dot, _ key: ObjectKey, _ targets: [NodeNumber]
    ) -> Bool {
        var records = [tables[.objects][RecordKey.head(of: key)]].compactMap(\.self)
        records += accepted(tables[.meta].map { Record(key: $0, value: $1) }).filter {
            $0.key == key
        }.map(\.record)
        for target in targets {
            let name = HintRecord.key(target, key)
            records += tables[.hints].compactMap {
                $0.starts(with: name) ? try? HintRecord.parseValue($1).record : nil
            }
        }
        return records.contains { record in
            (try? Object(headOfSent: record))?.context.contains(dot) ?? false
        }
    }

    /// Changes every hint behind everybody's back. Accounts stay as they are.
    mutating func tamperHints(_ change: (inout [UInt8]) -> Void) {
        let accounts = HintRecord.accountsEnd
        for key in hints.keys.sorted(by: { $0.lexicographicallyPrecedes($1) })
        where !key.lexicographicallyPrecedes(accounts) {
            guard var value = hints[key] else { continue }
            change(&value)
            written[.hints][key] = value
            durable[.hints][key] = value
        }
    }

    mutating func forgetAll() {
        written = Tables()
        durable = Tables()
        unsynced = []
    }

    /// The value of a record, as the process sees it.
    subscript(family: Family, key: [UInt8]) -> [UInt8]? { written[family][key] }

    /// Whether some record of the range lies in a block that cannot be read.
    func hasDamage(from start: [UInt8], to end: [UInt8]) -> Bool {
        written[.objects].contains { key, value in
            value == Self.lostInBlock && !key.lexicographicallyPrecedes(start)
                && key.lexicographicallyPrecedes(end)
        }
    }

    /// The records with `start <= key < end`, up to a limit, and the key after them. What cannot be
    /// read is left out.
    func scan(
        _ family: Family, from start: [UInt8], to end: [UInt8], _ limits: ScanLimits
    ) -> (records: [Record], next: [UInt8]?) {
        let found = written[family]
            .filter {
                !$0.key.lexicographicallyPrecedes(start) && $0.key.lexicographicallyPrecedes(end)
                    && (family != .objects || $0.value != Self.lostInBlock)
            }
            .sorted { $0.key.lexicographicallyPrecedes($1.key) }
        var records: [Record] = []
        var bytes = 0
        for (key, value) in found {
            guard records.count < limits.entriesMax, bytes < limits.bytesMax else {
                return (records, key)
            }
            let isIncomplete =
                limits.cells == .verified && written.cells.whole(value, named: key).isEmpty
            records.append(Record(key: key, value: isIncomplete ? [] : value))
            bytes += key.count + value.count
        }
        return (records, nil)
    }

    /// Whether anything is kept for others.
    var hasHints: Bool {
        hints.keys.contains { (try? HintRecord.parseKey($0)) != nil }
    }

    /// The accounts of hints that a shard has.
    func hintAccounts(shard: Int, of sharding: Sharding) -> [HintAccountRecord] {
        let all = scan(
            .hints, from: HintRecord.accountsStart, to: HintRecord.accountsEnd, .unlimited
        ).records
        return all.compactMap { record in
            guard let (target, partition) = try? HintRecord.parseAccountKey(record.key),
                sharding.shard(of: partition) == shard
            else { return nil }
            return HintAccountRecord(target: target, partition: partition, value: record.value)
        }
    }

    private static func apply(_ batch: Batch, to tables: inout Tables) {
        for change in batch.changes { tables.apply(change) }
    }
}

/// Which shard of a node a key belongs to.
struct Sharding {
    var shards: Int
    var partitioning: Partitioning

    func shard(of position: Position) -> Int { partitioning.shard(of: position, among: shards) }

    func shard(of name: PartitionName) -> Int? {
        partitioning.meaning(of: name).map { $1.shard(of: $0, among: shards) }
    }
}
