public import MartletCausality
internal import MartletEssentials
internal import MartletObjects
public import MartletRecords

/// Which of a key's records counts when the manifest, which orders SST files, no longer does.
extension Salvage {
    /// The value that the key is to have; nil for none.
    ///
    /// The newest record counts, unless it is a deletion or a range deletion covers it. Older ones
    /// are not merged in: after a purge a key's context no longer knows the values that it had.
    ///
    /// - Parameters:
    ///   - current: the key's value in the database, which has applied the files that it lists.
    ///   - flushed: the stamp of the cluster's last flush.
    public static func resolve(
        _ history: KeyHistory, current: [UInt8]?, flushed: Timestamp
    ) -> [UInt8]? {
        // Trees are counted anew.
        guard history.family != .trees else { return current }
        let survivors = history.events.filter { survives($0, in: history, current: current) }
        let newest = survivors.map(\.sequence).max()
        var value: [UInt8]?
        // Several records share the sequence number 0, and copies of one record share theirs.
        for event in survivors where event.sequence == newest {
            guard case .put(let record) = event.change,
                let found = history.family == .objects ? unflushed(record, flushed) : record
            else { continue }
            value = value.map { merge(history.family, history.key, $0, found) ?? $0 } ?? found
        }
        return value
    }

    /// An object without what a flush has removed; nil if that is all of it.
    ///
    /// A tombstone has no stamp and stays, since it may be younger than the flush. So does a record
    /// that cannot be decoded: it is unknown, not absent.
    public static func unflushed(_ record: [UInt8], _ flushed: Timestamp) -> [UInt8]? {
        guard flushed > .zero, var object = try? Object(head: record) else { return record }
        // A flush drops whole records, so an outline is from before it or from after it.
        guard object.cellGeneration == nil else {
            return object.latestStamp > flushed ? record : nil
        }
        let count = object.eventCount
        object.dropEntries(upTo: flushed)
        guard object.eventCount < count else { return record }
        return object.eventCount > 0 ? object.encoded() : nil
    }

    private static func survives(
        _ event: KeyHistory.Event, in history: KeyHistory, current: [UInt8]?
    ) -> Bool {
        var deletions = history.events.filter { $0.change == .deleteRange }
        switch event.change {
        case .deleteRange: return false
        case .delete: break
        case .put(let value) where event.table.isListed:
            guard value == current else { return false }
            deletions.removeAll(where: \.table.isListed)
        case .put: break
        }
        return !deletions.contains { covers($0, event) }
    }

    /// Whether a range deletion is known to be newer than a record.
    ///
    /// A partition is cleared before its files are ingested, so a record without a sequence number
    /// may be the newer one. That is ruled out only for a deletion that a flush wrote after the
    /// record's file was ingested: a replayed log repeats old deletions, and a compaction stores a
    /// range beyond the part that its file answers for. When unsure, the record stays. If a flush
    /// has removed it, its stamp shows that, and a partition that is held by others is dropped once
    /// the topology is confirmed.
    private static func covers(_ deletion: KeyHistory.Event, _ record: KeyHistory.Event) -> Bool {
        guard record.sequence == 0 else { return deletion.sequence > record.sequence }
        guard deletion.table.kind == .flushed else { return false }
        return record.table.kind != .ingested || deletion.table.number > record.table.number
    }
}
