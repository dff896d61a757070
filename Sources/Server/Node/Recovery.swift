internal import Engine
internal import Essentials
internal import Logging
internal import Membership
internal import Placement
internal import Records
internal import Storage

/// What a start does with a database that lacks something, before anybody hears of this node.
///
/// The node is taken for one whose directory was put back to an earlier state: it may have
/// forgotten votes, entries and dots. What it has lost of its partitions the other replicas give
/// back, and until then it answers for none of them: see `Gaps`. All of this is stored before the
/// recovery is over, and done once more where the start ends before that.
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
            // The facts are read one by one, and some only later.
            if isWanted { try NodeFacts(storage: storage).check(closing: storage) }
            return storage
        } catch {
            guard isWanted, error.isDamage else { throw error }
            log.error("the data is damaged and is recovered", ["reason": .text(error.reason)])
            let (storage, losses) = try RocksDBStorage.recover(options)
            for loss in losses { log.error("this is damaged or lost", ["what": .text(loss)]) }
            return storage
        }
    }

    /// Puts the node's own records in order, as far as they are there.
    func begin() throws(StorageError) {
        try takeOverTables()
        try facts.forgetDoubtful()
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
            "this node takes the place again that it has in the cluster",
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
            "recovered what is readable; the rest comes from the other replicas, who serve until "
                + "then", [:])
    }

    /// Records of tables that no list tells of any more. Which of two is the newer nobody knows,
    /// and need not: `Salvage` puts them together.
    private func takeOverTables() throws(StorageError) {
        var batch = WriteBatch()
        var failure: StorageError?
        let (storage, facts) = (storage, facts)
        func write() throws(StorageError) {
            try facts.write(batch)
            batch = WriteBatch()
        }
        try storage.readSetAside { family, key, found in
            guard failure == nil else { return }
            do throws(StorageError) {
                var own: [UInt8]?
                if case .found(let value) = try storage.read(key, from: family, mayBlock: true) {
                    own = value
                }
                guard let value = Salvage.merge(family, key, own, found), value != own else {
                    return
                }
                batch.put(key, value, in: family)
                if batch.byteCount > Self.batchBytes { try write() }
            } catch {
                failure = error
            }
        } tableRead: { () throws(StorageError) in
            if let failure { throw failure }
            try write()
        }
    }
}
