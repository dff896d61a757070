internal import MartletEssentials
internal import MartletPeerProtocol

/// What nodes tell each other about who should lead a log. Safety depends on none of it.
///
/// It travels as an acknowledgement of a ballot with round 0. No leader has such a ballot, so
/// earlier releases ignore it.
struct LogAdvice: Equatable, Sendable {
    /// On the wire: never reuse a number.
    enum Kind: UInt64, Sendable {
        /// Precedes the response to a canvass: the sender reaches the last leader, which is `node`,
        /// and could lead in its place.
        case objection = 1
        /// Precedes the refusal of a command: `node` should get it.
        case referral = 2
        /// The sender cannot use `node`, and asks the receiver to lead for its commands.
        case petition = 3
    }

    let kind: Kind
    let node: NodeNumber

    var body: LogMessage.Body {
        var ack = LogMessage.Acknowledgement()
        (ack.ballot, ack.stored) = (LogBallot(epoch: 0, round: 0, node: node), kind.rawValue)
        return .acknowledgement(ack)
    }
}

extension LogAdvice {
    /// Nil for a real acknowledgement.
    init?(_ ack: LogMessage.Acknowledgement) {
        guard ack.ballot.round == 0, let kind = Kind(rawValue: ack.stored) else { return nil }
        self.init(kind: kind, node: ack.ballot.node)
    }
}
