internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// One key of a `Transaction`, at the coordinator that has locked it.
struct Branch: Sendable {
    let id: TransactionID
    let locks: HeldLocks
    var staged: StagedObject
    /// The time that its commands see: as in Redis, no key expires during a transaction.
    let nowMs: UInt64
    let startedNs: UInt64
    var expiresNs: UInt64
    /// Its writes, once it is prepared.
    var record: [UInt8]?
    var isRecovering = false
    /// Of all its writes.
    var needs = WriteNeeds(.deletion, isPartial: true)
    /// The keyspace notifications of its writes, for its commit.
    var events: [KeyEvent] = []
    /// What the replies to the commands of a `MULTI` block have taken.
    var repliedBytes = 0
    /// The bytes that its writes have sent, or that `RewriteBudget` has counted.
    var chargedBytes = 0

    /// A prepared branch may never hear from its driver once its key has moved or its node stops.
    static let shortLeaseNs: UInt64 = 300_000_000
    /// A script can write one key any number of times. Later events are dropped.
    static let eventsMax = 1 << 14
    /// Shorter replies are left to the driver, which may still have room for them.
    static let countedReplySizeMin = 1024

    var key: ObjectKey { staged.entry.key }
    /// Whether the driver has its record, and may commit that through any node.
    var isPrepared: Bool { record != nil }
    var hasWrites: Bool { staged.lastDot != nil }

    /// The bytes that its writes add, for `SpaceBalance`; negative if they consume data.
    var growth: Int {
        func size(_ object: Object) -> Int {
            object.isLive(nowMs: nowMs) ? key.bytes.count + object.payloadSize : 0
        }
        let change = size(staged.entry.object) - size(staged.base)
        return needs.space == .growth ? change : min(change, needs.consumes ? -1 : 0)
    }
}

/// When transactions that may write last released keys, for `OptimisticRead`. Keys share entries by
/// their hashes, so it may report a later time, but never an earlier one.
struct RecentClaims: Sendable {
    private static let count = 1 << 14
    /// The shortest lease of a transaction.
    private static let unknownMs: UInt64 = 3000

    /// In ms since 1970. Empty until the first transaction.
    private var releasedMs: [UInt64] = []
    /// Until then any key may be released by a transaction that began before this shard did.
    private var unknownUntilMs: UInt64 = 0

    @inline(__always) var isEmpty: Bool { releasedMs.isEmpty && unknownUntilMs == 0 }

    mutating func noteStart(nowMs: UInt64) { unknownUntilMs = nowMs + Self.unknownMs }

    mutating func note(_ key: ObjectKey, nowMs: UInt64) {
        if releasedMs.isEmpty { releasedMs = Array(repeating: 0, count: Self.count) }
        releasedMs[Self.index(of: key)] = max(nowMs, releasedMs[Self.index(of: key)])
    }

    func contains(_ key: ObjectKey, sinceMs: UInt64) -> Bool {
        sinceMs < unknownUntilMs
            || !releasedMs.isEmpty && releasedMs[Self.index(of: key)] >= sinceMs
    }

    private static func index(of key: ObjectKey) -> Int {
        Int(key.position.rawValue % UInt64(count))
    }
}
