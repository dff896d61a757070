public import MartletEssentials
public import MartletPlacement

/// Looking up members and replicas by region.
extension Topology {
    /// Whether the member has replicas, or is to get some.
    public func storesData(_ member: Member) -> Bool {
        !member.isWitness && regions[member.region] != nil
    }

    /// The region whose replicas coordinate the node's local keys.
    public func homeRegion(of node: NodeNumber) -> Region {
        regions.home(of: member(node)?.region ?? "")
    }

    /// The partition's replicas in the node's home region, or all if that has none.
    public func localReplicas(of partition: PartitionID, for node: NodeNumber) -> [NodeNumber] {
        let row = Array(placement.replicas(of: partition))
        guard regions.areSeveral else { return row }
        let home = homeRegion(of: node).name
        let local = row.filter { member($0)?.region == home }
        return local.isEmpty ? row : local
    }

    /// The scope of the key's reads and locks. In a single region every key is global.
    public func scope(of key: [UInt8], in database: Database = .zero) -> Scope {
        regions.areSeveral ? ScopeRules(self).access(to: key, in: database).0 : .global
    }

    /// The most replicas that a partition has in one region. Visits all partitions during moves.
    public var regionalReplicaCount: Int {
        guard regions.areSeveral else { return placement.replicaCount }
        let rows = partitioning.all.prefix(isMoving ? .max : 1).map(placement.replicas)
        return regions.all.reduce(0) { most, region in
            let own = Set(members.filter { $0.region == region.name }.map(\.number))
            return rows.reduce(most) { max($0, $1.count(where: own.contains)) }
        }
    }

    /// How many replicas a partition has when no plan is running.
    var settledReplicaCount: Int {
        regions.all.reduce(0) { sum, region in
            sum + min(nMax, members.count { $0.region == region.name && !$0.isWitness })
        }
    }
}

/// Adding and removing regions.
extension Topology {
    mutating func apply(_ change: RegionChange) throws(TopologyRefusal) {
        switch change {
        case .add(let name, let scope): try add(name, defaultScope: scope)
        case .remove(let name): try remove(name)
        case .rename(let name, let newName): try rename(name, to: newName)
        case .setDefaultScope(let scope): regions.defaultScope = scope
        }
    }

    private mutating func add(_ name: String, defaultScope: Scope?) throws(TopologyRefusal) {
        if let defect = Region.defect(ofName: name) { throw .shapeInvalid(defect) }
        if let known = regions[name] {
            guard known.state == .leaving else { return }
            throw .shapeInvalid("region \(name) is being removed: abort the plan, or wait for it")
        }
        guard members.contains(where: { $0.region == name && $0.isStaying && !$0.isWitness }) else {
            throw .shapeInvalid(
                "no member can store data in region \(name): start its nodes with "
                    + "'--region \(name) --join', or run 'martletctl region rename'")
        }
        guard defaultScope != nil || regions.areSeveral else {
            throw .shapeInvalid(
                "a second region changes the guarantees: choose the default scope with "
                    + "'--scope local' or '--scope global'")
        }
        try requireNoPlan()
        guard let number = Region.numbers.first(where: { !regions.all.map(\.number).contains($0) })
        else { throw .shapeInvalid("the limit is \(Region.numbers.count) regions") }
        regions.all.append(Region(number: number, name: name, state: .joining))
        regions.defaultScope = defaultScope ?? regions.defaultScope
    }

    private mutating func remove(_ name: String) throws(TopologyRefusal) {
        guard members.contains(where: { $0.region == name }) else {
            throw .shapeInvalid("there is no region \(name)")
        }
        if let known = regions[name], known.state != .leaving {
            guard regions.areSeveral else {
                throw .shapeInvalid("region \(name) is the only one that stores data")
            }
            try requireNoPlan()
        }
        for index in members.indices where members[index].region == name {
            members[index].isLeaving = true
        }
    }

    private mutating func rename(_ name: String, to newName: String) throws(TopologyRefusal) {
        if let defect = Region.defect(ofName: newName) { throw .shapeInvalid(defect) }
        guard name != newName, members.contains(where: { $0.region == name }) else {
            guard regions[newName] == nil else { return }
            throw .shapeInvalid("there is no region \(name)")
        }
        guard !members.contains(where: { $0.region == newName }) else {
            throw .shapeInvalid("there is already a region \(newName)")
        }
        for index in members.indices where members[index].region == name {
            members[index].description.site.region = newName
        }
        for index in regions.all.indices where regions.all[index].name == name {
            regions.all[index].name = newName
        }
    }

    private func requireNoPlan() throws(TopologyRefusal) {
        guard goal != nil || !transfers.isEmpty else { return }
        throw .shapeInvalid("another plan is in progress: wait for it, or abort it")
    }

    /// A joining node that names no region belongs to the only one.
    func site(ofJoining site: Site) throws(TopologyRefusal) -> Site {
        guard site == Site(), regions[site.region] == nil else { return site }
        guard !regions.areSeveral else {
            throw .memberInvalid("the cluster has several regions: start the node with '--region'")
        }
        return Site(region: regions.all[0].name)
    }

