internal import MartletAntiEntropy
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletQuery
internal import MartletRecords

/// Where a disk marks an index as complete, it has exactly the rows and vectors that its objects
/// give, and at least their postings. Queries would hide an error of a single replica.
final class IndexChecker: Checker {
    let rule = Rule.indexesMatchData
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .started(let node), .ended(let node): check(scene.cluster[node], scene)
        case .healed: for node in scene.cluster.members { check(node, scene) }
        default: break
        }
    }

    private func check(_ node: Machine, _ scene: Scene) {
        let sharding = scene.cluster.sharding(of: node.index)
        guard let all = node.disk.facts.topology?.indexes.maintained, !all.isEmpty,
            let trees = node.disk.trees(sharding)
        else { return }
        for definition in all {
            guard let schema = try? IndexSchema(definition.arguments) else {
                fatalError("the topology has an invalid index")
            }
            let index = LocalIndex(id: definition.id, schema)
            let (from, to) = index.keys.states
            let marks = node.disk.scan(IndexKeys.family, from: from, to: to, .unlimited).records
                .compactMap { index.keys.parse(state: $0.key) }.filter { $0.0 == .complete }
            for key in keys(of: index, on: node.disk)
            where marks.contains(where: { $0.1.contains(key.position) })
                && trees[sharding.partitioning.partition(of: key.position).index].isKnown
            {
                let isCorrupted = scene.damage.isCorrupted(key, on: node.index)
                if scene.excuses(self, .corruptCopy, if: isCorrupted) { continue }
                cases += 1
                guard let defect = defect(of: key, in: index, on: node.disk) else { continue }
                scene.fail(self, "\(node.name) has \(defect) of \(Text.show(key.bytes))")
            }
        }
    }

    /// Those with an object or a row.
    private func keys(of index: LocalIndex, on disk: Disk) -> [ObjectKey] {
        let (from, to) = IndexKeys.range(
            index.keys.rows, Position(rawValue: 0)...Position(rawValue: .max))
        return disk.keys.filter(index.covers)
            + disk.scan(IndexKeys.family, from: from, to: to, .unlimited).records.map {
                ObjectKey(owner: $0.key.dropFirst(index.keys.rows.count))
            }
    }

    private func defect(of key: ObjectKey, in index: LocalIndex, on disk: Disk) -> String? {
        let object = disk.records[key].flatMap { try? Object(decoding: $0) }
        var wanted: [WriteBatch.Change] = []
        index.update(
            key, from: nil, to: object.flatMap { KeyContents($0, for: index.schema) },
            isDifference: false, into: &wanted)
        for change in wanted {
            switch change {
            case .put(let family, let name, let value) where disk[family, name] != value:
                return disk[family, name] == nil ? "no index record" : "a stale index record"
            case .delete(let family, let name) where disk[family, name] != nil:
                return "a surplus row"
            case .put, .delete, .deleteRange: break
            }
        }
        return nil
    }
}
