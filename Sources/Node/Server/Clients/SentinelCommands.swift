internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletRESP
internal import MartletSessions
internal import MartletSettings

/// `SENTINEL`: the part that clients use for discovery. Every node is a sentinel too.
struct SentinelCommands: NodeCommandHandler {
    let session: ClientSession
    let node: NodeServices

    static let handlers: Handlers = [
        .sentinel: {
            $0.answer($0.reply(to: $1.dropFirst().map { String(decoding: $0, as: UTF8.self) }))
        }
    ]

    private static let help = [
        "SENTINEL <subcommand> [<name>]. Subcommands are:", "GET-MASTER-ADDR-BY-NAME <name>",
        "MASTER <name>", "MASTERS", "REPLICAS <name>", "SENTINELS <name>", "CKQUORUM <name>",
        "MYID", "HELP",
    ]

    private func reply(to words: [String]) -> Reply {
        let (view, number) = (view, SentinelMaster.current(desk))
        guard let master = view.nodes.first(where: { $0.number == number }) else {
            return .error("ERR this node is no longer a member")
        }
        let service = Service(
            name: node.configuration.current.sentinelName, view: view, master: master,
            quorum: desk.rules.replicasOfWrites(consistency))
        let isKnown = words.last == service.name
        let reply: Reply
        switch (words[0].lowercased(), words.count) {
        case ("help", 1): return .array(Self.help.map { .simple($0) })
        case ("myid", 1): return .bulk(ClusterView.clientID(of: node.nodeID))
        case ("masters", 1), ("primaries", 1): return .array([service.masterReply])
        case ("get-master-addr-by-name", 2), ("get-primary-addr-by-name", 2):
            guard isKnown, service.hasQuorum else { return .nullArray }
            return .array([.bulk(master.host), .bulk("\(master.port)")])
        case ("master", 2), ("primary", 2): reply = service.masterReply
        case ("replicas", 2), ("slaves", 2): reply = service.replicasReply
        case ("sentinels", 2): reply = service.sentinelsReply
        case ("ckquorum", 2):
            let text = "\(service.reachableCount) usable Sentinels"
            reply = service.hasQuorum ? .simple("OK \(text)") : .error("NOQUORUM", .notDone, text)
        default:
            let shown = words[0].prefix(128)
            return .error(
                "ERR unknown subcommand or wrong number of arguments for '\(shown)'. "
                    + "Try SENTINEL HELP.")
        }
        return isKnown ? reply : .error("ERR No such master with that name")
    }
}

/// The cluster in Sentinel's terms.
private struct Service {
    let name: String
    let view: ClusterView
    let master: ClusterView.ShownMember
    let quorum: Int

    var reachableCount: Int { view.nodes.count(where: \.isReachable) }
    /// A node that is cut off names no master, so that its clients ask another.
    var hasQuorum: Bool { reachableCount >= quorum }

    var masterReply: Reply {
        let others = "\(view.nodes.count - 1)"
        return describe(
            master, as: "master", named: name, isUp: hasQuorum,
            [
                "role-reported": "master", "config-epoch": "\(view.epoch)", "num-slaves": others,
                "num-other-sentinels": others, "quorum": "\(quorum)",
            ])
    }

    var replicasReply: Reply {
        .array(
            view.nodes.filter { $0.number != master.number }.map {
                describe(
                    $0, as: "slave", named: "\($0.host):\($0.port)", isUp: $0.isReachable,
                    [
                        "role-reported": "slave",
                        "master-link-status": $0.isReachable ? "ok" : "err",
                        "master-host": master.host, "master-port": "\(master.port)",
                        "slave-priority": "100", "slave-repl-offset": "0",
                    ])
            })
    }

    var sentinelsReply: Reply {
        .array(
            view.nodes.filter { !$0.isOwn }.map {
                describe($0, as: "sentinel", named: $0.id, isUp: $0.isReachable, [:])
            })
    }

    private func describe(
        _ node: ClusterView.ShownMember, as role: String, named name: String, isUp: Bool,
        _ more: KeyValuePairs<String, String>
    ) -> Reply {
        let common: KeyValuePairs = [
            "name": name, "ip": node.host, "port": "\(node.port)", "runid": node.id,
            "flags": isUp ? role : "s_down,\(role),disconnected",
        ]
        return .map([common, more].joined().flatMap { [.bulk($0.key), .bulk($0.value)] })
    }
}
