import MartletEssentials
import MartletPlacement
import Testing

@Suite struct ShardBalanceTests {
    private func busiest(_ table: PlacementTable, nodes: Int, shards: Int) -> Double {
        var counts: [[Int]: Int] = [:]
        for partition in table.partitioning.all {
            let shard = table.partitioning.shard(of: partition, among: shards)
            for node in table.replicas(of: partition) {
                counts[[Int(node.rawValue), shard], default: 0] += 1
            }
        }
        return Double((counts.values.max() ?? 0) * nodes * shards) / Double(256 * 3)
    }

    @Test(arguments: [Array(3...12) + (4...11).reversed(), [3, 12], [3, 6, 9, 12]], [1, 3])
    func `no loop has a third more partitions than the mean`(sizes: [Int], zones: Int) {
        var table: PlacementTable?
        for nodes in sizes {
            let members = (1...nodes).map {
                Capacity(node: NodeNumber(rawValue: .init($0)), weight: 100, zone: "z\($0 % zones)")
            }
            let next = PlacementTable.solve(
                partitions: 256, n: 3, members: members, previous: table)
            table = next
            // Otherwise the nodes themselves have unequal shares.
            guard nodes % zones == 0 else { continue }
            for shards in 2...8 { #expect(busiest(next, nodes: nodes, shards: shards) <= 1.3) }
        }
    }
}
