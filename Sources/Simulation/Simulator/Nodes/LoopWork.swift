internal import MartletEngine
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRESP

/// What a loop's pass takes in: from its sockets, its mailbox, and its timers.
enum LoopInput {
    case event(ShardEvent)
    /// A peer's request that came in on a connection of this loop; it may be for another one.
    case arrived(PeerMessage, from: Int, Connection, PeerFrameHeader)
    /// The same, from the loop of the connection, which took it in at `arrivedNs`.
    case routed(PeerMessage, from: Int, Connection, PeerFrameHeader, arrivedNs: UInt64)
    /// An answer for a peer whose connection is on this loop.
    case answer(Connection, PeerMessage)
    /// What a worker has done, or a timer has waited for.
    case call(() -> Void)
}

/// A part of a pass. Between any two of them a process can end, and a loop stand still.
///
/// Every pass queues several, so the payloads are kept small.
enum LoopWork {
    /// Handles the input at this index of `Process.Shard.inputs`.
    case receive(Int)
    /// Writes what is stored so far as one batch, and tells of it.
    case commit
    /// Lets the next effect go that has waited for a batch.
    case release
    /// Tells clients whose replies have waited too long for the disk.
    case expireReplies
    /// One frame a connection.
    case sendFrames
    case answerClients
    case end
}
