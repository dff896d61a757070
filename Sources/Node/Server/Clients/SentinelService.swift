internal import MartletEssentials
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import MartletSettings

/// The cluster in Sentinel's terms.
struct SentinelService {
    let name: String
    let master: ClusterView.ShownMember
    let isCutOff: Bool
    let reachableCount: Int
    private let quorum: Int
    private let view: ClusterView
    private let gossip: SentinelGossip

    /// Nil if this node is no longer a member.
    init?(_ view: ClusterView, _ desk: ClientDesk, _ node: NodeServices) {
        let choice = node.sentinel.master(desk)
        let number = choice.current
        guard let master = view.nodes.first(where: { $0.number == number }) else { return nil }
        (self.master, self.view, gossip) = (master, view, node.sentinel.gossip)
        // A provisional cluster may be the wrong one, so clients should ask another node.
        isCutOff = choice.isCutOff || desk.dataRefusal != nil
        (reachableCount, quorum) = (choice.reachableCount, choice.quorum)
        name = node.configuration.current.sentinelName
    }

    var masterReply: Reply {
        let others = "\(view.nodes.count - 1)"
        return describe(
            master, as: "master", named: name, isUp: !isCutOff,
            [
                "role-reported": "master", "config-epoch": "\(view.epoch)", "num-slaves": others,
                "num-other-sentinels": others, "quorum": "\(quorum)",
            ])
    }

    /// Leaves out the nodes whose `ROLE` is `master`: those that a peer names, and those of an
    /// earlier release.
    var replicasReply: Reply {
        let replicas = view.nodes.filter {
            $0.number != master.number && !gossip.isNamedByPeer($0.number)
                && ($0.isOwn || !$0.isReachable || gossip.peers[$0.number] != nil)
        }
        return .array(
            replicas.map {
                let isUp = $0.isReachable && !isCutOff
                return describe(
                    $0, as: "slave", named: "\($0.host):\($0.port)", isUp: isUp,
                    [
                        "role-reported": "slave", "master-link-status": isUp ? "ok" : "err",
                        "master-host": master.host, "master-port": "\(master.port)",
                        "slave-priority": "100", "slave-repl-offset": "0",
                    ])
            })
    }

    /// A client is given the kind of port that it has used.
    func sentinelsReply(ofSentinelPorts: Bool) -> Reply {
        .array(
            view.nodes.filter { !$0.isOwn }.compactMap { node in
                let address = gossip.peers[node.number]?.address?
                    .dialable(peer: nil, reachedAt: node.host)
                guard address != nil || !ofSentinelPorts else { return nil }
                return describe(
                    node, at: ofSentinelPorts ? address : nil, as: "sentinel", named: node.id,
                    isUp: node.isReachable, [:])
            })
    }

    /// Its line in `INFO sentinel`.
    var summary: String {
        "name=\(name),status=\(isCutOff ? "sdown" : "ok"),address=\(master.host):\(master.port),"
            + "slaves=\(view.nodes.count - 1),sentinels=\(view.nodes.count)"
    }

    private func describe(
        _ node: ClusterView.ShownMember, at address: SocketAddress? = nil, as role: String,
        named name: String, isUp: Bool,
        _ more: KeyValuePairs<String, String>
    ) -> Reply {
        let common: KeyValuePairs = [
            "name": name, "ip": address?.host ?? node.host, "port": "\(address?.port ?? node.port)",
            "runid": node.id,
            "flags": isUp ? role : "s_down,\(role),disconnected",
        ]
        return .map([common, more].joined().flatMap { [.bulk($0.key), .bulk($0.value)] })
    }
}
