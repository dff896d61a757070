internal import MartletEssentials
internal import MartletSessions

/// The clocks and timers of a simulated loop. Time stands still within a pass.
final class VirtualLoop: SessionLoop {
    private unowned let cluster: Cluster
    let place: Cluster.LoopID
    /// After that the cluster may be gone.
    var isReleased = false

    init(_ cluster: Cluster, _ place: Cluster.LoopID) {
        (self.cluster, self.place) = (cluster, place)
    }

    var now: Now {
        isReleased ? Now(monotonicNs: .max / 2, wallMs: 0) : cluster.machineNow(place.node)
    }

    var passStartNs: UInt64 { now.monotonicNs }

    func readMonotonicNs() -> UInt64 { now.monotonicNs }

    func readWallUs() -> UInt64 { 1000 * now.wallMs }

    func after(ms: UInt64, _ work: @escaping () -> Void) {
        if !isReleased { cluster.plan(.due(place, work), inNs: ms * 1_000_000) }
    }

    func schedule(afterMs: UInt64, _ work: @escaping () -> Void) -> () -> Void {
        var pending: (() -> Void)? = work
        after(ms: afterMs) { pending.take()?() }
        return { pending = nil }
    }

    func limitReads(to bytes: Int) {}

    func confine<Value>(_ value: Value) -> @Sendable () -> Value {
        let box = Unlocked(value)
        return { box.value }
    }
}
