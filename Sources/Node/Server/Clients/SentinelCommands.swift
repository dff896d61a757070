internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import MartletSettings

/// `SENTINEL` and `ROLE`: what clients use for discovery. Every node is a sentinel too.
struct SentinelCommands: NodeCommandHandler {
    let session: ClientSession
    let node: NodeServices

    static let handlers: Handlers = [
        .sentinel: { $0.run($1.dropFirst().map { String(decoding: $0, as: UTF8.self) }) },
        .role: { group, _ in group.answer(group.role) },
    ]

    private static let help = [
        "SENTINEL <subcommand> [<name>]. Subcommands are:", "GET-MASTER-ADDR-BY-NAME <name>",
        "MASTER <name>", "MASTERS", "REPLICAS <name>", "SENTINELS <name>", "CKQUORUM <name>",
        "FAILOVER <name>", "MYID", "HELP",
    ]

    private var name: String { node.configuration.current.sentinelName }

    /// Some clients drop a listed replica unless it says `slave`. Where no client asks for
    /// replicas, every node is a master.
    private var role: Reply {
        if session.isOnSentinelPort { return .array([.bulk("sentinel"), .array([.bulk(name)])]) }
        let gossip = node.sentinel.gossip
        guard gossip.isListed(nowNs: SystemClock.monotonicNs()),
            !gossip.isNamedByPeer(desk.host.number), let master = service?.master, !master.isOwn
        else { return .array([.bulk("master"), .integer(0), .array([])]) }
        return .array([
            .bulk("slave"), .bulk(master.host), .integer(Int64(master.port)), .bulk("connected"),
            .integer(0),
        ])
    }

    private var service: SentinelService? { SentinelService(view, desk, node) }

    private func run(_ words: [String]) {
        let subcommand = words[0].lowercased()
        switch (subcommand, words.count) {
        case ("help", 1): answer(.array(Self.help.map { .simple($0) }))
        case ("myid", 1): answer(.bulk(ClusterView.clientID(of: node.nodeID)))
        case _ where desk.configuration.isClusterMode:
            answer(
                .error(
                    "ERR Sentinel needs 'cluster-mode no': with yes, KEYS, SCAN and DBSIZE would "
                        + "cover only the slots of the master"))
        case ("failover", 2) where words[1] == name: failOver()
        case ("replicas", 2) where words[1] == name, ("slaves", 2) where words[1] == name:
            let sequence = deferReply()
            node.sentinel.prepareListing(desk, node) {
                complete(sequence, service?.replicasReply ?? Self.noMember)
            }
        default:
            guard let service else { return answer(Self.noMember) }
            query(subcommand, words, service)
        }
    }

    private static let noMember = Reply.error("ERR this node is no longer a member")

    private func query(_ subcommand: String, _ words: [String], _ service: SentinelService) {
        let isKnown = words.last == service.name
        switch (subcommand, words.count) {
        case ("masters", 1), ("primaries", 1): answer(.array([service.masterReply]))
        case ("get-master-addr-by-name", 2), ("get-primary-addr-by-name", 2):
            // Predis takes a null for final. After a lost connection all clients ask another node.
            if isKnown, service.isCutOff, session.isOnSentinelPort { return session.hangUp() }
            guard isKnown, !service.isCutOff else { return answer(.nullArray) }
            answer(.array([.bulk(service.master.host), .bulk("\(service.master.port)")]))
        case ("master", 2) where isKnown, ("primary", 2) where isKnown: answer(service.masterReply)
        case ("sentinels", 2) where isKnown:
            answer(service.sentinelsReply(ofSentinelPorts: session.isOnSentinelPort))
        case ("ckquorum", 2) where isKnown:
            let text = "\(service.reachableCount) usable Sentinels"
            answer(service.isCutOff ? .error("NOQUORUM", .notDone, text) : .simple("OK \(text)"))
        case ("master", 2), ("primary", 2), ("sentinels", 2), ("ckquorum", 2), ("replicas", 2),
            ("slaves", 2), ("failover", 2):
            answer(.error("ERR No such master with that name"))
        default:
            answer(
                .error(
                    "ERR unknown subcommand or wrong number of arguments for "
                        + "'\(words[0].prefix(128))'. Try SENTINEL HELP."))
        }
    }

    private func failOver() {
        // Every client may run `SENTINEL`, but a failover closes the connections of others.
        guard session.user.mayRun(.clientKill) else {
            return answer(.error("NOPERM SENTINEL FAILOVER needs the permission for 'client|kill'"))
        }
        let sequence = deferReply()
        node.sentinel.failOver(desk, node) { complete(sequence, $0) }
        session.holdBack()
    }
}
