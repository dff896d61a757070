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
/// in order.
final class ReplicaSet: Sendable {
    /// More fallbacks are never asked for one write: as many as it can have primaries.
    private static let fallbacksMax = PlaceSet.placesMax / 2

    /// Under the partitioning at that time. Use `positions` across a split.
    let partition: PartitionID
    let positions: ClosedRange<Position>
    /// What a replica goes by that is asked for one of the keys.
    let view: PlacementView
    let primaries: Int
    /// The primaries, and a companion where there is one.
    let holders: Int
    /// By place.
    let nodes: [NodeNumber]
    /// The place of this node, by which it coordinates; nil where it has none.
    let own: Int?
    /// Whether this node keeps the keys, be it as a primary or as a companion.
    let isStoredHere: Bool
    /// See `UnverifiedPartitions`.
    let isUnverified: Bool
    /// The places that are not among the replicas which others read from, while some do that; nil
    /// where all read from the same.
    let absentFromOther: PlaceSet?
    /// Whether the companion gives the keys up: who says that it does not keep them has heard that
    /// nobody reads there any more.
    let isCompanionLeaving: Bool
    /// Reads ask no fallback from this place on.
    private let readableEnd: Int

    /// - Parameters:
    ///   - placedCount: how many nodes the table names, at most. Looking for more fallbacks than
    ///     there are would walk the whole ring, for each partition in each epoch.
    ///   - count: of the partition's replicas, so many keep the keys; the others are their first
    ///     fallbacks.
    init(
        of partition: PartitionID, in table: PlacementTable, over placedCount: Int = .max,
        _ transfer: Transfer? = nil, primaries count: Int = .max, by view: PlacementView,
        for node: NodeNumber, isUnverified: Bool = false
    ) {
        self.partition = partition
        positions = table.partitioning.positions(of: partition)
        self.isUnverified = isUnverified
        self.view = view
        let row = Array(table.replicas(of: partition).prefix(count))
        let companion = transfer?.companion
        let later = table.replicas(of: partition).dropFirst(count)
        let wanted = min(Self.fallbacksMax, placedCount - row.count - later.count)
        let fallbacks = (later + table.fallbacks(of: partition, count: wanted))
            .prefix(Self.fallbacksMax)
        primaries = row.count
        holders = row.count + (companion == nil ? 0 : 1)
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
        isStoredHere = node == companion || row.contains(node)
        own = node == companion ? nil : place
    }

    /// Whether this node is one of the primaries.
    var isHeldHere: Bool { own.map { $0 < primaries } ?? false }

    /// Whether this node may answer for the keys.
    var isServedHere: Bool { isHeldHere && !isUnverified }

    var fallbacks: ArraySlice<NodeNumber> { nodes[holders...] }

    /// The places of the fallbacks that a read may ask.
    var readableFallbacks: Range<Int> { holders..<max(holders, readableEnd) }

    func primaryPlace(of node: NodeNumber) -> Int? { place(of: node, below: primaries) }

    /// The place of whoever a write is sent to.
    func holderPlace(of node: NodeNumber) -> Int? { place(of: node, below: holders) }

    private func place(of node: NodeNumber, below end: Int) -> Int? {
        var place = 0
        while place < end {
            if nodes[place] == node { return place }
            place += 1
        }
        return nil
    }

    /// The place of whoever a read may have asked.
    func readPlace(of node: NodeNumber) -> Int? {
        primaryPlace(of: node) ?? nodes[readableFallbacks].firstIndex(of: node)
    }

    /// The places of those that others read from, while some do that; nil where all read from the
    /// same.
    var nextPrimaries: PlaceSet? {
        absentFromOther.map { PlaceSet(first: holders).subtracting($0) }
    }

    /// How many of the places make the replicas that others read from.
    var otherPrimaries: Int { nextPrimaries?.count ?? primaries }

    /// What a write needs beside its numbers among the primaries; nil where all read from these.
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
