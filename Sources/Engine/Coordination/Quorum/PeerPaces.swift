internal import MartletEssentials
internal import MartletPlacement
internal import MartletReplication

/// How fast each peer has been answering one kind of request, and what it owes: who is asked, and
/// when others are asked in its place, rests on it.
struct PeerPaces: Sendable {
    /// By node number.
    private var paces: [ReplicaPace] = []

    /// A connection to `node` was opened: from now on it may be asked.
    mutating func open(_ node: NodeNumber) {
        while paces.count <= Int(node.rawValue) { paces.append(ReplicaPace()) }
    }

    func lateNs(of node: NodeNumber) -> UInt64 { paces[Int(node.rawValue)].lateNs }

    /// `node` is being asked; returns after how many ns it is late.
    mutating func noteAsked(_ node: NodeNumber, nowNs: UInt64) -> UInt64 {
        let index = Int(node.rawValue)
        paces[index].noteAsked(nowNs: nowNs)
        return paces[index].lateNs
    }

    /// `node` has answered what it was asked at `askedNs`, or failed, or nobody knows: nil.
    mutating func noteSettled(_ node: NodeNumber, askedNs: UInt64?, nowNs: UInt64) {
        paces[Int(node.rawValue)].noteAnswered(
            afterNs: askedNs.map { nowNs - min(nowNs, $0) }, nowNs: nowNs)
    }

    /// What `node` was asked at `askedNs` ends without its answer.
    mutating func noteUnanswered(_ node: NodeNumber, askedNs: UInt64, nowNs: UInt64) {
        paces[Int(node.rawValue)].noteUnanswered(
            afterNs: nowNs - min(nowNs, askedNs), nowNs: nowNs)
    }

    /// Whether `node` has been avoided for so long that it is worth a question whether it is well
    /// again. `better` is who is asked instead.
    func isWorthAProbe(_ node: NodeNumber, besides better: NodeNumber, nowNs: UInt64) -> Bool {
        let pace = paces[Int(node.rawValue)]
        return pace.isStale(nowNs: nowNs)
            && pace.cost(nowNs: nowNs) > 2 * paces[Int(better.rawValue)].cost(nowNs: nowNs)
    }

    // MARK: Whom to ask

    /// More than any cost that times and counts make.
    private static let suspectCost: UInt64 = 1 << 61

    /// The other primaries in the order in which they are asked: cheap ones first, suspected ones
    /// last, those that cannot be reached not at all. A replica that is not twice as dear as the
    /// cheapest is as good: so load stays spread while nothing is wrong.
    ///
    /// - Parameter start: the place to begin with where all are equal.
    /// - Parameter doesFade: a peer is heard of only when it is chosen: what is known fades.
    func order(
        of replicas: ReplicaSet, from start: Int, doesFade: Bool, _ context: inout ShardContext
    ) -> PlaceList {
        let (count, nowNs) = (replicas.primaries, context.now.monotonicNs)
        var costs = InlineArray<16, UInt64>(repeating: .max)
        for place in 0..<count where place != replicas.own {
            let node = replicas.nodes[place]
            guard context.routing.canReach(node) else { continue }
            let index = Int(node.rawValue)
            let cost =
                doesFade ? paces[index].fadingCost(nowNs: nowNs) : paces[index].cost(nowNs: nowNs)
            costs[place] =
                (context.routing.isSuspect(node) ? Self.suspectCost : 0) + min(cost, 1 << 59)
        }
        var list = PlaceList()
        if count == 3, let own = replicas.own, own < 3 {
            // The usual case by itself: two others.
            var (one, other) = (start % 3, (start + 1) % 3)
            if one == own { (one, other) = (other, 3 - own - other) }
            if other == own { other = 3 - own - one }
            if costs[other] < .max, costs[one] > 2 * costs[other] { swap(&one, &other) }
            if costs[one] < .max { list.append(one) }
            if costs[other] < .max { list.append(other) }
            return list
        }
        while true {
            var least = UInt64.max
            for place in 0..<count { least = min(least, costs[place]) }
            guard least < .max else { return list }
            var place = start % count
            while costs[place] == .max || costs[place] > 2 * least {
                place = place + 1 < count ? place + 1 : 0
            }
            list.append(place)
            costs[place] = .max
        }
    }
}
