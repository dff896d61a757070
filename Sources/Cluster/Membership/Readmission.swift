public import MartletEssentials
internal import MartletPlacement

/// Decides whether a node with an empty data directory is new, or a member that lost its directory.
///
/// Admitting such a member as a new node would leave its replicas to a member that never returns.
/// An address alone does not identify it, since members may move and exchange addresses. So it
/// takes a member's place only if that member is registered at its address, runs nowhere else, is
/// the only one missing, and had no keys that only it held. In every other case that suggests a
/// lost directory, the operator decides.
public struct Readmission: Sendable {
    public enum Verdict: Hashable, Sendable {
        case new
        case member(Member)
        /// - Parameter mayPass: whether the reason may end as members start or update addresses.
        case refused(String, mayPass: Bool)
    }

    private let topology: Topology
    /// The members that are registered at this node's peer address.
    private let registered: [Member]
    /// Whether `join` names this node, and no more nodes than there are members already.
    private let isListed: Bool

    /// - Parameter isOwn: whether a peer address leads to this node.
    /// - Parameter listedCount: the length of `join`, if that names this node itself.
    public init(_ topology: Topology, isOwn: (String) -> Bool, listedCount: Int?) {
        self.topology = topology
        registered = topology.activeMembers.filter { isOwn($0.peerAddress) }
        isListed = listedCount.map { $0 <= topology.activeMembers.count } ?? false
    }

    /// The member that this node may be. The others must be asked whether it runs.
    public var candidate: Member? { registered.count == 1 ? registered[0] : nil }

    /// The members that must be asked before the verdict. None for an ordinary new node.
    public var witnesses: [Member] {
        guard candidate != nil || isListed else { return [] }
        return topology.activeMembers.filter { !registered.contains($0) }
    }

    /// - Parameter silent: a witness that did not answer at its registered address.
    /// - Parameter runningAt: where a witness is connected to the candidate.
    public func verdict(silent: NodeNumber?, runningAt: String?) -> Verdict {
        if let sharing = membersSharingAnAddress {
            let reason =
                "\(sharing.map(\.number).named) are registered at the same address, "
                + "\(sharing[0].peerAddress), so one of them is missing and may be this node"
            return refusal(reason, "NODE")
        }
        guard let candidate else {
            guard let silent else { return .new }
            let reason =
                "'join' names this node, and node \(silent) does not respond: this may be that "
                + "member at a new address"
            return refusal(reason, "\(silent)")
        }
        let number = candidate.number
        let known = "node \(number) is registered at this address (\(candidate.peerAddress))"
        if let runningAt {
            return refusal("\(known), but members are connected to it at \(runningAt)", "NODE")
        }
        let sole = partitionsWithSoleCopies(at: number)
        guard sole == 0 else {
            let reason =
                "\(known), and had the only copy of keys in \(sole) partitions. Check that the "
                + "right volume is mounted, or use 'restore': a recovery would lose those keys"
            return refusal(reason, "\(number)", mayPass: false)
        }
        guard let silent else { return .member(candidate) }
        let reason =
            "\(known), but node \(silent) does not respond either, or is unverified: it may have "
            + "lost data too, or be this node. If possible, wait until node \(silent) is ready"
        return refusal(reason, "\(number)")
    }

    private func refusal(_ reason: String, _ node: String, mayPass: Bool = true) -> Verdict {
        .refused(
            "the data directory is empty, and \(reason). To take the member's place, start once "
                + "with '--recover \(node)'; to join as a new member, with '--join-as-new yes'",
            mayPass: mayPass)
    }

    private var membersSharingAnAddress: [Member]? {
        guard registered.count < 2 else { return registered }
        let members = topology.activeMembers
        let byAddress = Dictionary(grouping: members, by: \.peerAddress)
        return members.lazy.compactMap { byAddress[$0.peerAddress] }.first { $0.count > 1 }
    }

    private func partitionsWithSoleCopies(at node: NodeNumber) -> Int {
        let fewest = topology.tiers.counts.least
        return topology.partitioning.all.count { partition in
            let replicas = topology.placement.replicas(of: partition).prefix(fewest)
            return replicas.filter { topology.standing(of: $0) == .member } == [node]
        }
    }
}
