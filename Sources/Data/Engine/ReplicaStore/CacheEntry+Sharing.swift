internal import MartletEssentials

/// Whether several coordinators write the key, so that proposals without locks would collide.
extension CacheEntry {
    private static let sharedMs: UInt32 = 1000

    /// Another coordinator has proposed a write of the key.
    mutating func noteShared(_ now: Now) { sharedUntilMs = Self.wrappingMs(now) &+ Self.sharedMs }

    /// Whether that was in the last second. An old time that has wrapped around only costs a lock.
    @inline(__always)
    func isShared(_ now: Now) -> Bool { sharedUntilMs &- Self.wrappingMs(now) <= Self.sharedMs }

    @inline(__always)
    private static func wrappingMs(_ now: Now) -> UInt32 {
        UInt32(truncatingIfNeeded: now.monotonicNs / 1_000_000)
    }
}
