internal import MartletEssentials
internal import MartletRESP

/// All connections of a client: to which nodes there are some, and which of them takes a call.
///
/// It begins with the seeds, asks the first that answers who has which slots, and goes on with the
/// nodes that it is told. Seeds that are not among them are left once one of those can be used, and
/// come back when none can.
struct Pool: Sendable {
    struct Settings: Sendable {
        var seeds: [Endpoint]
        /// In each lane but the exclusive one.
        var connectionsPerNode = 1
        var exclusiveConnectionsPerNode = 16
        /// Whether commands that return values are kept out of the main lane.
        var isolatesReads = false
        /// What a new connection says first, a command each.
        var greeting: [[UInt8]] = []
        /// Whether the slot table is asked for at all; without it calls go to the seeds.
        var followsRing = true
        var region: String?
        /// Whether nodes are to tell when it has changed, and when they shut down.
        var wantsPushes = false
        /// How old the table may get where none does.
        var refreshNs: UInt64 = 30_000_000_000
        /// After so long without work a connection is asked whether it lives; nil for never.
        var checkNs: UInt64?
        var balancing = Balancing.powerOfTwoChoices
        /// Of all that is drawn.
        var seed: UInt64 = 0
    }

    /// What became of a connection, and of the calls that were under way on it.
    struct Loss: Sendable {
        let calls: [CallID]
        let error: ClientError
        /// The node was reached, and would not have this client.
        let isRefusal: Bool
        /// The node has executed none of `calls`.
        let wereUnread: Bool
        /// The link as it was before the loss.
        let link: Link
    }

    /// To be connected and greeted. Far more than a healthy node needs, on any continent.
    private static let openingNs: UInt64 = 3_000_000_000
    /// Between two questions for the slot table, whatever happens: so a failure that many notice
    /// makes no storm.
    private static let refreshPauseNs: UInt64 = 1_000_000_000
    /// A node that is restarted is back within a second; one that stays away is asked every two.
    private static let redialling = Backoff(firstNs: 50_000_000, mostNs: 2_000_000_000)

    /// Reply bytes that may be expected on one connection: half of the default
    /// `client-output-limit`.
    private static let repliesSizeMax = 32 << 20
    /// A connection that ends this far into a reply was probably closed for its size.
    private static let largeReplySize = 32 << 10

    private(set) var settings: Settings
    var links: [Link] = []
    /// The shared lanes that are in use.
    private var lanes: [Lane]
    /// The largest recent reply outside the main lane. It decays by a sixteenth with each reply.
    private var replySizeExpected = 0
    private(set) var table: SlotTable?
    /// Whether some node has answered `CLUSTER SLOTS`, usefully or not.
    private(set) var hasSlotsReply = false
    private var balancer: Balancer
    private var random: SeededRandom
    private var connections: UInt64 = 0
    private var refreshAtNs: UInt64 = 0
    private var askedNs: UInt64?
    /// Whether a change was told since then, which the answer may not have.
    private var isOutdated = false
    // Kept for their memory.
    private var candidates: [Int] = []
    private var loads: [Balancer.Load] = []

    init(_ settings: Settings) {
        self.settings = settings
        lanes = settings.isolatesReads ? [.main, .reads] : [.main]
        balancer = Balancer(settings.balancing, seed: settings.seed)
        random = SeededRandom(seed: settings.seed &+ 1)
    }

    func hasReady(in lane: Lane, besides connection: ConnectionID? = nil) -> Bool {
        links.contains { $0.lane == lane && $0.isReady && $0.connection != connection }
    }

    /// Whether some node may still turn out to be there.
    func isOpening(in lane: Lane) -> Bool { links.contains { $0.lane == lane && $0.isOpening } }

    func link(_ connection: ConnectionID) -> Link? { place(of: connection).map { links[$0] } }

    /// Whether a healthy node other than that of `connection` can take over its calls.
    func canFailOver(from connection: ConnectionID, nowNs: UInt64) -> Bool {
        guard let failed = link(connection) else { return false }
        let lane = failed.lane == .exclusive ? .main : failed.lane
        return links.contains {
            $0.lane == lane && $0.isReady && !$0.isUnhealthy(nowNs: nowNs)
                && $0.endpoint != failed.endpoint
        }
    }

    /// When `settle` has something to do.
    var wakeNs: UInt64 {
        let refreshing = hasReady(in: .main) && settings.followsRing ? refreshAtNs : .max
        return links.reduce(refreshing) { min($0, $1.wakeNs ?? checkAtNs($1)) }
    }

