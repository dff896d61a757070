public import MartletAntiEntropy
internal import MartletCommands
public import MartletEssentials
public import MartletMembership
public import MartletPeerProtocol
public import MartletPlacement
public import MartletRecords

/// What happens to a shard: see `DataPlane`.
public enum ShardEvent: Sendable {
    case requested(Request)
    /// A message that came with this frame header, on a link that `node` opened (requests) or
    /// that we opened to it (answers).
    case received(PeerMessage, from: NodeNumber, link: LinkID, PeerFrameHeader)
    case read(ReadToken, ReadOutcome)
    case scanned(ReadToken, ScanOutcome)
    indirect case bulkDone(BulkResult)
    /// Every batch up to this number is in RocksDB and the page cache.
    case written(UInt64)
    /// Every batch up to this number is past an fsync.
    case durable(UInt64)
    case linkOpened(NodeNumber)
    /// The node, which has this many shards, understands Merkle tree requests. Older builds close
    /// the connection on one.
    case knowsTrees(NodeNumber, shards: Int)
    /// A reading of the node's monotonic clock, received no later than `atNs` by ours.
    case clockHeard(NodeNumber, remoteNs: UInt64, atNs: UInt64)
    case linkClosed(NodeNumber)
    /// The failure detector has another opinion of the node.
    case peerJudged(NodeNumber, Liveness)
    indirect case topologyAdopted(Topology)
    /// This node must not serve, whatever its topology says; clients are told why.
    case suspended(String)
    /// Dots of this node up to this epoch may be forgotten: none of them is continued.
    case forgotten(upToMs: UInt64)
    /// This node is about to stop, and refuses forwarded commands.
    case leaving
    /// The node is shutting down. It answers what it was sent, and is sent nothing more until a new
    /// connection to it opens.
    case peerDraining(NodeNumber)
    /// Client writes wait while an authority asks whether the cluster is empty.
    case writesHeld(Bool)
    /// The disk holds the promise that no epoch exceeds this, in ms.
    case epochCeilingRaised(UInt64)
    case spaceChanged(isLow: Bool)
    /// The size from which values had better not be stored now, since much that was written
    /// waits for the disk; .max while nothing does.
    case diskJudged(storingMax: Int)
    /// This node's own wall clock is near the members' common one, or is not any more.
    case clockJudged(ClockJudgement)
    /// An admin has set other limits.
    case limitsChanged(driftMsMax: UInt64, valueSizeMax: Int)
    /// An admin asks what the replicas hold; `token` comes back in `describe`, at most
    /// `timeoutMs` and a tick later.
    case descriptionWanted(ObjectKey, token: UInt64, timeoutMs: UInt64)
    /// The sweeper found an expired key whose payload is still stored.
    case expiryFound(ObjectKey)
    /// The keys of a partition, as the disk has them. Nil: that will be read now, and
    /// all is there that was stored so far.
    indirect case counted(PartitionID, KeyCensus?)
    /// The accounts of hints that this shard's partitions have in storage: the first event.
    case hintsFound([HintAccountRecord])
    /// The trees of all partitions, as a start has found them: the next event.
    case treesFound(FoundTrees)
    /// Partitions of this shard that the start has found unverified.
    case unverifiedFound([PartitionName])
    /// The directory has turned out to be an earlier state of this node, and `Rollback.gaps` is
    /// durable.
    case rolledBack
    /// The disk has corrupt blocks in these partitions; these keys are known to be affected.
    case corruptionFound([PartitionID], keys: [ObjectKey])
    /// An admin has changed the periods of anti-entropy and scrubbing, or the minimum tombstone
    /// age.
    case maintenanceSettingsChanged(periodNs: UInt64, scrubNs: UInt64, purgeRestNs: UInt64)
    /// An admin wants this to be compared now.
    case compareNow(RepairChoice)
    /// An admin has set other bounds of hints.
    case hintLimitsChanged(bytesMax: Int, ageMsMax: UInt64)
    /// Due every `tickMs`, and at `nextWakeNs`.
    case ticked
}
