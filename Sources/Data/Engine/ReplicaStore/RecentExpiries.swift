internal import MartletCausality
internal import MartletEssentials
internal import MartletRecords

/// The end of one value's TTL.
struct KeyExpiry: Sendable, Hashable {
    let key: ObjectKey
    let atMs: UInt64

    /// About what tracking it costs in memory.
    var size: Int { key.bytes.count + 256 }
}

/// A copy that has reached its expiry time on this replica, which may have missed writes.
struct ExpiredCopy: Sendable {
    let expiry: KeyExpiry
    let context: CausalContext
    let latestStamp: Timestamp
}

/// The expiries that this replica has seen lately. Once a key is written again, its object no
/// longer shows whether the former value had expired.
struct RecentExpiries: Sendable {
    /// About 15,000 keys. The key's home asks within a round trip.
    private static let seenBytesMax = 4 << 20

    /// Those of keys whose home is this node, for `ExpiryEvents`.
    var found = Outbox<ExpiredCopy>()
    /// Those that `ExpiryEvents` has yet to decide. Looked up and never iterated.
    var undecided: Set<KeyExpiry> = []
    /// Looked up and never iterated.
    private var seen: Set<KeyExpiry> = []
    private var order = FIFO<KeyExpiry>()
    private var bytes = 0

    func contains(_ expiry: KeyExpiry) -> Bool { seen.contains(expiry) }

    mutating func note(_ copy: ExpiredCopy, _ context: inout ShardContext) {
        guard seen.insert(copy.expiry).inserted else { return }
        order.append(copy.expiry)
        bytes += copy.expiry.size
        while bytes > Self.seenBytesMax, let oldest = order.popFirst() {
            seen.remove(oldest)
            bytes -= oldest.size
        }
        if context.home(of: copy.expiry.key) == context.routing.node,
            undecided.insert(copy.expiry).inserted
        {
            found.post(copy, &context)
        }
    }

    /// A write that was evaluated before the expiry has been stored after it.
    mutating func retract(_ expiry: KeyExpiry) {
        seen.remove(expiry)
        undecided.remove(expiry)
    }
}
