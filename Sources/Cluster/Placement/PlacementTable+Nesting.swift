internal import MartletEssentials

extension PlacementTable {
    /// The same replicas in an order in which the first few of each partition are a placement, too:
    /// that of keys which have fewer replicas than others.
    ///
    /// They are chosen among the partition's replicas: over as many zones as these have, then as
    /// near to the members' weights as exchanges within a partition lead, then as `previous` had
    /// them. Only the first is certain: the rest is a local search. Deterministic; a table that has
    /// come of it stays as it is.
    ///
    /// - Parameter counts: how many replicas such keys have; all from `replicaCount` on mean all.
    /// - Precondition: the table is solved, over `members`.
    public func nested(
        _ counts: [Int], members: [Capacity], previous: PlacementTable? = nil
    ) -> PlacementTable {
        invariant(Set(nodes).isSubset(of: members.map(\.node)), "a replica is no member")
        let counts = counts.filter { $0 < replicaCount }
        guard !counts.isEmpty else { return self }
        var nesting = Nesting(self, members: members, previous: previous ?? self)
        // First places last: the others may have pushed some aside.
        for count in Set(counts + [1]).sorted(by: >) { nesting.choose(count) }
        return PlacementTable(
            partitioning: partitioning, replicaCount: replicaCount,
            nodes: nesting.rows.flatMap { $0.map { members[$0].node } })
    }

    /// The table of the first replicas of each partition.
    public func narrowed(to count: Int) -> PlacementTable {
        guard count < replicaCount else { return self }
        return PlacementTable(
            partitioning: partitioning, replicaCount: count,
            nodes: partitioning.all.flatMap { nodes[($0.index * replicaCount)...].prefix(count) })
    }
}

/// Chooses, again and again, fewer of the first replicas of each partition. Members are their
/// indices here.
private struct Nesting {
    /// For which exchanges a round looks. Cheaper ones come first.
    private enum Search: CaseIterable {
        /// Those that copy no more than is to be copied anyway.
        case free
        /// From who has too much to who has too little.
        case direct
        case any
    }

    /// Each round but the last makes the shares more even; a few are enough.
    private static let roundsMax = 32

    private(set) var rows: [[Int]]
    /// -1 for who is a member no more.
    private let previous: [[Int]]
    private let members: [Capacity]
    private let zones: [Int]
    /// How many are chosen, and among how many.
    private var (inner, outer) = (0, 0)
    /// By how many partitions each has more than its weight asks.
    private var excess: [Double] = []

    init(_ table: PlacementTable, members: [Capacity], previous: PlacementTable) {
        let indices = Dictionary(uniqueKeysWithValues: zip(members.map(\.node), members.indices))
        func rows(of table: PlacementTable) -> [[Int]] {
            table.partitioning.all.map { table.replicas(of: $0).map { indices[$0] ?? -1 } }
        }
        self.rows = rows(of: table)
        self.previous = rows(of: previous)
        self.members = members
        let names = Set(members.map(\.zone)).sorted()
        zones = members.map { names.firstIndex(of: $0.zone) ?? 0 }
        inner = table.replicaCount
    }

    mutating func choose(_ count: Int) {
        (inner, outer) = (count, inner)
        let unit = Double(rows.count * inner) / Double(members.reduce(0) { $0 + $1.weight })
        excess = members.map { -Double($0.weight) * unit }
        for partition in rows.indices {
            // A newcomer takes the place of who has gone, before others move up.
            let ranks = rows[partition].prefix(outer).map { member in
                previous[partition].firstIndex(of: member).map { 2 * $0 } ?? 2 * inner - 1
            }
            let order = (0..<outer).sorted { (ranks[$0], $0) < (ranks[$1], $1) }
            rows[partition].replaceSubrange(0..<outer, with: order.map { rows[partition][$0] })
            for member in rows[partition].prefix(inner) { excess[member] += 1 }
        }
        for search in Search.allCases {
            for _ in 0..<Self.roundsMax {
                guard rows.indices.count(where: { improve($0, search) }) > 0 else { break }
            }
        }
    }

    /// Makes the best exchange of a chosen replica for another one, if there is a good one.
    private mutating func improve(_ partition: Int, _ search: Search) -> Bool {
        let row = rows[partition]
        var best: (out: Int, in: Int, zoneGain: Int, gain: Double)?
        for out in 0..<inner {
            func neighbours(_ place: Int) -> Int {
                (0..<inner).count { $0 != out && zones[row[$0]] == zones[row[place]] }
            }
            for other in inner..<outer {
                let zoneGain = neighbours(out) - neighbours(other)
                let gain = excess[row[out]] - excess[row[other]]
                let evens =
                    zoneGain == 0 && gain > 1.001 && allows(search, row[out], row[other], partition)
                guard zoneGain > 0 || evens,
                    best.map({ ($0.zoneGain, $0.gain) < (zoneGain, gain) }) ?? true
                else { continue }
                best = (out, other, zoneGain, gain)
            }
        }
        guard let best else { return false }
        excess[row[best.out]] -= 1
        excess[row[best.in]] += 1
        rows[partition].swapAt(best.out, best.in)
        return true
    }

    private func allows(_ search: Search, _ out: Int, _ other: Int, _ partition: Int) -> Bool {
        let had = previous[partition].prefix(inner)
        return switch search {
        case .free: !had.contains(out) || had.contains(other)
        case .direct: excess[out] > 0.5 && excess[other] < -0.5
        case .any: true
        }
    }
}
