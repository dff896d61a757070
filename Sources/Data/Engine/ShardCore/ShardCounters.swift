internal import MartletCommands

/// Counts since the start, for metrics. Plain numbers: read on the shard's own loop.
public struct ShardCounters: Sendable, Equatable {
    public var reads: UInt64 = 0
    public var writes: UInt64 = 0
    /// Keyspace hits and misses of read-only commands.
    public var keysFound: UInt64 = 0
    public var keysMissed: UInt64 = 0
    public var forwards: UInt64 = 0
    public var cacheHits: UInt64 = 0
    public var cacheMisses: UInt64 = 0
    public var quorumFailures: UInt64 = 0
    public var mismatches: UInt64 = 0
    /// Read repairs before, and after, the client's reply.
    public var repairs: UInt64 = 0
    public var backgroundRepairs: UInt64 = 0
    public var repairsFailed: UInt64 = 0
    /// Hedged requests: sent, faster than the original, and over budget. Probes measure latency.
    public var hedges: UInt64 = 0
    public var hedgesWon: UInt64 = 0
    public var hedgesDenied: UInt64 = 0
    public var probes: UInt64 = 0
    public var replicaWrites: UInt64 = 0
    public var replicaReads: UInt64 = 0
    public var siblingsMade: UInt64 = 0
    /// Overwrites that needed a second write to supersede what their coordinator had not known.
    public var coverings: UInt64 = 0
    /// Read rounds that locked their key, and locks that were given up or expired.
    public var lockRounds: UInt64 = 0
    /// Keys that have left a `BatchRound`.
    public var unbatchedKeys: UInt64 = 0
    public var lockTimeouts: UInt64 = 0
    /// Proposals that were made, that all replicas refused, and whose outcome stayed unknown.
    public var proposals: UInt64 = 0
    public var proposalsRefused: UInt64 = 0
    public var proposalsAbandoned: UInt64 = 0
    /// Open intents that a locking round has proposed again.
    public var proposalsAdopted: UInt64 = 0
    /// The `writes` that were proposed before they were stored.
    public var proposedWrites: UInt64 = 0
    /// Forwarded commands whose replicas were asked for their outcome.
    public var inquiries: UInt64 = 0
    /// Elections of partition logs that were won, and the `writes` that went through a log.
    public var logElections: UInt64 = 0
    public var logWrites: UInt64 = 0
    /// Keys that transactions have locked through this shard, and transactions that had to be
    /// recovered for their locks here.
    public var branches: UInt64 = 0
    public var recoveries: UInt64 = 0
    /// Transactions in doubt whose keys were used without the decision.
    public var bypassedIntents: UInt64 = 0
    public var actorsPruned: UInt64 = 0
    public var amnesias: UInt64 = 0
    /// Keys that got a new actor because their own context had lost dots.
    public var actorsRenewed: UInt64 = 0
    public var refusals: UInt64 = 0
    public var stampsRefused: UInt64 = 0
    /// Objects and hints whose impossible timestamps were corrected.
    public var stampsSettled: UInt64 = 0
    /// Commands that were refused since this node's clock is wrong.
    public var clockRefusals: UInt64 = 0
    public var corruptRecords: UInt64 = 0
    /// Unreadable records that were repaired.
    public var recordsRepaired: UInt64 = 0
    public var expirations: UInt64 = 0
    public var evictions: UInt64 = 0
    public var overloads: UInt64 = 0
    public var lateDrops: UInt64 = 0
    /// Commands on large values that waited for another pass.
    public var postponements: UInt64 = 0
    public var delayRefusals: UInt64 = 0
    public var diskRefusals: UInt64 = 0
    /// Writes that a fallback was asked to keep for a primary.
    public var sloppyWrites: UInt64 = 0
    /// Commands that depend on an ordered key's value, and ran without a majority of its primaries.
    public var sloppyCommands: UInt64 = 0
    /// Commands that this node has coordinated as a fallback, without a primary.
    public var fallbackCommands: UInt64 = 0
    /// Writes among them.
    public var fallbackWrites: UInt64 = 0
    public var hintsStored: UInt64 = 0
    /// Acknowledged by their targets, and deleted.
    public var hintsDelivered: UInt64 = 0
    /// Received from other nodes.
    public var hintsTaken: UInt64 = 0
    /// Past a bound, or unreadable.
    public var hintsDropped: UInt64 = 0
    /// Pairs of target and partition whose hints were dropped.
    public var hintRangesDropped: UInt64 = 0
    /// Anti-entropy comparisons.
    public var treeRequests: UInt64 = 0
    public var exchanges: UInt64 = 0
    public var exchangesEqual: UInt64 = 0
    public var segmentsDiffering: UInt64 = 0
    /// Sent by anti-entropy.
    public var keysRepaired: UInt64 = 0
    public var bytesRepaired: UInt64 = 0
    /// Requests for the cells of large collections that this replica lacks, and the size of its
    /// responses to those of others.
    public var cellFetches: UInt64 = 0
    public var cellBytesSent: UInt64 = 0
    /// Sent in bulk to new replicas.
    public var keysStreamed: UInt64 = 0
    public var bytesStreamed: UInt64 = 0
    public var filesStreamed: UInt64 = 0
    /// Records deleted here because their keyspace has fewer replicas now.
    public var keysCleanedUp: UInt64 = 0
    public var tombstonesPurged: UInt64 = 0
    /// Actors of departed members removed from contexts.
    public var actorsRetired: UInt64 = 0
    /// Trees rebuilt from the stored records.
    public var treesCounted: UInt64 = 0
    /// Leaves that did not match the disk.
    public var segmentsCorrected: UInt64 = 0

    public init() {}

    @inline(__always)
    mutating func noteRead(_ request: borrowing Request, isFound: Bool) {
        reads += 1
        if request.operation.kind == .read { noteLookup(isFound: isFound) }
    }

    mutating func noteLookup(isFound: Bool) {
        if isFound { keysFound += 1 } else { keysMissed += 1 }
    }
}
