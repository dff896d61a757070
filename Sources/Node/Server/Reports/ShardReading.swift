internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletSessions

/// What metrics are made of, as one shard's loop has it.
struct ShardReading: Sendable {
    let figures: ShardFigures
    let latencies: LatencyHistogram
    let recentFailures: RecentFailures.Reading
    let areWritesHeld: Bool
    /// What waits for each other member, on the connections of this loop.
    let peerQueues: [PeerQueue]
    let acceptedPeers: Int
    let fitness: [NodeNumber: Fitness]
    /// Of the loop that has the failure detector.
    let detector: DetectorReport?
    /// The part of full speed that background work is held to.
    let pacerShare: Double
    /// Whether clients' new commands are refused.
    let isLoopBehind: Bool
    let isDiskBehind: Bool
    let hints: [HintStatistics]
    let repair: [RepairStatistics]
    let purge: PurgeStatistics
    let bounds: [BoundStatistics]
    let regions: [String: RegionReading]
    let journals: (bytes: Int, entries: Int)
    let changeReads: (keys: Int, resyncs: Int)

    init(_ shard: Shard) {
        figures = ShardFigures(shard)
        latencies = shard.clients.latencies.total
        recentFailures = shard.noteFailures()
        areWritesHeld = shard.dataPlane.areWritesHeld
        peerQueues = shard.peers.queues
        pacerShare = shard.dataPlane.pacer.share
        isLoopBehind = shard.dataPlane.admission.isLoopBehind
        isDiskBehind = shard.dataPlane.admission.isDiskBehind
        acceptedPeers = shard.peers.acceptedCount
        fitness = shard.topology.members.reduce(into: [:]) {
            $0[$1.number] = shard.fitness(of: $1.number)
        }
        hints = shard.dataPlane.maintenanceStatus.hintStatistics
        repair = shard.dataPlane.maintenanceStatus.repairStatistics
        purge = shard.dataPlane.maintenanceStatus.purgeStatistics
        bounds = shard.dataPlane.boundStatistics
        regions = RegionReading.all(of: shard)
        journals = shard.dataPlane.journalUsage
        changeReads = (shard.clients.statistics.reportedChanges, shard.clients.statistics.resyncs)
        detector = shard.control?.detector.report
    }
}
