internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletReplication

extension ReplicaSet {
    /// Whether the places include a majority of the primaries; during a move, of both sets.
    @inline(__always)
    func isMajority(_ places: PlaceSet) -> Bool {
        if injected(.majorityOfOneSet) { return 2 * places.count(below: primaries) > primaries }
        return 2 * places.count(below: primaries) > primaries
            && nextPrimaries.map { 2 * places.intersection($0).count > $0.count } != false
    }

    /// Whether `place` brings `places` closer to a majority.
    func lacks(_ place: Int, in places: PlaceSet) -> Bool {
        func lacks(_ set: PlaceSet) -> Bool {
            set.contains(place) && 2 * places.intersection(set).count <= set.count
        }
        return !places.contains(place)
            && (lacks(PlaceSet(first: primaries)) || nextPrimaries.map(lacks) == true)
    }

    /// Whether any two holders are a majority.
    @inline(__always) var isAnyPairMajority: Bool { primaries <= 3 && absentFromOther == nil }

    /// This node's place, as a primary.
    @inline(__always) var ownPlace: PlaceSet { PlaceSet(own ?? 0) }
}

extension ShardContext {
    /// Whether this node coordinates the key by majorities, if its mode asks for that. Otherwise
    /// it locks alone, and its writes are stored before they are sent.
    @inline(__always)
    func usesMajorities(_ replicas: ReplicaSet) -> Bool {
        replicas.canLock && hasMajority(replicas)
    }

    /// The same for whichever primary coordinates.
    @inline(__always)
    func hasMajority(_ replicas: ReplicaSet) -> Bool {

        if injected(.fallsBackWhenSlow), routing.hasStalledPrimary(of: replicas) { return false }
        return !routing.hasUnreachable || !routing.isMajorityGone(replicas)
    }
}

extension Routing {
    /// The order in which every round locks: by region, and then by number.
    @inline(__always)
    func lockRank(of node: NodeNumber) -> UInt32 {
        UInt32(regions.areSeveral ? regions.region(of: node) : 0) << 16 | UInt32(node.rawValue)
    }

    func canReachMajority(of replicas: ReplicaSet) -> Bool {
        replicas.isMajority(
            PlaceSet(first: replicas.holders).subtracting(unreachedPlaces(of: replicas)))
    }

    /// Whether so many holders were declared lost that the rest are no majority.
    func isMajorityLost(_ replicas: ReplicaSet) -> Bool {
        var left = PlaceSet()
        for place in 0..<replicas.holders where !isLost(replicas.nodes[place]) {
            left.insert(place)
        }
        return !replicas.isMajority(left)
    }

    /// The other holders that are at least so fit.
    @inline(__always)
    func peers(in replicas: ReplicaSet, asFitAs limit: Fitness) -> PlaceSet {
        var places = PlaceSet()
        for place in 0..<replicas.holders
        where place != replicas.own && fitness(of: replicas.nodes[place]) <= limit {
            places.insert(place)
        }
        return places
    }

    fileprivate func hasStalledPrimary(of replicas: ReplicaSet) -> Bool {
        replicas.nodes[..<replicas.primaries].contains { fitness(of: $0) == .stalled }
    }
}
