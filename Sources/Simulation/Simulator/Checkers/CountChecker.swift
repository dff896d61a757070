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
        let error = cluster.members.reduce(0) { $0 + scene.damage.corruptedCount(on: $1.index) }
        scene.excuse(self, .corruptCount, count: error)
        let lifetimes = cluster.members.flatMap { node in
            node.disk.keys.filter {
                $0.database == .zero && cluster.replicas(of: $0).first == node.index
            }
            .compactMap { cluster.held($0, by: node.index)?.lifetime }
        }
        // Deadlines are tallied roughly.
        let least = lifetimes.count { $0 == .unlimited }
        let possible = least - error...lifetimes.count { $0 != .over } + error
        cases += 1
        if !possible.contains(count) { scene.fail(self, "DBSIZE is \(count), of \(possible) keys") }
    }
}
