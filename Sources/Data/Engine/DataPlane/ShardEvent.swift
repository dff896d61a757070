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
    indirect case waitRequested(WaitRequest)
    indirect case instructed(ShardInstruction)
    /// Requests arrive on links that the peer opened, responses on links that this node opened.
    case received(PeerMessage, from: NodeNumber, link: LinkID, PeerFrameHeader)
    /// From another shard of this node.
    indirect case shardReported(BoundMessage)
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
    case peerSupportsTrees(NodeNumber, shards: Int)
    /// A reading of the node's monotonic clock, received no later than `atNs` by ours.
    case peerClockReceived(NodeNumber, remoteNs: UInt64, atNs: UInt64)
    case linkClosed(NodeNumber)
    /// A connection that a peer had opened has closed. No message follows from it.
    case acceptedLinkClosed(LinkID)
    /// The node's address has rejected an attempt to connect.
    case connectionRefused(NodeNumber)
    /// The failure detector's verdict has changed.
    case peerJudged(NodeNumber, Liveness)
    indirect case topologyAdopted(Topology)
    /// This node must not serve, whatever its topology says. Clients get the reason.
    case suspended(String)
    /// This node may have lost dots up to this epoch, and must not reuse their actors.
    case forgotten(upToMs: UInt64)
    /// This node is about to stop, and refuses forwarded commands.
    case leaving
    /// The node is shutting down. It answers what it was sent, and is sent nothing more until a new
    /// connection to it opens.
    case peerDraining(NodeNumber)
    /// Client writes wait while an authority asks whether the cluster is empty.
    case writesHeld(Bool)
    /// This upper bound of actor epochs, in ms, is now durable.
    case epochCeilingRaised(UInt64)
    /// `isExhausted`: no batch after the open one is written until space returns.
    case spaceChanged(isLow: Bool, isExhausted: Bool = false)
    case fullPeersChanged(FullPeers)
    /// The members that have announced that they lack writes, this node included.
    case catchingUpChanged([NodeNumber])
    /// Values of this size or more should wait for the disk's backlog; .max without a backlog.
    case diskBacklogChanged(storingMax: Int)
    /// This node's wall clock has entered or left the allowed drift.
    /// `isShared`: see `ShardClock.isShared`.
    case clockJudged(ClockJudgement, isShared: Bool = true)
    case limitsChanged(driftMsMax: UInt64, valueSizeMax: Int)
    case collectionLimitChanged(sizeMax: Int, replySizeMax: Int)
    /// An admin asks what the replicas hold; `token` comes back in `describe`, at most
    /// `timeoutMs` and a tick later.
    case descriptionRequested(ObjectKey, token: UInt64, timeoutMs: UInt64)
    /// Drops the key's payload now if it has expired, without waiting for the sweeper. For tests.
    case expiryFound(ObjectKey)
    /// The stored hint accounts of this shard. The first event.
    case hintsFound([HintAccountRecord])
    /// The stored Merkle trees. The second event.
    case treesFound(FoundTrees)
    /// The stored partition logs, if there are any. It precedes all messages and commands.
    indirect case logsFound(LogRecords)
    /// The same for stored intents.
    case intentsFound([IntentRecord])
    /// The same for promises and accepted proposals.
    indirect case ballotsFound(BallotRecords)
    case requestTimeoutChanged(ms: UInt32, stallMs: UInt32)
    /// Partitions found unverified at startup.
    case unverifiedFound([PartitionName])
    /// The directory has turned out to be an earlier state of this node, and `Rollback.gaps` is
    /// durable.
    case rolledBack
    /// The disk has corrupt blocks in these partitions; these keys are known to be affected.
    case corruptionFound([PartitionID], keys: [ObjectKey])
    /// An admin has changed the periods of anti-entropy and scrubbing, or the minimum tombstone
    /// age.
    case maintenanceSettingsChanged(periodNs: UInt64, scrubNs: UInt64, purgeRestNs: UInt64)
    /// An admin has requested anti-entropy now.
    case compareNow(RepairChoice)
    case hintLimitsChanged(bytesMax: Int, ageMsMax: UInt64)
    case journalLimitChanged(bytesMax: Int)
    /// Due every `tickMs`, and at `nextWakeNs`.
    case ticked
}
