public import MartletEssentials
public import MartletRESP

/// What the sessions of a loop tell its shard, apart from requests.
public enum ShardInstruction: Sendable {
    /// How the recovery of a transaction has ended.
    public enum Recovery: Sendable {
        /// It is aborted, or the writes that this shard knows of are stored.
        case resolved
        /// Its intents stay, and their recovery is requested again.
        case failed
    }

    /// The janitor is done with the transaction, whose locks can go.
    case transactionRecovered(TransactionID, Recovery)
    /// The transaction is still running, and keeps its locks for this long from now.
    case leaseRenewed(TransactionID, ms: UInt32)
    /// The reply to the `ForwardedTransaction` with this number.
    indirect case transactionEnded(UInt64, Reply)
    /// The reply to a block that a node of release 0.4.0 has forwarded.
    indirect case forwardedBlockEnded(Request.Origin, Reply)
    /// Whether writes are paused for a backup, which waits until all replicas have applied them.
    case pausedForBackup(Bool)
    /// Which changes of keys the shard is to report from now on.
    case feedChanged(FeedInterest)
}
