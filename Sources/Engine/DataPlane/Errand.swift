internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// What one owner of a shard's state leaves to another: the data plane brings it there as soon as
/// the first has done its part.
enum Errand: Sendable {
    /// Hints of the key are concerned.
    case hint(HintTask, ObjectKey)
    /// A write that this node has made in want of a primary counts the hint that it keeps itself;
    /// or does not, where it is not kept.
    case ownHintStored(write: UInt64, isDurable: Bool)
    case ownHintRefused(write: UInt64)
    /// This node keeps hints of keys that it holds alone by now; as a replica it answers itself.
    case takeOwnHints(UInt64, [HandoffEntry])
    case ownHintsAnswered(PeerMessage)
    /// Commands wait, under this token, for what hints tell of the key: it is known, or will not
    /// be.
    case hintsKnown(ObjectKey, token: UInt64)
    case hintsUnknown(ObjectKey, token: UInt64, PeerMessage.Refusal)
    case healing(HealingErrand)
    /// These partitions have become unverified: other nodes coordinate their commands.
    case gapsOpened([PartitionID])
    /// The key's record is damaged on the disk.
    case restore(ObjectKey)
    /// The key's record has stamps that no clock can have given.
    case settleStamps(ObjectKey)
    /// This node's own answer to an admin's question.
    case hintsTold(question: UInt64, [KeptHint])
    /// A command that nobody else coordinates.
    case begin(Request)
    /// The same, which was not let in before.
    case admit(Request)
    /// Commands that had their turn, and have to wait for another: before all that came later.
    case putBack([Arrival])
    /// A part of the transaction on a slot is done.
    case partAnswered(slot: UInt16, number: UInt32, Reply, after: Hold)
}

/// What is left to the `Healer`.
enum HealingErrand: Sendable {
    /// The node has missed something of a partition, or may have; or holds all that this one does.
    case compareSoon(NodeNumber, PartitionID)
    case foundEqual(NodeNumber, PartitionID)
    /// An exchange with the node has sent each side what it seemed to lack.
    case repaired(NodeNumber, PartitionID)
    /// What others had purged of the partition is gone here, too.
    case caughtUp(PartitionID, cutMs: UInt64)
    /// An exchange has found keys that the lead does not hold so; they are as they should be, or
    /// some could not be looked at.
    case settlePast([ObjectKey], Lead, exchange: UInt64)
    case pastSettled(exchange: UInt64, isWhole: Bool)
    /// This node's own part of a purge that it leads.
    case purgeAnswered(UInt64, PeerMessage)
    /// The partition's tree may not be what the disk holds.
    case suspectTree(PartitionID)
    /// The disk has less of the partition than its tree had.
    case readAnew(PartitionID)
    /// All records of the partition were read, since the disk has damaged some.
    case lookedOver(PartitionID)
    /// Contexts of the partition speak of members that are gone.
    case departedFound(PartitionID)
}
