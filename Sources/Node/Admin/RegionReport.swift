public import MartletEssentials
public import MartletMembership

/// `GET /v1/regions`: the regions, and how far each is behind the others. Also part of the status.
public struct RegionReport: Sendable {
    /// One region, or the site of members that store nothing.
    struct Row: Sendable {
        let name: String
        let state: String
        let members: [NodeNumber]
        let reachable: Int
        /// The sum over the members elsewhere; nil if none that stores data has reported.
        var flow: RegionFlow?
        /// Whether all members elsewhere that store data have reported.
        var isComplete = true
    }

    private let regions: Regions
    private let own: String?
    let rows: [Row]

    /// - Parameter reachable: the other members that `node` can reach.
    /// - Parameter statistics: those of the members, which have their shares of each flow.
    public init(
        _ topology: Topology, at node: NodeNumber, reachable: [NodeNumber],
        _ statistics: StatisticsReport
    ) {
        (regions, own) = (topology.regions, topology.member(node)?.region)
        let sites = Dictionary(grouping: topology.members, by: \.region)
        let others = sites.keys.filter { topology.regions[$0] == nil }.sorted()
        let reports = Dictionary(statistics.nodes.map { ($0.number, $0.statistics) }) { one, _ in
            one
        }
        rows = (topology.regions.all.map(\.name) + others).map { name in
            let members = sites[name] ?? []
            var row = Row(
                name: name,
                state: topology.regions[name]?.state.name
                    ?? (members.allSatisfy(\.isWitness) ? "witness" : "not_added"),
                members: members.map(\.number),
                reachable: members.count { $0.number == node || reachable.contains($0.number) })
            var (sum, isKnown) = (RegionFlow(), false)
            for sender in topology.activeMembers where sender.region != name {
                let report = reports[Int(sender.number.rawValue)] ?? nil
                if let flow = report?["regions"]?[name] { sum.add(RegionFlow(flow)) }
                guard topology.storesData(sender) else { continue }
                if report == nil { row.isComplete = false } else { isKnown = true }
            }
            row.flow = isKnown || row.isComplete ? sum : nil
            return row
        }
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"default_scope", "scope_change",
    ///      "regions": [{"name", "state", "self", "members": [node], "reachable", "complete",
    ///                   the fields of `RegionFlow`}]}
    ///
    /// `state` is `joining`, `serving` or `leaving`; or `witness` or `not_added` where nothing is
    /// stored. A region's flow is that of all members elsewhere: `sent_bytes` went to the region.
    /// `complete` is false if some of them did not respond, and the flow's fields are null if none
    /// did. `scope_change` is `widening`, `comparing`, `switching` or null.
    public var json: JSON {
        [
            "default_scope": .string(regions.defaultScope.name),
            "scope_change": regions.scopeChange.map { .string($0.stage.name) } ?? .null,
            "regions": .array(rows.map(json)),
        ]
    }

    private func json(_ row: Row) -> JSON {
        let facts: JSON = [
            "name": .string(row.name),
            "state": .string(row.state),
            "self": .bool(row.name == own),
            "members": .array(row.members.map { .integer(Int($0.rawValue)) }),
            "reachable": .integer(row.reachable),
            "complete": .bool(row.isComplete),
        ]
        let flow =
            row.flow?.json.members ?? RegionFlow().json.members.map { JSON.Member($0.name, .null) }
        return .object(facts.members + flow)
    }
}
