internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// The regions as one node sees them: where each member is, and which replicas coordinate a key.
struct RegionMap: Sendable {
    /// Which of a partition's replicas form the quorums of a key.
    struct Reach: Hashable, Sendable {
        /// The number of the region; nil for all regions.
        var region: UInt8?
        /// Whether every write needs a majority in each region, whatever its `w`.
        var needsEachRegion = false
    }

    /// Nothing else here matters in a single region.
    let areSeveral: Bool
    /// The region that coordinates this node's local keys.
    let home: UInt8
    /// The replicas of a key in each region.
    let n: Int
    /// Whether this node's region is receiving its replicas.
    let isJoining: Bool
    let scopeChange: ScopeChange?
    /// Ascending.
    let witnesses: [NodeNumber]
    let rules: ScopeRules
    private let own: UInt8
    private let regions: [Region]
    /// By node number: its region's number, or 0 if that stores no data.
    private var numbers: [UInt8] = []
    private var lost: [NodeNumber] = []
    /// The replicas that each of `regions` is to have of a partition.
    private var sizes: [Int] = []

    init(node: NodeNumber, _ topology: Topology) {
        (areSeveral, n) = (topology.regions.areSeveral, topology.n)
        (regions, scopeChange) = (topology.regions.all, topology.regions.scopeChange)
        home = topology.homeRegion(of: node).number
        rules = ScopeRules(topology)
        witnesses = topology.members.filter(\.isWitness).map(\.number)
        let region = topology.member(node).flatMap { topology.regions[$0.region] }
        (own, isJoining) = (region?.number ?? 0, region?.state == .joining)
        guard areSeveral else { return }
        numbers = Array(repeating: 0, count: Int(topology.nextNumber.rawValue))
        for member in topology.members {
            numbers[Int(member.number.rawValue)] = topology.regions[member.region]?.number ?? 0
        }
        lost = topology.members.filter(\.isLost).map(\.number)
        sizes = regions.map { topology.replicaCount(in: $0) }
    }

    func region(of node: NodeNumber) -> UInt8 {
        Int(node.rawValue) < numbers.count ? numbers[Int(node.rawValue)] : 0
    }

    /// Whether messages to the node cross the WAN.
    @inline(__always)
    func isRemote(_ node: NodeNumber) -> Bool { areSeveral && region(of: node) != own }

    /// Whether this node may have ceased to coordinate some keys that it stores.
    func coordinatesOthers(than former: RegionMap) -> Bool {
        areSeveral && own != home && (home != former.home || rules != former.rules)
    }

    /// The regions that `w=EACH` waits for.
    var awaited: [UInt8] { regions.filter { $0.state != .leaving }.map(\.number) }

    /// If one region has a majority of these replicas, the others. A global write needs one of them
    /// to survive that region. Empty if every majority spans regions anyway.
    ///
    /// It is empty too while no other region can be relied on. A joining one can from its last
    /// replica on, whose move brings it all earlier writes.
    func minority(of replicas: [NodeNumber]) -> [NodeNumber] {
        guard areSeveral else { return [] }
        let counts = regions.map { own in replicas.count { region(of: $0) == own.number } }
        guard let largest = counts.firstIndex(where: { 2 * $0 > replicas.count }) else { return [] }
        let others = replicas.filter {
            region(of: $0) != regions[largest].number && !lost.contains($0)
        }
        let isReliable = regions.indices.contains { index in
            let own = regions[index]
            return (own.state == .serving || own.state == .joining && counts[index] >= sizes[index])
                && others.contains { region(of: $0) == own.number }
        }
        return isReliable ? others : []
    }

    func reach(of key: ObjectKey) -> Reach {
        let prefix = TransactionID.regionalDecisions
        guard key.database != .system || !key.bytes.starts(with: prefix) else {
            if injected(.decidesInOwnRegion) { return Reach(region: home) }
            // Every node must find a decision in the same place, so it stays with its region's
            // replicas until the last has left. The others have it by then.
            let number = key.bytes.dropFirst(prefix.count).first
            let state = regions.first { $0.number == number }?.state
            return Reach(region: number, needsEachRegion: state != .serving)
        }
        if injected(.choosesScopeByNode), home != regions[0].number { return Reach(region: home) }
        let (scope, isChanging) = rules.access(to: key.bytes, in: key.database)
        return Reach(region: scope == .local ? home : nil, needsEachRegion: isChanging)
    }
}
