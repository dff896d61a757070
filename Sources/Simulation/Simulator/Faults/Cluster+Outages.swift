internal import MartletEngine
internal import MartletMembership

extension Cluster {
    private static let catchUpNsMax: UInt64 = 60_000_000_000
    /// A node that skips a stalled peer repeats a lost probe only after this time.
    private static let probePeriodNs: UInt64 = 5_000_000_000

    /// Called at each tick, for the faults that last. Others are noted where they happen.
    func noteOutages() {
        for node in nodes where !node.isRetired && node.life > 0 {
            let index = node.index
            guard let process = node.process else {
                outages.note(.down(index), atNs: timeNs)
                continue
            }
            if node.isPaused || node.isStalled || node.isDiskHeld || node.diskSlowness > 1
                || node.passMsMin > 0 || node.fullSinceNs != nil
                || node.skewMs.magnitude > options.driftMsMax
            {
                outages.note(.slow(index), atNs: timeNs)
            }
            for part in [Outages.Part.down(index), .slow(index)] {
                outages.prolong(part, atNs: timeNs, nsMax: Self.catchUpNsMax) {
                    process.isRecovering
                }
            }
            for peer in nodes where peer !== node && peer.isRunning {
                let link = Outages.Part.link(index, peer.index)
                if !network.isOpen(Network.Way(from: index, to: peer.index)) {
                    outages.note(link, atNs: timeNs)
                }
                outages.prolong(link, atNs: timeNs, nsMax: Self.probePeriodNs) {
                    process.skips(peer) || peer.process?.skips(node) == true
                }
            }
        }
    }
}

extension Process {
    fileprivate func skips(_ peer: Machine) -> Bool {
        shards.contains { $0.plane.readFitness(of: peer.number) == .stalled }
    }

    fileprivate var isRecovering: Bool {
        isCatchingUp
            || shards.contains {
                $0.plane.readUnverifiedCount() > 0 || $0.plane.clockJudgement != .sound
            }
    }
}