    func checkAtNs(_ link: Link) -> UInt64 {
        guard let checkNs = settings.checkNs, let sinceNs = link.idleSinceNs else { return .max }
        return sinceNs + checkNs
    }

    // MARK: Calls

    func lane(of command: Command) -> Lane {
        guard command.lease == nil else { return .exclusive }
        guard settings.isolatesReads else { return .main }
        return command.isRead ? .reads : command.valueCount > 0 ? .mixed : .main
    }

    /// Connects a shared lane, unless that was done before.
    mutating func open(_ lane: Lane, _ scope: Scope) {
        guard lane != .exclusive, !lanes.contains(lane) else { return }
        lanes.append(lane)
        connect(to: links.filter { $0.lane == .main }.map(\.endpoint), scope)
    }

    /// The place of the connection that takes `command`; nil when there is none that can.
    ///
    /// Those to replicas of its key go before others, and these before one on which it has just
    /// failed, that is silent or that fails everything, or whose node does so on another
    /// connection. Last of all counts whether it is warm.
    mutating func choose(
        for command: Command, avoiding last: ConnectionID?, nowNs: UInt64
    ) -> Int? {
        let replicas = command.slot.flatMap { table?.replicas(of: $0) } ?? []
        var best = -1
        let lane = lane(of: command)
        let outstandingMax =
            lane == .main ? Link.callsMax : max(1, Self.repliesSizeMax / max(1, replySizeExpected))
        var unhealthy: [Endpoint] = []
        for index in links.indices where links[index].isUnhealthy(nowNs: nowNs) {
            unhealthy.append(links[index].endpoint)
        }
        for index in links.indices where links[index].lane == lane && links[index].hasRoom {
            guard links[index].outstanding < outstandingMax else { continue }
            let isDoubtful =
                links[index].connection == last || links[index].isUnhealthy(nowNs: nowNs)
            let preference = links[index].node.flatMap { replicas.firstIndex(of: $0) }
            var rank = isDoubtful ? 0 : unhealthy.contains(links[index].endpoint) ? 8 : 16
            if links[index].node != nil { rank += preference == nil ? 2 : 4 }
            if let wanted = command.node, wanted == links[index].endpoint { rank += 2 }
            if links[index].health.isWarm(nowNs: nowNs, &random) { rank += 1 }
            guard rank >= best else { continue }
            if rank > best {
                candidates.removeAll(keepingCapacity: true)
                loads.removeAll(keepingCapacity: true)
                best = rank
            }
            candidates.append(index)
            var load = links[index].load(nowNs: nowNs)
            load.preference = preference
            if let node = links[index].node, let weights = table?.weights {
                load.weight = weights[node]
            }
            loads.append(load)
        }
        return best < 0 ? nil : candidates[balancer.choose(loads)]
    }

    /// Sends a command over the connection at `place`.
    ///
    /// - Parameter patienceNs: how long its answer may take.
    mutating func send(
        _ command: Command, of call: CallID, over place: Int, patienceNs: UInt64,
        _ scope: inout Scope
    ) -> ConnectionID {
        let connection = links[place].connection
        links[place].expect(
            .call(call), size: command.bytes.count, pipelined: command.pipelined,
            nowNs: scope.nowNs, patienceNs: patienceNs)
        scope.effects.append(.send(connection, command.bytes))
        return connection
    }

    // MARK: Connections

    /// Dials, gives up, refreshes and leaves whatever it is time for. Returns what was lost by
    /// that.
    mutating func settle(_ scope: inout Scope) -> [Loss] {
        chooseNodes(&scope)
        dropUnusedLeaseLinks(&scope)
        var losses: [Loss] = []
        for index in links.indices {
            if checkAtNs(links[index]) <= scope.nowNs { ask(["PING"], .check, over: index, &scope) }
            guard let wakeNs = links[index].wakeNs, wakeNs <= scope.nowNs else { continue }
            if case .resting = links[index].state {
                dial(index, &scope)
            } else {
                let error = ClientError(.disconnected, "the node did not respond", .unknown)
                losses.append(lose(index, error, &scope))
            }
        }
        if !losses.isEmpty {
            losses += loseLinksToFailedNodes(&scope)
            dropUnusedLeaseLinks(&scope)
        }
        refresh(&scope)
        return losses
    }

