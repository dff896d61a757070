public import MartletAccessControl
internal import MartletCommands
public import MartletEngineInterface
public import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
public import MartletRESP
public import MartletScriptInterface

/// The clients of one loop, and what they share there. Confined to its loop.
public final class ClientDesk {
    /// How the node's process has started.
    public struct ProcessStart {
        public let at: Now
        /// Whether the previous process may have stopped during a transaction.
        let wasUnclean: Bool

        public init(at: Now, wasUnclean: Bool) { (self.at, self.wasUnclean) = (at, wasUnclean) }
    }

    let index: Int
    let loop: any SessionLoop
    let node: any ClientServices
    public unowned let host: any ClientHost
    let shared: SharedSessionState
    let totals: any ClientTotals
    let interpreter: any ScriptInterpreter
    var random: SeededRandom
    private let start: ProcessStart
    private(set) lazy var scheduler = TransactionScheduler(self)
    private(set) lazy var barrier = WriteBarrier(self)
    private(set) lazy var batches = RequestBatches(self)
    private(set) lazy var janitor = TransactionJanitor(self, start)
    private(set) lazy var planner = RequestPlanner(host.topology, configuration)
    public private(set) lazy var keyReader = KeyReader(self)
    public internal(set) var calls = PeerCalls()
    var ownRequests = OwnRequests()
    /// Who waits for another thread. They stay here so that no other thread releases them.
    var resumptions: [UInt64: (Reply) -> Void] = [:]
    var gatherings: [UInt64: (any Sendable) -> Void] = [:]
    var lastResumption: UInt64 = 0
    let frequencies = KeyFrequencies()

    /// The settings as they stand now.
    public private(set) var configuration: SessionSettings
    /// What requests run under, by the settings and the topology as they stand now.
    public private(set) var rules: ConsistencyRules
    /// Whether those depend on the key.
    private(set) var hasKeyspaces = false
    /// See `Topology.follower`.
    private(set) var isFollowing = false
    var indexes: Indexes { host.topology.indexes }
    private(set) var partitioning = Partitioning(count: Partitioning.countMin)
    /// Whether this loop's shard is the whole cluster.
    private(set) var isSoleShard = false
    /// Whether this node is in the last stages of leaving its cluster, and starts no command on
    /// keys.
    private(set) var isDeparting = false
    /// Counts changes of the rules.
    private(set) var rulesGeneration = 0
    /// Commands that took as long go into the slow log; .max turns it off.
    private(set) var slowNs: UInt64 = .max
    /// Entries that the slow log still takes this second: when everything is slow, writing it all
    /// down makes it slower.
    private(set) var slowlogBudget = ClientDesk.slowlogEntriesPerSecond
    private static let slowlogEntriesPerSecond = 100

    /// The users as they stand now.
    public private(set) var users = UserDirectory()
    /// This loop's clients in `MONITOR` mode.
    var monitors: [ClientSession] = []
    /// Whether any loop of the node has one.
    var isMonitored = false

    /// This loop's subscribers, by the index of their session.
    var subscribers: [Subscription: [Int: ClientSession]] = [:]
    /// This loop's clients with `CLIENT TRACKING` on, by their ID.
    var trackers: [Int64: ClientSession] = [:]
    private(set) lazy var gaps = MessageGaps(self)
    public private(set) lazy var feed = ChangeFeed(self)
    public private(set) lazy var announcer = FeedAnnouncer(self)

    public private(set) var latencies = CommandLatencies()
    public let statistics = ClientStatistics()
    var sessions = SessionTable()
    var longCommands = LongCommands()
    let turns: Turns
    var pause = ClientPause()
    public private(set) lazy var scripts = ScriptDesk(self)
    /// The node is about to drain, or is draining. Blocking commands take no more elements.
    public internal(set) var isHandingOver = false
    /// When a blocking command last ended.
    var lastUnblockedNs: UInt64?
    /// The node is shutting down: see `SessionDrain`.
    public internal(set) var isDraining = false
    /// The reply to commands that use data; nil unless the node must not serve any.
    public var dataRefusal: Reply?
    /// Nil while the node reaches enough members.
    var cut: NetworkCut?
    private var lastSlotMap: SlotMap?

