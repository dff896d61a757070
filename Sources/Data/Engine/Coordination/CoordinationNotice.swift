internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// Work that `Coordination` or one of its parts leaves until the current step is over.
enum CoordinationNotice: Sendable {
    case wake(Line)
    case writeEnded(ObjectKey)
    /// The reply to the request of the `Doubt` with this number.
    case verdict(UInt64, Reply)
    case releaseReceipts(ObjectKey)
    indirect case loggedPopEnded(PendingCommand, Reply?)
    case grantLocks(ObjectKey)
    /// This replica has refused a direct proposal.
    case collided(ObjectKey)
    case peerStalled(NodeNumber, owing: UInt64, ObjectKey)
    indirect case supersede(IncompleteOverwrite)
    /// A transaction has asked for the key's lock.
    case claimArrived(ObjectKey)
    /// A transaction has released the key without having a branch.
    case claimEnded(TransactionID, ObjectKey)
    case ownLockGranted(round: UInt64)
    /// - Parameter isBusy: see `PeerMessage.Refusal.busy`.
    case ownLockRefused(round: UInt64, isBusy: Bool = false)
    /// - Parameter write: the write that counts the hint towards its quorum, if any.
    case keepHint(
        ObjectKey, record: [UInt8], target: NodeNumber,
        write: (id: UInt64, wantsDurability: Bool)?)
    case missedWrite(ObjectKey, target: NodeNumber, bytes: Int = 0)
    /// A replica's copy could not be completed.
    case copyFailed(read: UInt64, NodeNumber)
    case ownHintStored(write: UInt64, isDurable: Bool)
    case ownHintRefused(write: UInt64)
    case loadHints(ObjectKey, load: UInt64)
    case hintsLoaded(load: UInt64, isRefused: Bool)
}

extension CoordinationNotice {
    /// How this node remembers that `target` has missed a write.
    static func hint(of key: ObjectKey, record: [UInt8], for target: NodeNumber) -> Self {
        !ObjectPatch.isPatch(record)
            ? .keepHint(key, record: record, target: target, write: nil)
            : .missedWrite(key, target: target, bytes: record.count)
    }
}