    /// A region's last node takes its guarantees along, so that needs the region's own command.
    func checkLeave(of member: Member) throws(TopologyRefusal) {
        guard regions.areSeveral, member.isStaying, storesData(member),
            capacities(in: member.region).count == 1
        else { return }
        throw .memberInvalid(
            "node \(member.number) is the last of its region: run "
                + "'martletctl region remove \(member.region)'")
    }

    /// Refuses shapes that several regions cannot have.
    func checkRegions() throws(TopologyRefusal) {
        guard regions.areSeveral else { return }
        guard regions.all.count * n <= PlacementTable.replicasMax else {
            throw .shapeInvalid(
                "\(regions.all.count) regions of \(n) replicas exceed the limit of "
                    + "\(PlacementTable.replicasMax) replicas of a key")
        }
        guard keyspaces.all.allSatisfy({ $0.n == nil }), tiers == Tiers() else {
            throw .keyspaceInvalid(
                "with several regions a keyspace cannot have its own n: set n=DEFAULT")
        }
    }

    /// Adds the section as soon as the topology has something for it.
    mutating func noteUseOfRegions() {
        regions.isUsed =
            regions != Regions() || members.contains { $0.description.site != Site() }
    }
}

/// Placing replicas region by region.
extension Topology {
    /// The members of the region that are to hold something.
    func capacities(in region: String) -> [Capacity] {
        members.filter { $0.region == region && $0.isStaying && !$0.isWitness }.map(Capacity.init)
    }

    /// Marks the regions without a remaining member as leaving. If no serving one is left, the
    /// joining ones serve what they have.
    mutating func retireEmptyRegions() throws(TopologyRefusal) {
        guard !capacities.isEmpty else { throw .lastMemberCannotLeave }
        for index in regions.all.indices where capacities(in: regions.all[index].name).isEmpty {
            regions.all[index].state = .leaving
        }
        guard !regions.all.contains(where: { $0.state == .serving }) else { return }
        for index in regions.all.indices where !capacities(in: regions.all[index].name).isEmpty {
            regions.all[index].state = .serving
        }
    }

    /// Every region has the replicas that it is to have.
    mutating func settleRegions() {
        regions.all.removeAll { $0.state == .leaving }
        for index in regions.all.indices { regions.all[index].state = .serving }
        if !regions.areSeveral { regions.scopeChange = nil }
    }

    /// Turns the regions of an aborted plan around. One that was leaving has to be filled again.
    mutating func reverseRegions() {
        for index in regions.all.indices where regions.all[index].state != .serving {
            regions.all[index].state = regions.all[index].state == .joining ? .leaving : .joining
        }
    }

    /// No write has waited for a region while it was leaving, and the replicas that it has kept get
    /// no move. So the stages of a scope change compare all replicas before it serves again.
    mutating func compareReturningRegions() throws(TopologyRefusal) {
        guard regions.hasJoining else { return }
        try restartScopeChange(from: scopes)
    }

    /// Solves each region by itself, and joins the rows.
    func solveRegions(near table: PlacementTable?) -> PlacementTable {
        let tables = regions.all.filter { $0.state != .leaving }.map { region in
            let own = Set(members.filter { $0.region == region.name }.map(\.number))
            return PlacementTable.solve(
                partitioning, n: n, members: capacities(in: region.name),
                previous: table?.restricted(to: own))
        }
        return PlacementTable(joining: tables)
    }

    /// The next step of a partition towards `goal`. A replica is replaced only within its region,
    /// so that a move concerns the local quorums of one region.
    func nextTransfer(of partition: PartitionID, acrossRegionsTo goal: PlacementTable) -> Transfer {
        let (row, wanted) = (placement.replicas(of: partition), goal.replicas(of: partition))
        let going = row.filter { !wanted.contains($0) }
        let leavers =
            going.filter { standing(of: $0) != .member }
            + going.filter { standing(of: $0) == .member }
        let newcomers = wanted.filter { !row.contains($0) }
        func transfer(from leaver: NodeNumber?, to newcomer: NodeNumber?) -> Transfer {
            Transfer(
                partition: partition, newcomer: newcomer, leaver: leaver,
                stage: newcomer == nil ? .announced : .seeding, since: epoch)
        }
        for leaver in leavers {
            if let heir = newcomers.first(where: { member($0)?.region == member(leaver)?.region }) {
                return transfer(from: leaver, to: heir)
            }
        }
        // Lost replicas count in the size of a global quorum, so they go before others come.
        let hasLost = leavers.first.map { standing(of: $0) != .member } ?? false
        let hasData = row.contains { standing(of: $0) == .member }
        if let newcomer = newcomers.first, row.count < placement.replicaCount, !(hasLost && hasData)
        {
            return transfer(from: nil, to: newcomer)
        }
        return transfer(from: leavers.first, to: hasData ? nil : newcomers.first)
    }
}
