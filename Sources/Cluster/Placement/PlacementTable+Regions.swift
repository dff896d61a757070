public import MartletEssentials

/// Each region's placement is solved by itself. A partition's replicas are those of all regions.
extension PlacementTable {
    /// The table in which each partition has its replicas of all `tables`, in their order.
    ///
    /// - Precondition: there is a table; all have the same partitioning, and different nodes.
    public init(joining tables: [PlacementTable]) {
        invariant(Set(tables.map(\.partitioning)).count == 1, "tables of different rings")
        let partitioning = tables[0].partitioning
        self.init(
            partitioning,
            rows: partitioning.all.map { partition in
                tables.flatMap { $0.replicas(of: partition) }
            })
    }

    /// The table of these nodes alone; nil if some partition has none of them.
    public func restricted(to nodes: Set<NodeNumber>) -> PlacementTable? {
        let rows = partitioning.all.map { replicas(of: $0).filter(nodes.contains) }
        return rows.contains(where: \.isEmpty) ? nil : PlacementTable(partitioning, rows: rows)
    }

    private init(_ partitioning: Partitioning, rows: [[NodeNumber]]) {
        let count = rows.reduce(0) { max($0, $1.count) }
        self.init(
            partitioning: partitioning, replicaCount: count,
            nodes: rows.flatMap { $0 + repeatElement(Self.vacancy, count: count - $0.count) })
    }
}
