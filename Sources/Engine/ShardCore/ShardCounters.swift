/// Counts since the start, for metrics. Plain numbers: read on the shard's own loop.
public struct ShardCounters: Sendable, Equatable {
    public var reads: UInt64 = 0
    public var writes: UInt64 = 0
    /// Keys that commands which only read have found a value of, and those they have not.
    public var keysFound: UInt64 = 0
    public var keysMissed: UInt64 = 0
    public var forwards: UInt64 = 0
    public var cacheHits: UInt64 = 0
    public var cacheMisses: UInt64 = 0
    public var quorumFailures: UInt64 = 0
    public var mismatches: UInt64 = 0
    /// Objects sent to replicas that were behind: while a client waited, or after its answer.
    public var repairs: UInt64 = 0
    public var backgroundRepairs: UInt64 = 0
    public var repairsFailed: UInt64 = 0
    /// Requests beyond what was needed: sent, answered before the slow one, not sent because
    /// too many were; and those sent only to know how fast a replica is now.
    public var hedges: UInt64 = 0
    public var hedgesWon: UInt64 = 0
    public var hedgesDenied: UInt64 = 0
    public var probes: UInt64 = 0
    public var replicaWrites: UInt64 = 0
    public var replicaReads: UInt64 = 0
    public var siblingsMade: UInt64 = 0
    /// Overwrites that needed a second write to supersede what their coordinator had not known.
    public var coverings: UInt64 = 0
    public var actorsPruned: UInt64 = 0
    public var amnesias: UInt64 = 0
    /// Keys on which this node goes on under another actor, for a loss that was the key's own.
    public var actorsRenewed: UInt64 = 0
    public var refusals: UInt64 = 0
    public var stampsRefused: UInt64 = 0
    /// Objects and hints in which timestamps were settled that no clock can have given.
    public var stampsSettled: UInt64 = 0
    /// Commands that were refused since this node's clock is wrong.
    public var clockRefusals: UInt64 = 0
    /// Keys of an unverified partition that no verified replica could read, so that it is unknown
    /// whether they were purged.
    public var undecidedKeys: UInt64 = 0
    public var corruptRecords: UInt64 = 0
    /// Unreadable records that were repaired.
    public var recordsRepaired: UInt64 = 0
    public var expirations: UInt64 = 0
    public var overloads: UInt64 = 0
    public var lateDrops: UInt64 = 0
    /// Commands on large values that waited for another pass.
    public var postponements: UInt64 = 0
    public var delayRefusals: UInt64 = 0
    public var diskRefusals: UInt64 = 0
    /// Writes that a fallback was asked to keep for a primary.
    public var sloppyWrites: UInt64 = 0
    /// Commands that this node has coordinated as a fallback, without a primary.
    public var fallbackCommands: UInt64 = 0
    /// Writes among them.
    public var fallbackWrites: UInt64 = 0
    public var hintsStored: UInt64 = 0
    /// Handed over to their targets, and removed.
    public var hintsDelivered: UInt64 = 0
    /// Taken from other nodes that had kept them for this one.
    public var hintsTaken: UInt64 = 0
    /// Given up: past a bound, or not to be read.
    public var hintsDropped: UInt64 = 0
    /// Partitions of a node whose hints were given up.
    public var hintRangesDropped: UInt64 = 0
    /// Partitions that were compared with another replica's, and those that were found the same.
    public var treeRequests: UInt64 = 0
    public var exchanges: UInt64 = 0
    public var exchangesEqual: UInt64 = 0
    public var segmentsDiffering: UInt64 = 0
    /// What other replicas had missed, and was sent.
    public var keysRepaired: UInt64 = 0
    public var bytesRepaired: UInt64 = 0
    /// What was sent in bulk to nodes that get a partition.
    public var keysStreamed: UInt64 = 0
    public var bytesStreamed: UInt64 = 0
    /// Records deleted here because their keyspace has fewer replicas now.
    public var keysCleanedUp: UInt64 = 0
    /// Tombstones that all replicas had, and have deleted.
    public var tombstonesPurged: UInt64 = 0
    /// Actors of members that are gone, which contexts have lost by the same proof.
    public var actorsRetired: UInt64 = 0
    /// Trees that were made by counting what is stored.
    public var treesCounted: UInt64 = 0
    /// Leaves that were not what is stored, by what the disk has lost or changed.
    public var segmentsCorrected: UInt64 = 0

    public init() {}

    mutating func noteLookup(isFound: Bool) {
        if isFound { keysFound += 1 } else { keysMissed += 1 }
    }
}
