internal import MartletAdmin
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletRESP
internal import MartletSettings
internal import MartletStorage

/// What the control plane, the failure detector and the common clock ask of the shard on whose loop
/// they run.
protocol ControlHost: AnyObject {
    var index: Int { get }
    var loop: EventLoop { get }
    var number: NodeNumber { get }
    var topology: Topology { get }
    var configuration: Configuration { get }
    /// The loop's monotonic clock, and the members' common one.
    var now: Now { get }

    func isControlReady(_ node: NodeNumber) -> Bool
    /// Sends to the control plane of `node`; nothing when the connection is down.
    ///
    /// - Parameter isAnsweredSoon: an answer comes back on the same connection, or the other side
    ///   stands still.
    func sendControl(_ bytes: [UInt8], to node: NodeNumber, isAnsweredSoon: Bool)
    /// Tells what the admin port answers from, and logs who has come and gone.
    func noteReachability()
}

extension ControlHost {
    func sendControl(_ bytes: [UInt8], to node: NodeNumber) {
        sendControl(bytes, to: node, isAnsweredSoon: false)
    }
}

/// What every shard is to know.
enum ControlNews: Sendable {
    case writesHeld(Bool)
    case clockJudged(ClockJudgement, isShared: Bool)
    case peerJudged(NodeNumber, Liveness)
    case fullPeersChanged(FullPeers)
    case catchingUpChanged([NodeNumber])
}

/// What control uses of the node, from any thread.
protocol ControlServices: AnyObject, Sendable {
    var log: Log { get }
    var storage: any StorageEngine { get }
    var nodeID: UniqueID { get }
    var directoryLevelAtStart: FeatureLevel { get }
    var addresses: PeerAddresses { get }
    var reachability: Reachability { get }
    var events: EventLog { get }
    var founding: Founding { get }
    var clock: SharedClock { get }
    var workers: WorkerPool { get }
    var backgroundWorkers: WorkerPool { get }
    var shardCount: Int { get }
    /// Ends the process with one line: an operating error that nobody can go on after.
    var fail: @Sendable (String) -> Never { get }
    /// Asks the whole node to stop in order.
    var requestStop: @Sendable () -> Void { get }

    func run(on loop: Int, _ work: @escaping @Sendable () -> Void)
    /// Something was learnt about where the member is: all loops try there at once.
    func look(for node: NodeNumber)
    /// Sends on a connection that the other side has opened.
    func answer(_ link: LinkID, control bytes: [UInt8])
    /// Marks the directory as unverified, durably, and tells the shards. Blocks: on a worker.
    func rollBack() throws(StorageError)
    func tellShards(_ news: ControlNews)
    /// Has all shards serve by the topology; each calls `done`, on its loop, when it does and all
    /// that the change drops is gone from the disk.
    func adopt(_ topology: Topology, done: @escaping @Sendable () -> Void)
    /// Calls `done` on the loop `origin` with the greatest occupancy of all shards.
    func gatherOccupancy(origin: Int, done: @escaping @Sendable (Occupancy) -> Void)
    /// Calls `done` on the loop `origin` with this node's statistics as JSON text; not at all if
    /// the node is too busy to make them.
    func readStatistics(
        of number: NodeNumber, origin: Int, done: @escaping @Sendable ([UInt8]) -> Void)
    /// What holds the plan back at this node. Does not wait.
    func moveObstacles(_ topology: Topology, as node: NodeNumber) -> [MoveObstacle]
    /// How far all loops together are with moving partitions.
    func gatherMoveProgress(origin: Int, done: @escaping @Sendable (MoveProgress) -> Void)
}
