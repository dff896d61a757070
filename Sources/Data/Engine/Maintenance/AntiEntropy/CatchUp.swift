internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// Whether a shard may lack writes that its replicas' peers have.
public struct CatchUpStatus: Sendable, Equatable {
    /// The partitions that have not been compared with another replica since the node started.
    public var uncomparedSinceStart: Int
    /// For that or any later reason.
    public var isCatchingUp: Bool

    public init(uncomparedSinceStart: Int = 0, isCatchingUp: Bool = false) {
        self.uncomparedSinceStart = uncomparedSinceStart
        self.isCatchingUp = isCatchingUp
    }
}

/// The partitions in which this replica may have missed writes, because it was down, full or
/// stalled. Each stays until it has all that one of its fittest peers had since then.
///
/// It serves meanwhile. But while it cannot store a collection's patches, quorums need all the
/// other replicas, so no other node should be stopped.
struct CatchUp: Sendable {
    fileprivate static let reviewPeriodNs: UInt64 = 100_000_000

    /// Looked up, or iterated in sorted order.
    fileprivate var partitions: Set<PartitionID> = []
    fileprivate var sinceNs: UInt64 = 0
    fileprivate var reviewNs: UInt64 = 0
    /// Whether the partitions have been pending ever since the start.
    private var isSinceStart = false

    var progress: (count: Int, isSinceStart: Bool) { (partitions.count, isSinceStart) }

    func contains(_ partition: PartitionID) -> Bool { partitions.contains(partition) }

    mutating func begin(isStart: Bool, _ context: borrowing ShardContext) {
        isSinceStart = isStart || isSinceStart && !partitions.isEmpty
        (sinceNs, reviewNs) = (context.now.monotonicNs, 0)
        for partition in context.routing.partitioning.all where context.isOfThisShard(partition) {
            let primaries = context.routing.primaries(of: partition)
            if primaries.count > 1, primaries.contains(context.routing.node) {
                partitions.insert(partition)
            }
        }
    }

    mutating func split(_ split: Split) {
        partitions = Set(partitions.sorted().flatMap { split.parts(of: $0) })
    }
}

extension AntiEntropy {
    /// Makes one pair of each pending partition due. Returns whether there are any.
    mutating func scheduleCatchUp(_ store: inout ReplicaStore, _ context: inout ShardContext)
        -> Bool
    {
        let nowNs = context.now.monotonicNs
        guard !catchUp.partitions.isEmpty, nowNs >= catchUp.reviewNs else { return false }
        catchUp.reviewNs = nowNs + CatchUp.reviewPeriodNs
        for partition in catchUp.partitions.sorted() {
            let sources = sources(of: partition, context.routing)
            if sources.isEmpty { catchUp.partitions.remove(partition) }
            guard !sources.contains(where: { pairs.all[$0].isInFlight }) else { continue }
            let free = sources.filter { obstacle(pairs.all[$0], store, context.routing) == nil }
            guard let index = free.first(where: { !pairs.all[$0].isUnanswered }) ?? free.first
            else { continue }
            pairs.all[index].schedule(byNs: nowNs)
        }
        return true
    }

    /// This replica has all that the pair's peer had at `startNs`.
    mutating func noteCaughtUp(with index: Int, asOf startNs: UInt64, _ routing: Routing) {
        let partition = pairs.all[index].partition
        guard catchUp.contains(partition), startNs >= catchUp.sinceNs,
            sources(of: partition, routing).contains(index)
        else { return }
        catchUp.partitions.remove(partition)
    }

    /// The pairs with the fittest primaries that are not gone. Another region's count only if this
    /// one has none, since they get its local writes late.
    private func sources(of partition: PartitionID, _ routing: Routing) -> [Int] {
        func rank(_ index: Int) -> Int {
            let peer = pairs.all[index].peer
            return (routing.regions.isRemote(peer) ? 256 : 0)
                + Int(routing.fitness(of: peer).rawValue)
        }
        let present = pairs.indices(of: partition).filter {
            routing.primaries(of: partition).contains(pairs.all[$0].peer)
                && !routing.isGone(pairs.all[$0].peer)
        }
        let best = present.map(rank).min()
        return present.filter { rank($0) == best }
    }
}
