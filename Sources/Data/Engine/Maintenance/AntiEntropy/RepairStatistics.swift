public import MartletEssentials
public import MartletPlacement

/// Why two replicas of a partition are not known to be equal.
public enum RepairObstacle: Sendable, CaseIterable {
    /// There is no connection to the other node, or it is judged dead.
    case unreachable
    /// The other node has not said that its release compares trees.
    case knowsNoTrees
    /// One of the two is receiving the partition, and an admin has paused the move.
    case paused
    /// This node's directory was rolled back, and what was deleted since is not known yet.
    case isOfThePast
    /// Hints for the other node wait here, and bring what it has missed.
    case hints
    /// What this node stores is still being counted.
    case uncounted
    /// The other node has not answered the last request, or is counting its trees, or is busy.
    case unanswered
    /// The last exchange has found a difference.
    case differs
    /// Nothing but time: they have not been compared since the start or since the other node was
    /// away, or background work is yielding to clients.
    case isDue
}

/// What comparing has found since the start, and what the other node was sent.
public struct RepairWork: Sendable, Equatable {
    /// Leaves of trees that differed.
    public var segments: UInt64 = 0
    /// What the other node had missed.
    public var keys: UInt64 = 0
    public var bytes: UInt64 = 0

    static func += (sum: inout RepairWork, other: RepairWork) {
        sum.segments += other.segments
        sum.keys += other.keys
        sum.bytes += other.bytes
    }
}

/// One partition that a node shares with another one, as admins see it.
public struct RepairPair: Sendable, Equatable {
    public let partition: PartitionID
    public let peer: NodeNumber
    public let isUnderWay: Bool
    /// Whether they were found equal since the start, and since the other was last away.
    public let isVerified: Bool
    /// As of when that was last found, by the monotonic clock; nil for never since the start.
    public let equalNs: UInt64?
    /// Since when they are compared here.
    public let sinceNs: UInt64
    /// Since when exchanges find differences; nil where the last one found none.
    public let differsNs: UInt64?
    /// Nil where nothing is in the way.
    public let obstacle: RepairObstacle?
    public let work: RepairWork
}

/// The partitions that a node shares with another one, together.
public struct RepairStatistics: Sendable, Equatable {
    public let peer: NodeNumber
    public private(set) var partitions = 0
    public private(set) var underWay = 0
    public private(set) var verified = 0
    /// The oldest comparison among the verified partitions; nil without any.
    public private(set) var oldestNs: UInt64?
    /// The earliest time since which some partition has not been found equal.
    public private(set) var staleNs = UInt64.max
    public private(set) var work = RepairWork()
    /// Looked up, never iterated.
    private var obstacles: [RepairObstacle: Int] = [:]

    init(peer: NodeNumber) { self.peer = peer }

    /// Partitions that something holds back.
    public var heldBack: Int { RepairObstacle.allCases.reduce(0) { $0 + partitions(behind: $1) } }

    public func partitions(behind obstacle: RepairObstacle) -> Int { obstacles[obstacle] ?? 0 }

    mutating func add(_ pair: RepairPair) {
        partitions += 1
        underWay += pair.isUnderWay ? 1 : 0
        if pair.isVerified, let equalNs = pair.equalNs {
            verified += 1
            oldestNs = min(oldestNs ?? .max, equalNs)
        }
        staleNs = min(staleNs, pair.equalNs ?? pair.sinceNs)
        work += pair.work
        if let obstacle = pair.obstacle { obstacles[obstacle, default: 0] += 1 }
    }

    private mutating func add(_ other: RepairStatistics) {
        partitions += other.partitions
        underWay += other.underWay
        verified += other.verified
        oldestNs = [oldestNs, other.oldestNs].compactMap(\.self).min()
        staleNs = min(staleNs, other.staleNs)
        work += other.work
        obstacles.merge(other.obstacles) { $0 + $1 }
    }

    /// By peer, ascending.
    public static func sum(_ pairs: [RepairPair]) -> [RepairStatistics] {
        var sums: [RepairStatistics] = []
        for pair in pairs { sums[place(of: pair.peer, in: &sums)].add(pair) }
        return sums
    }

    /// The sum over all shards.
    public static func sum(_ parts: [[RepairStatistics]]) -> [RepairStatistics] {
        var sums: [RepairStatistics] = []
        for part in parts.joined() { sums[place(of: part.peer, in: &sums)].add(part) }
        return sums
    }

    private static func place(of peer: NodeNumber, in sums: inout [RepairStatistics]) -> Int {
        let place = sums.firstIndex { $0.peer >= peer } ?? sums.count
        if place == sums.count || sums[place].peer != peer {
            sums.insert(RepairStatistics(peer: peer), at: place)
        }
        return place
    }
}

/// Which partitions are to be compared now, and with whom.
public struct RepairChoice: Sendable, Equatable {
    /// Nil for all.
    public let node: NodeNumber?
    /// By their numbers; nil for all.
    public let partitions: ClosedRange<UInt16>?

    public init(node: NodeNumber? = nil, partitions: ClosedRange<UInt16>? = nil) {
        self.node = node
        self.partitions = partitions
    }

    /// Single partitions go before all others that are due.
    var isUrgent: Bool { partitions != nil }

    public func contains(_ partition: PartitionID, _ peer: NodeNumber) -> Bool {
        node ?? peer == peer && partitions?.contains(partition.rawValue) ?? true
    }
}
