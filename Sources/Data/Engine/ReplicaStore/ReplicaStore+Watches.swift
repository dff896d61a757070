internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects

/// An object as a read returns it. A class, to keep its holders small: few reads have one.
final class ObjectSnapshot: Sendable {
    let object: Object
    let fingerprint: UInt64

    init(_ object: Object) {
        self.object = object
        fingerprint = object.fingerprint
    }
}

/// Ways to learn what happens to a pinned entry while a caller waits for something else.
extension ReplicaStore {
    /// Keeps the object as it is now if a local write or a pushed delta changes it.
    mutating func retainSnapshot(_ handle: CacheHandle) {
        cache.look(handle) { $0.wantsSnapshot = true }
    }

    /// Drops the snapshot; the next change takes a new one.
    mutating func discardSnapshot(_ handle: CacheHandle) {
        cache.look(handle) { $0.snapshot = nil }
    }

    /// Ends `retainSnapshot`. Returns nil if the object has not changed.
    mutating func releaseSnapshot(_ handle: CacheHandle) -> ObjectSnapshot? {
        cache.look(handle) { entry in
            entry.wantsSnapshot = false
            return entry.snapshot.take()
        }
    }

    mutating func snapshotBeforeChange(_ handle: CacheHandle) {
        if injected(.readsShowUnderWay) { return }
        cache.look(handle) { entry in
            if entry.wantsSnapshot, entry.snapshot == nil {
                entry.snapshot = ObjectSnapshot(entry.object)
            }
        }
    }

    /// Makes `isUnchanged` true until the object is next stored.
    ///
    /// - Parameter watchingMerges: also pins the entry, and reports merges until `unwatchMerges`.
    mutating func trackChanges(_ handle: CacheHandle, watchingMerges: Bool) {
        cache.look(handle) { entry in
            entry.isUnchanged = true
            if watchingMerges { (entry.isWatched, entry.pins) = (true, entry.pins + 1) }
        }
    }

    @inline(__always)
    func isUnchanged(_ handle: CacheHandle) -> Bool { cache[handle].isUnchanged }

    /// Whether an overwrite of this node may still have to supersede something.
    @inline(__always)
    func isWatched(_ handle: CacheHandle) -> Bool { cache[handle].isWatched }
    /// Whether a merge into the watched entry has left a value that another node wrote.
    @inline(__always)
    func hasMergedRemoteValue(_ handle: CacheHandle) -> Bool { cache[handle].hasMergedRemoteValue }

    /// Ends the watch, releases one pin, and returns `hasMergedRemoteValue`.
    mutating func unwatchMerges(_ handle: CacheHandle) -> Bool {
        cache.look(handle) { entry in
            invariant(entry.isWatched && entry.pins > 0, "the entry is not watched")
            (entry.isWatched, entry.pins) = (false, entry.pins - 1)
            return exchange(&entry.hasMergedRemoteValue, with: false)
        }
    }

    @inline(never)
    mutating func noteWatchedMerge(_ handle: CacheHandle, by node: NodeNumber) {
        if injected(.actsInContests) { return }
        cache.look(handle) { entry in
            let hasRemoteValue = entry.object.containsEvent { $0.dot.actor.node != node }
            if hasRemoteValue { entry.hasMergedRemoteValue = true }
        }
    }

    /// Whether the entry is a stored key that no caller is watching.
    func isIdle(_ handle: CacheHandle) -> Bool {
        !cache[handle].wantsSnapshot && !cache[handle].isWatched && !cache[handle].isFallback
    }
}
