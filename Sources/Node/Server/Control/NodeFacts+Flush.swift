internal import MartletAntiEntropy
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords
internal import MartletStorage

// Flushes that a node has heard of and may not have carried out: see `FlushMark`.

extension NodeFacts {
    /// Notes that data has to go, with the topology that says so. A node's first topology tells of
    /// flushes, too, and there is nothing that they could cover.
    func noteFlush(
        of topology: Topology, into batch: inout WriteBatch
    ) throws(StorageError) {
        guard let before = try self.topology(), before.flushStamp < topology.flushStamp else {
            return
        }
        var bytes: [UInt8] = []
        bytes.appendBigEndian(topology.flushStamp)
        batch.put(NodeFactKey.flushBegun, bytes, in: .meta)
    }

    /// Drops what the last run should have dropped and has not come to, before anything is served.
    /// Returns whether there was any.
    func finishFlush(_ partitioning: Partitioning) throws(StorageError) -> Bool {
        let stamp = try number(NodeFactKey.flushBegun)
        guard stamp > 0 else { return false }
        let partitions = FlushMark.unfinished(stamp, try flushMarks(), partitioning)
        guard !partitions.isEmpty else { return false }
        var batch = WriteBatch()
        for partition in partitions {
            batch.append(RecordKey.deletion(of: partition, partitioning))
        }
        for (account, target, name) in try hintAccounts() {
            guard let (partition, earlier) = partitioning.meaning(of: name),
                partitioning.parts(of: partition, in: earlier).allSatisfy(partitions.contains)
            else { continue }
            let range = HintRecord.range(target, earlier.positions(of: partition))
            batch.deleteRange(from: range.start, to: range.end, in: .hints)
            batch.delete(account, in: .hints)
        }
        batch.append(TreeLog.dropping(partitions, partitioning))
        let mark = FlushMark(shard: 0, shards: 1, stamp: stamp)
        batch.put(mark.key, mark.value, in: .meta)
        try write(batch)
        return true
    }

    /// No timestamp that earlier runs have stored is later, in ms since 1970.
    func stampsUsedMs() throws(StorageError) -> UInt64 {
        let found = try records(
            in: .meta, from: TimestampHighWaterMark.keysStart, to: TimestampHighWaterMark.keysEnd)
        return TimestampHighWaterMark.latestMs(in: found.map(\.value))
    }

    private func flushMarks() throws(StorageError) -> [FlushMark] {
        var marks: [FlushMark] = []
        let found = try records(in: .meta, from: FlushMark.keysStart, to: FlushMark.keysEnd)
        for (key, value) in found {
            do throws(DecodingError) {
                marks.append(try FlushMark(key: key, value: value))
            } catch {
                throw Self.undecodable(FlushMark.keysStart, error)
            }
        }
        return marks
    }

    private func hintAccounts() throws(StorageError) -> [([UInt8], NodeNumber, PartitionName)] {
        try records(in: .hints, from: HintRecord.accountsStart, to: HintRecord.accountsEnd)
            .compactMap { key, _ in
                guard let (target, partition) = try? HintRecord.parseAccountKey(key) else {
                    return nil
                }
                return (key, target, partition)
            }
    }

    func records(
        in family: Family, from start: [UInt8], to end: [UInt8]
    ) throws(StorageError) -> [(key: [UInt8], value: [UInt8])] {
        var found: [(key: [UInt8], value: [UInt8])] = []
        _ = try storage.scan(family, from: start, to: end, limits: .unlimited) { key, value in
            found.append((key.indices.map { key[$0] }, value.indices.map { value[$0] }))
            return true
        }
        return found
    }
}
