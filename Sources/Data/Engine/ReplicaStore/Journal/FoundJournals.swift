public import MartletRecords

/// The journals that the earlier runs of a node have left, and whether cursors may go on in them.
public struct FoundJournals: Sendable {
    /// By index.
    private(set) var journals: [Journal] = []
    /// Identifies the present boot of the machine; never 0.
    private(set) var boot: UInt64 = 1
    /// Whether entries, or writes that clients have seen, may be lost.
    private(set) var isSuspect = false

    /// Those of a new directory.
    public init() {}

    /// - Parameters:
    ///   - records: from `JournalKey.statesStart` to `statesEnd`.
    ///   - isDamaged: whether records of their column family have been lost.
    ///   - boot: differs after each restart of the machine.
    public init(_ records: [Record], isDamaged: Bool, wasUnclean: Bool, boot: UInt64) {
        (self.boot, isSuspect) = (max(boot, 1), isDamaged)
        let count = records.compactMap { JournalKey.journal(ofState: $0.key) }.max().map { $0 + 1 }
        for index in 0..<(count ?? 0) {
            let parts = records.filter { JournalKey.journal(ofState: $0.key) == index }.map(\.value)
            let journal = try? Journal(index: index, parts: parts)
            if journal == nil, !parts.isEmpty { isSuspect = true }
            journals.append(journal ?? Journal(index: index))
        }
        // A power failure takes back unsynced writes, and no entry reports that.
        if wasUnclean, journals.contains(where: { $0.boot != 0 && $0.boot != self.boot }) {
            isSuspect = true
        }
    }
}
