internal import MartletAntiEntropy
internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords
internal import MartletSearch
internal import MartletStorage

// What a node knows of itself where its directory has lost something: see `Recovery`.

extension NodeFacts {
    /// Reads every SST file and all facts; closes `storage` where that fails.
    func check(closing storage: RocksDBStorage) throws(StorageError) {
        do throws(StorageError) {
            try storage.verifyTables()
            _ = try storage.scan(.meta, from: [], to: nil, limits: .unlimited) { _, _ in true }
            _ = try storedID()
            _ = try topology()
            _ = try consensus()
            _ = try promise()
        } catch {
            storage.close()
            throw error
        }
    }

    /// Removes what may be a mixture of several states, or cannot be read. What was committed when
    /// the log was last summed up stays, and the ballot, which is doubted.
    func forgetDoubtful() throws(StorageError) {
        var batch = WriteBatch()
        let entries = NodeFactKey.raftEntries
        batch.deleteRange(from: entries, to: entries + [0xFF, 0xFF], in: .meta)
        batch.deleteRange(from: TreeLog.keysStart, to: TreeLog.keysEnd, in: .trees)
        batch.append(NodeIndexes.deletion)
        try write(batch)
        try forget(NodeFactKey.topology) { () throws(StorageError) in _ = try topology() }
        try forget(NodeFactKey.raftBallot) { () throws(StorageError) in _ = try ballot() }
        try forget(NodeFactKey.raftSnapshot) { () throws(StorageError) in _ = try consensus() }
        try forget(NodeFactKey.promise) { () throws(StorageError) in _ = try promise() }
        guard let topology = try topology() else { return }
        if topology.members.count == 1, try storedID() == nil {
            try putID(topology.members[0].id)
        }
        // Who was alone has nobody who could tell what the log had besides.
        let isAlone = topology.members.count == 1
        let alone = RaftStored(agreedOn: topology, voters: topology.members.map(\.number))
        var known = isAlone ? alone : try consensus() ?? .empty
        known.doubt()
        try begin(topology, known)
    }

    /// This node is `member` from now on, and has lost all that it had. Returns its log.
    @discardableResult
    func resume(as member: Member, _ topology: Topology) throws(StorageError) -> RaftStored {
        // Before it is somebody: who ends in between is not to be it without them.
        try noteGaps(topology)
        try putID(member.id)
        var consensus = RaftStored.empty
        consensus.doubt()
        // Last: a start that finds a topology asks nobody who it is.
        try begin(topology, consensus)
        return consensus
    }

    private func putID(_ id: UniqueID) throws(StorageError) {
        var bytes: [UInt8] = []
        id.encode(into: &bytes)
        var batch = WriteBatch()
        batch.put(NodeFactKey.nodeID, bytes, in: .meta)
        try write(batch)
    }

    private func forget(
        _ key: [UInt8], unless read: () throws(StorageError) -> Void
    ) throws(StorageError) {
        do throws(StorageError) {
            try read()
        } catch {
            guard error.isDamage else { throw error }
            var batch = WriteBatch()
            batch.delete(key, in: .meta)
            try write(batch)
        }
    }

    /// Nil if a record is malformed.
    func logs() throws(StorageError) -> LogRecords? {
        LogRecords(
            try records(in: .meta, from: LogRecords.keysStart, to: LogRecords.keysEnd).map {
                Record(key: $0.key, value: $0.value)
            })
    }

    /// Nil stands for a malformed record.
    func intents() throws(StorageError) -> [IntentRecord?] {
        try records(in: .meta, from: IntentRecord.keysStart, to: IntentRecord.keysEnd).map {
            IntentRecord(Record(key: $0.key, value: $0.value))
        }
    }

    /// Nil if one is malformed.
    func ballots() throws(StorageError) -> BallotRecords? {
        BallotRecords(
            try records(in: .meta, from: BallotRecords.keysStart, to: BallotRecords.keysEnd).map {
                Record(key: $0.key, value: $0.value)
            })
    }

    /// Deletes the pages of unfinished copies of collections. Runs at startup.
    func dropUnfinishedCopies() throws(StorageError) {
        let markers = try records(in: .meta, from: CopyMarker.keysStart, to: CopyMarker.keysEnd)
        guard !markers.isEmpty else { return }
        var batch = WriteBatch()
        for (key, _) in markers {
            let changes = CopyMarker.cleanup(of: key) { name in
                let found = try storage.read(name, from: .objects, mayBlock: true)
                return if case .found(let head) = found { head } else { nil }
            }
            for change in changes { batch.append(change) }
        }
        try write(batch)
    }

    // MARK: UnverifiedPartitions

    /// Marks every partition as unverified.
    func noteGaps(_ topology: Topology) throws(StorageError) {
        var batch = WriteBatch()
        for change in Rollback.gaps(topology) { batch.append(change) }
        try write(batch)
    }

    func gaps() throws(StorageError) -> [PartitionName] {
        var found: [PartitionName] = []
        _ = try storage.scan(
            .meta, from: NodeFactKey.gaps, to: NodeFactKey.gapsEnd, limits: .unlimited
        ) { key, _ in
            if let partition = NodeFactKey.gap(in: key.indices.map { key[$0] }) {
                found.append(partition)
            }
            return true
        }
        return found
    }
}
