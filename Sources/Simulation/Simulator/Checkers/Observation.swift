internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletHistories
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// What checkers are told of, when it happens. Indirect, because each is passed to all checkers.
indirect enum Observation {
    /// A client has sent the request with this number, or has been answered.
    case submitted(UInt64)
    case answered(UInt64, Reply)
    /// It will never be answered: its node has ended.
    case lost(UInt64)
    /// A client has seen all pages of a scan.
    case scanned(ScanRecord)
    /// A client has been told by DBSIZE, while all was well and nobody wrote, how many keys there
    /// are.
    case counted(Int)
    /// A replica sends another one this record, since a comparison has found that it is missing.
    case repairSent(node: Int, to: Int, ObjectKey, record: [UInt8])
    /// A shard serves by this topology now, and has ended what that concerns.
    case adopted(Cluster.LoopID, Topology)
    /// A node's engine has decided to store this; it is in no batch yet.
    case stored(node: Int, ObjectKey, Object)
    /// The same with what another node has missed.
    case hinted(node: Int, ObjectKey, Object)
    /// A node deletes this tombstone.
    case purged(node: Int, ObjectKey, Object)
    /// A node deletes all that it has at these positions, or a key that is only others'.
    case dropped(node: Int, ClosedRange<Position>)
    /// A record was put on a node's disk past its engine.
    case loaded(node: Int, ObjectKey)
    /// A node's disk has lost the newest state of a key: with unsynced writes, or to corruption.
    case damaged(node: Int, ObjectKey, Damage.Cause)
    /// A node has given up the hints of a partition, past a bound.
    case hintsEvicted(node: Int, ClosedRange<Position>)
    /// Somebody wants a change of the topology; one that may not be made has to be refused.
    case proposed(ProposalID, TopologyChange, mayBeMade: Bool)
    case decided(ProposalID, isMade: Bool)
    /// A node is going to serve by this topology.
    case followed(node: Int, Topology)
    /// This write of the log has reached a node's disk.
    case persisted(node: Int, RaftWrite)
    case raisedDirectory(node: Int, FeatureLevel)
    /// Only certain to be observed in runs with upgrades.
    case controlArrived(node: Int, ControlMessage)
    /// A shard is about to drop all that it holds; it has let all commands wait since `servedNs`.
    case flushed(node: Int, shard: Int, stamp: UInt64, servedNs: UInt64)
    /// An admin was told that a flush is made, and that some members have not dropped their data.
    case flushedBut(ProposalID)
    /// An effect waits for a batch, and leaves when that is on the disk.
    case held(Cluster.LoopID, ShardEffect)
    case released(Cluster.LoopID, ShardEffect)
    /// What a node that follows the topology of this epoch made of a request from another epoch.
    case heardAcross(
        node: Int, epoch: UInt64, PeerMessage, PeerFrameHeader, [ShardEffect])
    /// A node has just done what a trap was waiting for.
    case trapped(node: Int, Machine.Trap, target: Int?)
    /// A node that is no primary of the key takes part in what happens to it; nil for some key.
    case usedFallback(ObjectKey?, hasCoordinated: Bool)
    /// A frame is about to leave. Only observed in runs with `RoundFaults`.
    case sending(Network.Envelope)
    /// A replica is asked to store an intent.
    case prepared(ObjectKey, driver: Int)
    /// A node that serves by this topology asks for a lock. Only observed in runs with regions.
    case lockedSystemKey(node: Int, ObjectKey, Topology)
    /// A process that stood still goes on.
    case resumed(node: Int)
    case started(node: Int)
    /// A data plane takes itself for one that has forgotten some of its dots.
    case doubted(node: Int)
    case ended(node: Int)
    /// The failure detector of a node has declared a member dead.
    case declaredDead(node: Int, by: Int)
    /// A tenth of a second has passed.
    case sampled
    /// Everything is healed, all are answered, and no hint waits any more; nothing was read yet.
    case drained
    /// Everything is healed and has settled: what must hold in the end holds now.
    case healed
    /// Since all is well, every two replicas of a partition have found that they hold the same.
    case compared
}
