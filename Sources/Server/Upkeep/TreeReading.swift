internal import AntiEntropy
internal import Essentials
internal import Placement
internal import Records
internal import Storage

/// Reads of the trees family.
enum TreeReading {
    /// The trees of all partitions, as the last run has left them, and a new log of them. It takes
    /// as long whatever the data's size.
    ///
    /// - Parameters:
    ///   - loops: of the run that begins.
    ///   - scaleMax: that its trees may have.
    static func begin(
        in storage: any StorageEngine, _ partitioning: Partitioning, loops: Int, scaleMax: Int
    ) throws(StorageError) -> FoundTrees {
        // A disk that has damaged either keeps nothing from starting: trees are counted then.
        let records = try? read(storage, .trees, from: TreeLog.keysStart, to: TreeLog.keysEnd)
        let first = try? read(
            storage, .objects, from: [], to: nil, ScanLimits(entriesMax: 1, bytesMax: .max))
        let (trees, changes) = TreeLog.begin(
            records, partitioning, loops: loops, scaleMax: scaleMax,
            holdsData: first?.isEmpty != true)
        var batch = WriteBatch()
        for change in changes { batch.append(change) }
        guard try storage.write(batch, mayStall: true) == .written else {
            throw .full(reason: "the disk has no room for the node's own records")
        }
        return trees
    }

    private static func read(
        _ storage: any StorageEngine, _ family: Family, from start: [UInt8], to end: [UInt8]?,
        _ limits: ScanLimits = .unlimited
    ) throws(StorageError) -> [Record] {
        var records: [Record] = []
        _ = try storage.scan(family, from: start, to: end, limits: limits) { key, value in
            records.append(
                Record(key: RecordReading.copy(of: key), value: RecordReading.copy(of: value)))
            return true
        }
        return records
    }
}
