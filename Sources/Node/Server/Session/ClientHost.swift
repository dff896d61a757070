internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletJobs
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords
internal import MartletSettings

/// What clients' connections ask of the shard that they live on.
protocol ClientHost: AnyObject {
    var number: NodeNumber { get }
    var topology: Topology { get }
    /// The loop's monotonic clock, and the members' common one.
    var now: Now { get }
    /// Why this node's clock cannot be gone by; nil where it can.
    var clockDefect: String? { get }
    var keyReader: KeyReader { get }

    /// Brings a command to the shard of its key. The reply comes through `SessionTable.session`.
    func submit(_ request: consuming Request)
    /// The same for a blocked client. Notices come through `ClientDesk.notify`.
    func submit(_ request: WaitRequest)
    /// The ID for a new transaction.
    func nextTransactionID() -> TransactionID
    /// Takes over what a transaction has left to do.
    func note(_ aftermath: Transaction.Aftermath)
    /// Has every other reachable member carry out a request, within `request-timeout-ms`.
    func askMembers(_ words: [[UInt8]], done: @escaping (MemberReplies) -> Void)
    /// The same for one member. Returns false, without calling `done`, if nothing was sent.
    func call(
        _ node: NodeNumber, _ words: [[UInt8]], timeoutMs: UInt64, done: @escaping (Reply?) -> Void
    ) -> Bool
    /// `done` gets the hot keys of the members that answer, and their number.
    func gatherHotKeys(done: @escaping (HotKeys, Int) -> Void)
    /// Has the shard report such changes to `ChangeFeed.take` from now on.
    func follow(_ interest: FeedInterest)
    /// Whether a client may be read from: not while writes pile up for a disk that lags. Those that
    /// may not go on when it has caught up.
    func letsClientGoOn() -> Bool
    func canReach(_ node: NodeNumber) -> Bool
    /// A command was answered so long after it came.
    func noteForeground(ns: UInt64)
    /// Answers what is asked about the whole node.
    func report(_ wanted: NodeReport, done: @escaping (Reply) -> Void)
    /// Drops all data of the cluster that is older than `stamp`.
    func flush(stamp: UInt64, _ patience: Patience)
    /// Proposes a change of the topology. `done` gets nil once this node has adopted the outcome,
    /// or the reason for the failure; it runs on any loop.
    func propose(_ change: TopologyChange, done: @escaping @Sendable (String?) -> Void)
}

struct MemberReplies {
    var replies: [Reply] = []
    /// Whether every reachable member has responded.
    var isComplete = true
    /// Whether the request was not even sent to one of them, because too much waits already.
    var isOverloaded = false
}

/// What a client asks about the whole node, with the command's words.
enum NodeReport {
    case info([[UInt8]])
    /// Of the commands that are named, or of all; a container stands for its subcommands.
    case latencies([[UInt8]])
    case memory
    /// Has INFO count anew.
    case reset
}

/// What the clients of all loops share, from any thread.
protocol ClientServices: AnyObject, Sendable {
    var configuration: ConfigurationStore { get }
    var log: Log { get }
    var nodeID: UniqueID { get }
    var startedAt: Now { get }
    var clients: ClientRegistry { get }
    var logins: LoginGuard { get }
    var access: NodeAccess { get }
    var slowlog: Slowlog { get }
    var channels: ChannelHub { get }
    var scripts: ScriptStore { get }
    /// The members' common clock, in microseconds.
    var clusterTimeUs: UInt64 { get }
    var feedLeases: FeedLeases { get }
    var trackedKeys: TrackedKeys { get }
    var tls: NodeTLS { get }
    var addresses: PeerAddresses { get }
    /// For work that blocks.
    var workers: WorkerPool { get }
    var shardCount: Int { get }
    /// Asks the whole node to stop in order.
    var requestStop: @Sendable () -> Void { get }

    /// Lets go of what takes long to free, since it has very many parts: not on a loop.
    func discard(_ value: some Sendable)
    /// Brings a reply to the session that has reserved its place.
    func answer(_ number: UInt64, _ reply: Reply)
    func run(
        _ command: KeysCommand, isWanted: @escaping @Sendable () -> Bool,
        done: @escaping @Sendable (Reply) -> Void)
    /// Runs `work` on the loop with that number.
    func onDesk(_ loop: Int, _ work: @escaping @Sendable (ClientDesk) -> Void)
    /// Runs `collect` on every loop and hands all results, in the order of loops, to `done` on the
    /// loop `origin`.
    func gather<Part: Sendable>(
        origin: Int, _ collect: @escaping @Sendable (ClientDesk) -> Part,
        done: @escaping @Sendable (ClientDesk, [Part]) -> Void)
}
