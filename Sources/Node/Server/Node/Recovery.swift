internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords
internal import MartletStorage

/// What a start does with a database that lacks something, before anybody hears of this node.
///
/// The node is taken for one whose directory was put back to an earlier state: it may have
/// forgotten votes, entries and dots. What it has lost of its partitions the other replicas give
/// back, and until then it answers for none of them: see `UnverifiedPartitions`. All of this is
/// stored before the recovery is over, and done once more where the start ends before that.
struct Recovery {
    private static let batchBytes = 1 << 20

    let storage: RocksDBStorage
    let log: Log
    private var facts: NodeFacts { NodeFacts(storage: storage) }

    /// Opens the database, or with `isWanted` what is readable of a damaged one.
    static func open(
        _ options: StorageOptions, isWanted: Bool, _ log: Log
    ) throws(StorageError) -> RocksDBStorage {
        do throws(StorageError) {
            let storage = try RocksDBStorage(options)
            // Opening reads little: most damage shows only later.
            if isWanted { try NodeFacts(storage: storage).check(closing: storage) }
            return storage
        } catch {
            guard isWanted, error.isDamage else { throw error }
            log.error("the data is corrupt: starting recovery", ["reason": .text(error.reason)])
            let (storage, losses) = try RocksDBStorage.recover(options)
            for loss in losses {
                log.error("recovery found corrupt or missing data", ["what": .text(loss)])
            }
            return storage
        }
    }

    /// Puts the node's own records in order, as far as they are there.
    func begin() throws(StorageError) {
        try takeOverTables()
        try facts.forgetDoubtful()
        try repeatFlush()
    }

    /// Whether the directory says of which cluster this node is, and who there. One that was
    /// removed is told so, and takes nobody else's place.
    func knowsMember() throws(StorageError) -> Bool {
        guard try facts.storedID() != nil else { return false }
        return try facts.topology() != nil
    }

    /// Whether the directory begins with the backup of a whole cluster, and founds another one.
    func isRestored() throws(StorageError) -> Bool { try facts.restoredTopology() != nil }

    /// From now on this node is `member`, which has lost all that it held.
    func resume(as member: Member, _ topology: Topology) throws(StorageError) {
        try facts.resume(as: member, topology)
        log.warn(
            "this node resumes its existing membership in the cluster",
            ["node": .integer(Int(member.number.rawValue)), "id": .describing(member.id)])
    }

    /// Stores what follows for data, once the node knows who it is.
    func end() throws(StorageError) {
        if let topology = try facts.topology(), let id = try facts.storedID(),
            topology.member(id: id) != nil
        {
            try HintReading.recount(in: storage, topology.partitioning)
            try facts.noteGaps(topology)
        }
        try storage.endRecovery()
        log.warn(
            "recovered the readable data; the other replicas restore the rest and serve it "
                + "meanwhile", [:])
    }

    /// Takes over the SST files that the database no longer lists: see `Salvage`.
    private func takeOverTables() throws(StorageError) {
        // Known once the meta family is done, which comes first.
        var flushed: Timestamp?
        let losses = try storage.salvage { history, current throws(StorageError) in
            if history.family != .meta, flushed == nil { flushed = lastFlush }
            return Salvage.resolve(history, current: current, flushed: flushed ?? .zero)
        }
        for loss in losses {
            log.error("recovery found corrupt or missing data", ["what": .text(loss)])
        }
    }

    /// As far as the directory still knows.
    private var lastFlush: Timestamp {
        let stamps = [try? facts.topology()?.flushStamp, try? facts.number(NodeFactKey.flushBegun)]
        return Timestamp(rawValue: stamps.compactMap { $0 }.max() ?? 0)
    }

    /// Removes what the last flush covers. A lost file may have held its range deletions, or the
    /// marks that say it was carried out: without those the start would drop later writes too.
    private func repeatFlush() throws(StorageError) {
        let flushed = lastFlush
        guard flushed > .zero else { return }
        let limits = ScanLimits(entriesMax: .max, bytesMax: Self.batchBytes)
        var from: [UInt8]? = []
        while let start = from {
            var batch = WriteBatch()
            let end = try storage.scan(.objects, from: start, to: nil, limits: limits) {
                key, value in
                let record = RecordReading.copy(of: value)
                switch Salvage.unflushed(record, flushed) {
                case record: break
                case let rest?: batch.put(RecordReading.copy(of: key), rest, in: .objects)
                case nil: batch.delete(RecordReading.copy(of: key), in: .objects)
                }
                return true
            }
            if !batch.isEmpty { try facts.write(batch) }
            if case .more(let next) = end { from = next } else { from = nil }
        }
        var batch = WriteBatch()
        let mark = FlushMark(shard: 0, shards: 1, stamp: flushed.rawValue)
        batch.put(mark.key, mark.value, in: .meta)
        try facts.write(batch)
    }
}
