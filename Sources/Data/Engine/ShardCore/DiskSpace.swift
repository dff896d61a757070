/// What this node may still write, as its disk fills. `WriteOutlook` applies the same rules to the
/// other replicas of a write.
///
/// Below `disk-floor`, what is left is the *reserve*. It is kept for writes that free space or
/// finish what has been promised. Once that is used up too, no batch is written at all.
struct DiskSpace: Sendable {
    enum Use {
        /// New data of clients, peers, hints and partition logs.
        case growth
        /// Streams, and copies and conversions of large collections.
        case bulkCopy
        /// Deletions, drains, intents, and what a quorum cannot do without.
        case reserve
        /// Trimming journals and counting size bounds.
        case upkeep
    }

    private enum Level { case ample, low, exhausted }

    private var level = Level.ample

    init() {}

    init(isLow: Bool, isExhausted: Bool) {
        level = isExhausted ? .exhausted : isLow ? .low : .ample
    }

    @inline(__always)
    func allows(_ use: Use) -> Bool {
        switch use {
        case .growth, .bulkCopy: level == .ample
        case .reserve, .upkeep: level != .exhausted
        }
    }

    /// Whether the node is below its floor, and tells its peers so.
    @inline(__always) var isLow: Bool { level != .ample }

    /// Whether batches wait for space. Whatever would wait for one is refused or sent elsewhere.
    @inline(__always) var holdsBatches: Bool { level == .exhausted }
}
