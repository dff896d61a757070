internal import MartletEssentials

/// Notices a disk that completes no write or fsync although the shard waits for one.
///
/// The node still answers probes then, so it has to tell the others to route around it.
struct DiskWatch: Sendable {
    private static let stallMsMin: UInt32 = 3000
    /// A longer time between two ticks was a pause of the process, and not of its disk.
    private static let stepNsMax: UInt64 = 100_000_000

    /// The last batch that has to become durable, whatever `wal-sync` says.
    var awaitedSync: UInt64 = 0
    private(set) var isStalled = false
    /// The oldest step that the disk owes.
    private var owed = Hold.none
    private var waitedNs: UInt64 = 0
    private var tickNs: UInt64 = 0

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
        let stallNs = UInt64(max(timeoutMs, Self.stallMsMin)) * 1_000_000
        isStalled = waitedNs >= stallNs
        return owed.isDurable && waitedNs >= stallNs / 2
    }
}

extension ShardContext {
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
