internal import MartletAntiEntropy
internal import MartletEngine
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Replicas that hold the same of a partition have the same root, by whichever way it has come to
/// each, and whoever has dropped a payload at its deadline already.
final class RootChecker: Checker {
    let rule = Rule.equalRoots
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .drained, .healed: check(scene)
        default: break
        }
    }

    private func check(_ scene: Scene) {
        let (cluster, partitioning) = (scene.cluster, scene.cluster.partitioning)
        let all = Set(scene.history.keys + cluster.members.flatMap(\.disk.keys))
        let keys = Dictionary(grouping: all) { partitioning.partition(of: $0.position) }
        for partition in partitioning.all {
            guard let keys = keys[partition] else { continue }
            // A tree speaks of a damaged record until somebody reads it.
            let nodes = cluster.replicas(of: partition)
                .filter { node in !keys.contains { scene.damage.isCorrupted($0, on: node) } }
            scene.excuse(
                self, .staleTree, count: cluster.replicas(of: partition).count - nodes.count)
            for (first, second) in zip(nodes, nodes.dropFirst()) {
                let shared = keys.filter { cluster.replicas(of: $0).contains(second) }
                guard let one = Copy(of: partition, shared, at: first, for: second, cluster),
                    let other = Copy(of: partition, shared, at: second, for: first, cluster),
                    one.objects == other.objects
                else { continue }
                cases += 1
                guard one.root != other.root else { continue }
                let records = keys.map { key in
                    let copies = [first, second].map { cluster.text(key, on: $0) }
                    return "\(Text.show(key.bytes)) at \(copies.joined(separator: ", "))"
                }
                let lines = [one, other].map { "\($0.name) has \($0.sum)" } + records.sorted()
                scene.fail(self, "partition \(partition): \(lines.joined(separator: "; "))")
            }
        }
    }

    private struct Copy {
        let name: String
        let objects: [Object]
        let sum: KeySum
        var root: UInt64 { sum.mark(salt: 0, isLeaf: false) }

        /// Nil while the node counts what it holds, or has stores on their way to the disk.
        init?(
            of partition: PartitionID, _ keys: [ObjectKey], at node: Int, for peer: Int,
            _ cluster: Cluster
        ) {
            guard let process = cluster[node].process, process.unwritten.isEmpty else { return nil }
            let shard = cluster.partitioning.shard(of: partition, among: process.shards.count)
            let plane = process.shards[shard].plane
            guard !plane.hasOpenBatch,
                let sum = plane.maintenanceStatus.root(of: partition, with: cluster[peer].number)
            else {
                return nil
            }
            name = cluster[node].name
            self.sum = sum
            objects = keys.map { key in
                let record = cluster[node].disk.records[key] ?? []
                var object = (try? Object(decoding: record)) ?? Object()
                object.expire(nowMs: .max)
                return object
            }
        }
    }
}
