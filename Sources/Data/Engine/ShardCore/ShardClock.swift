internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection

/// The shard's hybrid logical clock. `Now.wallMs` is the cluster's common clock, not this node's.
struct ShardClock: Sendable {
    private var hybrid: HybridClock
    /// Whether this node knows the common time. Until it does, it neither corrects timestamps that
    /// look impossible nor expires values.
    var isSound: Bool
    /// False while a node that has started without contact serves by its own clock. That may be
    /// wrong, so the node discards nothing for its age.
    var isShared = true

    init(_ settings: ShardSettings, flushStamp: Timestamp) {
        hybrid = HybridClock(driftMsMax: settings.driftMsMax)
        isSound = !settings.waitsForClock
        hybrid.pass(flushStamp)
    }

    /// Whether the common clock has gone back, so that objects may have timestamps that no node
    /// accepts any more.
    @inline(__always)
    mutating func isBehind(_ now: Now) -> Bool { hybrid.isBehind(wallMs: now.wallMs) }

    var driftMsMax: UInt64 { hybrid.driftMsMax }

    /// The latest timestamp that may be issued or accepted.
    func stampLimit(_ now: Now) -> Timestamp { hybrid.limit(wallMs: now.wallMs) }

    /// The latest that was issued or accepted, capped at `stampLimit`.
    func latestStamp(_ now: Now) -> Timestamp { min(hybrid.last, stampLimit(now)) }

    /// Replaces a timestamp that no clock can have issued.
    var settledStamp: Timestamp { hybrid.least }

    mutating func nextStamp(after latest: Timestamp, _ now: Now) -> Timestamp {
        if injected(.ignoresSeenStamps) { return hybrid.tick(wallMs: now.wallMs, after: .zero) }
        return hybrid.tick(wallMs: now.wallMs, after: latest)
    }

    /// Observes a remote timestamp; false if it is too far ahead.
    mutating func accepts(_ stamp: Timestamp, _ now: Now) -> Bool {
        hybrid.observe(stamp, wallMs: now.wallMs)
    }

    mutating func limit(driftMsMax: UInt64) { hybrid.driftMsMax = driftMsMax }

    /// Makes every future timestamp later than the flush: replicas drop writes that are not.
    mutating func pass(_ flushStamp: Timestamp) { hybrid.pass(flushStamp) }

    /// Makes every future timestamp later than a purge watermark; false if that is too far ahead.
    mutating func pass(watermarkMs: UInt64, _ now: Now) -> Bool {
        watermarkMs < stampLimit(now).wallMs && accepts(Timestamp(wallMs: watermarkMs + 1), now)
    }
}
