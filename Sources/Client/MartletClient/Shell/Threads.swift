internal import Glibc

/// Runs `body` on a thread of its own: what blocks must not do so on those that run tasks.
///
/// Throws when the system has no more threads.
func startThread(_ body: @escaping @Sendable () -> Void) throws(Problem) {
    final class Box: Sendable {
        let body: @Sendable () -> Void
        init(_ body: @escaping @Sendable () -> Void) { self.body = body }
    }
    let box = unsafe Unmanaged.passRetained(Box(body))
    var thread = pthread_t()
    let status = unsafe pthread_create(
        &thread, nil,
        { argument in
            // Signals are for the program's own threads.
            var all = sigset_t()
            unsafe sigfillset(&all)
            unsafe pthread_sigmask(SIG_SETMASK, &all, nil)
            if let argument = unsafe argument {
                unsafe Unmanaged<Box>.fromOpaque(argument).takeRetainedValue().body()
            }
            return nil
        }, box.toOpaque())
    guard status == 0 else {
        unsafe box.release()
        throw Problem(status)
    }
    pthread_detach(thread)
}

/// Nanoseconds of a clock that never goes back.
func monotonicNs() -> UInt64 {
    var time = timespec()
    unsafe clock_gettime(CLOCK_MONOTONIC, &time)
    return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
}

/// Milliseconds since 1970.
func unixMs() -> UInt64 {
    var time = timespec()
    unsafe clock_gettime(CLOCK_REALTIME, &time)
    return UInt64(clamping: time.tv_sec * 1000 + time.tv_nsec / 1_000_000)
}
