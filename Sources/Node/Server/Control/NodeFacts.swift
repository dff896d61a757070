internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletRecords
internal import MartletStorage

/// Reads and writes the few records that a node keeps about itself: see `NodeFactKey`.
/// Blocks: at start, or on a worker.
struct NodeFacts: Sendable {
    let storage: any StorageEngine

    /// This node's identifier; a new data directory gets one from `generator`.
    func nodeID(
        using generator: inout some RandomNumberGenerator
    ) throws(StorageError) -> UniqueID {
        if let found = try storedID() { return found }
        let drawn = UniqueID(using: &generator)
        var bytes: [UInt8] = []
        drawn.encode(into: &bytes)
        try put(NodeFactKey.nodeID, bytes)
        return drawn
    }

    /// Nil in a new directory.
    func storedID() throws(StorageError) -> UniqueID? {
        try decode(NodeFactKey.nodeID) { reader throws(DecodingError) in
            try UniqueID(from: &reader)
        }
    }

    func topology() throws(StorageError) -> Topology? {
        try decode(NodeFactKey.topology) { reader throws(DecodingError) in
            try Topology(from: &reader)
        }
    }

    func store(_ topology: Topology) throws(StorageError) {
        var batch = WriteBatch()
        try noteFlush(of: topology, into: &batch)
        try raise(to: topology.featureLevel, in: &batch)
        var bytes: [UInt8] = []
        topology.encode(into: &bytes)
        batch.put(NodeFactKey.topology, bytes, in: .meta)
        try write(batch)
    }

    /// The level that a build must support to open this directory.
    func directoryLevel() throws(StorageError) -> FeatureLevel {
        FeatureLevel(rawValue: UInt8(clamping: try FormatVersion.read(storage)))
    }

    /// Durable when this returns.
    func raiseDirectory(to level: FeatureLevel) throws(StorageError) {
        var batch = WriteBatch()
        try raise(to: level, in: &batch)
        if !batch.isEmpty { try write(batch) }
    }

    private func raise(to level: FeatureLevel, in batch: inout WriteBatch) throws(StorageError) {
        try FormatVersion.raise(storage, to: UInt32(level.rawValue), in: &batch)
    }

    /// See `ControlPlane.Effect.promise`.
    func promise() throws(StorageError) -> Preparation? {
        try decode(NodeFactKey.promise) { reader throws(DecodingError) in
            Preparation(epoch: try reader.readBigEndian(), attempt: try reader.readBigEndian())
        }
    }

    func store(promise: Preparation?) throws(StorageError) {
        var batch = WriteBatch()
        if let promise {
            var bytes: [UInt8] = []
            for number in [promise.epoch, promise.attempt] { bytes.appendBigEndian(number) }
            batch.put(NodeFactKey.promise, bytes, in: .meta)
        } else {
            batch.delete(NodeFactKey.promise, in: .meta)
        }
        try write(batch)
    }

    /// That of the cluster whose backup the directory began with, if it did.
    func restoredTopology() throws(StorageError) -> Topology? {
        try decode(NodeFactKey.restored) { reader throws(DecodingError) in
            try Topology(from: &reader)
        }
    }

    func store(restored topology: Topology) throws(StorageError) {
        var bytes: [UInt8] = []
        topology.encode(into: &bytes)
        try raiseDirectory(to: topology.featureLevel)
        try put(NodeFactKey.restored, bytes)
    }

    // MARK: What was agreed

    /// Nil in a new directory, and in one that has lost its Raft state.
    func consensus() throws(StorageError) -> RaftStored? {
        let snapshot = try decode(NodeFactKey.raftSnapshot) { reader throws(DecodingError) in
            try RaftSnapshot(from: &reader)
        }
        guard let snapshot else { return nil }
        let ballot = try ballot()
        var entries: [RaftEntry] = []
        for key in try entryKeys() {
            let entry = try decode(key) { reader throws(DecodingError) in
                try RaftEntry(record: &reader)
            }
            if let entry { entries.append(entry) }
        }
        do {
            return try RaftStored(
                ballot: ballot ?? RaftBallot(), snapshot: snapshot, found: entries)
        } catch {
            throw Self.undecodable(NodeFactKey.raftEntry(0), error)
        }
    }

