internal import MartletCausality
internal import MartletEssentials
internal import MartletRecords

/// A bound of the timestamps that a shard has stored, kept with the data.
///
/// A tombstone has no timestamp, and the hybrid clock restarts in each run. Without this record a
/// restarted node could not tell tombstone GC how recent its deleted values were.
///
/// On disk, in the meta family. Never reorder or reuse:
///
///     key    "stamp-mark", u16 the shard (big endian)
///     value  u64 ms since 1970 (big endian)
public struct TimestampHighWaterMark: Sendable {
    public static let keysStart = Array("stamp-mark".utf8)
    public static let keysEnd = Array("stamp-marl".utf8)
    /// How far a record reaches past the timestamp that caused it, at most.
    private static let stepMsMax: UInt64 = 5000

    /// The bound of this run and earlier ones.
    private var boundMs: UInt64
    private var storedMs: UInt64 = 0

    init(earlierMs: UInt64) { boundMs = earlierMs }

    /// The maximum over all shards' records, since the number of shards may have changed.
    public static func latestMs(in values: [[UInt8]]) -> UInt64 {
        values.reduce(0) { latestMs, value in
            var reader = ByteReader(value)
            return max(latestMs, (try? reader.readBigEndian()) ?? 0)
        }
    }

    /// No stored timestamp is later, unless it came from a clock that was far ahead. A clock can
    /// step back by twice the drift bound without having been wrong, and purges wait for that.
    func boundMs(_ clock: ShardClock, _ now: Now) -> UInt64 {
        let limitMs = clock.stampLimit(now).wallMs
        return boundMs <= limitMs + clock.driftMsMax ? boundMs : limitMs
    }

    /// A clock that was far ahead must not delay purges until that time comes.
    mutating func settle(_ clock: ShardClock, _ now: Now) { boundMs = boundMs(clock, now) }

    /// The record that a batch with timestamps up to `latestMs` needs; nil if the last one does.
    mutating func change(covering latestMs: UInt64, _ settings: ShardSettings) -> WriteBatch.Change?
    {
        boundMs = max(boundMs, latestMs)
        guard latestMs > storedMs else { return nil }
        // Shorter than the minimum tombstone age, so that it delays no purge.
        let stepMs = min(settings.purgeRestNs / 4_000_000, Self.stepMsMax)
        storedMs = max(latestMs + stepMs, boundMs)
        var (key, value) = (Self.keysStart, [UInt8]())
        key.appendBigEndian(UInt16(settings.shard))
        value.appendBigEndian(storedMs)
        return .put(.meta, key: key, value: value)
    }
}