    mutating func dial(_ index: Int, _ scope: inout Scope) {
        connections += 1
        let connection = ConnectionID(rawValue: connections)
        links[index].dial(as: connection, untilNs: scope.nowNs + Self.openingNs)
        let link = links[index]
        scope.effects.append(.dial(connection, link.endpoint, attempt: link.failures))
    }

    /// Replaces the first command of the greeting. Connections that are not established yet start
    /// again with it at once.
    mutating func setHello(_ hello: [UInt8], _ scope: inout Scope) {
        settings.greeting = [hello] + settings.greeting.dropFirst()
        for index in links.indices where !links[index].isReady {
            hangUp(links[index], &scope)
            links[index].reset(restingUntilNs: scope.nowNs)
        }
    }

    mutating func connected(_ connection: ConnectionID, _ scope: inout Scope) {
        guard let index = place(of: connection) else { return }
        var greeting = settings.greeting
        if !links[index].consistency.isEmpty {
            greeting.append(Command.encode([Array("CONSISTENCY".utf8)] + links[index].consistency))
        }
        for command in greeting {
            links[index].expect(.greeting, size: command.count, nowNs: scope.nowNs)
        }
        scope.effects.append(.send(connection, Array(greeting.joined())))
    }

    /// Takes what has arrived. Appends replies to calls; returns what was lost if that was the end.
    mutating func received(
        _ connection: ConnectionID, _ bytes: [UInt8], _ scope: inout Scope,
        replies calls: inout [(CallID, MartletRESP.Reply)]
    ) -> Loss? {
        guard let index = place(of: connection) else { return nil }
        var replies: [(Link.Recipient, MartletRESP.Reply)] = []
        var failure: ClientError?
        let wasReady = links[index].isReady
        do {
            try links[index].receive(bytes, nowNs: scope.nowNs, into: &replies)
        } catch {
            failure = error
        }
        let endpoint = links[index].endpoint
        let loss = failure.map { lose(index, $0, &scope) }
        if !wasReady, links[index].isReady { noteReady(index, &scope) }
        for (recipient, reply) in replies {
            switch recipient {
            case .greeting, .zone, .check: break
            case .ringChange:
                // All clients hear of it at once.
                refreshSoon(
                    scope.nowNs + UInt64.random(in: 0...Self.refreshPauseNs / 2, using: &random))
                isOutdated = true
            case .call(let id):
                calls.append((id, reply))
                judge(index, by: reply, &scope)
                guard links[index].lane == .reads || links[index].lane == .mixed else { continue }
                replySizeExpected = max(
                    reply.memorySize, replySizeExpected - replySizeExpected / 16)
            case .slotTable:
                hasSlotsReply = true
                guard let told = SlotTable(reply, from: endpoint) else { continue }
                adopt(told, &scope)
                guard !isOutdated else { continue }
                refreshAtNs =
                    scope.nowNs + settings.refreshNs / 2
                    + UInt64.random(in: 0...settings.refreshNs / 2, using: &random)
            }
        }
        return loss
    }

    /// The connection is closed, or was never made.
    mutating func lost(
        _ connection: ConnectionID, _ reason: String, _ scope: inout Scope
    ) -> Loss? {
        let error = ClientError(.disconnected, reason, .unknown)
        return place(of: connection).map { lose($0, error, &scope) }
    }

    mutating func closeAll(_ scope: inout Scope) {
        for link in links { hangUp(link, &scope) }
        links = []
    }

    // MARK: Helpers

    private func place(of connection: ConnectionID) -> Int? {
        links.firstIndex { link in
            if case .resting = link.state { false } else { link.connection == connection }
        }
    }

    private mutating func noteReady(_ index: Int, _ scope: inout Scope) {
        if links[index].lane == .main {
            scope.effects.append(.tell(.connected(node: links[index].endpoint.description)))
        }
        if settings.wantsPushes { ask(["RINGWATCH"], .check, over: index, &scope) }
        if case .zoneFirst = settings.balancing, links[index].lane != .exclusive {
            ask(["CONFIG", "GET", "zone"], .zone, over: index, &scope)
        }
    }

    private mutating func judge(_ index: Int, by reply: MartletRESP.Reply, _ scope: inout Scope) {
        var error: ClientError?
        // Of a pipeline or a transaction the last reply counts.
        var last = Optional(reply)
        while case .array(let replies) = last { last = replies.last }
        if case .error(let text) = last { error = ClientError(node: text, isRead: true) }
        guard links[index].health.noteAnswer(error: error?.code, nowNs: scope.nowNs), let error
        else { return }
        scope.effects.append(.tell(.ejected(node: links[index].endpoint.description, error)))
    }

