public import MartletEssentials
internal import MartletMembership
public import MartletObjects
public import MartletPeerProtocol

/// Each replica's copy of one key, for an admin.
public struct KeyDescription: Sendable, Equatable {
    /// One replica's copy.
    public enum Copy: Sendable, Equatable {
        case object(Object)
        /// The replica has no record of the key.
        case none
        case unknown(UnknownReason)
    }

    /// Why a replica's copy is unknown.
    public enum UnknownReason: Sendable, Equatable {
        case unreachable
        case noAnswer
        case refused(PeerMessage.Refusal)
        /// Its answer cannot be decoded.
        case malformed
    }

    public struct Replica: Sendable, Equatable {
        public let node: NodeNumber
        public internal(set) var copy: Copy
    }

    public struct Hint: Sendable, Equatable {
        public let holder: NodeNumber
        public let target: NodeNumber
        public let object: Object
    }

    /// The primaries, in order of preference.
    public internal(set) var replicas: [Replica]
    /// Of all nodes that have answered.
    public internal(set) var hints: [Hint] = []
}
