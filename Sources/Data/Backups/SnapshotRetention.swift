/// Which snapshots a member removes as they age.
///
/// The members decide alone, and agree because all parts of a snapshot have the same name and time.
public enum SnapshotRetention {
    /// The beginning of the name of a snapshot that no operator has asked for.
    public enum Kind: String, CaseIterable, Sendable {
        case periodic = "auto-"
        case beforeFlush = "flush-"
    }

    /// Up to this age, snapshots that are a minute apart all stay.
    private static let recentSeconds = 900
    /// So do those of this many flushes.
    private static let recentFlushesMax = 50

    /// Time is divided into spans that double with age, and the first snapshot of each kind in a
    /// span stays. So of a series of flushes, the snapshot from before all of them is kept. An
    /// operator's own snapshots go only at `ageMax`.
    ///
    /// - Parameter parts: of one member, oldest first.
    public static func obsolete(_ parts: [BackupPart], now: Int, ageMax: Int) -> [BackupPart] {
        var (previous, flushCount) = ([Kind: Int](), 0)
        return parts.filter { part in
            let age = now - part.time
            guard age <= ageMax else { return true }
            // Its commit has failed.
            guard !part.isPending else { return age > recentSeconds }
            guard
                let kind = Kind.allCases.first(where: {
                    part.note?.name.hasPrefix($0.rawValue) == true
                })
            else { return false }
            let spanMax = max(1, age / (age < recentSeconds ? 16 : 4))
            let span = 1 << (Int.bitWidth - 1 - spanMax.leadingZeroBitCount)
            let isFirst =
                previous.updateValue(part.time, forKey: kind).map { $0 / span } != part.time / span
            guard kind == .beforeFlush, age < recentSeconds else { return !isFirst }
            flushCount += 1
            return !isFirst && flushCount > recentFlushesMax
        }
    }
}
