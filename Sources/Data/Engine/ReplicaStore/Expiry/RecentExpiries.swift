internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletRecords

/// The end of one value's TTL, or of those of some fields.
struct KeyExpiry: Sendable, Hashable {
    let key: ObjectKey
    let atMs: UInt64
    /// Whether fields of a hash expire, and the key stays.
    var isOfFields = false

    /// On the wire, in place of a check's fingerprint: the time, with the top bit set for fields.
    var word: UInt64 { atMs | (isOfFields ? 1 << 63 : 0) }

    /// About what tracking it costs in memory.
    var size: Int { key.bytes.count + 256 }
}

extension KeyExpiry {
    init(of key: ObjectKey, word: UInt64) {
        self.init(key: key, atMs: word & (.max >> 1), isOfFields: word >> 63 == 1)
    }

    /// Whether the object has such a TTL.
    func applies(to object: Object) -> Bool {
        isOfFields
            ? object.fieldExpiries(aroundMs: atMs).last == atMs
            : object.isExpired(nowMs: atMs) && !object.isExpired(nowMs: atMs &- 1)
    }

    /// Whether a write from before that time has moved or removed the TTL.
    func isAverted(in object: Object, liveAtMs: UInt64) -> Bool {
        object.latestStamp.wallMs < atMs && object.isLive(nowMs: liveAtMs) && !applies(to: object)
    }
}

/// A copy that has reached its expiry time on this replica, which may have missed writes.
struct ExpiredCopy: Sendable {
    let expiry: KeyExpiry
    let context: CausalContext
    let latestStamp: Timestamp
    /// Whether the key ends because its last fields do.
    var endsWithFields = false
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
