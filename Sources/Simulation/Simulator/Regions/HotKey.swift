internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A local counter that is incremented more often than the WAN's delay, so that two regions never
/// hold the same of its partition.
final class HotKey {
    static let delayMs = 40
    private static let periodNs: UInt64 = 30_000_000
    private static let purgeMsMax: UInt64 = 30_000
    /// Both have the same slot.
    private static let (counter, deleted) = (RegionKey.hot.name("{q}"), RegionKey.hot.name("{q}d"))
    static let counterKey = ObjectKey(Array(counter.utf8))

    private unowned let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var dueNs: UInt64 = 0

    init(_ scene: Scene) { self.scene = scene }

    func tick() {
        guard cluster.timeNs >= dueNs else { return }
        dueNs = cluster.timeNs + Self.periodNs
        submit("INCR \(Self.counter)")
    }

    @discardableResult
    private func submit(_ command: String) -> UInt64? {
        var wanted = ConsistencyOverride()
        (wanted.quorums.r, wanted.quorums.w) = (.quorum, .quorum)
        return cluster.members(in: 0).first { cluster.isServing($0.index) }
            .map { cluster.submit(command, at: $0.index, wanted) }
    }

    /// A tombstone beside the counter is purged. Returns whether the run can show that.
    func checkPurge() -> Bool {
        let shards = cluster.shards
        // A flush moves timestamps ahead, and a purge waits for the clock to pass them.
        let aheadMs = shards.map(\.plane.maintenanceStatus.stampsAheadMs).max() ?? 0
        guard UInt64(cluster.options.purgeRestMs) + aheadMs < Self.purgeMsMax / 3 else {
            return false
        }
        let key = ObjectKey(Array(Self.deleted.utf8))
        guard !scene.prunedPartitions.contains(cluster.partitioning.partition(of: key.position))
        else {
            scene.shares.noteExcuse(.contextPruned, .tombstonesGo, count: 1)
            return false
        }
        for command in ["SADD \(Self.deleted) e", "DEL \(Self.deleted)"] {
            guard let number = submit(command),
                cluster.wait(msMax: 2000, until: { cluster.clients[number].reply != nil }),
                cluster.clients[number].reply == .integer(1)
            else { return false }
        }
        if !cluster.wait(msMax: Self.purgeMsMax, stepMs: 100, until: { cluster.graves[key] != nil })
        {
            let reasons = shards.flatMap(\.plane.maintenanceStatus.heldBack).prefix(4)
            scene.fail(.tombstonesGo, "not beside a hot key: \(reasons.joined(separator: "; "))")
        }
        return true
    }

    /// The counter is the sum of its increments. Call once the replicas are equal.
    func checkSum() {
        let key = Self.counterKey
        let increments = scene.history.operations(on: key).filter {
            $0.name == "INCR" && !$0.isRefused
        }
        guard !scene.hasLostAcknowledgedCopy(of: key) else {
            return scene.shares.noteExcuse(.copyLost, .countersExact, count: 1)
        }
        let sure = increments.filter { $0.isAcknowledged && scene.flushes.fate(of: $0) == .kept }
        for increment in sure {
            scene.shares.noteJudged(increment.number, by: Rule.countersExact.rawValue)
        }
        let value = cluster.settled(key)?.visible(nowMs: 0)?.bytes ?? Array("0".utf8)
        let sum = Int(String(decoding: value, as: UTF8.self)) ?? -1
        guard !(sure.count...increments.count).contains(sum) else { return }
        scene.fail(
            .countersExact,
            "the hot key is \(sum), after \(sure.count) to \(increments.count) increments")
    }
}
