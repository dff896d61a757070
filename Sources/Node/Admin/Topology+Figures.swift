internal import MartletEssentials
public import MartletMembership
public import MartletPlacement

extension Topology {
    /// Judges `table` region by region, since each is placed by itself.
    ///
    /// A region is left out while some partition has no replica in it.
    public func figures(
        of table: PlacementTable, over capacities: [Capacity], previous: PlacementTable?
    ) -> [PlacementFigures] {
        regions.all.compactMap { region in
            let nodes = Set(members.filter { $0.region == region.name }.map(\.number))
            let own = capacities.filter { nodes.contains($0.node) }
            guard !own.isEmpty, let part = regions.areSeveral ? table.restricted(to: nodes) : table
            else { return nil }
            return PlacementFigures(table: part, members: own, previous: previous)
        }
    }
}
