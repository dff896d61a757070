internal import MartletEngine
internal import MartletHistories
internal import MartletRecords

/// A scan shows each key that was there before it and stays, once, and none that was removed: see
/// `ScanJudge`.
final class ScanChecker: Checker {
    let rule = Rule.scansWhole
    private(set) var cases = 0
    private var scans: [ScanRecord] = []

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .scanned(let scan): scans.append(scan)
        case .healed:
            for key in scene.history.keys where CollectionKey(key) == nil && RegionKey(key) == nil {
                judge(key, scene)
            }
        default: break
        }
    }

    private func judge(_ key: ObjectKey, _ scene: Scene) {
        guard !scans.isEmpty else { return }
        let judge = ScanJudge(PlainChecker.rules(for: key, scene))
        let records = PlainChecker.records(of: key, scene)
        let damagedNs = PlainChecker.strictUntilNs(key, scene)
        let counts = scene.cluster.epochs.replicaCounts(of: key, since: nil)
        for var scan in scans {
            // A majority of n has become one of all replicas of a global key.
            if scene.cluster.options.regions != nil, counts.count == 1 {
                scan.replicas = counts.upperBound / 2 + 1
            }
            if judge.presence(in: scan, records) == .unknown {
                scene.excuse(self, .presenceUnknown)
            } else {
                cases += 1
            }
            let defect = judge.defect(in: scan, of: key.bytes, records, damagedNs: damagedNs)
            guard let defect else { continue }
            scene.fail(self, "\(defect), from \(scan.calledNs / 1_000_000) ms on")
        }
    }
}
