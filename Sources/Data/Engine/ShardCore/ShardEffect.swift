internal import MartletCommands
public import MartletEssentials
public import MartletPeerProtocol
public import MartletPlacement
public import MartletRESP
public import MartletRecords

/// What the shell has to do, in order. The `write`s of one pass of the loop form one batch,
/// numbered by `closeBatch`.
public enum ShardEffect: Sendable {
    /// Read these records; the token comes back in `read`. Sources take turns at the disk; nil is
    /// the node itself. Several objects are a `ReadAhead`, whose values may end early.
    case read(
        InlineFirst<[UInt8]>, ReadToken, for: RequestSource?, after: Hold)
    /// Scan `from..<to` off the loop, within the limits; the token comes back in `scanned`.
    case scan(from: [UInt8], to: [UInt8], ScanLimits, ReadToken, after: Hold)
    /// Run this on a worker; the result comes back in `bulkDone`.
    indirect case bulk(BulkWork, after: Hold)
    /// Add this to the pass's batch.
    case write(WriteBatch.Change)
    case reply(UInt64, Reply, after: Hold)
    /// The command is postponed: read nothing more from its client until it is answered.
    case heldBack(UInt64)
    /// For the session of a blocked client.
    indirect case waitNotice(WaitNotice)
    /// For the `TransactionJanitor`: this transaction holds locks here, and may have lost its
    /// driver. The janitor's result comes back in `transactionRecovered`.
    indirect case recoverTransaction(TransactionID)
    /// A `ForwardedTransaction` for the sessions. Its reply comes back in `transactionEnded`.
    indirect case runTransaction(Request, number: UInt64)
    /// For the sessions. The reply comes back in `forwardedBlockEnded`.
    indirect case runForwardedBlock([[UInt8]], in: Database, for: Request.Origin)
    /// For subscribers and tracking clients, while `feedChanged` asks for it.
    indirect case keyChanged(KeyChange, after: Hold)
    /// On the connection that this shard opened to the node.
    ///
    /// - Parameter by: nil when it is not about a key.
    /// - Parameter isDeferrable: whether it may wait up to a millisecond for the connection's next
    ///   frame.
    case send(NodeNumber, PeerMessage, by: PlacementView?, after: Hold, isDeferrable: Bool = false)
    /// To another shard of this node, as `shardReported`.
    indirect case sendToShard(Int, BoundMessage)
    /// On a connection that a peer opened.
    case answer(LinkID, PeerMessage, after: Hold)
    /// Start an fsync now: something waits for one that the policy would not start soon.
    case requestSync
    case hintNotice(HintNotice)
    /// The answer to an admin's request.
    case describe(token: UInt64, KeyDescription)
    /// The trust horizon has moved: keep it with the next clean stop's marker.
    ///
    /// - Parameter hasForgotten: whether the node does not know some of its writes.
    case horizonMoved(UInt64, hasForgotten: Bool)
    /// A request to the node timed out. Reported at most once per `PeerTimeouts.pauseNs`.
    case peerTimedOut(NodeNumber)
}
