internal import MartletAdmin
internal import MartletCausality
internal import MartletCommands
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRecords
internal import MartletSettings
internal import MartletStorage

/// What the admin port is told about this node. Any thread that may block.
final class NodeAdmin: AdminBackend {
    /// A loop answers within a pass; one that does not for so long hangs, or the node is stopping.
    static let loopTimeoutMs: UInt64 = 2000
    /// A member that is there answers within a few round trips.
    private static let viewTimeoutMs: UInt64 = 500
    /// An admin waits no longer for replicas, however patient requests are.
    private static let replicaTimeoutMsMax: UInt64 = 5000

    /// What a question to all members gets in addition if some are in other regions.
    static func wanAllowanceMs(_ topology: Topology) -> UInt64 { topology.spansRegions ? 500 : 0 }

    let services: NodeServices
    let number: NodeNumber
    let backups: BackupKeeper

    init(_ services: NodeServices, number: NodeNumber, _ backups: BackupKeeper) {
        self.services = services
        self.number = number
        self.backups = backups
    }

    private var configuration: Configuration { services.configuration.current }

    var unreadiness: String? { services.unreadiness }
    var reasonToAvoid: String? { services.reasonToAvoid }

    // MARK: Status

    func status() throws(AdminError) -> StatusReport {
        let (statistics, readings) = try survey()
        let state = services.currentState
        let topology = state.topology
        let nowNs = SystemClock.monotonicNs()
        let total = ShardFigures.sum(readings.map(\.figures))
        let partitions = topology.partitioning.count
        let quorums = configuration.consistency(n: topology.n)
        var report = StatusReport(
            clusterID: topology.clusterID.description, number: Int(number.rawValue),
            id: services.nodeID.description,
            uptimeSeconds: Int((nowNs - services.startedAt.monotonicNs) / 1_000_000_000),
            unreadiness: services.unreadiness, epoch: topology.epoch,
            consensus: StatusReport.Consensus(total.consensus), partitions: partitions,
            n: topology.n, r: quorums.r, w: quorums.w,
            doubts: configuration.doubts(topology, as: number) + state.modeWarnings(configuration),
            keyspaces: topology.keyspaces.count, featureLevel: Int(topology.featureLevel.rawValue),
            isMoving: topology.isMoving,
            plan: topology.plan.map { "\($0.state)" },
            shards: services.shardCount, connectedClients: services.clients.count,
            keys: total.keys.estimate(partitions: heldPartitions(topology)).live,
            memoryBytes: ProcessFacts.residentBytes,
            diskFreeBytes: Int(clamping: services.storage.statistics.freeBytes),
            diskState: services.storage.spaceState.name,
            uncleanStarts: Int(clamping: services.uncleanStarts),
            members: members(state, readings), views: views(topology),
            load: LoadReport(readings, services))
        (report.nMax, report.atomicity) = (topology.nMax, topology.atomicity.rawValue)
        report.bounds = try keyspaces().bounds
        report.indexes = indexes()
        if topology.linearizable.isUsed { report.logs = LogsReport(total.logs) }
        var diagnosis = diagnosis(state, readings, statistics)
        diagnosis.views = report.views
        (report.waits, report.problems) = (diagnosis.waits, diagnosis.problems)
        report.events = ClusterEvent.merging(services.events.all, statistics)
        report.nowMs = SystemClock.wallMs()
        report.writesToEachRegion = configuration.w == .each
        if topology.spansRegions {
            report.regions = RegionReport(
                topology, at: number, reachable: state.reachable, statistics)
        }
        return report
    }

    func indexes() -> [IndexReport] { services.indexReports(at: number) }

    /// Asks all members, which takes a round trip when all are well.
    private func views(_ topology: Topology) -> [StatusReport.View] {
        let timeoutMs = Self.viewTimeoutMs + Self.wanAllowanceMs(topology)
        let latch = Latch<[MemberView]>()
        services.mailboxes[0].send(
            .call { host in
                guard let detector = host.shard?.control?.detector else { return }
                detector.askForViews(timeoutMs: timeoutMs) { latch.open($0) }
            })
        let found = latch.wait(timeoutMs: timeoutMs + Self.loopTimeoutMs) ?? []
        return topology.members.map { member in
            let view = found.first { $0.by == member.number }
            return StatusReport.View(
                node: Int(member.number.rawValue),
                sees: view?.others.map { (Int($0.node.rawValue), $0.liveness.description) })
        }
    }

    func heldPartitions(_ topology: Topology) -> Int {
        topology.partitioning.all.count { topology.placement.place(of: number, in: $0) != nil }
    }

