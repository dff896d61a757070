internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletReplication

/// Who keeps those keys of one partition that have the same n, in which role, and since when.
///
/// A request keeps the set that it began with, and counts answers by the places in it. So another
/// placement ends the requests of those partitions that it changes, and of no others.
///
/// Places below `primaries` are the primaries', in the order of preference: they make the quorums.
/// Where the partition is on its way to other replicas (`Transfer`), a companion follows, who is
/// written to and not read. Those after `holders` are the fallbacks', in their order, who are asked
/// in want of primaries.
final class ReplicaSet: Sendable {
    /// More fallbacks are never asked for one write: as many as it can have primaries.
    private static let fallbacksMax = PlaceSet.placesMax / 2

    /// As the ring was cut then: what outlasts a split goes by the positions.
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
    /// Whether this node has lost something of the partition: see `Gaps`.
    let hasGap: Bool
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
        for node: NodeNumber, hasGap: Bool = false
    ) {
        self.partition = partition
        positions = table.partitioning.positions(of: partition)
        self.hasGap = hasGap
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
    var isServedHere: Bool { isHeldHere && !hasGap }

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
}
