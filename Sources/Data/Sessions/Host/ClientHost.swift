public import MartletCommands
public import MartletEngineInterface
public import MartletEssentials
public import MartletJobs
public import MartletMembership
public import MartletPeerProtocol
public import MartletPlacement
public import MartletRESP
public import MartletRecords

/// The effects of a loop's sessions, and what they read of its shard. The server and the simulator
/// each implement it. Confined to its loop.
public protocol ClientHost: AnyObject {
    var number: NodeNumber { get }
    var topology: Topology { get }
    /// Whether the other members have confirmed that the topology is current.
    var isEpochConfirmed: Bool { get }
    /// The loop's monotonic clock, and the cluster clock.
    var now: Now { get }
    /// Why this node's clock is not trusted; nil if it is.
    var clockDefect: String? { get }
    func canReach(_ node: NodeNumber) -> Bool
    /// Whether a member is unreachable without refusing connections, and has been for under `ms`.
    func hasSilentMember(forMs ms: UInt32) -> Bool
    func fitness(of node: NodeNumber) -> Fitness
    /// False while writes pile up for a slow disk. The host then calls `ClientDesk.resumeHeld`.
    func letsClientGoOn() -> Bool

    // MARK: The data plane

    /// Sends a request to the shard of its key. The reply goes to `ClientDesk.complete`.
    func submit(_ request: consuming Request)
    /// The same for a blocked client. Notices go to `ClientDesk.notify`.
    func submit(_ request: WaitRequest)
    /// Gives an instruction to this loop's shard.
    func instruct(_ instruction: ShardInstruction)
    /// The prepared writes of a transaction that this loop's shard has stored.
    func intents(of id: TransactionID) -> [TransactionDecision.Write]
    func locate(_ key: ObjectKey) -> KeyPlace
    func reach(ofWriteTo key: ObjectKey, _ consistency: Consistency) -> WriteReach
    var cutState: CutState { get }
    /// False while some partition of this node is unverified.
    var isVerified: Bool { get }
    /// The keys of this loop's shard with accepted writes that it has yet to merge.
    func pendingKeys(in positions: ClosedRange<Position>) -> [ObjectKey]
    /// Keeps what all shards have written so far, for a backup. `done` runs on any thread.
    func pinFiles(for cut: UInt64, done: @escaping @Sendable (Reply) -> Void)
    /// The cut has failed: releases its files, also if they are pinned later.
    func unpinFiles(for cut: UInt64)
    /// Takes a snapshot of the cluster before a flush. `done` gets OK or an error.
    /// Returns false, without calling it, if snapshots are off.
    func takeSnapshot(done: @escaping (Reply) -> Void) -> Bool
    /// Reads a page of this node's own records, on a worker.
    func readHeld(_ scan: PageScan, done: @escaping (ScanAnswer) -> Void)
    /// Those of this loop's shard; nil while they cannot be read.
    var journalExtents: [JournalExtent]? { get }
    /// Reads journals of any shard, on a worker. `done` runs on any thread.
    func scan(_ scans: [JournalScan], done: @escaping @Sendable ([ScanOutcome]) -> Void)
    /// Passes the request to this loop's shard, and runs the resulting work on a worker.
    func serve(_ request: ReplySourceRequest, done: @escaping @Sendable (Reply) -> Void)
    /// Counts the keys of the partitions that this node leads.
    func countHeld(_ done: @escaping (KeyCount) -> Void)

    // MARK: The cluster

    /// Returns false if the message cannot be queued. Responses go to `ClientDesk.calls`.
    func send(_ message: PeerMessage, to node: NodeNumber) -> Bool
    /// Proposes a change of the topology. `done` gets nil once this node has adopted the outcome,
    /// or the reason for the failure; it runs on any loop.
    func propose(_ change: TopologyChange, done: @escaping @Sendable (String?) -> Void)
    var queries: any QueryService { get }
    /// `done` gets the hot keys of the members that respond, and their number.
    func gatherHotKeys(done: @escaping (HotKeys, Int) -> Void)

    // MARK: The process

    /// Runs a long computation on a worker, or at once if no worker accepts it.
    func compute(_ work: @escaping @Sendable () -> Void)
    /// Runs a permitted command that sessions have no handler for, such as `CONFIG SET`.
    func run(_ command: CommandID, _ arguments: [[UInt8]], for session: ClientSession)
    func report(_ wanted: NodeReport, done: @escaping (Reply) -> Void)
    func record(_ event: SessionEvent, of session: ClientSession)
    /// Records a command's latency, by which background work is paced.
    func noteForeground(ns: UInt64)
}

/// What a client asks about the whole node, with the command's words.
public enum NodeReport {
    case info([[UInt8]])
    /// `INFO` on the sentinel port.
    case sentinelInfo([[UInt8]])
    /// Of the commands that are named, or of all; a container stands for its subcommands.
    case latencies([[UInt8]])
    case memory
    /// Has INFO count anew.
    case reset
}
