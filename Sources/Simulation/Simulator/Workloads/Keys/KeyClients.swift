internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// The clients of database 0, whose writes the checkers follow on the replicas.
final class KeyClients: Workload {
    private enum Role {
        /// One command at a time. Strings use varying quorums.
        case strings, collections
        /// Many commands before the first reply.
        case pipeline(PipelinePlan)
    }

    private final class Client {
        let role: Role
        var connection: ClientConnection?
        var ownKeys: [[UInt8]] = []

        init(_ role: Role) { self.role = role }
    }

    /// A client then moves on, and its command may still run.
    private static let timeoutNs: UInt64 = 1_500_000_000

    private let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private let plan: Plan
    private var random: SeededRandom
    private var commands: CommandGenerator
    private var checker: GroupChecker
    private let clients: [Client]
    private let racers: RacingWriters?
    /// Few, so that writes meet.
    private let collectionKeys: [CollectionKey]
    private var (pipelinedCount, ownKeyCount) = (0, 0)

    init(_ scene: Scene, _ plan: Plan, _ random: inout SeededRandom) {
        (self.scene, self.plan, self.random) = (scene, plan, SeededRandom(seed: random.next()))
        commands = CommandGenerator(plan.options, &random)
        checker = GroupChecker(scene, plan)
        var roles = Array(repeating: Role.strings, count: plan.stringClients)
        if plan.hasCollections { roles += repeatElement(.collections, count: 3) }
        if let own = plan.pipelines { roles += repeatElement(.pipeline(own), count: own.clients) }
        clients = roles.map(Client.init)
        racers = plan.pipelines == nil ? nil : RacingWriters(scene.cluster)
        collectionKeys =
            CollectionKey.types.shuffled(using: &random).prefix(2).flatMap { type in
                [.lasting, .deleted].map { CollectionKey(type: type, use: $0) }
            } + [CollectionKey(type: .hash, use: .mixed)]
            + (plan.hasPagedStrings ? [.lasting, .deleted] : []).map {
                CollectionKey(type: .string, use: $0)
            }
    }

    var isBusy: Bool {
        racers?.isBusy == true || clients.contains { $0.connection?.isBusy == true }
    }

    func step(makesFaults: Bool) {
        for client in clients where random.oneIn(2) {
            for (_, words, reply) in client.connection?.answered ?? [] {
                commands.note(reply, to: words)
            }
            client.connection?.answered = []
            guard let connection = connect(client) else { continue }
            cluster.send(drawCommands(for: client, inFlight: connection.openCount), on: connection)
        }
        racers?.step(&commands, &random)
    }

    /// One step that keeps requests in flight, and an empty cluster empty.
    func readOnly() {
        for client in clients {
            guard let connection = connect(client), !connection.isBusy else { continue }
            let key = [StringKey.register.rawValue] + "\(random.index(below: 8))".utf8
            cluster.send([commands.draw("GET K", on: key)], on: connection)
        }
    }

    func endFaults() { racers?.releaseMessages() }

    /// Holds the replies on each collection to the models, which have no short TTLs.
    func check() {
        for key in scene.history.keys where CollectionKey(key).map({ $0.use != .mixed }) == true {
            guard !scene.hasSeparateQuorums(key), !scene.mayBePruned(key) else { continue }
            let group = KeyGroup(historyOf: key, scene)
            checker.checkReplies(group, GroupExcuses(group, scene, plan))
            for call in group.calls where call.isChecked {
                if let number = call.number { scene.shares.noteFullCheck(number) }
            }
        }
    }

    func report(to exercise: inout Exercise) {
        exercise.checks.add(checker.cases)
        exercise.requests.add("in pipelines", pipelinedCount)
    }