    /// Call `follow` and `configure` next, and `open` before the first client.
    public init(
        index: Int, loop: any SessionLoop, node: any ClientServices, host: any ClientHost,
        interpreter: any ScriptInterpreter, settings: SessionSettings, rules: ConsistencyRules,
        start: ProcessStart, random: SeededRandom
    ) {
        (self.index, self.loop, self.node) = (index, loop, node)
        self.host = host
        (shared, totals) = (node.sessionState, node.clientTotals)
        (self.interpreter, self.start, self.random) = (interpreter, start, random)
        (configuration, self.rules) = (settings, rules)
        turns = Turns { loop.readMonotonicNs() }
    }

    public func configure(_ configuration: SessionSettings) {
        self.configuration = configuration
        planner = RequestPlanner(host.topology, configuration)
        let us = configuration.slowlogThresholdUs
        slowNs = us < 0 ? .max : UInt64(us) * 1000
        for session in sessions.all { session.limitsChanged(configuration) }
        updateUsers()
        maintainFeed()
    }

    public func follow(_ rules: ConsistencyRules) {
        self.rules = rules
        hasKeyspaces = rules.dependsOnKey
        let topology = host.topology
        partitioning = topology.partitioning
        isFollowing = topology.isFollowing
        isDeparting =
            topology.member(host.number)?.isLeaving == true
            && !topology.placement.members.contains(host.number)
        if isDeparting {
            for session in sessions.all { session.blocked?.stop(with: ClientSession.drainRefusal) }
        }
        // A node whose join was aborted has a topology of one member too, but is not that member.
        isSoleShard =
            topology.members.count == 1 && topology.member(host.number) != nil
            && node.shardCount == 1
        planner = RequestPlanner(topology, configuration)
        rulesGeneration += 1
        updateUsers()
        pause.follow(self)
    }

    private func updateUsers() {
        let current = shared.users.follow(host.topology).configured(
            passwordDigest: configuration.passwordDigest,
            isRecovering: configuration.isRecoveringACL)
        guard current != users else { return }
        users = current
        for session in sessions.all { session.usersChanged() }
    }

    /// Drops all sessions without a reply or any other effect, as a crash does, so that a simulated
    /// process can be freed.
    public func discardAll() {
        for session in sessions.all + sessions.lingering {
            session.pending.abandon()
            (session.transaction.held, session.blocked, session.orphanedPlans) = ([], nil, [])
        }
        sessions.discardAll()
        scheduler.discardAll()
        (scheduler, batches) = (TransactionScheduler(self), RequestBatches(self))
        (longCommands, pause, scripts) = (LongCommands(), ClientPause(), ScriptDesk(self))
        barrier = WriteBarrier(self)
        (calls, ownRequests, resumptions, gatherings) = (PeerCalls(), OwnRequests(), [:], [:])
        (monitors, subscribers, trackers) = ([], [:], [:])
    }

    /// The current one; nil outside cluster mode.
    func slotMap() -> SlotMap? {
        guard configuration.isClusterMode else { return nil }
        if lastSlotMap?.source != RingWatch(host) { lastSlotMap = SlotMap(host) }
        return lastSlotMap
    }

    /// Takes note of a command that was answered so long after it came.
    func noteAnswered(_ command: CommandID?, ns: UInt64, isError: Bool) {
        latencies.note(command, ns: ns, isError: isError)
    }

    func noteRejected(_ command: CommandID) { latencies.noteRejection(command) }

    func noteSlow(_ words: [[UInt8]], _ durationNs: UInt64, of client: ClientInfo, user: UInt64) {
        slowlogBudget -= 1
        let command = Slowlog.SlowCommand(
            at: Int64(loop.now.wallMs / 1000), durationUs: Int64(durationNs / 1000),
            arguments: words, client: client.address, clientName: client.name, userID: user)
        shared.slowlog.add(command, countMax: configuration.slowlogEntriesMax)
    }

    public func secondPassed() {
        slowlogBudget = Self.slowlogEntriesPerSecond
        sessions.secondPassed()
        if lacksClientMemory { relieveClients() }
        gaps.report()
        scripts.secondPassed()
        scheduler.secondPassed()
        maintainFeed()
        statistics.secondPassed(commands: latencies.count)
    }
}
