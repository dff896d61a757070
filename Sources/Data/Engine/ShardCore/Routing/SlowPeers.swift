internal import MartletEssentials
internal import MartletPlacement
internal import MartletReplication

/// The peers that respond, but late: their links or their fsyncs are slow. A round locks them only
/// if it has to, since whoever waits for its key would wait for them too.
///
/// One request to each peer is timed at a time. It must be one that waits for no lock.
struct SlowPeers: Sendable {
    private struct Peer {
        /// The request that is timed; 0 for none.
        var request: UInt64 = 0
        var askedNs: UInt64 = 0
        var slowUntilNs: UInt64 = 0
    }

    static let slowNs: UInt64 = 80_000_000
    /// How long one slow response counts, and how long a lost one does.
    private static let memoryNs: UInt64 = 3_000_000_000

    /// By node number.
    private var peers: [Peer] = []

    @inline(__always)
    mutating func noteRequest(_ id: UInt64, to node: NodeNumber, _ now: Now) {
        let index = Int(node.rawValue)
        while peers.count <= index { peers.append(Peer()) }
        guard peers[index].request == 0 || now.monotonicNs >= peers[index].askedNs + Self.memoryNs
        else { return }
        (peers[index].request, peers[index].askedNs) = (id, now.monotonicNs)
    }

    @inline(__always)
    mutating func noteResponse(to id: UInt64?, from node: NodeNumber, _ now: Now) {
        let index = Int(node.rawValue)
        guard index < peers.count, peers[index].request == id else { return }
        if now.monotonicNs >= peers[index].askedNs + Self.slowNs {
            peers[index].slowUntilNs = now.monotonicNs + Self.memoryNs
        }
        peers[index].request = 0
    }

    /// Its connection has opened.
    mutating func forget(_ node: NodeNumber) {
        if Int(node.rawValue) < peers.count { peers[Int(node.rawValue)] = Peer() }
    }

    func contains(_ node: NodeNumber, _ now: Now) -> Bool {
        guard Int(node.rawValue) < peers.count, case let peer = peers[Int(node.rawValue)] else {
            return false
        }
        return now.monotonicNs < peer.slowUntilNs
            || peer.request != 0
                && Self.slowNs..<Self.memoryNs ~= now.monotonicNs
                    - min(now.monotonicNs, peer.askedNs)
    }
}

extension ShardContext {
    /// Whether it is a peer in this region, and slow.
    func isSlow(_ node: NodeNumber) -> Bool {
        slowPeers.contains(node, now) && !routing.regions.isRemote(node)
    }
    func slowPlaces(of replicas: ReplicaSet) -> PlaceSet {
        var places = PlaceSet()
        for place in 0..<replicas.holders where isSlow(replicas.nodes[place]) {
            places.insert(place)
        }
        return places
    }
    /// Whether this node's acceptances wait for slow fsyncs.
    @inline(__always) var hasSlowDisk: Bool {
        settings.acknowledgesDurable && disk.latencyNs >= SlowPeers.slowNs
    }
    /// The holders that serve and are not slow, if they are a majority. Nothing needs to wait for
    /// the others then.
    func quickMajority(of replicas: ReplicaSet) -> PlaceSet? {
        let peers = routing.peers(in: replicas, asFitAs: .serving).subtracting(
            slowPlaces(of: replicas))
        let places = hasSlowDisk ? peers : peers.union(replicas.ownPlace)
        return replicas.isMajority(places) ? places : nil
    }
}
