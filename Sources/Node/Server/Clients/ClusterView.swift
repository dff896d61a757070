internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform

/// The cluster as Redis Cluster's clients want to see it: masters with ranges of slots, and their
/// replicas.
///
/// Every replica of a partition takes every command, so which one is called the master is a matter
/// of routing only: the first place that this node can reach. So clients that ask again after an
/// error are sent to nodes that are up; one that is down is listed for no slots meanwhile.
struct ClusterView {
    struct ShownMember {
        let number: NodeNumber
        /// 40 hexadecimal digits.
        let id: String
        let host: String
        let port: UInt16
        let peerPort: UInt16
        let isOwn: Bool
        let isReachable: Bool
    }

    /// Neighbouring slots with the same replicas in the same order.
    struct Range {
        var slots: ClosedRange<UInt16>
        /// Indices in `nodes`: the one that is called the master first.
        let replicas: [Int]
    }

    let epoch: UInt64
    /// Every member, by number.
    let nodes: [ShownMember]
    private(set) var ranges: [Range]

    /// - Parameters:
    ///   - ownHost: where the client has reached this node.
    ///   - prefersOwnHost: whether this node listens on a wildcard without `advertise`. As long as
    ///     it is the only member, each client is then given the host that it has used.
    ///   - region: the one to show instead of this node's home region, if it serves and this node
    ///     reaches it. Clients see one region: they would ask each master that they know for a part
    ///     of a scan, and wait for each in a WAN outage.
    init(
        _ topology: Topology, own: NodeNumber, ownHost: String, prefersOwnHost: Bool = false,
        region: String? = nil, isReachable: (NodeNumber) -> Bool
    ) {
        epoch = topology.epoch
        let preferred = topology.members.first {
            $0.region == region && !$0.isWitness && topology.regions[$0.region]?.state == .serving
                && ($0.number == own || isReachable($0.number))
        }
        let viewer = preferred?.number ?? own
        let home = topology.homeRegion(of: viewer).name
        let shown = topology.members.filter {
            $0.number == own || $0.region == home && !$0.isWitness
        }
        nodes = shown.map { member in
            let isOwn = member.number == own
            let peer = SocketAddress(member.peerAddress)
            let address = SocketAddress(member.clientAddress)?
                .dialable(peer: isOwn ? nil : peer, reachedAt: ownHost)
            let usesOwnHost = prefersOwnHost && topology.members.count == 1
            return ShownMember(
                number: member.number, id: Self.clientID(of: member.id),
                host: usesOwnHost ? ownHost : address?.host ?? ownHost, port: address?.port ?? 0,
                peerPort: peer?.port ?? 0, isOwn: isOwn,
                isReachable: isOwn || isReachable(member.number))
        }
        ranges = Self.ranges(topology, nodes, for: viewer)
    }

    /// The identifier under which clients know a node: they expect 40 hexadecimal digits, so the 32
    /// of its own are followed by the first 8 of them again.
    static func clientID(of id: UniqueID) -> String {
        let digits = id.description
        return digits + digits.prefix(8)
    }

    private static func ranges(_ topology: Topology, _ nodes: [ShownMember], for viewer: NodeNumber)
        -> [Range]
    {
        let indices = Dictionary(uniqueKeysWithValues: zip(nodes.map(\.number), nodes.indices))
        var ranges: [Range] = []
        for partition in topology.partitioning.all {
            var places = topology.localReplicas(of: partition, for: viewer).compactMap {
                indices[$0]
            }
            // The region that had its replicas was lost. Any node forwards.
            if places.isEmpty { places = nodes.indices.filter { nodes[$0].isOwn } }
            guard !places.isEmpty else { continue }
            // Clients would wait for one that is down, and choose it as well as any other.
            let reachable = places.filter { nodes[$0].isReachable }
            let replicas = reachable.isEmpty ? places : reachable
            let slots = topology.partitioning.slots(of: partition)
            if let last = ranges.last, last.replicas == replicas {
                ranges[ranges.count - 1].slots = last.slots.lowerBound...slots.upperBound
            } else {
                ranges.append(Range(slots: slots, replicas: replicas))
            }
        }
        return ranges
    }

    /// As clients have to see it that know a node as a master or as a replica, and not as both:
    /// each is the master of its slots, and none is a replica. Else some would ask one node alone
    /// for what all masters tell together.
    var ofMasters: ClusterView {
        var view = self
        view.ranges = []
        for range in ranges {
            let master = Array(range.replicas.prefix(1))
            if let last = view.ranges.last, last.replicas == master {
                let slots = last.slots.lowerBound...range.slots.upperBound
                view.ranges[view.ranges.count - 1].slots = slots
            } else {
                view.ranges.append(Range(slots: range.slots, replicas: master))
            }
        }
        return view
    }

    /// The node that a node without slots of its own is called the replica of: the master of the
    /// first slots that it holds, too. Nil for masters, and for nodes that hold nothing.
    ///
    /// One that is down is called a replica in any case: node-redis waits for every master.
    func master(of node: Int) -> Int? {
        guard !ranges.contains(where: { $0.replicas.first == node }) else { return nil }
        return ranges.first { $0.replicas.contains(node) || !nodes[node].isReachable }?.replicas
            .first
    }
}
