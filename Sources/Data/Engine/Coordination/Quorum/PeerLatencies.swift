internal import MartletEssentials
internal import MartletPlacement
internal import MartletReplication

/// Each peer's latency and outstanding requests, for one kind of request. They decide which replica
/// is asked, and when a request is hedged.
struct PeerLatencies: Sendable {
    /// When to ask again after the hedging budget has denied a request.
    static let hedgeRetryNs: UInt64 = 2_000_000

    /// By node number.
    private var peers: [ReplicaPace] = []
    /// The last pass that chose each peer for a read, and the peer's cost before that.
    private var lastPasses: [(pass: UInt64, cost: UInt64)] = []

    /// Must be called before `node` is asked, when a connection to it opens.
    mutating func add(_ node: NodeNumber) {
        while peers.count <= Int(node.rawValue) {
            peers.append(ReplicaPace())
            lastPasses.append((.max, 0))
        }
    }

    func slowNs(of node: NodeNumber) -> UInt64 { peers[Int(node.rawValue)].lateNs }

    /// Call before `noteRequest`, unless the request is a hedge or a probe.
    mutating func noteChosen(_ node: NodeNumber, inPass pass: UInt64, nowNs: UInt64) {
        let index = Int(node.rawValue)
        guard lastPasses[index].pass != pass else { return }
        lastPasses[index] = (pass, peers[index].cost(nowNs: nowNs))
    }

    /// Returns after how many ns the response counts as slow.
    mutating func noteRequest(to node: NodeNumber, nowNs: UInt64) -> UInt64 {
        let index = Int(node.rawValue)
        peers[index].noteAsked(nowNs: nowNs)
        return peers[index].lateNs
    }

    /// - Parameter askedNs: nil if the request has failed, or its time is unknown.
    mutating func noteResponse(_ node: NodeNumber, askedNs: UInt64?, nowNs: UInt64) {
        peers[Int(node.rawValue)].noteAnswered(
            afterNs: askedNs.map { nowNs - min(nowNs, $0) }, nowNs: nowNs)
    }

    /// A request has ended without the node's response.
    mutating func noteNoResponse(_ node: NodeNumber, askedNs: UInt64, nowNs: UInt64) {
        peers[Int(node.rawValue)].noteUnanswered(
            afterNs: nowNs - min(nowNs, askedNs), nowNs: nowNs)
    }

    /// The last primary in `order`, if it has been avoided for so long that it may have recovered.
    @inline(__always)
    func placeToProbe(in order: PlaceList, of replicas: ReplicaSet, nowNs: UInt64) -> Int? {
        guard order.count > 1, case let last = order[order.count - 1], last < replicas.primaries
        else { return nil }
        let peer = peers[Int(replicas.nodes[last].rawValue)]
        let best = Int(replicas.nodes[order[0]].rawValue)
        return peer.isStale(nowNs: nowNs)
            && peer.cost(nowNs: nowNs) > 2 * peers[best].cost(nowNs: nowNs) ? last : nil
    }

    /// The first other primary that serves, and has not been slow lately.
    func firstPrompt(of replicas: ReplicaSet, _ context: borrowing ShardContext) -> NodeNumber? {
        for node in replicas.nodes[..<replicas.primaries]
        where node != context.routing.node && context.routing.fitness(of: node) == .serving
            && !context.isSlow(node)
        {
            let pace = peers[Int(node.rawValue)]
            let costMax = SlowPeers.slowNs * UInt64(1 + pace.outstanding)
            if pace.fadingCost(nowNs: context.now.monotonicNs) < costMax { return node }
        }
        return nil
    }

    // MARK: Replica selection

    /// Of latency and outstanding requests. Each step down in fitness costs four times as much.
    private static let costMax: UInt64 = 1 << 52

    /// The other reachable primaries, fittest first and then cheapest. Costs within a factor of two
    /// count as equal, so that a healthy cluster's load stays spread.
    ///
    /// Among equal replicas, a read prefers one that this pass has asked already: one more message
    /// in a frame costs much less than another frame.
    ///
    /// - Parameter start: the first place if all costs are equal.
    /// - Parameter doesFade: old samples decay, since only a chosen peer yields new ones.
    func order(
        of replicas: ReplicaSet, from start: Int, doesFade: Bool, _ context: inout ShardContext
    ) -> PlaceList {
        let (count, nowNs) = (replicas.primaries, context.now.monotonicNs)
        var costs = InlineArray<16, UInt64>(repeating: .max)
        var start = start
        for place in 0..<count where place != replicas.own {
            let node = replicas.nodes[place]
            let fitness = context.routing.fitness(of: node)
            guard fitness != .unreachable else { continue }
            let index = Int(node.rawValue)
            var cost =
                doesFade ? peers[index].fadingCost(nowNs: nowNs) : peers[index].cost(nowNs: nowNs)
            if lastPasses[index].pass == context.pass {
                (cost, start) = (lastPasses[index].cost, place)
            }
            let penalty = fitness == .serving ? 0 : Self.costMax << (2 * fitness.rawValue)
            costs[place] = penalty + min(cost, Self.costMax)
        }
        var list = PlaceList()
        if count == 3, let own = replicas.own, own < 3 {
            // Fast path for n = 3.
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
