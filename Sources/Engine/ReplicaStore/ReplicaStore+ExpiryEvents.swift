internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Announcing expiry to the feed of changes.
///
/// The key's home announces it with the first change of its copy after the deadline, so only once.
/// That change is the removal of the payload, by a timer or the sweeper, or else a write.
extension ReplicaStore {
    /// The stored lifetime has changed, or the key was loaded.
    @inline(never)
    mutating func watchExpiry(
        of handle: CacheHandle, from before: Lifetime, to after: Lifetime,
        _ context: inout ShardContext
    ) {
        guard context.feed.wantsExpiry else { return }
        let key = cache[handle].key
        if before.hasEnded(nowMs: context.now.wallMs) { context.announceExpiry(of: key) }
        if case .until(let deadlineMs) = after { expiryTimers.add(key, deadlineMs: deadlineMs) }
    }

    /// A merge has brought a value that is expired already, so that its lifetime is never stored.
    @inline(never)
    mutating func watchExpiry(ofMerged handle: CacheHandle, _ context: inout ShardContext) {
        let nowMs = context.expiredMs
        let isUnseen = cache.look(handle) {
            !$0.isFallback && $0.object.wantsExpiry(nowMs: nowMs)
                && !$0.counted.hasEnded(nowMs: nowMs)
        }
        if isUnseen { context.announceExpiry(of: cache[handle].key) }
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

extension Lifetime {
    fileprivate func hasEnded(nowMs: UInt64) -> Bool {
        if case .until(let deadlineMs) = self { deadlineMs <= nowMs } else { false }
    }
}
