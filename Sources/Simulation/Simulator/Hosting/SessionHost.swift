internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletJobs
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletSearch
internal import MartletSessions

/// Connects the sessions of one loop to its simulated shard, as the server's `Shard` does.
final class SessionHost: ClientHost {
    private unowned let cluster: Cluster
    private unowned let process: Process
    private unowned let state: Process.Shard
    private let loop: VirtualLoop
    private let start: ClientDesk.ProcessStart
    private var place: Cluster.LoopID { loop.place }

    private(set) lazy var desk = ClientDesk(
        index: place.shard, loop: loop, node: process.sessions, host: self,
        interpreter: CommandScripts(loop), settings: cluster.options.sessionSettings,
        rules: state.rules, start: start,
        random: SeededRandom(seed: cluster.options.seed ^ start.at.monotonicNs))

    private(set) lazy var queries: any QueryService = SearchService(
        LoopQueries(cluster, process, place), process.indexes)

    /// By the index of their session. Looked up and never iterated.
    private var connections: [Int: ClientConnection] = [:]
    /// The observed requests of multi-key commands, by origin. Looked up and never iterated.
    private var parts: [UInt64: UInt64] = [:]
    /// The connections with replies from this pass.
    var written: [ClientConnection] = []
    /// Whether sessions have got replies since they were last flushed.
    private(set) var needsPass = false
    private var isPassPlanned = false
    private var nextSecondNs: UInt64

    init(_ cluster: Cluster, node: Int, shard: Int, _ start: ClientDesk.ProcessStart) {
        guard let process = cluster[node].process else { fatalError("the node is not running") }
        self.cluster = cluster
        self.process = process
        state = process.shards[shard]
        loop = VirtualLoop(cluster, .init(node: node, life: cluster[node].life, shard: shard))
        (self.start, nextSecondNs) = (start, cluster.timeNs + 1_000_000_000)
    }

    func open() {
        desk.follow(state.rules)
        desk.configure(desk.configuration)
        desk.open()
    }

    func accept(_ connection: ClientConnection) {
        let session = desk.accept(connection)
        session.consistency = connection.wanted
        // Its checkers follow each request to its key, and would see the steps of a burst.
        if connection.isObserved { session.ordersKeys = false }
        (connection.host, connection.session) = (self, session)
        connections[session.index] = connection
    }

    func breakConnections() { for session in desk.allSessions { session.stream.close() } }

    func release() {
        loop.isReleased = true
        desk.discardAll()
    }

    // MARK: The loop

    /// Runs `work` in the next pass, unless the process ends before.
    func post(_ work: @escaping () -> Void) {
        guard !loop.isReleased, cluster.isAlive(place) else { return }
        cluster.post(.call(work), to: place.node, shard: place.shard)
    }

    /// Runs `work` for the session that has made a request: now, if it is on this loop.
    func withHost(of origin: UInt64, _ work: @escaping (SessionHost) -> Void) {
        let host = process.sessions.hosts[RequestNumber(rawValue: origin).loop]
        guard host === self else {
            process.sessions.threadChanges += 1
            return host.post { work(host) }
        }
        needsPass = true
        work(self)
    }

    func complete(_ origin: UInt64, _ reply: Reply) {
        if let number = parts.removeValue(forKey: origin) { cluster.answer(number, reply) }
        if cluster.isAlive(place) { desk.complete(origin, reply) }
    }

    func readClocks() {
        (state.passNow, state.clockReadNs) = (cluster.now(place.node), cluster.timeNs)
    }

    func ticked() {
        desk.ticked()
        guard cluster.timeNs >= nextSecondNs else { return }
        nextSecondNs = cluster.timeNs + 1_000_000_000
        desk.secondPassed()
    }

    func endPass() {
        needsPass = false
        // Work that continues in the next pass has to take time, or a slow script would never end.
        if desk.endPass(backlog: { _ in 0 }), !exchange(&isPassPlanned, with: true) {
            loop.after(ms: 1) { [self] in isPassPlanned = false }
        }
        for connection in exchange(&written, with: []) { connection.takeReplies(in: cluster) }
    }

    // MARK: ClientHost

    var number: NodeNumber { cluster[place.node].number }
    var topology: Topology { state.topology }
    var isEpochConfirmed: Bool { state.plane.isEpochConfirmed(now: now) }
    var now: Now { state.passNow ?? cluster.now(place.node) }
    var clockDefect: String? { state.plane.clockJudgement.defect }

    func canReach(_ node: NodeNumber) -> Bool { state.plane.canReach(node) }

    func hasSilentMember(forMs ms: UInt32) -> Bool { state.plane.readHasSilentMember(forMs: ms) }

    func fitness(of node: NodeNumber) -> Fitness { state.plane.readFitness(of: node) }

    func letsClientGoOn() -> Bool { true }

    func submit(_ request: consuming Request) {
        guard case .client(let origin) = request.origin else { fatalError("no client's request") }
        observe(request, origin)
        let target = cluster.sharding(of: place.node).shard(of: request.key.position)
        guard target != place.shard else { return apply(.requested(request)) }
        guard process.shards[target].inbox.count < cluster.options.mailboxMax else {
            let text = "the shard's request queue is full"
            return complete(origin, .error("OVERLOADED", .notDone, text))
        }
        process.sessions.threadChanges += 1
        cluster.post(.requested(request), to: place.node, shard: target)
    }

