internal import MartletCausality
public import MartletObjects
public import MartletRESP

/// The number by which `WATCH` tells whether a key has changed: by a write, an expiry or a flush.
///
/// A flush or a purge does not change an absent key, though it drops its tombstone. So the version
/// of such a key keeps its parts apart. On the wire:
///
///     0xAB5E (16 bits), hash of the last flush (16), hash of the tombstone or 0 for none (32)
public enum WatchVersion {
    private static let absentTag: UInt64 = 0xAB5E

    /// - Parameter flushStamp: of the cluster's last flush.
    public static func of(_ object: borrowing Object, flushStamp: UInt64, nowMs: UInt64) -> Int64 {
        let flush = flushStamp &* 0x9E37_79B9_7F4A_7C15
        var version = object.valueFingerprint(nowMs: nowMs) ^ flush
        if !object.isLive(nowMs: nowMs) {
            let fingerprint = object.lastingFingerprint
            let tombstone =
                object.context.isEmpty ? 0 : (fingerprint ^ fingerprint >> 32) & 0xFFFF_FFFF | 1
            version = absentTag << 48 | (flush >> 48) << 32 | tombstone
        } else if version >> 48 == absentTag {
            version = ~version
        }
        return Int64(bitPattern: version)
    }

    /// Whether a key that had the version `watched` is unchanged, given the reply to
    /// `Operation.version` now.
    public static func isUnchanged(since watched: Int64, _ reply: Reply) -> Bool {
        guard case .integer(let current) = reply else { return false }
        let (old, new) = (UInt64(bitPattern: watched), UInt64(bitPattern: current))
        let isStillAbsent = old >> 48 == absentTag && new >> 48 == absentTag
        return old == new || isStillAbsent && new & 0xFFFF_FFFF == 0
    }
}
