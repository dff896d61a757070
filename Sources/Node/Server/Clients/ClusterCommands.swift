internal import MartletAccessControl
internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletHashSlots
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import MartletSettings

/// CLUSTER: where keys are. Replicas are shown where `cluster-mode` says no.
struct ClusterCommands: NodeCommandHandler {
    let session: ClientSession
    let node: NodeServices

    static let handlers: Handlers = [
        .clusterSlots: { group, _ in group.answer(group.fetchMap().slotsReply) },
        .clusterRegionSlots: {
            $0.answer($0.view(of: String(decoding: $1[2], as: UTF8.self)).slotsReply)
        },
        .clusterShards: { group, _ in group.answer(group.fetchMap().shardsReply) },
        .clusterNodes: { group, _ in group.answer(.verbatim(Array(group.fetchMap().nodesText.utf8)))
        },
        .clusterInfo: { group, _ in group.answer(.verbatim(Array(group.view.infoText.utf8))) },
        .clusterMyID: { group, _ in group.answer(group.ownID) },
        // No two nodes have the same slots.
        .clusterMyShardID: { group, _ in group.answer(group.ownID) },
        .clusterKeySlot: { $0.answer(.integer(Int64(MartletHashSlots.slot(of: $1[2])))) },
        .clusterCountKeysInSlot: { $0.askSlot(.clusterCountKeysInSlot, $1) },
        .clusterGetKeysInSlot: { $0.listKeysInSlot($1) },
        .clusterReplicas: { $0.listReplicas($1[2]) },
        .clusterSlaves: { $0.listReplicas($1[2]) },
        .clusterLinks: { group, _ in group.answer(group.view.linksReply) },
    ]

    private var ownID: Reply { .bulk(ClusterView.clientID(of: node.nodeID)) }

    private func listReplicas(_ id: [UInt8]) {
        let view = view
        guard let node = view.nodes.firstIndex(where: { $0.id.utf8.elementsEqual(id) }) else {
            let shown = String(decoding: id.prefix(128), as: UTF8.self)
            return answer(.error("ERR Unknown node \(shown)"))
        }
        guard view.master(of: node) == nil else {
            return answer(.error("ERR The specified node is not a master"))
        }
        let replicas = view.nodes.indices.filter { view.master(of: $0) == node }
        answer(.array(replicas.map { .bulk(view.line(of: $0)) }))
    }

    private func listKeysInSlot(_ arguments: [[UInt8]]) {
        guard let filter = session.user.keyFilter(for: .clusterGetKeysInSlot),
            let count = Int64(decimal: arguments[3]), count > 0
        else { return askSlot(.clusterGetKeysInSlot, arguments) }
        // The count applies to the keys that the user may read, wherever in the slot they are.
        askSlot(.clusterGetKeysInSlot, Array(arguments[..<3]) + [Array("\(Int32.max)".utf8)]) {
            reply in
            guard case .array(let keys) = reply else { return reply }
            let shown = keys.filter {
                if case .bulk(let key) = $0 { filter.shows(key) } else { false }
            }
            return .array(Array(shown.prefix(Int(count))))
        }
    }

    /// The slot's keys, from one of its replicas.
    private func askSlot(
        _ command: CommandID, _ arguments: [[UInt8]], _ edit: @escaping (Reply) -> Reply = { $0 }
    ) {
        let sequence = deferReply()
        desk.keyReader.readSlot(command, arguments, isForwarded: false) { [weak session] in
            session?.complete(sequence, edit($0))
        }
    }

    /// The view, for a reply from which the client learns the slot map.
    private func fetchMap() -> ClusterView {
        session.noteFetchedSlotMap()
        return view
    }

}

extension NodeCommandHandler {
    var view: ClusterView { view(of: nil) }

    func view(of region: String?) -> ClusterView {
        // The client of a Unix socket, which has port 0, is on this machine.
        let local = SocketAddress(info.localAddress).flatMap { $0.port == 0 ? nil : $0.host }
        let configuration = node.configuration.current
        let isDerived =
            configuration.advertise == nil
            && configuration.listeners.compactMap(\.tcp).first { !$0.isLoopback }?.isWildcard
                == true
        let view = ClusterView(
            node.addresses.current(desk.host.topology), own: desk.host.number,
            ownHost: local ?? "127.0.0.1", prefersOwnHost: isDerived, region: region,
            isReachable: { desk.host.canReach($0) })
        return desk.configuration.isClusterMode ? view.ofMasters : view
    }
}

