/// The quorum rounds in flight on each cached key, by the store's handle. 0 stands for none.
struct KeyStates: Sendable {
    struct State: Sendable {
        var reader: UInt64 = 0
        /// The last overwrite made here, while it may still have to supersede something.
        var overwriter: UInt64 = 0
        fileprivate var writer: UInt64 = 0
    }

    /// Paged, so that growing copies nothing.
    private static let pageBits = 10
    private static let pageMask = 1 << pageBits - 1
    private var pages: [[State]] = []

    private(set) subscript(handle: CacheHandle) -> State {
        @inline(__always) get {
            let page = handle.index >> Self.pageBits
            return page < pages.count ? pages[page][handle.index & Self.pageMask] : State()
        }
        @inline(__always) _modify {
            let page = handle.index >> Self.pageBits
            while pages.count <= page {
                pages.append(Array(repeating: State(), count: 1 << Self.pageBits))
            }
            yield &pages[page][handle.index & Self.pageMask]
        }
    }

    /// The write made here that has left the object as it is. It may have ended since.
    @inline(__always)
    func writer(of handle: CacheHandle, _ store: inout ReplicaStore) -> UInt64 {
        store.isUnchanged(handle) ? self[handle].writer : 0
    }

    mutating func beginRead(_ id: UInt64, _ handle: CacheHandle, _ store: inout ReplicaStore) {
        self[handle].reader = id
        store.retainSnapshot(handle)
    }

    /// Returns what the replicas were asked to compare with, if the object has changed since.
    mutating func endRead(_ handle: CacheHandle, _ store: inout ReplicaStore) -> ObjectSnapshot? {
        self[handle].reader = 0
        return store.releaseSnapshot(handle)
    }

    /// - Parameter isAwaited: it is an overwrite that pins the entry until `release`.
    mutating func noteWrite(
        _ id: UInt64, _ handle: CacheHandle, isAwaited: Bool, _ store: inout ReplicaStore
    ) {
        self[handle].writer = id
        if isAwaited { self[handle].overwriter = id }
        store.trackChanges(handle, watchingMerges: isAwaited)
    }

    /// The overwrite has ended. Returns whether commands may have waited for it.
    mutating func release(_ id: UInt64, _ handle: CacheHandle, _ store: inout ReplicaStore) -> Bool
    {
        guard self[handle].overwriter == id else {
            store.unpin(handle)
            return false
        }
        self[handle].overwriter = 0
        return store.unwatchMerges(handle)
    }
}