    func ballot() throws(StorageError) -> RaftBallot? {
        try decode(NodeFactKey.raftBallot) { reader throws(DecodingError) in
            try RaftBallot(from: &reader)
        }
    }

    /// A node's first topology, and what it has agreed to until then: both or neither.
    func begin(_ topology: Topology, _ consensus: RaftStored) throws(StorageError) {
        var batch = WriteBatch()
        var bytes: [UInt8] = []
        topology.encode(into: &bytes)
        batch.put(NodeFactKey.topology, bytes, in: .meta)
        try raise(to: topology.featureLevel, in: &batch)
        batch.put(NodeFactKey.raftBallot, consensus.ballot.encode(), in: .meta)
        batch.put(NodeFactKey.raftSnapshot, consensus.snapshot.encode(), in: .meta)
        try write(batch)
    }

    /// Durable when this returns.
    func store(_ write: RaftWrite) throws(StorageError) {
        var batch = WriteBatch()
        if let ballot = write.ballot {
            batch.put(NodeFactKey.raftBallot, ballot.encode(), in: .meta)
        }
        if write.removedFrom != nil || write.snapshot != nil {
            let first = NodeFactKey.raftEntry(write.removedFrom ?? .max)
            let last = NodeFactKey.raftEntry(write.snapshot?.position.index ?? 0)
            for key in try entryKeys()
            where !key.lexicographicallyPrecedes(first) || !last.lexicographicallyPrecedes(key) {
                batch.delete(key, in: .meta)
            }
        }
        if let snapshot = write.snapshot {
            batch.put(NodeFactKey.raftSnapshot, snapshot.encode(), in: .meta)
        }
        for entry in write.appended {
            batch.put(NodeFactKey.raftEntry(entry.index), entry.encodeRecord(), in: .meta)
        }
        try self.write(batch)
    }

    /// Keys of the log's entries that are on the disk, ascending.
    private func entryKeys() throws(StorageError) -> [[UInt8]] {
        var keys: [[UInt8]] = []
        _ = try storage.scan(
            .meta, from: NodeFactKey.raftEntry(0), to: NodeFactKey.raftEntry(.max),
            limits: .unlimited
        ) { key, _ in
            keys.append(key.indices.map { key[$0] })
            return true
        }
        return keys
    }

    func epochCeilingMs() throws(StorageError) -> UInt64 { try number(NodeFactKey.epochCeiling) }

    func store(epochCeilingMs: UInt64) throws(StorageError) {
        try put(NodeFactKey.epochCeiling, epochCeilingMs)
    }

    func trustHorizonMs() throws(StorageError) -> UInt64 { try number(NodeFactKey.trustHorizon) }

    func store(trustHorizonMs: UInt64) throws(StorageError) {
        try put(NodeFactKey.trustHorizon, trustHorizonMs)
    }

    func uncleanStarts() throws(StorageError) -> UInt64 { try number(NodeFactKey.uncleanStarts) }

    func store(uncleanStarts: UInt64) throws(StorageError) {
        try put(NodeFactKey.uncleanStarts, uncleanStarts)
    }

    func life() throws(StorageError) -> UInt64 { try number(NodeFactKey.life) }

    func store(life: UInt64) throws(StorageError) { try put(NodeFactKey.life, life) }

    func mayFound() throws(StorageError) -> Bool {
        try storage.read(NodeFactKey.founding, from: .meta, mayBlock: true) != .absent
    }

    /// A directory that a first start has made, and in which a cluster may be founded, be it by a
    /// later start.
    func permitFounding() throws(StorageError) { try put(NodeFactKey.founding, 1) }