    /// Shows a request to the checkers. A command on one key ends when its client has the reply.
    private func observe(_ request: Request, _ origin: UInt64) {
        guard let connection = connections[RequestNumber(rawValue: origin).session],
            connection.isObserved,
            let begun = connection.session?.info.commands
        else { return }
        let (index, command) = (Int(begun) - 1, connection.commands[Int(begun) - 1])
        var (wanted, isWhole) = (connection.wanted, false)
        if command.request == nil,
            case .key(let own) = Invocation.interpret(arguments: command.words)
        {
            (wanted, isWhole) = (own.consistency.map(wanted.overridden) ?? wanted, true)
        }
        let number = cluster.clients.add(
            KeyRequest(key: request.key.bytes, operation: request.operation).arguments,
            at: place.node,
            cluster.terms(of: request.key, wanted, at: place.node, loop: place.shard),
            atNs: cluster.timeNs,
            clockNs: max(command.sentNs, state.clockReadNs), connection: connection.place)
        if isWhole { connection.commands[index].request = number } else { parts[origin] = number }
        cluster.observer?(.submitted(number))
    }

    func intents(of id: TransactionID) -> [TransactionDecision.Write] {
        state.plane.intents(of: id)
    }

    func locate(_ key: ObjectKey) -> KeyPlace { state.plane.locate(key) }

    func reach(ofWriteTo key: ObjectKey, _ consistency: Consistency) -> WriteReach {
        state.plane.reach(ofWriteTo: key, consistency)
    }

    var cutState: CutState { state.plane.cutState }

    var isVerified: Bool {
        process.shards.indices.allSatisfy { process.shards[$0].plane.readUnverifiedCount() == 0 }
    }

    func pendingKeys(in positions: ClosedRange<Position>) -> [ObjectKey] {
        state.plane.pendingKeys(in: positions)
    }

    func takeSnapshot(done: @escaping (Reply) -> Void) -> Bool { false }

    func pinFiles(for cut: UInt64, done: @escaping @Sendable (Reply) -> Void) {
        // A worker does it, some time later.
        loop.after(ms: 1 + UInt64(place.node) * cut % 7) { [self] in
            if cluster.pinnedDisks[cut]?[number] == nil {
                cluster.pinnedDisks[cut, default: [:]][number] = cluster[place.node].disk
            }
            done(.ok)
        }
    }

    func unpinFiles(for cut: UInt64) { cluster.pinnedDisks[cut]?[number] = nil }

    func submit(_ request: WaitRequest) {
        let target = cluster.sharding(of: place.node).shard(of: request.key.position)
        guard target != place.shard else { return apply(.waitRequested(request)) }
        cluster.post(.waitRequested(request), to: place.node, shard: target)
    }

    func instruct(_ instruction: ShardInstruction) { apply(.instructed(instruction)) }

    func apply(_ event: consuming ShardEvent) {
        guard state.passNow != nil else {
            return cluster.post(event, to: place.node, shard: place.shard)
        }
        state.intake.append(event)
    }

    func readHeld(_ scan: PageScan, done: @escaping (ScanAnswer) -> Void) {
        cluster.scans.readPage(scan, place, done: done)
    }

    func serve(_ request: ReplySourceRequest, done: @escaping @Sendable (Reply) -> Void) {
        guard let work = state.plane.serve(request, now: now) else { return done(.null) }
        loop.after(ms: 1) { done(work()) }
    }

    var journalExtents: [JournalExtent]? { state.plane.journalExtents }

    func scan(_ scans: [JournalScan], done: @escaping @Sendable ([ScanOutcome]) -> Void) {
        loop.after(ms: 1) { [self] in
            let found = scans.map {
                cluster[place.node].disk.scan(
                    JournalScan.family, from: $0.start, to: $0.end, $0.limits)
            }
            done(found.map { .chunk($0.records, next: $0.next) })
        }
    }

    func compute(_ work: @escaping @Sendable () -> Void) { loop.after(ms: 1) { work() } }

    func countHeld(_ done: @escaping (KeyCount) -> Void) {
        post { [self] in done(cluster.scans.countLed(by: place.node)) }
    }

    func send(_ message: PeerMessage, to node: NodeNumber) -> Bool {
        cluster.mail.send(message, from: place.node, shard: place.shard, to: Int(node.rawValue))
    }

    func propose(_ change: TopologyChange, done: @escaping @Sendable (String?) -> Void) {
        done("simulated operators propose changes to the control plane")
    }

    func gatherHotKeys(done: @escaping (HotKeys, Int) -> Void) { done(HotKeys(adding: []), 1) }

    func run(_ command: CommandID, _ arguments: [[UInt8]], for session: ClientSession) {
        cluster.violations.append("\(command) is a command of the server")
    }

    func report(_ wanted: NodeReport, done: @escaping (Reply) -> Void) { post { done(.ok) } }

    func record(_ event: SessionEvent, of session: ClientSession) {
        // A large reply whose source has gone ends its connection instead of its request.
        guard case .closedInsideReply = event, let connection = connections[session.index] else {
            return
        }
        for number in cluster.clients.lose(at: place.node, connection: connection.place) {
            cluster.observer?(.lost(number))
        }
    }

    func noteForeground(ns: UInt64) {}
}
