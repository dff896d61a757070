internal import MartletEssentials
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
    case release(HeldLocks, ObjectKey)
    /// A transaction has asked for the key's lock.
    case claimArrived(ObjectKey)
    case ownLockGranted(round: UInt64)
    case ownLockRefused(round: UInt64)
    /// See `PeerMessage.Refusal.busy`.
    case ownLockBusy(round: UInt64)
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
