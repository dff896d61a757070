internal import MartletEssentials

/// Notices a disk that completes no write or fsync although the shard waits for one.
///
/// The node still answers probes then, so it has to tell the others to route around it.
struct DiskWatch: Sendable {
    private static let stallMsMin: UInt32 = 3000
    private static let settleNs: UInt64 = 5_000_000_000
    /// A longer time between two ticks was a pause of the process, and not of its disk.
    private static let stepNsMax: UInt64 = 100_000_000

    /// How long a slow step is remembered, and the most that it counts for.
    private static let (memoryNs, latencyNsMax): (UInt64, UInt64) = (10_000_000_000, 3_000_000_000)

    /// The last batch that has to become durable, whatever `wal-sync` says.
    var awaitedSync: UInt64 = 0
    private(set) var isStalled = false
    /// The oldest step that the disk owes.
    private var owed = Hold.none
    private var waitedNs: UInt64 = 0
    private var tickNs: UInt64 = 0
    /// The slowest recent step.
    private var slowest: (ns: UInt64, atNs: UInt64) = (0, 0)

    /// Whether the stall has lasted long enough for peers that share it to have said so.
    var isStallSettled: Bool { isStalled && waitedNs >= Self.settleNs }

    var latencyNs: UInt64 { min(slowest.ns, Self.latencyNsMax) }

    /// Returns whether to request an fsync, so that a missing request does not pass for a stall.
    mutating func tick(
        _ batches: Batches, syncsAll: Bool, isFull: Bool, timeoutMs: UInt32, nowNs: UInt64
    ) -> Bool {
        if isFull || batches.isReached(owed) {
            (owed, waitedNs) = (.none, 0)
            if batches.durable < (syncsAll ? batches.open - 1 : awaitedSync) {
                owed = Hold(batch: batches.durable + 1, isDurable: true)
            } else if batches.written < batches.open - 1 {
                owed = Hold(batch: batches.written + 1, isDurable: false)
            }
        } else {
            waitedNs += min(nowNs - min(nowNs, tickNs), Self.stepNsMax)
        }
        tickNs = nowNs
        if waitedNs >= slowest.ns || nowNs >= slowest.atNs + Self.memoryNs {
            slowest = (waitedNs, nowNs)
        }
        let stallNs = UInt64(max(timeoutMs, Self.stallMsMin)) * 1_000_000
        isStalled = waitedNs >= stallNs
        return owed.isDurable && waitedNs >= stallNs / 2
    }
}

extension ShardContext {
    /// The extra time that a peer gets for an fsync and the one ahead of it, while this node's own
    /// are slow. If all disks are, no peer is stalled. 0 on a node that does not wait for stalls.
    var diskAllowanceNs: UInt64 { settings.usualWait.silenceMs > 0 ? 2 * disk.latencyNs : 0 }

    mutating func watchDisk() {
        let needsSync = disk.tick(
            batches, syncsAll: settings.acknowledgesDurable, isFull: space.holdsBatches,
            timeoutMs: settings.requestTimeoutMs, nowNs: now.monotonicNs)
        if needsSync { syncSoon() }
        guard case let isStalled = disk.isStalled,
            isStalled != routing.state(of: routing.node).isStalled
        else { return }
        routing.update(routing.node) { $0.isStalled = isStalled }
    }
}
