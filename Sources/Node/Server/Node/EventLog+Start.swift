internal import MartletAdmin
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform

extension EventLog {
    /// Begins with what the data directory says about this start.
    convenience init(startingIn topology: Topology, _ past: DirectoryHistory) {
        let node = topology.member(id: past.nodeID)?.number ?? NodeNumber(rawValue: 0)
        self.init(of: node) { SystemClock.wallMs() }
        if past.isDoubtful {
            record(.restore, "node \(node) started from a restored, copied or salvaged directory")
        } else if past.wasUnclean {
            record(.crash, "node \(node) started after a crash")
        }
    }
}
