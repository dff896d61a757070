internal import Glibc
public import MartletEssentials

/// The clocks of the machine, for what runs outside a loop: on a loop, `EventLoop.now` is cheaper.
public enum SystemClock {
    /// Nanoseconds since the machine started: never goes back, and goes on while the machine is
    /// suspended, or what was handed to this node before would seem fresh to it afterwards.
    public static func monotonicNs() -> UInt64 { read(CLOCK_BOOTTIME) }

    /// Milliseconds since 1970; jumps when an operator or a time daemon sets the clock.
    public static func wallMs() -> UInt64 { read(CLOCK_REALTIME) / 1_000_000 }

    /// Microseconds since 1970, for who asks what time it is.
    public static func wallUs() -> UInt64 { read(CLOCK_REALTIME) / 1000 }

    /// The CPU time of the calling thread. Unlike the other clocks, it takes a system call.
    public static func threadCPUNs() -> UInt64 { read(CLOCK_THREAD_CPUTIME_ID) }

    public static func now() -> Now { Now(monotonicNs: monotonicNs(), wallMs: wallMs()) }

    /// Stops the calling thread: never a loop's.
    public static func sleep(ms: UInt32) { usleep(ms * 1000) }

    /// The same, for less than a second.
    public static func sleep(us: UInt32) { usleep(us) }

    /// The time in UTC as files are named after it: `20261223-042700`.
    public static var stamp: String {
        var seconds = time_t(wallMs() / 1000)
        var date = unsafe tm()
        unsafe gmtime_r(&seconds, &date)
        var text = [CChar](repeating: 0, count: 32)
        let count = unsafe strftime(&text, text.count, "%Y%m%d-%H%M%S", &date)
        return String(decoding: text.prefix(count).map(UInt8.init), as: UTF8.self)
    }

    private static func read(_ clock: clockid_t) -> UInt64 {
        var time = timespec()
        unsafe clock_gettime(clock, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }
}
