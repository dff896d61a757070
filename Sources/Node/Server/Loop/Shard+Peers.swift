internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions

/// What connections to other nodes need: see `PeerHost`.
extension Shard: PeerHost {
    var wan: WAN { peers.wan }

    /// Tells the session whose command that is, wherever it lives, to take no more for now.
    func holdBack(_ number: UInt64) {
        let target = RequestNumber(rawValue: number).loop
        if target == index {
            clients.holdBack(number)
        } else {
            mail.send(.heldBack(number), to: target)
        }
    }

    /// Messages that may wait for another loop when a client's command is to join them: as many as
    /// a shard may have under way. A loop that is so far behind does not get there in time.
    static let mailboxCommandsMax = 65_536
    /// The same for a peer's request: what replicas are asked has cost a coordinator work already,
    /// so it goes before what clients begin.
    static let mailboxPeersMax = 2 * mailboxCommandsMax

    private func turnAway(_ request: UInt64?, _ link: LinkID) {
        clients.statistics.mailboxRefusals += 1
        if let request { peers.answer(link, .refused(id: request, .overloaded)) }
    }

    func route(
        _ message: consuming PeerMessage, from node: NodeNumber, link: LinkID,
        _ header: PeerFrameHeader
    ) {
        let position: Position
        switch message {
        case .write(_, let key, _, _, _, _, _, _, _), .check(_, let key, _, _, _),
            .hint(_, _, let key, _, _),
            .hintsWanted(_, let key), .lock(_, let key, _, _, _), .unlock(_, let key),
            .chosen(let key, _),
            .intent(_, let key, _, _, _),
            .cellsWanted(_, let key, _), .propose(_, let key, _), .inquiry(_, let key),
            .probe(_, let key):
            position = Position(rawValue: key.position)
        case .batch(_, let batch): position = Position(rawValue: batch.items[0].key.position)
        case .wait(let message): position = Position(rawValue: message.key.position)
        case .bound(let message): position = Position(rawValue: message.position)
        case .log(let message): position = Position(rawValue: message.position)
        case .tree(_, let question): position = Position(rawValue: question.position)
        case .handoff(_, let entries):
            guard let first = entries.first else { return }
            position = Position(rawValue: first.key.position)
        case .forward(_, _, let arguments):
            guard let key = KeyRequest.key(ofForwarded: arguments) else { return }
            position = Position(of: key)
            loop.readClocks()
        case .execute(let id, let arguments):
            drainIntake()
            let done: (Reply) -> Void = { [weak self] in self?.answer(id, $0, on: link) }
            if serveJobs(arguments, done: done) || serveBackups(arguments, done: done) { return }
            if let request = NodeRequest(words: arguments) {
                return request.serve(on: clients, services, done: done)
            }
            if let report = SentinelReport(words: arguments) {
                return done(services.sentinel.serve(report, from: node, clients, services))
            }
            return clients.serve(arguments, from: node, done: done)
        case .epochWanted: return apply(.received(consume message, from: node, link: link, header))
        case .wrote, .wroteBeside, .handedOver, .hintsKept, .treeTold, .epochTold, .same, .differs,
            .shown, .outbid, .batchServed, .forwarded, .executed, .refused, .control:
            return
        }
        let target = services.shard(of: position)
        guard target != index else { return serve(consume message, from: node, link: link, header) }
        guard mail.backlog(of: target) < Self.mailboxPeersMax else {
            return turnAway(message.requestID, link)
        }
        let arrivedNs = loop.now.monotonicNs
        mail.send(
            .peer(consume message, from: node, link: link, header, arrivedNs: arrivedNs), to: target
        )
    }

    /// Takes a peer's request about a key of this shard.
    func serve(
        _ message: consuming PeerMessage, from node: NodeNumber, link: LinkID,
        _ header: PeerFrameHeader
    ) {
        var lookup: Prefetch.Lookup?
        if case .propose(_, let key, _) = message {
            lookup = .write(Position(rawValue: key.position))
        } else if case .write(_, let key, _, _, _, _, _, _, _) = message {
            lookup = .write(Position(rawValue: key.position))
        } else if case .check(_, let key, _, _, _) = message {
            lookup = .read(Position(rawValue: key.position))
        } else if case .lock(_, let key, _, _, _) = message {
            lookup = .read(Position(rawValue: key.position))
        } else if message.isOfBackgroundWork {
            return applyInBackground(.received(consume message, from: node, link: link, header))
        } else if case .forward = message {
            // Whether it may still begin depends on the clock, which has just been read.
            return apply(.received(consume message, from: node, link: link, header))
        }
        enqueue(.received(consume message, from: node, link: link, header), lookup)
    }

