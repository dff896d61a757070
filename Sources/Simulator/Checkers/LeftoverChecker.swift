internal import Engine
internal import Membership
internal import Placement
internal import Records

/// Who has given a partition up keeps none of its keys: they would come back one day.
final class LeftoverChecker: Checker {
    let name = "given up is gone"
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .healed = observation else { return }
        let cluster = scene.cluster
        let partitioning = cluster.partitioning
        for node in cluster.members {
            for key in node.disk.keys {
                cases += 1
                let partition = partitioning.partition(of: key.position)
                guard !cluster.replicas(of: partition).contains(node.index) else { continue }
                scene.fail(self, "\(node.name) has \(Text.show(key.bytes)), which is others'")
            }
        }
    }
}
