public import MartletPeerProtocol

/// The connection or transaction that a request came from. Order and fairness are per source.
public enum RequestSource: Sendable, Hashable {
    case client(UInt64)
    case peer(LinkID)
    case shard
}
