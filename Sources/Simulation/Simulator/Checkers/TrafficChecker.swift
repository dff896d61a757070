internal import MartletPlacement
internal import MartletRecords

/// What comparing sends is bounded by what differs: once all is well, no replica is sent a record
/// that it has long had, and none the same record again and again.
final class TrafficChecker: Checker {
    let rule = Rule.repairsBounded
    private(set) var cases = 0

    private struct Delivery: Hashable {
        let from: Int
        let to: Int
        let record: [UInt8]
    }

    /// Longer than it takes from reading a record for a comparison to sending it.
    private static let underWayNs: UInt64 = 1_000_000_000
    /// Two guesses at who has missed something, and an exchange that sends all: begun by either.
    private static let deliveriesMax = 6

    private var settledNs: UInt64?
    /// When a key last changed at any replica. Looked up and never iterated, as is the next.
    private var changedNs: [ObjectKey: UInt64] = [:]
    private var deliveries: [ObjectKey: [Delivery: Int]] = [:]

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .drained: settledNs = scene.cluster.timeNs
        case .stored(_, let key, _) where settledNs != nil,
            .purged(_, let key, _) where settledNs != nil:
            changedNs[key] = scene.cluster.timeNs
        case .repairSent(let node, let target, let key, let record):
            check(Delivery(from: node, to: target, record: record), of: key, scene)
        default: break
        }
    }

    private func check(_ delivery: Delivery, of key: ObjectKey, _ scene: Scene) {
        guard let settledNs else { return }
        let partition = scene.cluster.partitioning.partition(of: key.position)
        if scene.prunedPartitions.contains(partition) { return scene.excuse(self, .contextPruned) }
        cases += 1
        let target = scene.cluster[delivery.to]
        let isOld = changedNs[key, default: settledNs] + Self.underWayNs < scene.cluster.timeNs
        if isOld, target.disk.records[key] == delivery.record {
            scene.fail(self, "\(Text.show(key.bytes)): \(target.name) is sent a record that it has")
        }
        deliveries[key, default: [:]][delivery, default: 0] += 1
        if deliveries[key]?[delivery] ?? 0 > Self.deliveriesMax {
            scene.fail(self, "\(Text.show(key.bytes)): \(target.name) is sent it repeatedly")
        }
    }
}
