internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Noticing expiry for the feed of changes.
///
/// A replica notices it with the first change of its copy after the expiry time: the removal of the
/// payload by a timer or the sweeper, or else a write. Expired fields stay until the next write, so
/// only their timer or a change soon afterwards notices them. `ExpiryEvents` decides what is
/// published.
extension ReplicaStore {
    /// How far another coordinator's copy of the cluster clock may be ahead in a healthy cluster.
    private static let skewMsMax: UInt64 = 50
    /// Fields that expired earlier were noticed then, if anybody was listening.
    private static let fieldsLateMsMax: UInt64 = 5000

    /// The stored lifetime or the TTLs of fields have changed, or the key was loaded.
    @inline(never)
    mutating func setExpiryTimer(of handle: CacheHandle, _ context: inout ShardContext) {
        guard context.feed.wantsExpiry else { return }
        let (key, nowMs) = (cache[handle].key, context.expiredMs)
        if let atMs = withObject(handle, { $0.fieldExpiries(aroundMs: nowMs).next }) {
            expiryTimers.add(key, deadlineMs: atMs)
        }
        if case .until(let atMs) = cache[handle].counted { expiryTimers.add(key, deadlineMs: atMs) }
    }

    /// Call before a write, or the removal of the payload.
    @inline(never)
    mutating func noticeExpiry(of handle: CacheHandle, _ context: inout ShardContext) {
        guard context.feed.wantsExpiry,
            let copy = copy(handle, expiredByMs: context.expiredMs, Self.fieldsLateMsMax)
        else { return }
        expiries.note(copy, &context)
    }

    /// Call after a merge has changed `copy`.
    @inline(never)
    mutating func noticeExpiry(
        of copy: ExpiredCopy, mergedInto handle: CacheHandle, _ context: inout ShardContext
    ) {
        // Timestamps that run ahead of all clocks, as after a flush, do not tell a write's time.
        let (atMs, latestMs) = (copy.expiry.atMs, context.expiredMs + Self.skewMsMax)
        let isReplacedLater = withObject(handle) {
            $0.latestStamp.wallMs >= atMs && $0.latestStamp.wallMs <= latestMs
                && (copy.expiry.isOfFields
                    ? !copy.expiry.applies(to: $0) : $0.lifetime != .until(atMs))
        }
        if atMs <= context.expiredMs || isReplacedLater { expiries.note(copy, &context) }
    }

    /// Nil unless the entry has a value or fields that some node may regard as expired.
    @inline(never)
    mutating func expiringCopy(_ handle: CacheHandle, _ context: inout ShardContext) -> ExpiredCopy?
    {
        guard context.feed.wantsExpiry else { return nil }
        return copy(handle, expiredByMs: context.expiredMs + Self.skewMsMax, Self.fieldsLateMsMax)
    }

    /// - Parameter lateMsMax: how long ago fields may have expired.
    private mutating func copy(
        _ handle: CacheHandle, expiredByMs nowMs: UInt64, _ lateMsMax: UInt64
    )
        -> ExpiredCopy?
    {
        cache.look(handle) { entry in
            guard !entry.isFallback, entry.key.database != .system else { return nil }
            let object = entry.object
            let expiry: KeyExpiry
            if case .until(let atMs) = object.lifetime, atMs <= nowMs {
                expiry = KeyExpiry(key: entry.key, atMs: atMs)
            } else if let atMs = object.fieldExpiries(aroundMs: nowMs).last, object.hasValue,
                nowMs - atMs <= lateMsMax
            {
                expiry = KeyExpiry(key: entry.key, atMs: atMs, isOfFields: true)
            } else {
                return nil
            }
            return ExpiredCopy(
                expiry: expiry, context: object.context, latestStamp: object.latestStamp,
                endsWithFields: !expiry.isOfFields && object.deadlineMs != expiry.atMs)
        }
    }

    /// Whether this replica's copy has exactly that expiry, or had before it was replaced.
    ///
    /// - Parameter word: see `KeyExpiry.word`.
    @inline(never)
    mutating func confirmsExpiry(of handle: CacheHandle, word: UInt64) -> Bool {
        let (expiry, object) = (KeyExpiry(of: cache[handle].key, word: word), copy(of: handle))
        // A write from before that time may have arrived after this replica noticed the expiry.
        return !expiry.isAverted(in: object, liveAtMs: expiry.atMs)
            && (expiry.applies(to: object) || expiries.contains(expiry))
    }

    /// Removes up to `countMax` timers, and returns the keys that this node should now expire.
    mutating func takeDueExpiries(countMax: Int, _ context: inout ShardContext) -> [ObjectKey] {
        var due: [ObjectKey] = []
        for _ in 0..<countMax {
            guard let key = expiryTimers.takeDue(nowMs: context.expiredMs) else { break }
            if let handle = peek(key), !cache[handle].counted.hasEnded(nowMs: context.expiredMs) {
                if let copy = copy(handle, expiredByMs: context.expiredMs, .max) {
                    expiries.note(copy, &context)
                }
                setExpiryTimer(of: handle, &context)
            } else if context.home(of: key) == context.routing.node {
                due.append(key)
            }
        }
        return due
    }
}

extension Lifetime {
    fileprivate func hasEnded(nowMs: UInt64) -> Bool {
        if case .until(let atMs) = self { atMs <= nowMs } else { false }
    }
}