    private func answer(_ id: UInt64, _ reply: Reply, on link: LinkID) {
        var bytes: [UInt8] = []
        ReplyEncoder(version: .three).encode(reply, into: &bytes)
        peers.answer(link, .executed(id: id, reply: bytes))
    }

    func receiveAnswer(
        _ message: consuming PeerMessage, from node: NodeNumber, _ header: PeerFrameHeader
    ) {
        let link = LinkID(rawValue: 0)
        if case .executed(let id, let reply) = message {
            clients.calls.answered(id, reply, by: node)
        } else if case .control(let bytes) = message {
            control?.receive(bytes, from: node, link: link)
        } else if message.isOfBackgroundWork {
            applyInBackground(.received(consume message, from: node, link: link, header))
        } else {
            let lookup = message.answeredID.map { Prefetch.Lookup.response(id: $0) }
            enqueue(.received(consume message, from: node, link: link, header), lookup)
        }
    }

    func linkOpened(to node: NodeNumber) {
        apply(.linkOpened(node))
        noteReachability()
        askForTrees(node)
        clients.linkOpened()
    }

    /// Older builds do not know the question, and say so. Who says nothing is asked again.
    private func askForTrees(_ node: NodeNumber) {
        clients.ask(node, KeyReader.treesQuestion, timeoutMs: Self.treesTimeoutMs) {
            [weak self] reply in
            switch reply {
            case .integer(let shards): self?.apply(.peerSupportsTrees(node, shards: Int(shards)))
            case nil:
                self?.loop.after(ms: Self.treesPauseMs) {
                    guard let self, self.dataPlane.canReach(node),
                        !self.dataPlane.maintenanceStatus.comparesTrees(with: node)
                    else { return }
                    self.askForTrees(node)
                }
            case .some: break
            }
        }
    }

    private static let treesTimeoutMs: UInt64 = 10_000
    private static let treesPauseMs: UInt64 = 5000

    func isLinked(to node: NodeNumber) -> Bool { peers.isReady(node) }

    func controlLinkOpened(to node: NodeNumber, levels: ClosedRange<FeatureLevel>) {
        control?.linkOpened(to: node, levels: levels)
    }

    func linkClosed(to node: NodeNumber) {
        apply(.linkClosed(node))
        clients.linkClosed(to: node)
        noteReachability()
    }

    func connectionRefused(by node: NodeNumber) { apply(.connectionRefused(node)) }

    func peerIsDraining(_ node: NodeNumber) {
        apply(.peerDraining(node))
        guard index == 0 else { return }
        services.log.info("a member is shutting down", ["node": .integer(Int(node.rawValue))])
    }

    func forget(_ link: LinkID) {
        guard peers.forget(link) else { return }
        // Behind the requests that it has brought.
        for shard in 0..<services.shardCount where shard != index {
            mail.send(.call { $0.shard?.enqueue(.acceptedLinkClosed(link)) }, to: shard)
        }
        enqueue(.acceptedLinkClosed(link))
    }

    func hearClock(of node: NodeNumber, remoteNs: UInt64, atNs: UInt64) {
        enqueue(.peerClockReceived(node, remoteNs: remoteNs, atNs: atNs))
    }

    func hear(_ header: PeerFrameHeader, from node: NodeNumber) {
        guard header.epoch > topology.epoch else { return }
        services.mailboxes[0].send(.heard(epoch: header.epoch, from: node))
    }
}

extension PeerMessage {
    @inline(__always)
    fileprivate var isOfBackgroundWork: Bool {
        switch self {
        case .handoff, .handedOver, .tree, .treeTold: true
        case .write, .hint, .hintsWanted, .epochWanted, .check, .lock, .unlock, .chosen, .intent,
            .propose,
            .batch, .inquiry, .probe, .cellsWanted, .wait, .bound, .log, .forward, .execute, .wrote,
            .wroteBeside, .hintsKept, .epochTold, .shown, .outbid, .batchServed, .same, .differs,
            .forwarded,
            .executed, .refused, .control:
            false
        }
    }
}
