public import MartletCommands
public import MartletPeerProtocol
public import MartletRecords

/// A client's command on one key, as a session submits it.
public struct Request: Sendable {
    /// Whom to answer. Client numbers are the server's and come back in `reply`.
    public enum Origin: Sendable, Hashable {
        case client(UInt64)
        case peer(LinkID, id: UInt64)
        /// A part of the transaction that this shard runs on keys of the slot.
        case transaction(slot: UInt16, number: UInt32)
        /// The shard itself: see `FailedWrites`.
        case probe(subject: UInt64)
        /// The shard itself, to keep a size bound; or with 0, to remove expired fields.
        case eviction(UInt64)

        package var source: RequestSource {
            switch self {
            case .client(let number): .client(number >> 32)
            case .peer(let link, _): .peer(link)
            case .transaction(let slot, _): .transaction(slot: slot)
            case .probe, .eviction: .transaction(slot: .max)
            }
        }
    }

    /// What the command needs of its key's lock: see `Coordination+Locks.swift`.
    package enum Locking: Sendable {
        case none
        case wanted
        /// Its transaction keeps the lock afterwards.
        case kept
        /// A `SET` that runs under the lock, after every primary has shown its copy.
        case granted
        /// A `SET` that has waited for too long.
        case waived
        /// The first step of a `Transaction` on the key, which keeps the lock.
        case claims
        /// A later step, which has the lock or does without it.
        case exempt
        /// Any command that has found a transaction on its key.
        case queued
    }

    public var origin: Origin
    public var key: ObjectKey
    public var operation: Operation
    public var consistency: Consistency
    package var locking = Locking.none
    /// See `TransactionStep.usesReserve`.
    package var usesReserve = false
    /// Whether the key's last write has seen the same time as this command.
    package var hasOwnClock = false
    /// Whether it runs on a transaction's private copy of the key.
    package var isInBranch = false
    /// Whether a replica has refused its lock for that of a round with another arbiter.
    package var wasRefused = false
    /// Whether an arbiter has failed to show its copy: see `RoundLocks.reliesOnArbiter`.
    package var locksArbiterFirst = false
    /// Whether a `ReplyHandle` may take the place of a large reply.
    public var mayStream = false
    /// See `KeyRequest.stableSinceNs`.
    public var stableSinceNs: UInt64 = 0
    /// A write must not start from this time on, by this node's monotonic clock: the node that
    /// forwarded it has stopped waiting.
    public var beginByNs: UInt64 = .max

    public init(origin: Origin, key: ObjectKey, operation: Operation, consistency: Consistency) {
        self.origin = origin
        self.key = key
        self.operation = operation
        self.consistency = consistency
    }
}
