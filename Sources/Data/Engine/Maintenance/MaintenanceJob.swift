internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Background work of a shard. A job owns its state, and implements only the events that it needs.
///
/// No job calls another. It posts a `MaintenanceNotice` to its outbox, or reads its `View`.
protocol MaintenanceJob: Sendable {
    /// What the job reads of other jobs during a tick.
    associatedtype View = Void

    /// When work that waits for the pacer may continue; .max if none does.
    var wakeNs: UInt64 { get }

    /// Runs before the tick's client work.
    mutating func beginTick(_ store: inout ReplicaStore, _ context: inout ShardContext)
    mutating func tick(_ view: View, _ store: inout ReplicaStore, _ context: inout ShardContext)
    /// Runs last, with what the tick has left of the pacer's grant.
    mutating func finishTick(_ store: inout ReplicaStore, _ context: inout ShardContext)

    /// Every job is told of every scan, and ignores the tokens of others.
    mutating func finishScan(
        _ token: ReadToken, _ outcome: ScanOutcome, _ store: inout ReplicaStore,
        _ context: inout ShardContext)
    mutating func finishLoad(
        _ load: KeyLoad, _ store: inout ReplicaStore, _ context: inout ShardContext)
    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext)

    /// The node may have missed writes.
    mutating func noteReachable(_ node: NodeNumber, _ trees: Forest, _ context: inout ShardContext)
    mutating func noteLost(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext)

    /// Comes before the topology is adopted, and so before `follow`.
    mutating func split(_ split: Split, _ store: inout ReplicaStore, _ context: inout ShardContext)
    /// Ends the work in flight on partitions that have moved, were flushed or became unverified.
    mutating func interrupt(_ change: Routing.Change, _ context: inout ShardContext)
    /// A new topology has been adopted.
    mutating func follow(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext)
}

/// What `Maintenance` passes on to its jobs: see `MaintenanceJob`.
enum JobEvent {
    case tickBegan, tickEnded
    case scanned(ReadToken, ScanOutcome)
    case loaded(KeyLoad)
    case responded(PeerResponse)
    case reachable(NodeNumber)
    case lost(NodeNumber)
    case split(Split)
    case interrupted(Routing.Change)
    case topologyChanged(Routing.Change)
}

extension MaintenanceJob {
    @inline(__always)
    mutating func handle(
        _ event: JobEvent, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch event {
        case .tickBegan: beginTick(&store, &context)
        case .tickEnded: finishTick(&store, &context)
        case .scanned(let token, let outcome): finishScan(token, outcome, &store, &context)
        case .loaded(let load): finishLoad(load, &store, &context)
        case .responded(let response): receive(response, &store, &context)
        case .reachable(let node): noteReachable(node, store.trees, &context)
        case .lost(let node): noteLost(node, &store, &context)
        case .split(let parts): split(parts, &store, &context)
        case .interrupted(let change): interrupt(change, &context)
        case .topologyChanged(let change): follow(change, &store, &context)
        }
    }

    var wakeNs: UInt64 { .max }
    func beginTick(_: inout ReplicaStore, _: inout ShardContext) {}
    func tick(_: View, _: inout ReplicaStore, _: inout ShardContext) {}
    func finishTick(_: inout ReplicaStore, _: inout ShardContext) {}
    func finishScan(_: ReadToken, _: ScanOutcome, _: inout ReplicaStore, _: inout ShardContext) {}
    func finishLoad(_: KeyLoad, _: inout ReplicaStore, _: inout ShardContext) {
        fatalError("a key was loaded for a job that loads none")
    }
    func receive(_: PeerResponse, _: inout ReplicaStore, _: inout ShardContext) {}
    func noteReachable(_: NodeNumber, _: Forest, _: inout ShardContext) {}
    func noteLost(_: NodeNumber, _: inout ReplicaStore, _: inout ShardContext) {}
    func split(_: Split, _: inout ReplicaStore, _: inout ShardContext) {}
    func interrupt(_: Routing.Change, _: inout ShardContext) {}
    func follow(_: Routing.Change, _: inout ReplicaStore, _: inout ShardContext) {}
}

/// A message to a job, by its recipient. It is delivered before the shard's event ends.
enum MaintenanceNotice: Sendable {
    case hintedHandoff(HintedHandoff.Notice)
    case handoffReceiver(IncomingHandoff)
    case rebalance(Rebalance.Notice)
    case antiEntropy(AntiEntropy.Notice)
    case tombstoneGC(TombstoneGC.Notice)
    case verification(Verification.Notice)
    case purgeCatchUp(PurgeCatchUp.Batch)
    case corruptionRepair(CorruptionRepair.Notice)
    case cellFetches(CopiedRepair)
    /// For `DataPlane`, which interrupts the requests of partitions that have become unverified.
    case partitionsUnverified([PartitionID])
}
