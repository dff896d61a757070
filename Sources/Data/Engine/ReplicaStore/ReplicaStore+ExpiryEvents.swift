internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Noticing expiry for the feed of changes.
///
/// A replica notices it with the first change of its copy after the expiry time: the removal of the
/// payload by a timer or the sweeper, or else a write. `ExpiryEvents` decides what is published.
extension ReplicaStore {
    /// How far another coordinator's copy of the cluster clock may be ahead in a healthy cluster.
    private static let skewMsMax: UInt64 = 50

    /// The stored lifetime has changed, or the key was loaded.
    @inline(never)
    mutating func setExpiryTimer(of handle: CacheHandle, _ context: inout ShardContext) {
        guard context.feed.wantsExpiry, case .until(let atMs) = cache[handle].counted else {
            return
        }
        expiryTimers.add(cache[handle].key, deadlineMs: atMs)
    }

    /// Call before a write, or the removal of the payload.
    @inline(never)
    mutating func noticeExpiry(of handle: CacheHandle, _ context: inout ShardContext) {
        if let copy = expiringCopy(handle, &context), copy.expiry.atMs <= context.expiredMs {
            expiries.note(copy, &context)
        }
    }

    /// Call after a merge has changed `copy`.
    @inline(never)
    mutating func noticeExpiry(
        of copy: ExpiredCopy, mergedInto handle: CacheHandle, _ context: inout ShardContext
    ) {
        let atMs = copy.expiry.atMs
        let isReplacedLater = withObject(handle) {
            $0.latestStamp.wallMs >= atMs && $0.lifetime != .until(atMs)
        }
        if atMs <= context.expiredMs || isReplacedLater { expiries.note(copy, &context) }
    }

    /// Nil unless the entry has a value that some node may regard as expired.
    @inline(never)
    mutating func expiringCopy(_ handle: CacheHandle, _ context: inout ShardContext) -> ExpiredCopy?
    {
        guard context.feed.wantsExpiry else { return nil }
        let limitMs = context.expiredMs + Self.skewMsMax
        return cache.look(handle) { entry in
            guard !entry.isFallback, case .until(let atMs) = entry.object.lifetime, atMs <= limitMs,
                entry.key.database != .system
            else { return nil }
            return ExpiredCopy(
                expiry: KeyExpiry(key: entry.key, atMs: atMs), context: entry.object.context,
                latestStamp: entry.object.latestStamp)
        }
    }

    /// Whether this replica's copy expires at exactly that time, or did before it was replaced.
    @inline(never)
    mutating func confirmsExpiry(of handle: CacheHandle, atMs: UInt64) -> Bool {
        // A write from before that time may have arrived after this replica noticed the expiry.
        if withObject(handle, { $0.latestStamp.wallMs < atMs && $0.isLive(nowMs: atMs) }) {
            return false
        }
        return withObject(handle) { $0.isExpired(nowMs: atMs) && !$0.isExpired(nowMs: atMs &- 1) }
            || expiries.contains(KeyExpiry(key: cache[handle].key, atMs: atMs))
    }

    /// Removes up to `countMax` timers, and returns the keys that this node should now expire.
    mutating func takeDueExpiries(countMax: Int, _ context: inout ShardContext) -> [ObjectKey] {
        var due: [ObjectKey] = []
        for _ in 0..<countMax {
            guard let key = expiryTimers.takeDue(nowMs: context.expiredMs) else { break }
            if let handle = peek(key) {
                guard case .until(let deadlineMs) = cache[handle].counted else { continue }
                guard deadlineMs <= context.expiredMs else {
                    expiryTimers.add(key, deadlineMs: deadlineMs)
                    continue
                }
            }
            if context.home(of: key) == context.routing.node { due.append(key) }
        }
        return due
    }
}
