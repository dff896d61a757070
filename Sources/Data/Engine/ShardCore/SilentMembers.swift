internal import MartletEssentials
internal import MartletMembership
internal import MartletReplication

/// The members that cannot be reached although they have refused no connection: stalled, or cut
/// off. Such a member may be back at any moment, so a command that needs it waits.
struct SilentMembers: Sendable {
    /// When each became unreachable. Looked up and never iterated.
    private var sinceNs: [NodeNumber: UInt64] = [:]

    mutating func tick(_ routing: borrowing Routing, nowNs: UInt64) {
        guard routing.hasUnreachable || !sinceNs.isEmpty else { return }
        let known = exchange(&sinceNs, with: [:])
        for node in routing.members where node != routing.node && !routing.canReach(node) {
            sinceNs[node] = known[node] ?? nowNs
        }
    }

    fileprivate func ageNs(of node: NodeNumber, nowNs: UInt64) -> UInt64 {
        nowNs - min(nowNs, sinceNs[node] ?? nowNs)
    }
}

extension ShardContext {
    /// Whether the node is silent, and has been for less than `ms`. After that, commands fail at
    /// once instead of each waiting in vain.
    func awaits(_ node: NodeNumber, forMs ms: UInt32) -> Bool {
        node != routing.node && !routing.canReach(node)
            && !routing.state(of: node).refusesConnections && !routing.isLost(node)
            && silentMembers.ageNs(of: node, nowNs: now.monotonicNs) < UInt64(ms) * 1_000_000
    }

    /// Whether the node is this one, can be reached or is awaited.
    func expects(_ node: NodeNumber, forMs ms: UInt32) -> Bool {
        node == routing.node || routing.canReach(node) || awaits(node, forMs: ms)
    }

    /// The holders that are not expected.
    func absentPlaces(of replicas: ReplicaSet, forMs ms: UInt32) -> PlaceSet {
        var absent = PlaceSet()
        for place in 0..<replicas.holders where !expects(replicas.nodes[place], forMs: ms) {
            absent.insert(place)
        }
        return absent
    }

    func expectsMajority(of replicas: ReplicaSet, forMs ms: UInt32) -> Bool {
        replicas.isMajority(
            PlaceSet(first: replicas.holders).subtracting(absentPlaces(of: replicas, forMs: ms)))
    }
}
