internal import MartletAntiEntropy
internal import MartletEngine
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// What a start finds as its trees is what the disk holds, whatever the last run has ended by.
final class TreeChecker: Checker {
    let rule = Rule.treesMatchData
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .started(let node): check(node, isHealed: false, scene)
        case .healed:
            for node in scene.cluster.nodes {
                check(node.index, isHealed: true, scene)
                checkScrubs(node, scene)
            }
        default: break
        }
    }

    /// Reading the records once more finds what the trees say, unless the disk was tampered with.
    private func checkScrubs(_ node: Machine, _ scene: Scene) {
        let corrected = node.process?.shards.reduce(0) { $0 + $1.plane.counters.segmentsCorrected }
        guard let corrected, corrected > 0 else { return }
        guard !scene.damage.hasCorruption(on: node.index) else {
            return scene.excuse(self, .staleTree)
        }
        scene.fail(self, "\(node.name) has corrected \(corrected) leaves")
    }

    private func check(_ index: Int, isHealed: Bool, _ scene: Scene) {
        check(index, nil, scene)
        // The first count of a share's tree cannot notice that a cached record is lost. Overwriting
        // that leaves a wrong leaf, until a comparison has the partition counted again.
        guard isHealed || !scene.damage.hasCorruption(on: index) else {
            return scene.excuse(self, .staleTree)
        }
        guard let counts = scene.cluster[index].disk.facts.topology?.tiers.stored else { return }
        for share in counts.levels.compactMap(counts.share) { check(index, share, scene) }
    }

    private func check(_ index: Int, _ share: KeyShare?, _ scene: Scene) {
        let cluster = scene.cluster
        guard let found = cluster[index].disk.trees(cluster.sharding(of: index), share: share?.id)
        else {
            return scene.fail(self, "\(cluster[index].name) cannot read its trees")
        }
        let partitioning = cluster.sharding(of: index).partitioning
        var sums = found.map { SumTree(isKnown: true, scale: $0.scale) }
        var isExcused = Array(repeating: false, count: partitioning.count)
        for key in cluster[index].disk.keys where share?.contains(key.bytes) ?? true {
            let partition = partitioning.partition(of: key.position).index
            let record = Record(
                key: RecordKey.head(of: key), value: cluster[index].disk.records[key] ?? [])
            // Its tree goes on speaking of it until somebody reads it.
            if scene.damage.isCorrupted(key, on: index), !Disk.isReadable(record.value) {
                isExcused[partition] = true
            }
            let scale = sums[partition].scale
            sums[partition].replace(
                .none, with: Object.digest(of: record), at: key.position,
                in: Segments.index(of: key.position, partitioning, scale: scale),
                of: Segments.count(of: partitioning, scale: scale))
        }
        for partition in partitioning.all where found[partition.index].isKnown {
            if scene.excuses(self, .staleTree, if: isExcused[partition.index]) { continue }
            cases += 1
            let (tree, data) = (found[partition.index], sums[partition.index])
            if !tree.hasSums(of: data) {
                let leaves = (0..<Segments.count(of: partitioning, scale: tree.scale))
                    .filter { tree[$0] != data[$0] }.prefix(4)
                    .map { "leaf \($0) is \(tree[$0]) for \(data[$0])" }
                let whose = share == nil ? "" : "a share of "
                let name = "\(whose)partition \(partition) of \(cluster[index].name)"
                scene.fail(self, "\(name): \(leaves.joined(separator: ", "))")
            }
        }
    }
}
