internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletReplication

/// The preference list of those keys of one partition that have the same n.
///
/// A request keeps the set that it began with and counts responses by place. A new placement
/// therefore interrupts only the requests of partitions that it changes.
///
/// Places below `primaries` are the primaries, which form the quorums. While the partition moves, a
/// companion follows, which is written to but not read. Places from `holders` on are the fallbacks,
/// in order. For a local key they are all in one region.
final class ReplicaSet: Sendable {
    /// The nodes of a set, by their roles.
    struct Layout {
        let primaries: [NodeNumber]
        let fallbacks: [NodeNumber]
        let transfer: Transfer?
        let remote: RemoteReplicas?
    }

    /// One write never needs more fallbacks than it can have primaries.
    static let fallbacksMax = PlaceSet.placesMax / 2

    /// Under the partitioning at that time. Use `positions` across a split.
    let partition: PartitionID
    let positions: ClosedRange<Position>
    /// Sent with each request, for the epoch fence.
    let view: PlacementView
    let primaries: Int
    /// The primaries, and a companion where there is one.
    let holders: Int
    /// By place.
    let nodes: [NodeNumber]
    /// This node's place as a coordinator; nil if it has none.
    let own: Int?
    /// Whether this node is a primary, the companion or a remote replica.
    let isStoredHere: Bool
    /// See `UnverifiedPartitions`.
    let isUnverified: Bool
    /// During a move, the places missing from the other read set; otherwise nil.
    let absentFromOther: PlaceSet?
    /// Whether the companion is leaving. If it disowns the keys, it knows that nobody reads there.
    let isCompanionLeaving: Bool
    /// Nil in a cluster of one region, and in the sets of whole partitions.
    let remote: RemoteReplicas?
    /// Whether the keys have no other replica in any region.
    let isSole: Bool
    /// Reads ask no fallback from this place on.
    private let readableEnd: Int

    init(
        of partition: PartitionID, in partitioning: Partitioning, _ layout: Layout,
        by view: PlacementView, for node: NodeNumber, isUnverified: Bool
    ) {
        let (row, fallbacks, transfer) = (layout.primaries, layout.fallbacks, layout.transfer)
        (self.partition, self.view, remote) = (partition, view, layout.remote)
        positions = partitioning.positions(of: partition)
        self.isUnverified = isUnverified
        let companion = transfer?.companion
        primaries = row.count
        holders = row.count + (companion == nil ? 0 : 1)
        isSole = holders == 1 && remote?.nodes.isEmpty != false
        nodes = row + [companion].compactMap(\.self) + fallbacks.filter { $0 != companion }
        var absent = PlaceSet()
        if let place = transfer?.counterpart.flatMap({ row.firstIndex(of: $0) }) {
            absent.insert(place)
        }
        absentFromOther = transfer == nil ? nil : absent
        isCompanionLeaving = transfer?.stage == .serving
        readableEnd = min(
            nodes.count, holders + min(primaries, PlaceSet.placesMax - holders))
        let place = nodes[..<readableEnd].firstIndex(of: node)
        isStoredHere =
            node == companion || row.contains(node) || remote?.nodes.contains(node) == true
        own = node == companion ? nil : place
    }

    /// Whether this node is one of the primaries.
    var isHeldHere: Bool { own.map { $0 < primaries } ?? false }

    /// Whether this node may answer for the keys.
    var isServedHere: Bool { isHeldHere && !isUnverified }

    /// Whether this node is a primary, and another node may coordinate the keys too.
    var canLock: Bool { holders > 1 && isHeldHere }

    var fallbacks: ArraySlice<NodeNumber> { nodes[holders...] }

    /// The places of the fallbacks that a read may ask.
    var readableFallbacks: Range<Int> { holders..<max(holders, readableEnd) }

    func primaryPlace(of node: NodeNumber) -> Int? { place(of: node, below: primaries) }

    func holderPlace(of node: NodeNumber) -> Int? { place(of: node, below: holders) }

    private func place(of node: NodeNumber, below end: Int) -> Int? {
        var place = 0
        while place < end {
            if nodes[place] == node { return place }
            place += 1
        }
        return nil
    }

    func readPlace(of node: NodeNumber) -> Int? {
        primaryPlace(of: node) ?? nodes[readableFallbacks].firstIndex(of: node)
    }

    /// During a move, the places of the other read set; otherwise nil.
    var nextPrimaries: PlaceSet? {
        absentFromOther.map { PlaceSet(first: holders).subtracting($0) }
    }

    /// The size of the other read set.
    var otherPrimaries: Int { nextPrimaries?.count ?? primaries }

    /// The additional quorum that a write needs during a move; otherwise nil.
    func succession(
        _ requirement: (_ primaries: Int) -> WriteQuorum.Requirement
    ) -> WriteQuorum.Succession? {
        guard let absentFromOther else { return nil }
        return WriteQuorum.Succession(
            absent: PlaceSet(first: holders).subtracting(PlaceSet(first: primaries)),
            absentFromOther: absentFromOther, requirement: requirement(otherPrimaries))
    }

    /// The position by which requests about the whole partition are routed.
    var firstPosition: UInt64 { positions.lowerBound.rawValue }
}

extension ReplicaSet.Layout {
    /// - Parameters:
    ///   - placedCount: how many nodes the table names, at most. Looking for more fallbacks than
    ///     there are would walk the whole ring, for each partition in each epoch.
    ///   - count: of the partition's replicas, so many keep the keys; the others are their first
    ///     fallbacks.
    init(
        of partition: PartitionID, in table: PlacementTable, over placedCount: Int = .max,
        _ transfer: Transfer?, primaries count: Int = .max
    ) {
        let row = Array(table.replicas(of: partition).prefix(count))
        let later = table.replicas(of: partition).dropFirst(count)
        let wanted = min(ReplicaSet.fallbacksMax, placedCount - row.count - later.count)
        let fallbacks = (later + table.fallbacks(of: partition, count: wanted))
            .prefix(ReplicaSet.fallbacksMax)
        self.init(primaries: row, fallbacks: Array(fallbacks), transfer: transfer, remote: nil)
    }
}
