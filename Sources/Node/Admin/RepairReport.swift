public import MartletEssentials

/// `GET /v1/repair`: how far this node's partitions are known to be what other replicas hold.
public struct RepairReport: Sendable {
    /// What keeps partitions from being known to be the same.
    public enum Obstacle: String, Sendable, CaseIterable {
        case unreachable
        /// The member's release does not compare.
        case release
        /// This node's directory was put back, and other members do not say yet what was deleted.
        case past
        /// Hints for the member wait at this node.
        case hints
        /// This node counts what it stores.
        case counting
        /// The member did not answer, or was busy.
        case unanswered
        /// The last comparison has found a difference.
        case differs
        /// They were not compared yet.
        case due
        /// One of the two is to get the partition, and the plan is paused.
        case paused

        /// Whether nothing can be compared until that has changed.
        public var isInTheWay: Bool {
            switch self {
            case .unreachable, .release, .past, .hints, .counting, .paused: true
            case .unanswered, .differs, .due: false
            }
        }
    }

    /// What was found to differ since the start, and what the member was sent.
    public struct Work: Sendable {
        public var segments: UInt64
        public var keys: UInt64
        public var bytes: UInt64

        public init(segments: UInt64, keys: UInt64, bytes: UInt64) {
            self.segments = segments
            self.keys = keys
            self.bytes = bytes
        }
    }

    /// The partitions that this node shares with one member.
    public struct Peer: Sendable {
        public var number: Int
        public var clientAddress: String
        public var isReachable: Bool
        public var partitions: Int
        /// Being compared at this moment, or sent what was missed.
        public var underWay: Int
        /// That were found to be the same since the start, and since the member was away.
        public var verified: Int
        /// Since when all of these are known to be the same; nil without any.
        public var oldestSeconds: Int?
        /// The longest that any partition has gone without: since the start where it never was.
        public var staleSeconds: Int
        public var work: Work
        /// Partitions that something holds back.
        public var heldBack: [(obstacle: Obstacle, partitions: Int)]

        public init(
            number: Int, clientAddress: String, isReachable: Bool, partitions: Int, underWay: Int,
            verified: Int, oldestSeconds: Int?, staleSeconds: Int, work: Work,
            heldBack: [(obstacle: Obstacle, partitions: Int)]
        ) {
            self.number = number
            self.clientAddress = clientAddress
            self.isReachable = isReachable
            self.partitions = partitions
            self.underWay = underWay
            self.verified = verified
            self.oldestSeconds = oldestSeconds
            self.staleSeconds = staleSeconds
            self.work = work
            self.heldBack = heldBack
        }
    }

    /// One partition that this node shares with one member.
    public struct Pair: Sendable {
        public var partition: Int
        public var node: Int
        public var isUnderWay: Bool
        /// How long ago both were last known to be the same; nil for not since the start.
        public var verifiedSeconds: Int?
        /// For how long comparisons have found differences; nil where the last one found none.
        public var differsSeconds: Int?
        public var obstacle: Obstacle?
        public var work: Work

        public init(
            partition: Int, node: Int, isUnderWay: Bool, verifiedSeconds: Int?,
            differsSeconds: Int?, obstacle: Obstacle?, work: Work
        ) {
            self.partition = partition
            self.node = node
            self.isUnderWay = isUnderWay
            self.verifiedSeconds = verifiedSeconds
            self.differsSeconds = differsSeconds
            self.obstacle = obstacle
            self.work = work
        }
    }

    /// What is left of deleted and expired keys.
    public struct Tombstones: Sendable {
        /// Why it stays.
        public enum Obstacle: String, Sendable {
            case unreachable
            /// The member did not answer, or was busy.
            case unanswered
            /// The replicas were not found to be the same since.
            case differs
            /// The member keeps hints that may be older.
            case hints
            /// The replica does not have them.
            case missing
            /// The member's data directory is old or damaged, and has not been compared yet.
            case unverified
            /// The member's clock is off, or its timestamps are ahead, as after a flush.
            case clock
        }

        public struct Held: Sendable {
            public var node: Int
            public var obstacle: Obstacle
            public var partitions: Int

            public init(node: Int, obstacle: Obstacle, partitions: Int) {
                self.node = node
                self.obstacle = obstacle
                self.partitions = partitions
            }
        }

        public var count: Int
        /// Deleted since the start.
        public var purged: UInt64
        /// By whom, in partitions that this node sees to.
        public var heldBack: [Held]

        public init(count: Int, purged: UInt64, heldBack: [Held]) {
            self.count = count
            self.purged = purged
            self.heldBack = heldBack
        }
    }

