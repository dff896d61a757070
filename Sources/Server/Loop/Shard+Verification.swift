internal import Engine
internal import Logging
internal import Synchronization

/// What a shard has last reported about its unverified partitions.
struct VerificationWatch {
    /// How often the log repeats what the node is waiting for.
    fileprivate static let waitingSeconds = 30
    fileprivate static let aloneSeconds = 3600

    fileprivate var gapCount = 0
    fileprivate var undecidedKeys: UInt64 = 0
    fileprivate var secondsWaiting = 0
    fileprivate var secondsAlone = 0
}

/// Publishes how much of the directory is unverified, and logs what that is waiting for.
extension Shard {
    func noteRollback() {
        apply(.rolledBack)
        noteGaps()
    }

    /// Called every tick: sessions and scans on other loops go by the total.
    func noteGaps() {
        let count = readGapCount()
        guard count != verification.gapCount else { return }
        let all = services.gaps.wrappingAdd(count - verification.gapCount, ordering: .relaxed)
        verification.gapCount = count
        guard all.newValue == 0, !dataPlane.isAssumedAlone else { return }
        services.log.info("all partitions are verified", [:])
    }

    /// Called once a second.
    func reportVerification() {
        if index == 0, dataPlane.isAssumedAlone {
            if verification.secondsAlone % VerificationWatch.aloneSeconds == 0 { logAlone() }
            verification.secondsAlone += 1
        }
        let gaps = services.gaps.load(ordering: .relaxed)
        verification.secondsWaiting = gaps > 0 ? verification.secondsWaiting + 1 : 0
        guard verification.secondsWaiting % VerificationWatch.waitingSeconds == 5 else { return }
        if index == 0 {
            let reason = Readiness.unverified(gaps, services.reachability.current, as: number)
            services.log.warn("the data is not verified yet", ["reason": .text(reason)])
        }
        guard dataPlane.counters.undecidedKeys > verification.undecidedKeys else { return }
        verification.undecidedKeys = dataPlane.counters.undecidedKeys
        services.log.error(
            "cannot tell whether some keys of this directory were deleted: the other replicas "
                + "cannot read them. Repair or restore one of those, or discard this node's copy "
                + "by starting it with an empty data-dir and '--recover yes'", [:])
    }

    private func logAlone() {
        services.log.warn(
            "this directory was restored or copied and knows no other member. It serves, but "
                + "purges no tombstones in case the cluster has grown since. If this is the only "
                + "node, start it once with '--found yes'", [:])
    }
}
