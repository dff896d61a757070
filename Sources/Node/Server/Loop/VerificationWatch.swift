internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import Synchronization

/// Publishes how many of a shard's partitions are unverified, and logs what they are waiting for.
///
/// Confined to its shard's loop.
struct VerificationWatch {
    /// How often the log repeats a warning.
    private static let waitingSeconds = 30
    private static let aloneSeconds = 3600

    private let services: NodeServices
    private let node: NodeNumber
    /// Only one shard logs what concerns the whole node.
    private let isFirst: Bool
    private var gapCount = 0
    private var undecidedCount = 0
    private var secondsWaiting = 0
    private var secondsAlone = 0

    init(_ services: NodeServices, node: NodeNumber, isFirst: Bool) {
        self.services = services
        self.node = node
        self.isFirst = isFirst
    }

    /// Called every tick: sessions and scans on other loops go by the total.
    mutating func note(gaps count: Int) {
        guard count != gapCount else { return }
        services.gaps.wrappingAdd(count - gapCount, ordering: .relaxed)
        gapCount = count
    }

    /// Called once a second.
    mutating func report(_ status: MaintenanceStatus) {
        if isFirst, status.isAssumedAlone {
            if secondsAlone % Self.aloneSeconds == 0 { logAlone() }
            secondsAlone += 1
        }
        let undecided = status.undecidedPartitions
        services.undecidedPartitions.wrappingAdd(
            undecided.count - undecidedCount, ordering: .relaxed)
        undecidedCount = undecided.count
        let gaps = services.gaps.load(ordering: .relaxed)
        if isFirst, gaps == 0, secondsWaiting > 0, !status.isAssumedAlone {
            services.log.info("all partitions are verified", [:])
        }
        secondsWaiting = gaps > 0 ? secondsWaiting + 1 : 0
        guard secondsWaiting % Self.waitingSeconds == 5 else { return }
        if isFirst {
            let reason = Readiness.unverified(gaps, services.reachability.current, as: node)
            services.log.warn("the data is not verified yet", ["reason": .text(reason)])
        }
        guard !undecided.isEmpty else { return }
        let partitions = undecided.map { "\($0)" }.joined(separator: ",")
        services.log.error(Readiness.undecidedReason, ["partitions": .text(partitions)])
    }

    private func logAlone() {
        services.log.warn(
            "the data directory was restored or copied and lists no other member. Tombstone GC "
                + "is paused in case the cluster has grown since. If this is the only "
                + "node, start it once with '--found yes'", [:])
    }
}