    /// What an order has brought about. A partition counts for each member it is compared with.
    public struct Begun: Sendable {
        public var now: Int
        /// That something holds back.
        public var later: Int
        /// With whom.
        public var nodes: [Int]

        public init(now: Int, later: Int, nodes: [Int]) {
            self.now = now
            self.later = later
            self.nodes = nodes
        }
    }

    public var number: Int
    public var periodSeconds: Int
    /// Keys that others had missed, and were sent since the start, with their bytes.
    public var keysRepaired: UInt64
    public var bytesRepaired: UInt64
    public var peers: [Peer]
    public var tombstones: Tombstones
    /// Where they were asked for, or are to be compared now.
    public var pairs: [Pair]?
    /// After an order.
    public var begun: Begun?

    public init(
        number: Int, periodSeconds: Int, keysRepaired: UInt64, bytesRepaired: UInt64,
        peers: [Peer], tombstones: Tombstones, pairs: [Pair]?, begun: Begun? = nil
    ) {
        self.number = number
        self.periodSeconds = periodSeconds
        self.keysRepaired = keysRepaired
        self.bytesRepaired = bytesRepaired
        self.peers = peers
        self.tombstones = tombstones
        self.pairs = pairs
        self.begun = begun
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"node", "period_seconds", "keys_repaired", "bytes_repaired",
    ///      "peers": [{"number", "client_address", "reachable", "partitions", "under_way",
    ///                 "verified", "oldest_seconds", "stale_seconds", "segments_differed",
    ///                 "keys_repaired", "bytes_repaired",
    ///                 "held_back": [{"by": "hints", "partitions"}]}],
    ///      "tombstones": {"count", "purged",
    ///                     "held_back": [{"node", "by": "hints", "partitions"}]},
    ///      "partitions": [{"partition", "node", "under_way", "verified_seconds",
    ///                      "differs_seconds", "held_back_by": "hints", "segments_differed",
    ///                      "keys_repaired", "bytes_repaired"}],
    ///      "begun": {"now", "later", "nodes": [2, 3]}}
    ///
    /// `partitions` is null unless it is asked for, `begun` without an order. What holds back is an
    /// `Obstacle`, or null.
    public var json: JSON {
        [
            "node": .integer(number),
            "period_seconds": .integer(periodSeconds),
            "keys_repaired": .exact(keysRepaired),
            "bytes_repaired": .exact(bytesRepaired),
            "peers": .array(peers.map(\.json)),
            "tombstones": tombstones.json,
            "partitions": pairs.map { .array($0.map(\.json)) } ?? nil,
            "begun": begun.map { begun in
                [
                    "now": .integer(begun.now), "later": .integer(begun.later),
                    "nodes": .array(begun.nodes.map(JSON.integer)),
                ]
            } ?? nil,
        ]
    }
}

extension RepairReport.Tombstones {
    fileprivate var json: JSON {
        [
            "count": .integer(count),
            "purged": .exact(purged),
            "held_back": .array(
                heldBack.map {
                    [
                        "node": .integer($0.node), "by": .string($0.obstacle.rawValue),
                        "partitions": .integer($0.partitions),
                    ]
                }),
        ]
    }
}

extension RepairReport.Peer {
    fileprivate var json: JSON {
        [
            "number": .integer(number),
            "client_address": .string(clientAddress),
            "reachable": .bool(isReachable),
            "partitions": .integer(partitions),
            "under_way": .integer(underWay),
            "verified": .integer(verified),
            "oldest_seconds": oldestSeconds.map(JSON.integer) ?? nil,
            "stale_seconds": .integer(staleSeconds),
            "segments_differed": .exact(work.segments),
            "keys_repaired": .exact(work.keys),
            "bytes_repaired": .exact(work.bytes),
            "held_back": .array(
                heldBack.map {
                    ["by": .string($0.obstacle.rawValue), "partitions": .integer($0.partitions)]
                }),
        ]
    }
}

extension RepairReport.Pair {
    fileprivate var json: JSON {
        [
            "partition": .integer(partition),
            "node": .integer(node),
            "under_way": .bool(isUnderWay),
            "verified_seconds": verifiedSeconds.map(JSON.integer) ?? nil,
            "differs_seconds": differsSeconds.map(JSON.integer) ?? nil,
            "held_back_by": obstacle.map { .string($0.rawValue) } ?? nil,
            "segments_differed": .exact(work.segments),
            "keys_repaired": .exact(work.keys),
            "bytes_repaired": .exact(work.bytes),
        ]
    }
}
