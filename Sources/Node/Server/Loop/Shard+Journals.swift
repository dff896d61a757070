internal import MartletEngine
internal import MartletHashing
internal import MartletPlatform
internal import MartletRecords
internal import MartletStorage

/// Reading the journals of the change stream.
extension Shard {
    var journalExtents: [JournalExtent]? { dataPlane.journalExtents }

    func scan(_ scans: [JournalScan], done: @escaping @Sendable ([ScanOutcome]) -> Void) {
        let isAccepted = services.workers.submit { [services] in
            done(
                scans.map {
                    RecordReading.scan(
                        JournalScan.family, from: $0.start, to: $0.end, $0.limits, services)
                })
        }
        if !isAccepted { done(scans.map { _ in .overloaded }) }
    }
}

extension FoundJournals {
    /// Call before `TreeReading.begin`, which removes the note of dropped blocks.
    init(reading storage: any StorageEngine, wasUnclean: Bool) throws(StorageError) {
        let family = JournalScan.family
        var records: [Record] = []
        var isDamaged =
            try storage.read(NodeFactKey.recount(family), from: .meta, mayBlock: true) != .absent
        do throws(StorageError) {
            _ = try storage.scan(
                family, from: JournalKey.statesStart, to: JournalKey.statesEnd, limits: .unlimited
            ) { key, value in
                records.append(
                    Record(key: RecordReading.copy(of: key), value: RecordReading.copy(of: value)))
                return true
            }
        } catch {
            // The node can do without: its consumers start again.
            isDamaged = true
        }
        self.init(
            records, isDamaged: isDamaged, wasUnclean: wasUnclean,
            boot: xxh3(Array(ClockMark.bootID.utf8)))
    }
}
