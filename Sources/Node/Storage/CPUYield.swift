internal import Glibc

/// Lets other threads run during a long loop on a worker.
///
/// A low priority is not enough: Linux lets a running thread finish its slice, which can be 4 ms,
/// while a thread that has just been woken waits. After a yield the loop runs for an eighth of the
/// time that it was away, so it keeps a share of a saturated machine.
struct CPUYield {
    private static let runNsMin: UInt64 = 100_000
    /// Steps between two readings of the clock.
    private static let stride = 16

    private var stepsLeft = stride
    private var dueNs: UInt64 = 0

    /// Call once per record, without holding a lock.
    @inline(__always)
    mutating func step() {
        stepsLeft -= 1
        if stepsLeft == 0 { yieldIfDue() }
    }

    private mutating func yieldIfDue() {
        stepsLeft = Self.stride
        let beforeNs = Self.nowNs
        guard beforeNs >= dueNs else { return }
        if dueNs > 0 { sched_yield() }
        let afterNs = Self.nowNs
        dueNs = afterNs + max(Self.runNsMin, (afterNs - beforeNs) / 8)
    }

    private static var nowNs: UInt64 {
        var time = timespec()
        unsafe clock_gettime(CLOCK_MONOTONIC, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }
}
