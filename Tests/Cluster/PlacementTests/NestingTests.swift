import MartletEssentials
import MartletPlacement
import Testing

/// The first replicas of each partition, as a placement of their own.
@Suite struct NestingTests {
    private func members(_ count: Int, zones: Int) -> [Capacity] {
        (1...count).map {
            Capacity(node: NodeNumber(rawValue: UInt16($0)), weight: 100, zone: "z\($0 % zones)")
        }
    }

    @Test(arguments: [(6, 1), (6, 3), (9, 3), (12, 4)])
    func `they are fair and apart, and no partition gets other replicas`(count: Int, zones: Int) {
        let members = members(count, zones: zones)
        let table = PlacementTable.solve(partitions: 256, n: 5, members: members)
        let nested = table.nested([1, 3], members: members)
        for partition in table.partitioning.all {
            let row = nested.replicas(of: partition)
            #expect(row.sorted() == table.replicas(of: partition).sorted())
            let spread = Set(row.prefix(3).map { members[Int($0.rawValue) - 1].zone })
            #expect(spread.count == min(3, zones))
        }
        for n in [1, 3] {
            let figures = PlacementFigures(
                table: nested.narrowed(to: n), members: members, previous: nil)
            #expect(figures.vnodeDeviationMax < 2)
        }
        #expect(nested.nested([1, 3], members: members) == nested)
    }
}
