internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// Each partition of this shard with each of its other replicas: when they are compared next, and
/// when they were last found equal. Other jobs get it as their read-only view of anti-entropy.
struct ReplicaPairs: Sendable {
    /// After a node was away, its partitions are compared within this time.
    private static let hurryNs: UInt64 = 5_000_000_000

    /// See `periods(of:with:_:)`.
    private static let remotePeriods: UInt64 = 16

    /// Ascending by partition.
    var all: [ReplicaPair] = []
    /// The nodes that understand Merkle tree requests. Looked up, never iterated.
    var shardCounts: [NodeNumber: Int] = [:]
    /// Until this time after a start the others compare first: they know what this node missed.
    private(set) var othersFirstNs: UInt64 = 0

    func indices(of partition: PartitionID) -> Range<Int> {
        var (low, high) = (0, all.count)
        while low < high {
            let middle = (low + high) / 2
            if all[middle].partition < partition { low = middle + 1 } else { high = middle }
        }
        while high < all.count, all[high].partition == partition { high += 1 }
        return low..<high
    }

    func index(of partition: PartitionID, _ peer: NodeNumber) -> Int? {
        indices(of: partition).first { all[$0].peer == peer }
    }

    func supportsTrees(_ node: NodeNumber) -> Bool { shardCounts[node] != nil }

    /// Whether the peer was found equal to this replica since then.
    func isEqual(_ partition: PartitionID, with peer: NodeNumber, sinceNs: UInt64) -> Bool {
        index(of: partition, peer).map { all[$0].isVerified(sinceNs: sinceNs) } ?? false
    }

    /// The same for all other replicas.
    func isEqual(_ partition: PartitionID, sinceNs: UInt64) -> Bool {
        indices(of: partition).allSatisfy { all[$0].isVerified(sinceNs: sinceNs) }
    }

    // MARK: Scheduling

    mutating func noteStart(_ nowNs: UInt64) { othersFirstNs = nowNs + Self.hurryNs }

    /// Makes the pairs due that were not found equal since then.
    mutating func compare(_ partition: PartitionID, sinceNs: UInt64, _ nowNs: UInt64) {
        for index in indices(of: partition) where !all[index].isVerified(sinceNs: sinceNs) {
            all[index].schedule(byNs: nowNs)
        }
    }

    /// Comparisons of the partition count again from the next pass of the loop.
    mutating func invalidate(_ partition: PartitionID, _ nowNs: UInt64) {
        for index in indices(of: partition) {
            all[index].invalidate(nowNs)
            all[index].schedule(byNs: nowNs + 1)
        }
    }

    /// This replica may lack writes of the partition, and serves it only once it is compared.
    mutating func expedite(_ partition: PartitionID, _ nowNs: UInt64) {
        for index in indices(of: partition) {
            all[index].schedule(byNs: nowNs + AntiEntropy.restNs)
        }
    }

    /// The node was away, or hints for it were dropped.
    ///
    /// - Parameter partition: nil for all.
    mutating func noteMissedWrites(
        of node: NodeNumber, in partition: PartitionID? = nil, _ nowNs: UInt64
    ) {
        for index in partition.map(indices(of:)) ?? all.indices where all[index].peer == node {
            all[index].invalidate(nowNs)
            hurry(index, nowNs)
        }
    }

    /// A coordinator has gone, and has left no hints for the writes that it had yet to send to
    /// other regions. Its own region's replicas have them.
    mutating func noteLostCoordinator(_ node: NodeNumber, _ routing: Routing, _ nowNs: UInt64) {
        guard routing.regions.areSeveral else { return }
        for index in all.indices where routing.holders(of: all[index].partition).contains(node) {
            hurry(index, nowNs)
        }
    }

    /// Only the first replicas of two regions compare in every period. The other pairs across the
    /// WAN would find the same differences, so they compare rarely, or when something asks for it.
    private static func periods(
        of partition: PartitionID, with peer: NodeNumber, _ routing: Routing
    )
        -> UInt64
    {
        func isFirst(_ node: NodeNumber) -> Bool {
            let region = routing.regions.region(of: node)
            return routing.holders(of: partition).first { routing.regions.region(of: $0) == region }
                == node
        }
        guard routing.regions.isRemote(peer) else { return 1 }
        return isFirst(routing.node) && isFirst(peer) ? 1 : remotePeriods
    }

    /// Makes each pair due within a new period.
    mutating func spread(overNs periodNs: UInt64, _ nowNs: UInt64) {
        for index in all.indices {
            all[index].schedule(byNs: nowNs + (periodNs >> 20) * all[index].jitter)
        }
    }

    private mutating func hurry(_ index: Int, _ nowNs: UInt64) {
        let delayNs = 500_000_000 + (Self.hurryNs * all[index].jitter) >> 20
        all[index].schedule(byNs: max(nowNs, othersFirstNs) + delayNs)
    }

    // MARK: Topology changes

    /// Keeps the pairs that still compare the same keys, and adds the new ones. Returns the new
    /// index of each former pair.
    mutating func rebuild(_ context: ShardContext) -> [Int?] {
        let (known, routing, nowNs) = (self, context.routing, context.now.monotonicNs)
        var moved = [Int?](repeating: nil, count: all.count)
        all = []
        for partition in routing.partitioning.all where context.isOfThisShard(partition) {
            let holders = routing.holders(of: partition)
            guard holders.contains(routing.node) else { continue }
            for peer in holders where peer != routing.node {
                let share = routing.share(of: partition, with: peer)
                if let index = known.index(of: partition, peer), known.all[index].share == share {
                    moved[index] = all.count
                    all.append(known.all[index])
                    continue
                }
                all.append(
                    ReplicaPair(partition: partition, peer: peer, share: share, sinceNs: nowNs))
                hurry(all.count - 1, nowNs)
                if routing.transfer(of: partition) != nil || routing.unverified.contains(partition)
                {
                    expedite(partition, nowNs)
                }
            }
        }
        for index in all.indices {
            all[index].periods = Self.periods(
                of: all[index].partition, with: all[index].peer, routing)
        }
        return moved
    }
}
