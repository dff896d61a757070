public import MartletEssentials

/// One attempt to lead a partition's log. A node never uses one twice.
public struct LogBallot: Hashable, Comparable, Sendable {
    /// Lower than all others.
    public static let none = LogBallot(epoch: 0, round: 0, node: NodeNumber(rawValue: 0))

    /// At least the candidate's topology epoch, so that later replicas have higher ballots.
    public let epoch: UInt64
    public let round: UInt64
    public let node: NodeNumber

    public init(epoch: UInt64, round: UInt64, node: NodeNumber) {
        (self.epoch, self.round, self.node) = (epoch, round, node)
    }

    public static func < (left: Self, right: Self) -> Bool {
        (left.epoch, left.round, left.node) < (right.epoch, right.round, right.node)
    }
}

/// An entry of a partition's log.
public enum LogEntry: Equatable, Sendable {
    /// Starts a ballot or a set of replicas, or stands for an entry of a partition's other half.
    case empty
    /// A key's record after a write. Merging it again changes nothing.
    case write(PeerKey, record: [UInt8])
    /// A prepared transaction has locked the key, until a later entry writes it.
    case intent(PeerKey, TransactionID)

    public var key: PeerKey? {
        switch self {
        case .empty: nil
        case .write(let key, _), .intent(let key, _): key
        }
    }

    /// Roughly its bytes in memory.
    public var size: Int {
        guard case .write(let key, let record) = self else { return 128 }
        return 128 + key.bytes.count + record.count
    }
}

/// What the replicas of a partition send each other about its log. Any message may be lost.
/// docs/internals/log.md has the protocol.
public struct LogMessage: Equatable, Sendable {
    public struct Promise: Equatable, Sendable {
        public var ballot = LogBallot.none
        /// The ballot of `entries`, which follow the index `base`.
        public var accepted = LogBallot.none
        public var base: UInt64 = 0
        public var entries: [LogEntry] = []
        /// The highest write counter that the sender has seen.
        public var counter: UInt64 = 0
        /// Whether the sender may have forgotten promises and entries.
        public var isDoubtful = false

        public init() {}
    }

    public struct Append: Equatable, Sendable {
        public var ballot = LogBallot.none
        /// Comes back in the acknowledgement, which then confirms the reads before it.
        public var round: UInt64 = 0
        /// Entries up to here are in the stores of a majority, and leave the log.
        public var base: UInt64 = 0
        /// Entries up to here may be applied.
        public var commit: UInt64 = 0
        /// The index before `entries`, which reach to the end of the leader's log.
        public var previous: UInt64 = 0
        public var entries: [LogEntry] = []
        public var counter: UInt64 = 0
        /// A majority of the replicas of this topology epoch has the log.
        public var settledEpoch: UInt64 = 0
        /// Whether the acknowledgement is to report what is durable, also without entries.
        public var wantsSync = false
        public var wantsDigest = false
        /// Whether the leader takes only writes that free space.
        public var isSpaceLow = false

        public init() {}
    }

    public struct Acknowledgement: Equatable, Sendable {
        public var ballot = LogBallot.none
        public var round: UInt64 = 0
        /// How far the log is durable, and how far durably applied; 0 unless it was synced.
        public var stored: UInt64 = 0
        public var applied: UInt64 = 0
        public var base: UInt64 = 0
        public var settledEpoch: UInt64 = 0
        /// Whether entries are missing before those that were sent. Nothing was taken then.
        public var hasGap = false
        public var isDoubtful = false
        /// Of all that the sender stores of the partition.
        public var digest: UInt64?

        public init() {}
    }

    public enum Body: Equatable, Sendable {
        /// The sender is about to run for leader. A leader ends its requests, and then responds.
        case canvass
        case canvassed(promised: LogBallot)
        case prepare(LogBallot)
        case promise(Promise)
        case append(Append)
        case acknowledgement(Acknowledgement)
        /// The sender has promised a higher ballot, or has another topology.
        case rejection(promised: LogBallot)
    }

    /// The first position of the partition.
    public let position: UInt64
    public let body: Body

    public init(position: UInt64, _ body: Body) { (self.position, self.body) = (position, body) }

    public var isRequest: Bool {
        switch body {
        case .canvass, .prepare, .append: true
        case .canvassed, .promise, .acknowledgement, .rejection: false
        }
    }
}
