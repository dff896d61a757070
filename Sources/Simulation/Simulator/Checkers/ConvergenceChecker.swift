internal import MartletEngine
internal import MartletHashing
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// After healing, all replicas of a key hold the same bytes, in memory as on disk, and all replicas
/// of a partition come to the same digest of it.
final class ConvergenceChecker: Checker {
    let rule = Rule.replicasEqual
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .healed = observation else { return }
        // Replicas whose contexts are full may cut them differently, and show it until the next
        // write.
        let keys = scene.history.keys.filter { !scene.isCut($0) }
        for key in keys { check(key, scene) }
        var excused = Set(scene.history.keys).subtracting(keys)
        scene.excuse(self, .contextPruned, count: excused.count)
        for key in scene.cluster.members.flatMap(\.disk.keys) where key.mayBeStaged {
            guard let excuse = excuse(forUnread: key, scene), excused.insert(key).inserted else {
                continue
            }
            scene.excuse(self, excuse)
        }
        let counts = scene.cluster.counts
        for count in counts.levels {
            checkDigests(count, scene) {
                !excused.contains($0) && counts.count(of: $0.bytes) == count
            }
        }
    }

    /// The final reads at `ALL` repair only the keys of the history.
    private func excuse(forUnread key: ObjectKey, _ scene: Scene) -> Excuse? {
        let replicas = scene.replicas(of: key)
        guard Set(replicas.map { scene.cluster.lastingRecord(key, on: $0) }).count > 1 else {
            return nil
        }
        if scene.isCut(key) { return .contextPruned }
        if replicas.contains(where: { scene.damage.isCorrupted(key, on: $0) }) {
            return .corruptCopy
        }
        return scene.cluster.options.comparesTrees ? nil : .notRepaired
    }

    private func check(_ key: ObjectKey, _ scene: Scene) {
        let cluster = scene.cluster
        let replicas = cluster.replicas(of: key)
        let record = replicas.first.flatMap { cluster.lastingRecord(key, on: $0) }
        for index in replicas {
            cases += 1
            if cluster.lastingRecord(key, on: index) != record {
                let names = [replicas[0], index].map { cluster.text(key, on: $0) }
                scene.fail(self, "\(Text.show(key.bytes)): \(names.joined(separator: " but "))")
            }
            if cluster.held(key, by: index)?.encoded() != cluster[index].disk.records[key] {
                let name = cluster[index].name
                scene.fail(self, "\(Text.show(key.bytes)): memory of \(name) is not its disk")
            }
        }
    }

    /// The digest of a partition is the sum of its records' hashes, as a tree's leaf would be.
    private func checkDigests(_ count: Int, _ scene: Scene, _ isIncluded: (ObjectKey) -> Bool) {
        let cluster = scene.cluster
        let digests = cluster.nodes.map { node in
            var sums = [UInt64](repeating: 0, count: cluster.partitioning.count)
            for key in node.disk.keys where isIncluded(key) {
                let partition = cluster.partitioning.partition(of: key.position).index
                guard let record = cluster.lastingRecord(key, on: node.index) else { continue }
                sums[partition] ^= xxh3(key.bytes + record)
            }
            return sums
        }
        for partition in cluster.partitioning.all {
            let replicas = cluster.replicas(of: partition).prefix(count)
            let sums = replicas.map { digests[$0 - 1][partition.index] }
            if sums.contains(where: { $0 != sums[0] }) {
                scene.fail(self, "partition \(partition): the digests of \(replicas) differ")
            }
        }
    }
}