extension ClusterView {
    fileprivate var slotsReply: Reply {
        .array(
            ranges.map { range in
                let slots: [Reply] = [
                    .integer(Int64(range.slots.lowerBound)),
                    .integer(Int64(range.slots.upperBound)),
                ]
                return .array(slots + range.replicas.map { endpoint(nodes[$0]) })
            })
    }

    private func endpoint(_ node: ShownMember) -> Reply {
        .array([.bulk(node.host), .integer(Int64(node.port)), .bulk(node.id), .map([])])
    }

    /// A shard here is a list of replicas, with all the slots that have just this list.
    fileprivate var shardsReply: Reply {
        var shards: [(replicas: [Int], slots: [Reply])] = []
        for range in ranges {
            let bounds: [Reply] = [
                .integer(Int64(range.slots.lowerBound)), .integer(Int64(range.slots.upperBound)),
            ]
            if let index = shards.firstIndex(where: { $0.replicas == range.replicas }) {
                shards[index].slots += bounds
            } else {
                shards.append((range.replicas, bounds))
            }
        }
        return .array(
            shards.map { shard in
                let members = shard.replicas.enumerated().map { place, index in
                    description(nodes[index], isMaster: place == 0)
                }
                return .map([
                    .bulk("slots"), .array(shard.slots), .bulk("nodes"), .array(members),
                ])
            })
    }

    private func description(_ node: ShownMember, isMaster: Bool) -> Reply {
        .map([
            .bulk("id"), .bulk(node.id),
            .bulk("port"), .integer(Int64(node.port)),
            .bulk("ip"), .bulk(node.host),
            .bulk("endpoint"), .bulk(node.host),
            .bulk("role"), .bulk(isMaster ? "master" : "replica"),
            .bulk("replication-offset"), .integer(0),
            .bulk("health"), .bulk(node.isReachable ? "online" : "fail"),
        ])
    }

    /// One line a node, as in Redis' `nodes.conf`.
    fileprivate var nodesText: String {
        nodes.indices.map { line(of: $0) + "\n" }.joined()
    }

    fileprivate func line(of index: Int) -> String {
        let node = nodes[index]
        let master = master(of: index)
        var flags = node.isOwn ? ["myself"] : []
        flags.append(master == nil ? "master" : "slave")
        if !node.isReachable { flags.append("fail?") }
        let slots = masteredSlots(of: index).map(Self.text)
        let fields =
            [
                node.id, "\(node.host):\(node.port)@\(node.peerPort)",
                flags.joined(separator: ","), master.map { nodes[$0].id } ?? "-", "0", "0",
                "\(epoch)", node.isReachable ? "connected" : "disconnected",
            ] + slots
        return fields.joined(separator: " ")
    }

    /// The nodes that this one is connected to, each both ways.
    fileprivate var linksReply: Reply {
        .array(
            nodes.filter { !$0.isOwn && $0.isReachable }.flatMap { node in
                ["to", "from"].map { direction in
                    .map([.bulk("direction"), .bulk(direction), .bulk("node"), .bulk(node.id)])
                }
            })
    }

    /// The slots that a node is called the master of, neighbouring ranges made one.
    private func masteredSlots(of node: Int) -> [ClosedRange<UInt16>] {
        var slots: [ClosedRange<UInt16>] = []
        for range in ranges where range.replicas.first == node {
            if let last = slots.last, last.upperBound + 1 == range.slots.lowerBound {
                slots[slots.count - 1] = last.lowerBound...range.slots.upperBound
            } else {
                slots.append(range.slots)
            }
        }
        return slots
    }

    private static func text(_ slots: ClosedRange<UInt16>) -> String {
        slots.count == 1 ? "\(slots.lowerBound)" : "\(slots.lowerBound)-\(slots.upperBound)"
    }

    fileprivate var infoText: String {
        let lost = ranges.filter { range in !range.replicas.contains { nodes[$0].isReachable } }
        let lostSlots = lost.reduce(0) { $0 + $1.slots.count }
        let masters = Set(ranges.compactMap(\.replicas.first))
        let lines = [
            ("cluster_state", lostSlots == 0 ? "ok" : "fail"),
            ("cluster_slots_assigned", "\(slotCount)"),
            ("cluster_slots_ok", "\(slotCount - lostSlots)"),
            ("cluster_slots_pfail", "\(lostSlots)"),
            ("cluster_slots_fail", "0"),
            ("cluster_known_nodes", "\(nodes.count)"),
            ("cluster_size", "\(masters.count)"),
            ("cluster_current_epoch", "\(epoch)"),
            ("cluster_my_epoch", "\(epoch)"),
            ("cluster_stats_messages_sent", "0"),
            ("cluster_stats_messages_received", "0"),
        ]
        return lines.map { "\($0):\($1)\r\n" }.joined()
    }
}
