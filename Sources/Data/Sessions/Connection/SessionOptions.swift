internal import MartletPlacement
internal import MartletRESP

/// What a client has chosen for its connection, and what it has been told about the cluster.
struct SessionOptions {
    /// Set by `CLIENT REPLY`.
    enum ReplyMode { case on, off, skipNext, skipThis }

    /// Has the protocol version of `HELLO`.
    var encoder = ReplyEncoder(version: .two)
    var replyMode = ReplyMode.on
    /// Changes only while no command is in flight.
    var database = Database.zero
    var quorums: SessionQuorums
    /// Set by `CLIENT PIPELINE-ORDER`; nil to follow `pipeline-order`.
    var ordersKeys: Bool?
    /// Nil until `RINGWATCH`.
    var ringWatch: RingWatch?
    var slotMap: ClientSlotMap
    var isOnSentinelPort = false

    init(_ desk: ClientDesk) {
        quorums = SessionQuorums(desk)
        slotMap = ClientSlotMap(desk.slotMap())
    }
}
