public import MartletEssentials

/// Why a partition keeps its tombstones.
public enum PurgeObstacle: Sendable, CaseIterable {
    /// The member is unreachable, so its records and hints are unknown.
    case unreachable
    /// The member has not answered, or was busy.
    case unanswered
    /// The replica has not been found equal during the round.
    case differs
    /// The member keeps hints of the partition.
    case keepsHints
    /// The replica does not hold the tombstones as this node does.
    case holdsOthers
    /// The member's directory is old or corrupt, and has not been compared yet.
    case unverified
    /// The member's clock is off, or its timestamps are ahead, as after a flush.
    case clock
}

/// A shard's tombstones, and the nodes that block their purge.
public struct PurgeStatistics: Sendable {
    public struct Held: Sendable {
        public let node: NodeNumber
        public let obstacle: PurgeObstacle
        public var partitions: Int
    }

    public var tombstones = 0
    /// The longest that tombstones have waited in a partition of which this node is the first
    /// replica, since its start.
    public var ageNs: UInt64 = 0
    /// Of partitions of which this node is the first replica.
    public var heldBack: [Held] = []

    public init() {}

    mutating func add(_ node: NodeNumber, _ obstacle: PurgeObstacle, partitions: Int = 1) {
        let index = heldBack.firstIndex { $0.node == node && $0.obstacle == obstacle }
        guard let index else {
            return heldBack.append(Held(node: node, obstacle: obstacle, partitions: partitions))
        }
        heldBack[index].partitions += partitions
    }

    /// The sum over all shards.
    public static func sum(_ parts: [PurgeStatistics]) -> PurgeStatistics {
        var sum = PurgeStatistics()
        for part in parts {
            sum.tombstones += part.tombstones
            sum.ageNs = max(sum.ageNs, part.ageNs)
            for held in part.heldBack {
                sum.add(held.node, held.obstacle, partitions: held.partitions)
            }
        }
        return sum
    }
}
