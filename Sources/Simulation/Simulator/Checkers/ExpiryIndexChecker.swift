internal import MartletAntiEntropy
internal import MartletEngine
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Where a disk says that a partition's census is exact, it counts the partition's values, and the
/// expiry index has each key with a TTL. That holds whatever the last run has ended by.
final class ExpiryIndexChecker: Checker {
    let rule = Rule.expiryIndexed
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .started(let node): check(scene.cluster[node], scene)
        case .healed: for node in scene.cluster.members { check(node, scene) }
        default: break
        }
    }

    private func check(_ node: Machine, _ scene: Scene) {
        let sharding = scene.cluster.sharding(of: node.index)
        guard let trees = node.disk.trees(sharding) else { return }
        guard !scene.damage.hasCorruption(on: node.index) else {
            return scene.excuse(self, .staleTree)
        }
        let records = node.disk.scan(
            .trees, from: TreeLog.keysEnd, to: Array(repeating: 0xFF, count: 14), .unlimited
        ).records
        let indexed = Set(records.compactMap { ExpiryEntry(name: $0.key)?.key })
        var values = trees.map { _ in 0 }
        let isExact = trees.map { $0.isKnown && $0.census?.isExact == true }
        for key in node.disk.keys {
            let partition = sharding.partitioning.partition(of: key.position).index
            guard isExact[partition],
                let object = node.disk.records[key].flatMap({ try? Object(decoding: $0) })
            else { continue }
            if object.hasValue, key.database != .system { values[partition] += 1 }
            guard ExpiryEntry.dueMs(of: object, key, object.lifetime) < .max else { continue }
            cases += 1
            if !indexed.contains(key) {
                scene.fail(self, "\(node.name) has no entry for \(Text.show(key.bytes))")
            }
        }
        for (partition, tree) in trees.enumerated() where isExact[partition] {
            let counted = tree.census?.tallies.reduce(0) { $0 + $1.keys } ?? 0
            guard counted != values[partition] else { continue }
            let name = "partition \(partition) of \(node.name)"
            scene.fail(self, "\(name) has \(values[partition]) keys, and counts \(counted)")
        }
    }
}
