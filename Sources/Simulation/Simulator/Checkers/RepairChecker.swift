internal import MartletEngine
internal import MartletObjects
internal import MartletRecords

/// Replicas become the same by themselves: nobody has read a key, and no hint is on its way.
final class RepairChecker: Checker {
    let rule = Rule.repairConverges
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .compared = observation else { return }
        let (checked, defects) = Self.look(scene)
        cases += checked
        for key in scene.history.keys {
            if let excuse = Self.excuse(for: key, scene) { scene.excuse(self, excuse) }
        }
        for defect in defects { scene.fail(self, defect) }
    }

    /// Looks at all keys; returns at how many, and how replicas differ.
    static func look(_ scene: Scene) -> (checked: Int, defects: [String]) {
        let cluster = scene.cluster
        var checked = 0
        var defects: [String] = []
        for key in scene.history.keys where excuse(for: key, scene) == nil {
            let replicas = cluster.replicas(of: key)
            let held = replicas.map { cluster.lastingRecord(key, on: $0) }
            let marks = held.map { $0.flatMap { try? Object(decoding: $0) }?.lastingFingerprint }
            checked += 1
            if marks.contains(where: { $0 != marks[0] }) {
                let names = replicas.map { cluster.text(key, on: $0) }
                defects.append("\(Text.show(key.bytes)): \(names.joined(separator: " but "))")
            }
        }
        return (checked, defects)
    }

    private static func excuse(for key: ObjectKey, _ scene: Scene) -> Excuse? {
        if scene.isCut(key) { return .contextPruned }
        let isCorrupt = scene.replicas(of: key).contains { scene.damage.isCorrupted(key, on: $0) }
        return isCorrupt ? .staleTree : nil
    }
}
