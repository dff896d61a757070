internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// Decides when a partition whose tree is known is read again.
///
/// The scrub visits all partitions evenly over its period, to detect what the disk has lost or
/// changed. After a restart it continues behind the partition that it has finished last.
struct ScrubSchedule: Sendable {
    /// The first scrub of a directory comes early, or frequent restarts would put it off for ever.
    private static let firstDelayNs: UInt64 = 600_000_000_000
    /// Corruption is likeliest after a stop, so the first round of a run has at least this rate.
    private static let firstRoundBytesPerSecond: UInt64 = 200_000
    /// Searches for expired keys take at most a fifth of the time.
    private static let restFactor: UInt64 = 4

    /// An index into the shard's partitions, and its time; nil before the first call.
    private var nextScrub: (place: Int, atNs: UInt64)?
    /// How many partitions this run has scrubbed.
    private var count = 0
    /// Whether the running recount is the scrub's.
    private(set) var isScrubbing = false
    /// The same for the search for expired keys.
    private var nextSearch: (place: Int, atNs: UInt64) = (0, 0)
    private var searchStartNs: UInt64?

    mutating func split(_ split: Split) { nextScrub?.place *= split.partCount }

    /// No recount is running.
    mutating func noteIdle(_ now: Now) {
        isScrubbing = false
        guard let startNs = searchStartNs.take() else { return }
        nextSearch.atNs = now.monotonicNs + (now.monotonicNs - startNs) * Self.restFactor
    }

    /// - Parameter trees: by partition.
    mutating func next(among own: [PartitionID], _ trees: [SumTree], _ context: ShardContext)
        -> PartitionID?
    {
        guard !own.isEmpty else { return nil }
        let nowNs = context.now.monotonicNs
        var periodNs = context.settings.scrubPeriodNs
        if count < own.count, context.settings.storedBytes > 0 {
            let seconds = UInt64(context.settings.storedBytes) / Self.firstRoundBytesPerSecond
            periodNs = min(periodNs, (seconds + 10) * 1_000_000_000)
        }
        let pauseNs = periodNs / UInt64(own.count)
        let (place, atNs) = nextScrub ?? Self.resume(own, trees, pauseNs: pauseNs, context.now)
        guard nowNs >= atNs else {
            // An admin may have set another period.
            nextScrub = (place, min(atNs, nowNs + pauseNs))
            return context.routing.level < .sixth ? search(own, trees, context) : nil
        }
        (nextScrub, isScrubbing) = (((place + 1) % own.count, nowNs + pauseNs), true)
        count += 1
        return own[place]
    }

    private static func resume(
        _ own: [PartitionID], _ trees: [SumTree], pauseNs: UInt64, _ now: Now
    )
        -> (place: Int, atNs: UInt64)
    {
        let times = own.map { trees[$0.index].scrubbedMs }
        guard let lastMs = times.max(), lastMs > 0, let last = times.lastIndex(of: lastMs) else {
            return (0, now.monotonicNs + min(pauseNs, firstDelayNs))
        }
        let passedMs = min(now.wallMs - min(lastMs, now.wallMs), pauseNs / 1_000_000)
        return ((last + 1) % own.count, now.monotonicNs + pauseNs - passedMs * 1_000_000)
    }

    /// Below feature level 6 there is no expiry index, so partitions with an expired key are read.
    private mutating func search(_ own: [PartitionID], _ trees: [SumTree], _ context: ShardContext)
        -> PartitionID?
    {
        guard context.clock.isShared, context.now.monotonicNs >= nextSearch.atNs else { return nil }
        let untilMs = context.expiredMs - min(context.expiredMs, context.settings.expiryGraceMs)
        for _ in own.indices {
            nextSearch.place = (nextSearch.place + 1) % own.count
            let partition = own[nextSearch.place]
            guard trees[partition.index].census?.earliestMs ?? .max < untilMs else { continue }
            searchStartNs = context.now.monotonicNs
            return partition
        }
        return nil
    }
}
