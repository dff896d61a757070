internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership

/// Copies of nodes' disks from any moment of a run, and the fault that restores one.
struct Backups {
    struct Backup {
        let node: Int
        let disk: Disk
        let atNs: UInt64

        /// Whether its node was the only member then.
        var isOfLoneNode: Bool { disk.facts.topology?.members.count == 1 }
    }

    /// One step in so many takes backups.
    private static let stepOneIn = 50

    private let cluster: Cluster
    private var random: SeededRandom
    private var all: [Backup] = []
    /// All restores during the faults happen to one node: what only it and one other node had would
    /// be lost with both.
    private(set) var victim: Int?

    init(_ cluster: Cluster, seed: UInt64) {
        self.cluster = cluster
        random = SeededRandom(seed: seed)
    }

    mutating func step() {
        if all.isEmpty || random.oneIn(Self.stepOneIn) { take() }
    }

    /// Backs up every member, whether it runs or not. A backup includes what is not synced yet.
    private mutating func take() {
        for machine in cluster.members where machine.disk.facts.topology != nil {
            var disk = machine.disk
            _ = disk.sync(.max)
            if machine.isRunning {
                let reachedMs = cluster.epochReachedMs(machine.index)
                disk.facts.epochCeilingMs = max(disk.facts.epochCeilingMs, reachedMs)
            }
            all.append(Backup(node: machine.index, disk: disk, atNs: cluster.timeNs))
        }
    }

    /// Stops a node and replaces its disk by an earlier one, or by an empty one. Returns the node,
    /// or nil if that cannot happen now.
    mutating func restore(_ drawn: Int, mayWipe: Bool) -> Int? {
        let node = victim ?? drawn
        guard cluster[node].isRunning, !cluster[node].isPaused, !isOnlyVoter(node) else {
            return nil
        }
        // Other nodes may lack what it decided alone. `RollbackTests` has those cases.
        let candidates = all.filter {
            $0.node == node && !$0.isOfLoneNode && $0.atNs > cluster[node].soleVoterNs
        }
        guard let backup = candidates.randomElement(using: &random) else { return nil }
        victim = node
        cluster.stop(node)
        if mayWipe, random.oneIn(3) {
            cluster.wipe(node)
        } else {
            cluster.putBack(node, to: backup.disk)
        }
        return node
    }

    private func isOnlyVoter(_ node: Int) -> Bool {
        cluster.governance.status(of: node)?.voters == [cluster[node].number]
    }
}
