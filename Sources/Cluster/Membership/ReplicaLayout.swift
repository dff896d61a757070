internal import MartletEssentials
internal import MartletPlacement

/// Who replicates which keys, and under which quorums: now, or at the end of the plan.
struct ReplicaLayout {
    /// The replication of the keys of one keyspace.
    struct Policy: Hashable {
        let count: Int
        let quorums: Quorums

        /// How many of so many replicas a request needs. Unset, r and w are majorities.
        func needed(_ name: Quorums.Name, of replicas: Int) -> Int {
            let unset = name.mayBeZero ? 0 : replicas / 2 + 1
            return min(quorums[name]?.count(of: replicas) ?? unset, replicas)
        }
    }

    let table: PlacementTable
    let counts: ReplicaCounts
    let keyspaces: Keyspaces

    func policy(of prefix: [UInt8], _ defaults: Quorums) -> Policy {
        var quorums = defaults
        let own = keyspaces.policy(of: prefix)?.quorums
        for name in Quorums.Name.allCases { quorums[name] = own?[name] ?? defaults[name] }
        return Policy(count: counts.count(of: prefix), quorums: quorums)
    }

    /// By partition, the replicas of the keys with this prefix.
    func replicas(of prefix: [UInt8]) -> [ArraySlice<NodeNumber>] {
        let count = counts.count(of: prefix)
        return table.partitioning.all.map { table.replicas(of: $0).prefix(count) }
    }
}

/// Keyspaces that are alike in some respect, so that one sentence covers them.
struct KeyGroup {
    private static let namesMax = 3

    /// The empty prefix stands for the keys of no keyspace.
    private var prefixes: [[UInt8]]
    private(set) var isEverything = false

    /// Divides all keys by `trait`. The keys of no keyspace are in the first group.
    static func all(among prefixes: [[UInt8]], by trait: ([UInt8]) -> some Equatable) -> [KeyGroup]
    {
        var (groups, traits) = ([KeyGroup(prefixes: [[]])], [trait([])])
        for prefix in prefixes.ascending {
            let own = trait(prefix)
            if let index = traits.firstIndex(of: own) {
                groups[index].prefixes.append(prefix)
            } else {
                groups.append(KeyGroup(prefixes: [prefix]))
                traits.append(own)
            }
        }
        groups[0].isEverything = groups.count == 1
        return groups
    }

    /// One prefix that stands for all.
    var prefix: [UInt8] { prefixes[0] }

    /// "all keys", or "the keys of 'a:', 'b:'".
    var name: String {
        guard !prefix.isEmpty else {
            return isEverything ? "all keys" : "the keys with the default settings"
        }
        let shown = prefixes.prefix(Self.namesMax).map {
            "'\(String(decoding: $0, as: UTF8.self))'"
        }
        let rest = prefixes.count - shown.count
        return "the keys of " + shown.joined(separator: ", ")
            + (rest > 0 ? " and \(rest) more" : "")
    }
}

extension Topology {
    var presentLayout: ReplicaLayout {
        ReplicaLayout(table: placement, counts: tiers.counts, keyspaces: keyspaces)
    }

    var targetLayout: ReplicaLayout {
        ReplicaLayout(table: goal ?? placement, counts: wantedCounts, keyspaces: keyspaces)
    }
}
