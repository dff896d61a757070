public import MartletEssentials

/// What a shard is told once.
public struct ShardSettings: Sendable {
    /// Bytes of the records of writes in flight at once; past it clients get `-OVERLOADED`.
    static let writeBytesMax = 256 << 20
    /// Bytes of the values that wait for the disk: four of the largest.
    static let parkedBytesMax = 64 << 20

    public var node: NodeNumber
    /// Which of the node's shards this is, and how many there are: a partition belongs to the
    /// one whose number is the remainder of its own.
    public var shard = 0
    public var shards = 1
    /// Acknowledge only what is past an fsync (`wal-sync always`).
    public var acknowledgesDurable: Bool
    /// Bytes of decoded objects held in memory.
    public var cacheBytesMax: Int
    /// Actors that a context keeps: past it the oldest are cut.
    public var contextActorsMax: Int
    public var driftMsMax: UInt64
    /// A value after APPEND, SETRANGE and the like may not be longer.
    public var valueSizeMax: Int
    /// Actor epochs from before this, in ms, are not continued.
    public var trustHorizonMs: UInt64
    /// Actor epochs do not exceed this, in ms, until `epochCeilingRaised`.
    public var epochCeilingMs: UInt64
    /// No actor epoch of the node's earlier runs is greater, in ms.
    public var epochsUsedMs: UInt64
    /// No timestamp that earlier runs have stored is later, in ms: see `TimestampHighWaterMark`.
    public var stampsUsedMs: UInt64 = 0
    /// Bytes of hints that this shard keeps; past it the oldest go.
    public var hintBytesMax: Int
    /// Hints that have waited for longer go, too.
    public var hintAgeMsMax: UInt64
    /// Every two replicas of a partition compare what they hold at least as often.
    public var antiEntropyPeriodNs: UInt64 = 300_000_000_000
    /// All that is stored is read once in this time, and compared with the trees.
    public var scrubPeriodNs: UInt64 = 14 * 86_400_000_000_000
    /// How fine the leaves of trees may become (`Segments`), which memory decides, and with how
    /// many keys each on average they become finer.
    public var treeScaleMax = 0
    package var leafKeysMax = 32
    /// Records that are counted at once.
    package var countedMax = 256
    /// Bytes of a partition that this node gets which are made one SST file, about; 0: all comes
    /// by comparing.
    package var streamBytes = 4 << 20
    /// How long a tombstone stays after it was first seen, at least: longer than any request, or
    /// message, is in flight.
    public var purgeRestNs: UInt64 = 60_000_000_000
    /// Whether commands wait, after a start and after a standstill, until it is known how far
    /// the other members are.
    public var confirmsEpoch = false
    /// Whether the operator has declared that a directory whose topology names no other member is
    /// the whole cluster, even if it was restored.
    public var isDeclaredAlone = false
    /// Requests in flight at once; past it clients get `-OVERLOADED`. At 500 bytes each,
    /// 32 MiB.
    package var inFlightMax = 65_536
    /// Events that wait for loads; the same bound, for the same reason.
    package var parkedMax = 65_536
    /// Bounds of bytes that are in flight, and that wait; of writes that some replica owes an
    /// answer.
    package var writeBytesMax = ShardSettings.writeBytesMax
    package var parkedBytesMax = ShardSettings.parkedBytesMax
    package var lingeringMax = 65_536
    /// Concurrent values that one key may gather from clients. Merging is never refused; a
    /// client that writes blindly, again and again, is told to read first.
    package var siblingsMax = 128
    /// Dots beyond gaps that a client's context may gather before those are left out whose
    /// values have been replaced: 32 take half a kilobyte.
    package var tokenExceptionsMax = 32
    package var heavyWork = HeavyWorkBounds()
    /// Whether replicas cannot tell who knows more of a key: see `KeyDigest.weight`.
    package var guessesWildly = false
    /// Requests that are ended in one pass: a few milliseconds if each leaves hints.
    package var endingsMax = 512
    /// Whether no command is carried out before it is known what time the members have.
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

    /// In bytes of values: two of the largest, as `value-max` is by default. Where that is more,
    /// one value may still be as large.
    var siblingBytesMax: Int { max(32 << 20, valueSizeMax) }

}