    private func hangUp(_ link: Link, _ scope: inout Scope) {
        if case .resting = link.state { return }
        scope.effects.append(.hangUp(link.connection))
    }

    mutating func remove(at index: Int, _ scope: inout Scope) {
        hangUp(links[index], &scope)
        links.remove(at: index)
    }

    mutating func lose(
        _ index: Int, _ error: ClientError, _ scope: inout Scope
    ) -> Loss {
        let link = links[index]
        hangUp(link, &scope)
        // Once, and not for each attempt that follows.
        if link.failures == 0, link.lane == .main {
            scope.effects.append(.tell(.disconnected(node: link.endpoint.description, error)))
        }
        if link.partSize >= Self.largeReplySize, link.lane == .reads || link.lane == .mixed {
            replySizeExpected = Self.repliesSizeMax
        }
        let pauseNs = Self.redialling.pauseNs(after: link.failures + 1, using: &random)
        let calls = links[index].lose(restingUntilNs: scope.nowNs + pauseNs)
        // Who is there may have changed with it.
        refreshSoon(scope.nowNs)
        return Loss(
            calls: calls,
            error: ClientError(error.code, "\(link.endpoint): \(error.message)", error.outcome),
            isRefusal: !link.isReady && error.code != .disconnected,
            wereUnread: link.hasStoppedReading, link: link)
    }

    /// Leaves nodes that the table does not have while others can be used, and tries the seeds
    /// again when none can.
    private mutating func chooseNodes(_ scope: inout Scope) {
        for lane in lanes
        where !links.contains(where: { $0.lane == lane && $0.node != nil && $0.isReady }) {
            return connect(to: settings.seeds, scope)
        }
        for index in links.indices.reversed()
        where links[index].node == nil && links[index].isIdle && links[index].lane != .exclusive {
            remove(at: index, &scope)
        }
    }

    private mutating func connect(to endpoints: [Endpoint], _ scope: Scope) {
        for endpoint in endpoints {
            for lane in lanes {
                let count = links.count { $0.lane == lane && $0.endpoint == endpoint }
                for _ in count..<max(count, settings.connectionsPerNode) {
                    var link = Link(to: endpoint, in: lane, nowNs: scope.nowNs)
                    link.node = table?.nodes.firstIndex(of: endpoint)
                    links.append(link)
                }
            }
        }
    }

    private mutating func adopt(_ told: SlotTable, _ scope: inout Scope) {
        guard told != table else { return }
        table = told
        scope.effects.append(.publish(told))
        scope.effects.append(.tell(.ringChanged(nodes: told.nodes.map(\.description))))
        for index in links.indices {
            links[index].node = told.nodes.firstIndex(of: links[index].endpoint)
        }
        connect(to: told.nodes, scope)
    }

    private mutating func refreshSoon(_ atNs: UInt64) {
        let earliestNs = askedNs.map { $0 + Self.refreshPauseNs } ?? atNs
        refreshAtNs = min(refreshAtNs, max(atNs, earliestNs))
    }

    private mutating func refresh(_ scope: inout Scope) {
        guard refreshAtNs <= scope.nowNs, hasReady(in: .main), settings.followsRing else { return }
        // Asked again, of somebody else perhaps, unless there is an answer before.
        refreshAtNs = scope.nowNs + Self.refreshPauseNs
        let able = links.indices.filter {
            links[$0].lane == .main && links[$0].hasRoom && !links[$0].isSilent(nowNs: scope.nowNs)
        }
        guard let index = able.randomElement(using: &random) else { return }
        (askedNs, isOutdated) = (scope.nowNs, false)
        let words = settings.region.map { ["CLUSTER", "REGIONSLOTS", $0] } ?? ["CLUSTER", "SLOTS"]
        ask(words, .slotTable, over: index, &scope)
    }

    /// Sends a command of the client's own.
    mutating func ask(
        _ words: [String], _ recipient: Link.Recipient, over index: Int, _ scope: inout Scope
    ) {
        let question = Command.encode(words.map { Array($0.utf8) })
        links[index].expect(recipient, size: question.count, nowNs: scope.nowNs)
        scope.effects.append(.send(links[index].connection, question))
    }
}
