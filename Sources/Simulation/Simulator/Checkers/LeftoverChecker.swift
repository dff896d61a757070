internal import MartletEngine
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// Who has given keys up keeps none of them: they would come back one day.
final class LeftoverChecker: Checker {
    let rule = Rule.cleanup
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .healed = observation else { return }
        let cluster = scene.cluster
        for node in cluster.members {
            for key in node.disk.keys {
                cases += 1
                guard !cluster.replicas(of: key).contains(node.index) else { continue }
                // Single keys go as they are read.
                let partition = cluster.partitioning.partition(of: key.position)
                guard
                    Disk.isReadable(node.disk.records[key] ?? [])
                        || !cluster.replicas(of: partition).contains(node.index)
                else {
                    scene.excuse(self, .corruptCopy)
                    continue
                }
                scene.fail(self, "\(node.name) has \(Text.show(key.bytes)), and is no replica")
            }
        }
    }
}