    /// Returns nil if the client cannot send now. An idle one often moves to another node, which
    /// may not have its writes yet.
    private func connect(_ client: Client) -> ClientConnection? {
        if let connection = client.connection, connection.isBusy {
            if case .pipeline = client.role { return connection }
            guard let last = connection.commands.last, cluster.timeNs > last.sentNs + Self.timeoutNs
            else { return nil }
        } else if let connection = client.connection, !connection.isBroken {
            guard random.oneIn(2) else { return connection }
            connection.close()
        }
        let drawn = random.pick(cluster.nodes).index
        let (node, quorums) =
            switch client.role {
            case .strings: (cluster.node(for: .singleKeys, drawn: drawn), drawQuorums())
            case .collections: (cluster.node(for: .singleKeys, drawn: drawn), ConsistencyOverride())
            case .pipeline: (cluster.node(for: .sessions, drawn: drawn), plan.options.strictQuorums)
            }
        client.connection = cluster.connect(to: node, loop: random.index(below: 6), quorums)
        return client.connection
    }

    private func drawQuorums() -> ConsistencyOverride {
        var wanted = ConsistencyOverride()
        let replicas = min(plan.options.n, plan.options.nodes)
        switch random.index(below: 12) {
        case 0: wanted.quorums.w = .number(replicas)
        case 1: wanted.quorums.r = .number(replicas)
        case 2: wanted.quorums.w = .one
        case 3: wanted.quorums.pw = .number(replicas / 2 + 1)
        case 4: wanted.quorums.pr = .number(replicas / 2 + 1)
        case 5: wanted.quorums.dw = .number(1 + random.index(below: replicas))
        default: break
        }
        return wanted
    }

    // MARK: Commands

    private func drawCommands(for client: Client, inFlight: Int) -> [[[UInt8]]] {
        switch client.role {
        case .strings: return [drawCommand(on: random.pick(StringKey.allCases))]
        case .collections: return [drawCommand(on: random.pick(collectionKeys))]
        case .pipeline(let own):
            let room = min(own.depth - inFlight, own.commandsMax - pipelinedCount, own.burstMax)
            let count = room > 0 ? 1 + random.index(below: room) : 0
            pipelinedCount += count
            // It replaces the keys whose state it no longer knows.
            client.ownKeys.removeAll(where: scene.isSpoilt)
            while client.ownKeys.count < own.ownKeys {
                ownKeyCount += 1
                client.ownKeys.append([StringKey.ownLetter] + "\(ownKeyCount)".utf8)
            }
            return (0..<count).map { _ in drawPipelined(own, ownKeys: client.ownKeys) }
        }
    }

    private func drawCommand(on kind: StringKey) -> [[UInt8]] {
        let rank = (0...plan.keySkew).map { _ in random.index(below: plan.keysPerKind) }.min() ?? 0
        return commands.draw(.of(kind), on: [kind.rawValue] + "\(rank)".utf8)
    }

    private func drawCommand(on key: CollectionKey) -> [[UInt8]] {
        let mix: CommandMix =
            switch key.use {
            case .lasting where random.oneIn(5): CommandMix.increments[key.type] ?? .of(key.type)
            case .deleted where random.oneIn(8), .mixed where random.oneIn(8): .deletion
            case .mixed where random.oneIn(6): .expiry
            case .mixed where random.oneIn(3): .of(random.pick([CollectionType.set, .list]))
            default: .of(key.type)
            }
        return commands.draw(mix, on: Array(key.name.utf8))
    }

    private func drawPipelined(_ own: PipelinePlan, ownKeys: [[UInt8]]) -> [[UInt8]] {
        if random.oneIn(12) { return drawCommand(on: .siblings) }
        if random.oneIn(2) { return commands.draw(.own, on: random.pick(ownKeys)) }
        let keys = (0..<2).map { _ in
            [StringKey.sharedLetter] + "\(random.index(below: own.sharedKeys))".utf8
        }
        // These checkers follow only the multi-key commands that run key by key.
        let isMultiKey = plan.options.mode == .available && random.oneIn(10)
        return commands.draw(isMultiKey ? .multiKey : .shared, on: keys[0], and: keys[1])
    }
}

extension ClusterOptions {
    /// Majorities of primaries, with which a client reads its own writes whichever node is down.
    var strictQuorums: ConsistencyOverride {
        let (count, ms) = (min(n, nodes) / 2 + 1, consistency.timeoutMs)
        return .init(exactly: Consistency(r: count, w: count, pr: count, pw: count, timeoutMs: ms))
    }
}