    func endFounding() throws(StorageError) {
        guard try mayFound() else { return }
        var batch = WriteBatch()
        batch.delete(NodeFactKey.founding, in: .meta)
        try write(batch)
    }

    func provisionalRole() throws(StorageError) -> FoundingCheck.Role? {
        try decode(NodeFactKey.provisional) { reader throws(DecodingError) in
            FoundingCheck.Role(rawValue: try reader.readBigEndian()) ?? .founder
        }
    }

    func store(provisionalRole role: FoundingCheck.Role?) throws(StorageError) {
        guard try role != provisionalRole() else { return }
        if let role { return try put(NodeFactKey.provisional, role.rawValue) }
        var batch = WriteBatch()
        batch.delete(NodeFactKey.provisional, in: .meta)
        try write(batch)
    }

    func foreignCluster() throws(StorageError) -> UniqueID? {
        try decode(NodeFactKey.foreignCluster) { reader throws(DecodingError) in
            try UniqueID(from: &reader)
        }
    }

    func store(foreignCluster: UniqueID?) throws(StorageError) {
        var batch = WriteBatch()
        var bytes: [UInt8] = []
        foreignCluster?.encode(into: &bytes)
        if bytes.isEmpty {
            batch.delete(NodeFactKey.foreignCluster, in: .meta)
        } else {
            batch.put(NodeFactKey.foreignCluster, bytes, in: .meta)
        }
        try write(batch)
    }

    /// Whether the directory holds anything that clients have written, for this node or for one
    /// that it stands in for.
    func holdsData() throws(StorageError) -> Bool {
        if try holdsAnything(in: .objects, from: []) { return true }
        return try holdsAnything(in: .hints, from: HintRecord.accountsEnd)
    }

    private func holdsAnything(
        in family: Family, from start: [UInt8]
    ) throws(StorageError) -> Bool {
        var isEmpty = true
        let limits = ScanLimits(entriesMax: 1, bytesMax: .max)
        _ = try storage.scan(family, from: start, to: nil, limits: limits) { _, _ in
            isEmpty = false
            return false
        }
        return !isEmpty
    }

    func number(_ key: [UInt8]) throws(StorageError) -> UInt64 {
        try decode(key) { reader throws(DecodingError) in
            try reader.readBigEndian(UInt64.self)
        } ?? 0
    }

    private func put(_ key: [UInt8], _ number: UInt64) throws(StorageError) {
        var bytes: [UInt8] = []
        bytes.appendBigEndian(number)
        try put(key, bytes)
    }

    func put(_ key: [UInt8], _ bytes: [UInt8]) throws(StorageError) {
        var batch = WriteBatch()
        batch.put(key, bytes, in: .meta)
        try write(batch)
    }

    func write(_ batch: borrowing WriteBatch) throws(StorageError) {
        guard try storage.write(batch, mayStall: true) == .written else {
            throw .full(reason: "no disk space for the node's metadata")
        }
        try storage.sync()
    }

    func decode<Value>(
        _ key: [UInt8], _ decode: (inout ByteReader) throws(DecodingError) -> Value
    ) throws(StorageError) -> Value? {
        guard case .found(let bytes) = try storage.read(key, from: .meta, mayBlock: true) else {
            return nil
        }
        var reader = ByteReader(bytes)
        do {
            let value = try decode(&reader)
            try reader.finish()
            return value
        } catch {
            throw Self.undecodable(key, error)
        }
    }

    static func undecodable(_ key: [UInt8], _ error: DecodingError) -> StorageError {
        let name = String(decoding: key.prefix { $0 >= 0x20 && $0 < 0x7F }, as: UTF8.self)
        let reason = "the record '\(name)' cannot be decoded: \(error.reason)"
        guard case .unknownVersion = error else { return .corrupt(reason: reason) }
        return .corrupt(
            reason: reason + "; if a newer release wrote it, start that release instead")
    }
}
