internal import MartletAdmin
internal import MartletEssentials
internal import MartletMembership

extension NodeAdmin {
    func regions() throws(AdminError) -> RegionReport {
        let statistics = try statistics()
        let state = services.reachability.current
        return RegionReport(state.topology, at: number, reachable: state.reachable, statistics)
    }

    func changeRegions(_ change: RegionChange) throws(AdminError) -> TransferReport {
        try reshape(.region(change))
    }
}

extension Topology {
    /// Whether some members are a WAN apart, be it only a witness.
    var spansRegions: Bool {
        regions.areSeveral || members.contains { $0.region != members[0].region }
    }

    /// The regions with data that would have no member left without these.
    func regions(emptiedWithout going: [Member]) -> [String] {
        guard regions.areSeveral else { return [] }
        return regions.all.map(\.name).filter { name in
            let own = members.filter { $0.region == name && !$0.isWitness }
            return own.contains(where: going.contains)
                && own.allSatisfy { going.contains($0) || $0.isLost }
        }
    }
}