    private func members(_ state: Reachability.State, _ readings: [ShardReading])
        -> [StatusReport.Member]
    {
        let topology = state.topology
        let reachable = state.reachable
        var vnodes = [Int](repeating: 0, count: topology.members.count)
        var firstPlaces = vnodes
        var vnodesWanted = vnodes
        let goal = topology.goal ?? topology.placement
        for partition in topology.partitioning.all {
            for node in goal.replicas(of: partition) {
                guard let index = topology.index(of: node) else { continue }
                vnodesWanted[index] += 1
            }
            var regions: [String] = []
            for node in topology.placement.replicas(of: partition) {
                guard let index = topology.index(of: node) else { continue }
                vnodes[index] += 1
                guard !regions.contains(topology.members[index].region) else { continue }
                regions.append(topology.members[index].region)
                firstPlaces[index] += 1
            }
        }
        return topology.members.enumerated().map { index, member in
            var row = StatusReport.Member(
                id: member.id.description, number: Int(member.number.rawValue),
                clientAddress: member.clientAddress, peerAddress: member.peerAddress,
                adminAddress: member.adminAddress, zone: member.zone, weight: member.weight,
                isReachable: member.number == number || reachable.contains(member.number),
                liveness: member.isLost
                    ? "lost" : state.liveness(of: member.number).description,
                vnodes: vnodes[index], vnodesWanted: vnodesWanted[index],
                firstPlaces: firstPlaces[index], isLeaving: member.isLeaving,
                isJoining: topology.isJoining(member))
            row.site = member.description.site
            row.fitness =
                (readings.compactMap { $0.fitness[member.number] }.max() ?? .unreachable).name
            return row
        }
    }

    // MARK: Ring

    func ring() throws(AdminError) -> RingReport {
        let topology = services.currentState.topology
        let capacities = topology.members.filter(topology.storesData).map {
            Capacity(node: $0.number, weight: $0.weight, zone: $0.zone)
        }
        let figures = topology.figures(of: topology.placement, over: capacities, previous: nil)
        let nodes = figures.flatMap(\.nodes).map { figure in
            var holder = RingReport.Holder(
                number: Int(figure.node.rawValue),
                clientAddress: topology.member(figure.node)?.clientAddress ?? "",
                zone: figure.zone, weight: figure.weight, vnodes: figure.vnodes,
                vnodesAsked: figure.vnodesAsked, firstPlaces: figure.firstPlaces,
                firstPlacesAsked: figure.firstPlacesAsked)
            holder.region = topology.member(figure.node)?.region ?? ""
            return holder
        }
        let table = topology.partitioning.all.map { partition in
            topology.placement.replicas(of: partition).map { Int($0.rawValue) }
        }
        return RingReport(
            epoch: topology.epoch, n: topology.n,
            zoneViolations: figures.map(\.zoneViolations).reduce(0, +), nodes: nodes, table: table)
    }

    // MARK: Explain

    func explain(key: [UInt8], in database: Database) throws(AdminError) -> KeyReport {
        guard key.count <= KeyRequest.keySizeMax else {
            throw .refused("the key exceeds \(KeyRequest.keySizeMax) bytes")
        }
        let key = ObjectKey(key, in: database)
        let (description, log) = try describe(key)
        let state = services.currentState
        let reachable = state.reachable
        let replicas = description.replicas.map { replica in
            let member = state.topology.member(replica.node)
            var row = KeyReport.Replica(
                number: Int(replica.node.rawValue), clientAddress: member?.clientAddress ?? "",
                zone: member?.zone ?? "",
                isReachable: replica.node == number || reachable.contains(replica.node),
                copy: KeyReport.Replica.Copy(replica.copy, nowMs: services.clock.nowMs()))
            row.region = member?.region ?? ""
            return row
        }
        let placement = state.topology.placement
        let partition = placement.partitioning.partition(of: key.position)
        let holding = state.topology.holding(of: partition)
        let count = holding.replicas(of: key.bytes).primaries.count
        let fallbacks =
            holding.row.dropFirst(count)
            + placement.fallbacks(of: partition, count: state.topology.members.count)
        let rules = configuration.rules(state.topology)
        let consistency = rules.resolve(ConsistencyOverride(), for: key.bytes)
        var report = KeyReport(
            key: key.bytes, slot: Int(key.position.slot), position: key.position.rawValue,
            partition: partition.index, replicas: replicas,
            fallbacks: fallbacks.map { Int($0.rawValue) },
            hints: description.hints.map { hint in
                KeyReport.Hint(
                    holder: Int(hint.holder.rawValue), target: Int(hint.target.rawValue),
                    object: KeyReport.Replica.Object(hint.object, nowMs: services.clock.nowMs()))
            },
            keyspace: state.topology.keyspaces.keyspace(of: key.bytes)?.prefix,
            quorums: QuorumReport(consistency.bounded(by: count)))
        report.mode = state.topology.mode(
            of: key.bytes, in: key.database, otherwise: configuration.consistencyMode)
        if state.topology.regions.areSeveral {
            applyScope(of: key, consistency, state.topology, to: &report)
        }
        if report.mode == .linearizable {
            let presumed = replicas.first(where: \.isReachable)?.number
            report.log = KeyReport.Log(
                leader: log.leader.map { Int($0.rawValue) }, preferredLeader: presumed,
                entries: log.entries, lag: log.lag)
        }
        return report
    }

