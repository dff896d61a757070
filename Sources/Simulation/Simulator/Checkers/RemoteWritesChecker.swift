internal import MartletEngine

/// However long the WAN is cut or slow, a shard keeps a bounded number of writes for other regions
/// in memory, besides those that a reply waits for.
final class RemoteWritesChecker: Checker {
    let rule = Rule.remoteWritesBounded
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .sampled = observation, let most = scene.cluster.options.bounds.lingering else {
            return
        }
        for node in scene.cluster.nodes {
            for count in node.process?.shards.map(\.plane.lingeringRemoteWrites) ?? [] {
                if count > 0 { cases += 1 }
                if count > most { scene.fail(self, "\(node.name): \(count) writes, bound \(most)") }
            }
        }
    }
}
