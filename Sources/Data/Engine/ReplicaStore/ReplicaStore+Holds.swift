internal import MartletEssentials
internal import MartletObjects

/// What a message about a key has to wait for.
///
/// A reply must not show what a power failure can undo. A chosen write is durable as a majority's
/// intents before it is merged, so its own batch need only be written, and one slow disk delays
/// nobody.
extension ReplicaStore {
    /// For a request that must not overtake the key's last write, or the copies would differ
    /// needlessly.
    @inline(__always)
    func holdBehindWrites(of handle: CacheHandle, _ context: borrowing ShardContext) -> Hold {
        context.batches.left(of: Hold(batch: batch(of: handle), isDurable: false))
    }

    /// For a reply or a response that shows the object.
    @inline(__always)
    func holdToShow(_ handle: CacheHandle, _ context: borrowing ShardContext) -> Hold {
        let isDurable = context.settings.acknowledgesDurable && !cache[handle].isBacked
        return context.batches.left(of: Hold(batch: batch(of: handle), isDurable: isDurable))
    }

    /// Whether the object would survive a power failure. If so, `markBacked` may follow the merge
    /// of a chosen write.
    @inline(__always)
    func isBacked(_ handle: CacheHandle, _ context: borrowing ShardContext) -> Bool {
        cache[handle].isBacked || batch(of: handle) <= context.batches.durable
    }

    @inline(__always)
    mutating func markBacked(_ handle: CacheHandle) { cache[handle].isBacked = true }
    /// The object's version if it is backed. Pass that to `keepBacked` after merging a peer's
    /// backed copy.
    @inline(__always)
    mutating func backedVersion(of handle: CacheHandle, _ context: borrowing ShardContext)
        -> Ballot?
    {
        isBacked(handle, context) ? withObject(handle) { $0.versions.highest } : nil
    }
    /// A copy that raises the version has brought a chosen write.
    @inline(__always)
    mutating func keepBacked(_ handle: CacheHandle, above version: Ballot?) {
        if let version, withObject(handle, { $0.versions.highest }) > version { markBacked(handle) }
    }
}