    /// Corrects the quorums and the fallback nodes, which depend on the key's scope.
    private func applyScope(
        of key: ObjectKey, _ consistency: Consistency, _ topology: Topology,
        to report: inout KeyReport
    ) {
        let (scope, isChanging) = ScopeRules(topology).access(to: key.bytes, in: key.database)
        report.scope = scope
        report.writesToEachRegion = isChanging || consistency.quorums.w == .each
        let partition = topology.partitioning.partition(of: key.position)
        guard scope == .local else {
            let count = topology.placement.replicas(of: partition).count
            let spanning = consistency.spanning(count, eachRegionHaving: topology.n)
            return report.quorums = QuorumReport(spanning.bounded(by: count))
        }
        let count = topology.localReplicas(of: partition, for: number).count
        report.quorums = QuorumReport(consistency.bounded(by: count))
        let home = topology.homeRegion(of: number).name
        report.fallbacks.removeAll {
            topology.member(NodeNumber(rawValue: UInt16($0)))?.region != home
        }
    }

    /// Asks the shard of the key, which asks all replicas.
    private func describe(_ key: ObjectKey) throws(AdminError) -> (KeyDescription, LogView) {
        let shard = services.shard(of: key.position)
        let timeoutMs = min(UInt64(configuration.requestTimeoutMs), Self.replicaTimeoutMsMax)
        let latch = Latch<(KeyDescription, LogView)>()
        services.mailboxes[shard].send(
            .call { host in
                guard let shard = host.shard else { return }
                let log = shard.dataPlane.logView(of: key)
                shard.keyQuestions.ask(key, timeoutMs: timeoutMs, shard) { latch.open(($0, log)) }
            })
        guard let found = latch.wait(timeoutMs: timeoutMs + Self.loopTimeoutMs) else {
            throw NodeServices.silent
        }
        return found
    }

    // MARK: Metrics

    func metrics() throws(AdminError) -> [Metric] {
        let readings = try services.collect(timeoutMs: Self.loopTimeoutMs) { ShardReading($0) }
        let plaintext = try services.collect(timeoutMs: Self.loopTimeoutMs) { PlaintextCounts($0) }
        return NodeMetrics(services, number: number, readings).all
            + services.tls.metrics(plaintext: plaintext) + [.problems(ownProblems(readings))]
    }
}

extension NodeServices {
    /// With the addresses where members say that they are now.
    var currentState: Reachability.State {
        var state = reachability.current
        state.topology = addresses.current(state.topology)
        return state
    }

    static let silent = AdminError.unavailable(
        "the node's event loops are not responding: it is overloaded or stopping")

    /// Runs `collect` on every shard's loop and waits for the results, in the order of shards. Not
    /// to be called on a loop.
    func collect<Result: Sendable>(
        timeoutMs: UInt64, _ collect: @escaping @Sendable (Shard) -> Result
    ) throws(AdminError) -> [Result] {
        let latch = Latch<[Result]>()
        gather(origin: 0, collect) { _, results in latch.open(results) }
        guard let results = latch.wait(timeoutMs: timeoutMs) else { throw Self.silent }
        return results
    }
}

extension SpaceState {
    /// As the status shows it.
    var name: String {
        switch self {
        case .ample: "ample"
        case .low: "low"
        case .exhausted: "exhausted"
        }
    }
}

extension StatusReport.Consensus {
    /// - Parameter status: nil while the control plane is not there.
    fileprivate init(_ status: ConsensusStatus?) {
        self.init(
            term: status?.term ?? 0, leader: status?.leader.map { Int($0.rawValue) },
            voters: status?.voters.map { Int($0.rawValue) } ?? [],
            learners: status?.learners.map { Int($0.rawValue) } ?? [],
            votersHeard: status?.votersHeard ?? 0, commitIndex: status?.commitIndex ?? 0,
            lastIndex: status?.lastIndex ?? 0, logBytes: status?.logBytes ?? 0)
    }
}
