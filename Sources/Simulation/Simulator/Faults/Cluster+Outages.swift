internal import MartletEngine
internal import MartletMembership

extension Cluster {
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
            // The product's state can prolong an outage, but never begin one.
            func prolong(_ part: Outages.Part) {
                if outages.lasts(part, atNs: timeNs), process.isRecovering {
                    outages.note(part, atNs: timeNs)
                }
            }
            prolong(.down(index))
            prolong(.slow(index))
            for peer in nodes where peer !== node && peer.isRunning {
                let link = Outages.Part.link(index, peer.index)
                if !network.isOpen(Network.Way(from: index, to: peer.index)) {
                    outages.note(link, atNs: timeNs)
                }
            }
        }
    }
}

extension Process {
    fileprivate var isRecovering: Bool {
        isCatchingUp
            || shards.contains {
                $0.plane.readUnverifiedCount() > 0 || $0.plane.clockJudgement != .sound
            }
    }
}
