/// The IDs of the last local writes of each cached key, by the store's handle. 0 stands for none.
struct LastWrites: Sendable {
    private typealias IDs = (write: UInt64, overwrite: UInt64)

    /// Paged, so that growing copies nothing.
    private static let pageBits = 10
    private static let pageMask = 1 << pageBits - 1
    private var pages: [[IDs]] = []

    private subscript(handle: CacheHandle) -> IDs {
        @inline(__always) get {
            let page = handle.index >> Self.pageBits
            return page < pages.count ? pages[page][handle.index & Self.pageMask] : (0, 0)
        }
        @inline(__always) _modify {
            let page = handle.index >> Self.pageBits
            while pages.count <= page {
                pages.append(Array(repeating: (0, 0), count: 1 << Self.pageBits))
            }
            yield &pages[page][handle.index & Self.pageMask]
        }
    }

    /// The write that has left the object as it is. It may have ended since.
    @inline(__always)
    func write(of handle: CacheHandle, _ store: inout ReplicaStore) -> UInt64 {
        store.isUnchanged(handle) ? self[handle].write : 0
    }

    /// The last overwrite, while it may still have to supersede something.
    @inline(__always)
    func overwrite(of handle: CacheHandle) -> UInt64 { self[handle].overwrite }

    /// - Parameter isAwaited: it is an overwrite, which pins the entry until `release`.
    mutating func note(
        _ id: UInt64, of handle: CacheHandle, isAwaited: Bool, _ store: inout ReplicaStore
    ) {
        self[handle].write = id
        if isAwaited { self[handle].overwrite = id }
        store.trackChanges(handle, watchingMerges: isAwaited)
    }

    /// The overwrite has ended. Returns whether commands may have waited for it.
    mutating func release(_ id: UInt64, of handle: CacheHandle, _ store: inout ReplicaStore) -> Bool
    {
        guard self[handle].overwrite == id else {
            store.unpin(handle)
            return false
        }
        self[handle].overwrite = 0
        return store.unwatchMerges(handle)
    }
}
