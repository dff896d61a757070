internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Where all is well and nobody writes, DBSIZE is the number of live keys in database 0.
final class CountChecker: Checker {
    let rule = Rule.keysCounted
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .counted(let count) = observation else { return }
        let cluster = scene.cluster
        guard !cluster.members.contains(where: { scene.damage.hasCorruption(on: $0.index) }) else {
            return scene.excuse(self, .corruptCount)
        }
        let lifetimes = cluster.members.flatMap { node in
            node.disk.keys.filter {
                $0.database == .zero && cluster.replicas(of: $0).first == node.index
            }
            .compactMap { cluster.held($0, by: node.index)?.lifetime }
        }
        // Deadlines are tallied roughly.
        let possible = lifetimes.count { $0 == .unlimited }...lifetimes.count { $0 != .over }
        cases += 1
        if !possible.contains(count) { scene.fail(self, "DBSIZE is \(count), of \(possible) keys") }
    }
}
