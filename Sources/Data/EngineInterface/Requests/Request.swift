public import MartletCommands
internal import MartletEssentials
public import MartletPeerProtocol
public import MartletRecords

/// A client's command on one key, as a session submits it.
public struct Request: Sendable {
    /// Whom to answer. Client numbers are the server's and come back in `reply`.
    public enum Origin: Sendable, Hashable {
        case client(UInt64)
        case peer(LinkID, id: UInt64)
        /// The shard itself: see `FailedWrites`.
        case probe(subject: UInt64)
        /// The shard itself, to keep a size bound; or with 0, to remove expired fields.
        case eviction(UInt64)
        /// The shard itself, to resolve the doubt with this number; or with 0, to finish an intent.
        case recovery(UInt64)

        package var source: RequestSource {
            switch self {
            case .client(let number): .client(number >> 32)
            case .peer(let link, _): .peer(link)

            case .probe, .eviction, .recovery: .shard
            }
        }
    }

    /// How the request is isolated from others. The engine dispatches on it once, in `execute`.
    public enum Kind: Sendable, Equatable {
        /// A read, a blind write, or any command in `available` mode.
        case plain
        /// A read whose reply may be a `ReplyHandle` if it is large.
        case streamedRead
        /// See `OptimisticRead`. The time is when its command began, by the monotonic clock.
        case optimisticRead(sinceNs: UInt64)
        /// It depends on the key's value, and so locks the key.
        case stateDependent
        /// The first step of a transaction on the key. Its branch keeps the lock.
        case begin
        /// A later step, which has the lock or does without it.
        case step
        /// A `ForwardedTransaction`. The sessions of its key's loop run it.
        case transaction

        /// The synthesized one is not inlined into other modules.
        @inlinable
        public static func == (left: Kind, right: Kind) -> Bool {
            switch (left, right) {
            case (.plain, .plain), (.streamedRead, .streamedRead),
                (.stateDependent, .stateDependent),
                (.begin, .begin), (.step, .step), (.transaction, .transaction):
                true
            case (.optimisticRead(let leftNs), .optimisticRead(let rightNs)): leftNs == rightNs
            case (_, _): false
            }
        }
    }

    public var origin: Origin
    public var key: ObjectKey
    public var operation: Operation
    public var consistency: Consistency
    /// Its sender sets the kinds of reads, and the engine the others.
    package var kind = Kind.plain
    /// The part of its timeout that a large transaction has added for its size. Its own data may
    /// stall a node for so long.
    package var allowanceMs: UInt32 = 0
    /// Set if it may write only by a proposal, which then records its receipt.
    package var ticket: Ticket?
    /// Whether it is a retry or a `Settlement`. It then locks a majority, and proposes even if it
    /// changes nothing.
    package var isRecovery = false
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
