internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership

/// Crashes one node at a time, which no transaction may show. One may return unverified, as if its
/// directory had been copied.
struct SingleCrashes {
    var mayCopyDirectory: Bool
    private var down: Int?
    private var dueNs: UInt64 = 0

    init(mayCopyDirectory: Bool) { self.mayCopyDirectory = mayCopyDirectory }

    var isNodeDown: Bool { down != nil }

    /// A node that has yet to learn the cluster's time refuses commands, so it still counts as the
    /// one that is down. So does an unverified one.
    private static func areAllServing(_ cluster: Cluster) -> Bool {
        cluster.members.allSatisfy {
            $0.process?.shards.allSatisfy {
                $0.plane.clockJudgement == .sound && $0.plane.readUnverifiedCount() == 0
            } ?? true
        }
    }

    mutating func step(_ cluster: Cluster, mayCrash: Bool, _ random: inout SeededRandom) {
        guard cluster.timeNs >= dueNs else { return }
        if let node = down.take() {
            if mayCopyDirectory, random.oneIn(3) {
                mayCopyDirectory = false
                cluster.putBack(node, to: cluster[node].disk)
            }
            cluster.start(node)
            dueNs = cluster.timeNs + 400_000_000
        } else if mayCrash, Self.areAllServing(cluster), random.oneIn(30),
            let node = cluster.members.randomElement(using: &random)
        {
            cluster.trace.note(.faults, node.name, Fault.crash.name)
            cluster.crash(node.index, losesPower: false)
            (down, dueNs) = (node.index, cluster.timeNs + random.durationNs(upToMs: 600))
        }
    }
}
