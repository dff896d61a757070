internal import MartletEssentials

/// Crashes one node at a time, which no transaction may show.
struct SingleCrashes {
    private var down: Int?
    private var dueNs: UInt64 = 0

    var isNodeDown: Bool { down != nil }

    mutating func step(_ cluster: Cluster, mayCrash: Bool, _ random: inout SeededRandom) {
        guard cluster.timeNs >= dueNs else { return }
        if let node = down.take() {
            cluster.start(node)
            dueNs = cluster.timeNs + 400_000_000
        } else if mayCrash, random.oneIn(30),
            let node = cluster.members.randomElement(using: &random)
        {
            cluster.trace.note(.faults, node.name, Fault.crash.name)
            cluster.crash(node.index, losesPower: false)
            (down, dueNs) = (node.index, cluster.timeNs + random.durationNs(upToMs: 600))
        }
    }
}
