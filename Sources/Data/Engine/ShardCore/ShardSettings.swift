package import MartletAntiEntropy
public import MartletEssentials
public import MartletObjects
public import MartletPlacement

/// The identity, limits and settings of one shard.
public struct ShardSettings: Sendable {
    /// Bytes of the records of writes in flight at once; past it clients get `-OVERLOADED`.
    static let writeBytesMax = 256 << 20
    /// Bytes of the values that wait for the disk: four of the largest.
    static let parkedBytesMax = 64 << 20

    public var node: NodeNumber
    /// This shard's index and the number of shards. Partitions are assigned by remainder.
    public var shard = 0
    public var shards = 1
    /// Acknowledge only what is past an fsync (`wal-sync always`).
    public var acknowledgesDurable: Bool
    /// For keys whose keyspace sets none.
    public var mode = ConsistencyMode.ordered
    /// The node's request timeout. Locks last and are waited for at least as under it.
    public var requestTimeoutMs: UInt32 = 0
    /// The node's stall wait: see `Consistency.stallMs`.
    public var stallMs: UInt32 = 0
    /// The times of a request that sets none.
    var usualWait: Consistency {
        var usual = Consistency(r: 1, w: 1, timeoutMs: requestTimeoutMs)
        usual.stallMs = stallMs
        return usual
    }
    /// The time that a command gets each time it is found waiting for a transaction.
    var extensionMs: UInt32 { max(requestTimeoutMs, 100) }
    /// Bytes of decoded objects held in memory.
    public var cacheBytesMax: Int
    /// Beyond this, a context's oldest actors are pruned.
    public var contextActorsMax: Int
    public var driftMsMax: UInt64
    /// A value after APPEND, SETRANGE and the like may not be longer.
    public var valueSizeMax: Int
    /// The same for a collection, where each element counts its length plus about 128.
    public var collectionSizeMax = 320 << 20
    /// The most bytes that the strings of one reply may have.
    public var replySizeMax = 64 << 20
    /// A longer string is paged when it is edited in place.
    public var plainStringSizeMax = 8 << 10
    /// Of one write's record: a peer frame has 512 MiB, and carries other messages too.
    package var recordSizeMax = 500 << 20
    /// A worker processes more bytes of elements, counted as for `collectionSizeMax`: about 4,000
    /// short ones, which take some milliseconds.
    package var loopSizeMax = 512 << 10
    /// A larger reply is streamed, in parts of about this size.
    package var replyPartSize = 512 << 10
    /// A collection with more cells is not stored in its head record.
    package var inlineCellsMax = 32
    /// Without it, large collections are stored as below feature level 4.
    public var pageStorage: (any PageStorage)?
    package var pageLimits = PageLimits()
    /// A collection with so many actors of earlier runs starts an `ActorRetirement`.
    package var replacedActorsMax = 2
    /// Actor epochs from before this, in ms, are not continued.
    public var trustHorizonMs: UInt64
    /// Actor epochs do not exceed this, in ms, until `epochCeilingRaised`.
    public var epochCeilingMs: UInt64
    /// No actor epoch of the node's earlier runs is greater, in ms.
    public var epochsUsedMs: UInt64
    /// No timestamp that earlier runs have stored is later, in ms: see `TimestampHighWaterMark`.
    public var stampsUsedMs: UInt64 = 0
    /// A power of two: see `Promises`. Far more keys than have a round in flight.
    public var promiseSlots = 1 << 14
    /// Beyond this size or age, the oldest hints are dropped.
    public var hintBytesMax: Int
    public var hintAgeMsMax: UInt64
    /// The longest time between two comparisons of a pair of replicas.
    public var antiEntropyPeriodNs: UInt64 = 300_000_000_000
    /// All records are read and checked against the trees once per period.
    public var scrubPeriodNs: UInt64 = 14 * 86_400_000_000_000

    /// The node's SST files at its start.
    public var storedBytes = 0
    /// The memory for Merkle trees, and the mean keys per leaf that trigger refinement.
    public var treeBytesMax = 0
    package var leafKeysMax = 32
    /// Records per scan of a recount.
    package var countedMax = 256
    package var exchangeThresholds = Exchange.Thresholds()
    /// A verified replica asks for a stream only if it lacks so many times `streamKeys`.
    package var verifiedStreamFactor = 16
    /// The streamed bytes that a worker gets at once; 0 leaves everything to anti-entropy.
    package var streamBytes = 1 << 20
    /// The size at which an SST file of streamed records is ingested.
    package var streamFileBytes = 48 << 20
    /// How long an expired value is kept for a renewal that is on its way, and the longest wait
    /// before a key that could not be expired is tried again.
    package var expiryGraceMs: UInt64 = 50
    package var expiryRetryMsMax: UInt64 = 3_600_000
    /// The minimum tombstone age. It must exceed the lifetime of any request or message.
    public var purgeRestNs: UInt64 = 60_000_000_000
    /// Whether commands wait for the members' epochs after a start or a stall.
    public var confirmsEpoch = false
    /// Whether `DataPlane.takeProposalReports` has anything.
    public var reportsProposals = false
    /// Whether the operator has declared that a directory whose topology names no other member is
    /// the whole cluster, even if it was restored.
    public var isDeclaredAlone = false
    /// Requests in flight at once; past it clients get `-OVERLOADED`. At 500 bytes each,
    /// 32 MiB.
    package var inFlightMax = 65_536
    /// Events that wait for loads; the same bound, for the same reason.
    package var parkedMax = 65_536
    /// Bounds of bytes in flight, of bytes waiting, and of writes that a replica has yet to answer.
    package var writeBytesMax = ShardSettings.writeBytesMax
    package var parkedBytesMax = ShardSettings.parkedBytesMax
    package var lingeringMax = 65_536
    /// Siblings that clients may add to a key before they must read first. Merges are never
    /// refused.
    package var siblingsMax = 128
    /// Beyond this, a client's context omits the exceptions whose values were superseded (16 bytes
    /// each).
    package var tokenExceptionsMax = 32
    package var heavyWork = HeavyWorkBounds()
    /// Makes anti-entropy's guess of the newer replica useless: see `KeyDigest.weight`.
    package var guessesWildly = false
    /// Requests ended per pass: a few milliseconds if each leaves hints.
    package var endingsMax = 512
    /// Whether commands wait until the common time is known.
    public var waitsForClock = false

    public init(
        node: NodeNumber, acknowledgesDurable: Bool, cacheBytesMax: Int,
        contextActorsMax: Int = 50, driftMsMax: UInt64 = 60_000, valueSizeMax: Int = 16 << 20,
        trustHorizonMs: UInt64 = 0, epochCeilingMs: UInt64 = 1 << 48 - 1,
        epochsUsedMs: UInt64 = 0, hintBytesMax: Int = 1 << 30,
        hintAgeMsMax: UInt64 = 7 * 86_400_000
    ) {
        self.node = node
        self.acknowledgesDurable = acknowledgesDurable
        self.cacheBytesMax = cacheBytesMax
        self.contextActorsMax = contextActorsMax
        self.driftMsMax = driftMsMax
        self.valueSizeMax = valueSizeMax
        self.trustHorizonMs = trustHorizonMs
        self.epochCeilingMs = epochCeilingMs
        self.epochsUsedMs = epochsUsedMs
        self.hintBytesMax = hintBytesMax
        self.hintAgeMsMax = hintAgeMsMax
    }

    /// Two values of the default `value-max`, or one if that is larger.
    var siblingBytesMax: Int { max(32 << 20, valueSizeMax) }

}
