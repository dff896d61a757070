internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords
internal import MartletStorage

/// Reads of the trees family.
enum TreeReading {
    /// The trees of all partitions, as the last run has left them, and a new log of them. It takes
    /// as long whatever the data's size.
    ///
    /// - Parameter loops: of the run that begins.
    static func begin(
        in storage: any StorageEngine, _ partitioning: Partitioning, loops: Int,
        _ format: TreeLog.Format
    ) throws(StorageError) -> FoundTrees {
        // A disk that has damaged either keeps nothing from starting: trees are counted then.
        let records = try? readLog(storage)
        let (trees, changes) = TreeLog.begin(
            records, partitioning, loops: loops, format,
            holdsData: holdsObjects(storage))
        var batch = WriteBatch()
        batch.delete(NodeFactKey.recount(.trees), in: .meta)
        for change in changes { batch.append(change) }
        guard try storage.write(batch, mayStall: true) == .written else {
            throw .full(reason: "no disk space for the node's metadata")
        }
        return trees
    }

    /// What is readable of the log, which still tells the purge watermarks. If anything is missing,
    /// an undecodable record stands for it.
    private static func readLog(_ storage: any StorageEngine) throws(StorageError) -> [Record] {
        var records: [Record] = []
        var isWhole =
            try storage.read(NodeFactKey.recount(.trees), from: .meta, mayBlock: true) == .absent
        _ = try storage.scanReadable(
            .trees, from: TreeLog.keysStart, to: TreeLog.keysEnd, limits: .unlimited,
            skipped: { _, _, _ in isWhole = false }
        ) { key, value in
            records.append(
                Record(key: RecordReading.copy(of: key), value: RecordReading.copy(of: value)))
            return true
        }
        return isWhole ? records : records + [TreeLog.loss]
    }

    /// True also if that is unknown.
    private static func holdsObjects(_ storage: any StorageEngine) -> Bool {
        var isFound = false
        let limits = ScanLimits(entriesMax: 1, bytesMax: .max)
        let end = try? storage.scan(.objects, from: [], to: nil, limits: limits) { _, _ in
            isFound = true
            return false
        }
        return isFound || end == nil
    }
}
