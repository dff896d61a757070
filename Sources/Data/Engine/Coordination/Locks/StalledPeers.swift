internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// Peers that have let a request wait for too long. Commands neither lock nor wait for them until
/// they respond, so a hung node or disk delays each coordinator once.
///
/// A lock request may rightly wait for a transaction. A *probe* tells that from a stall: it is a
/// plain read of the key, which waits for the same disk but for no lock.
struct StalledPeers: Sendable {
    private struct Peer: Sendable {
        let node: NodeNumber
        let key: ObjectKey
        /// The request whose response ends the entry.
        var request: UInt64
        /// When the first probe times out, or the next is sent.
        var dueNs: UInt64
        var isStalled: Bool
    }

    /// How long a replica keeps a lock request or a probe that waits for its disk.
    static let requestTimeoutMs: UInt32 = 10_000
    /// How long a peer may owe a response before it is probed.
    static let silenceNs: UInt64 = 100_000_000
    /// How long it then has to respond; in another region, more than any round trip.
    private static let (probeNs, remoteProbeNs): (UInt64, UInt64) = (400_000_000, 1_500_000_000)
    /// In case a response is lost. Shorter than that timeout, whose refusal would end the stall.
    private static let probePeriodNs: UInt64 = 5_000_000_000

    private var peers: [Peer] = []
    private var probeCount: UInt64 = 0

    @inline(__always) var isEmpty: Bool { peers.isEmpty }

    func contains(_ node: NodeNumber) -> Bool { peers.contains { $0.node == node && $0.isStalled } }

    mutating func add(
        _ node: NodeNumber, owing request: UInt64, on key: ObjectKey, _ context: inout ShardContext
    ) {
        guard !contains(node) else { return }
        peers.removeAll { $0.node == node }
        let dueNs = context.now.monotonicNs + Self.probePeriodNs
        peers.append(Peer(node: node, key: key, request: request, dueNs: dueNs, isStalled: true))
        context.routing.update(node) { $0.isStalled = true }
    }

    /// Probes a peer that is slow to respond, unless that is being done.
    mutating func probe(_ node: NodeNumber, about key: ObjectKey, _ context: inout ShardContext) {
        guard context.routing.canReach(node), !peers.contains(where: { $0.node == node }) else {
            return
        }
        let id = sendProbe(to: node, key, &context)
        let waitNs = context.routing.regions.isRemote(node) ? Self.remoteProbeNs : Self.probeNs
        peers.append(
            Peer(
                node: node, key: key, request: id, dueNs: context.now.monotonicNs + waitNs,
                isStalled: false))
    }

    mutating func noteResponse(
        to request: UInt64?, from node: NodeNumber, _ context: inout ShardContext
    ) {
        guard peers.contains(where: { $0.node == node && $0.request == request }) else { return }
        remove(node, &context)
    }

    mutating func remove(_ node: NodeNumber, _ context: inout ShardContext) {
        peers.removeAll { $0.node == node }
        context.routing.update(node) { $0.isStalled = false }
    }

    mutating func tick(_ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        for peer in peers where peer.dueNs <= nowNs && !context.routing.canReach(peer.node) {
            remove(peer.node, &context)
        }
        for (index, peer) in peers.enumerated()
        where peer.dueNs + (peer.isStalled ? 0 : context.diskAllowanceNs) <= nowNs {
            if peer.isStalled {
                peers[index].request = sendProbe(to: peer.node, peer.key, &context)
            } else {
                context.counters.lockTimeouts += 1
                context.noteTimeout(of: peer.node)
                context.routing.update(peer.node) { $0.isStalled = true }
            }
            (peers[index].isStalled, peers[index].dueNs) = (true, nowNs + Self.probePeriodNs)
        }
    }

    private mutating func sendProbe(
        to node: NodeNumber, _ key: ObjectKey, _ context: inout ShardContext
    ) -> UInt64 {
        probeCount += 1
        let id = FlightKind.read.unusedID(probeCount)
        context.slowPeers.noteRequest(id, to: node, context.now)
        context.send(
            .probe(id: id, key: PeerKey(key)), to: node, about: context.routing.replicas(of: key))
        return id
    }
}
