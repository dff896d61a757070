internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// What other loops and threads tell a shard's loop.
enum ShardMessage: Sendable {
    /// A command on a key of this shard, from a session on another loop.
    case request(Request)
    /// The answer to a command of a session that lives on this loop.
    case reply(UInt64, Reply)
    /// The same for a blocked client. They are never refused: each client has few in flight.
    indirect case wait(WaitRequest)
    indirect case waitNotice(WaitNotice)
    /// The session is to take no more commands until that one is answered.
    case heldBack(UInt64)
    /// A peer's message for a key of this shard, which came on another loop's connection at that
    /// time, by the monotonic clock.
    case peer(PeerMessage, from: NodeNumber, link: LinkID, PeerFrameHeader, arrivedNs: UInt64)
    /// An answer to be sent on a connection of this loop.
    case answer(LinkID, PeerMessage)
    /// A worker has done a job, as far as it got.
    case loaded([LoadTurns.Answer])
    case scanned(ReadToken, ScanOutcome)
    case durable(UInt64)
    /// A batch that had to wait is in RocksDB.
    case lateBatchWritten(UInt64)
    case news(ControlNews)
    /// For the loop that has the failure detector: a shard's requests to the node time out, or its
    /// connection to it broke.
    case peerTimedOut(NodeNumber)
    case peerLinkClosed(NodeNumber)
    /// A control message to be sent on this loop's connection to a node.
    case control(NodeNumber, [UInt8])
    /// A control message, for the loop that has the control plane; nil: from a node that joins.
    case controlReceived([UInt8], from: NodeNumber?, link: LinkID)
    case heard(epoch: UInt64, from: NodeNumber)
    case call(@Sendable (isolated ShardHost) -> Void)
}
