internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletRecords

/// A node that purges a tombstone has a watermark at or after the timestamp of every value that the
/// tombstone superseded. Otherwise such a value would return from an old directory.
final class WatermarkChecker: Checker {
    let rule = Rule.watermarksCover
    private(set) var cases = 0

    /// The earliest timestamp that each write was stored with. Looked up and never iterated.
    private var writes: [ObjectKey: [(dot: Dot, stamp: Timestamp)]] = [:]
    private var latestMs: UInt64 = 0
    /// Timestamps that the common clock has fallen far behind since they were stored.
    private var disowned: [ClosedRange<UInt64>] = []

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .stored(let node, let key, let object):
            noteClock(of: node, scene.cluster)
            for entry in object.entries { note(entry, key) }
        case .started(let node): noteClock(of: node, scene.cluster)
        case .purged(let node, let key, let tombstone): check(node, key, tombstone, scene)
        default: break
        }
    }

    /// See `TimestampHighWaterMark.boundMs`.
    private func noteClock(of node: Int, _ cluster: Cluster) {
        let flushMs = Timestamp(rawValue: cluster[node].disk.facts.topology?.flushStamp ?? 0).wallMs
        let driftMs = cluster.options.driftMsMax
        let limitMs = max(cluster.now(node).wallMs, flushMs) + driftMs
        let boundMs = latestMs + UInt64(cluster.options.purgeRestMs / 4)
        guard latestMs > limitMs, boundMs > limitMs + driftMs else { return }
        disowned.append(limitMs...latestMs)
        latestMs = limitMs
    }

    private func note(_ entry: Entry, _ key: ObjectKey) {
        latestMs = max(latestMs, entry.stamp.wallMs)
        guard let index = writes[key]?.lastIndex(where: { $0.dot == entry.dot }) else {
            return writes[key, default: []].append((entry.dot, entry.stamp))
        }
        if entry.stamp < writes[key]?[index].stamp ?? .zero {
            writes[key]?[index].stamp = entry.stamp
        }
    }

    private func check(_ node: Int, _ key: ObjectKey, _ tombstone: Object, _ scene: Scene) {
        let cluster = scene.cluster
        // A node that catches up with a purge drops values before it takes over the watermark.
        guard !tombstone.hasValue,
            let shard = cluster[node].process?.shards[
                cluster.sharding(of: node).shard(of: key.position)],
            let cutMs = shard.plane.maintenanceStatus.watermarkMs(at: key.position)
        else { return }
        cases += 1
        // What a flush has dropped is kept away by the flush's own timestamp.
        let late = writes[key]?.first { write in
            write.stamp.wallMs > cutMs && write.stamp.rawValue > shard.topology.flushStamp
                && tombstone.context.contains(write.dot)
        }
        guard let late else { return }
        // Such a timestamp is replaced by an early one wherever it is met.
        guard late.stamp <= shard.plane.maintenanceStatus.stampLimit,
            !disowned.contains(where: { $0.contains(late.stamp.wallMs) })
        else {
            return scene.excuse(self, .futureTimestamp)
        }
        scene.fail(
            self,
            "\(Text.show(key.bytes)): \(cluster[node].name) purges \(late.dot), which is stamped "
                + "\(late.stamp.wallMs - cutMs) ms after its watermark")
    }
}
