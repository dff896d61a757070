internal import MartletAccessControl
internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletSettings

/// The clients of one loop, and what they share there. Confined to its loop.
final class ClientDesk {
    let index: Int
    let loop: EventLoop
    let node: any ClientServices
    unowned let host: any ClientHost
    let frequencies = KeyFrequencies()

    /// The settings as they stand now.
    private(set) var configuration: Configuration
    /// What requests run under, by the settings and the topology as they stand now.
    private(set) var rules: ConsistencyRules
    /// Whether those depend on the key.
    private(set) var hasKeyspaces = false
    /// Whether the cluster is known to have the feature level of collections.
    private(set) var hasCollections = false
    /// Counts changes of the rules.
    private(set) var rulesGeneration = 0
    /// Commands that took as long go into the slow log; .max turns it off.
    private(set) var slowNs: UInt64 = .max
    /// Entries that the slow log still takes this second: when everything is slow, writing it all
    /// down makes it slower.
    private(set) var slowlogBudget = ClientDesk.slowlogEntriesPerSecond
    private static let slowlogEntriesPerSecond = 100

    /// The users as they stand now.
    private(set) var users = UserDirectory()
    /// This loop's clients in `MONITOR` mode.
    var monitors: [ClientSession] = []
    /// Whether any loop of the node has one.
    var isMonitored = false

    /// This loop's subscribers, by the index of their session.
    var subscribers: [Subscription: [Int: ClientSession]] = [:]
    /// This loop's clients with `CLIENT TRACKING` on, by their ID.
    var trackers: [Int64: ClientSession] = [:]
    private(set) lazy var feed = ChangeFeed(self)
    private(set) lazy var announcer = FeedAnnouncer(self)

    private(set) var latencies = CommandLatencies()
    let statistics = ClientStatistics()
    var sessions = SessionTable()
    let longCommands = LongCommands()
    let turns = Turns()
    let pause = ClientPause()
    private(set) lazy var scripts = ScriptDesk(self)
    /// The node is shutting down: see `SessionDrain`.
    var isDraining = false
    private var lastSlotMap: SlotMap?
    private(set) lazy var pauseTimer = Timer(loop: loop) { [unowned self] in pause.end() }

    init(
        index: Int, loop: EventLoop, node: any ClientServices, host: any ClientHost,
        rules: ConsistencyRules
    ) {
        self.index = index
        self.loop = loop
        self.node = node
        self.host = host
        self.rules = rules
        configuration = node.configuration.current
    }

    func configure(_ configuration: Configuration) {
        self.configuration = configuration
        let us = configuration.slowlogThresholdUs
        slowNs = us < 0 ? .max : UInt64(us) * 1000
        for session in sessions.all { session.limitsChanged(configuration) }
        updateUsers()
        maintainFeed()
    }

    func follow(_ rules: ConsistencyRules) {
        self.rules = rules
        hasKeyspaces = rules.dependsOnKey
        hasCollections = host.topology.featureLevel >= .collections
        rulesGeneration += 1
        updateUsers()
    }

    private func updateUsers() {
        let current = node.access.follow(host.topology).configured(
            passwordDigest: configuration.password.digest,
            isRecovering: configuration.isRecoveringACL)
        guard current != users else { return }
        users = current
        for session in sessions.all { session.usersChanged() }
    }

    /// The current one; nil outside cluster mode.
    func slotMap() -> SlotMap? {
        guard configuration.isClusterMode else { return nil }
        if lastSlotMap?.source != RingWatch(host) { lastSlotMap = SlotMap(host) }
        return lastSlotMap
    }

    /// Brings a reply to the session that waits for it.
    func complete(_ request: RequestNumber, _ reply: Reply) {
        sessions.session(of: request)?.complete(request.sequence, reply)
    }

    func notify(_ notice: WaitNotice) {
        sessions.session(of: RequestNumber(rawValue: notice.waiter))?.blocked?.receive(notice)
    }

    /// Takes note of a command that was answered so long after it came.
    func noteAnswered(_ command: CommandID?, ns: UInt64, isError: Bool) {
        latencies.note(command, ns: ns, isError: isError)
    }

    func noteRejected(_ command: CommandID) { latencies.noteRejection(command) }

    func noteSlow(_ words: [[UInt8]], _ durationNs: UInt64, of client: ClientInfo, user: UInt64) {
        slowlogBudget -= 1
        node.slowlog.add(
            at: Int64(loop.now.wallMs / 1000), durationUs: Int64(durationNs / 1000),
            arguments: words, client: client.address, clientName: client.name, userID: user,
            countMax: configuration.slowlogEntriesMax)
    }

    func secondPassed() {
        slowlogBudget = Self.slowlogEntriesPerSecond
        sessions.secondPassed()
        scripts.secondPassed()
        maintainFeed()
        if index == 0 { node.access.audit.tick() }
        statistics.secondPassed(commands: latencies.count)
    }
}
