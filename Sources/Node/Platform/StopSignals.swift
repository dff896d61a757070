internal import Glibc
internal import MartletCUV

/// SIGTERM and SIGINT for a server, which must react to them from its first instruction on: the
/// kernel discards a signal to process 1 of a container unless it is blocked or has a handler.
public enum StopSignals {
    /// Posting a semaphore is one of the few things that a signal handler may do.
    private static let received = Semaphore()

    /// Keeps the signals pending until `watch`, also across execve(2), and ignores SIGHUP until a
    /// `SignalWatcher` takes it. To be called first, before there are threads.
    public static func hold() {
        mask(SIG_BLOCK)
        signal(SIGHUP, SIG_IGN)
    }

    /// Calls `handle` for every signal, on a thread of its own. To be called once.
    public static func watch(_ handle: @escaping @Sendable () -> Void) {
        // Initialised here, since the handler must not be the first to use it.
        let semaphore = received
        _ = SystemThread(name: "signals") {
            while true {
                semaphore.wait()
                handle()
            }
        }
        for number in [SIGTERM, SIGINT] {
            // glibc's signal(3) keeps the handler installed and restarts interrupted calls.
            signal(number) { _ in StopSignals.received.signal() }
        }
        mask(SIG_UNBLOCK)
    }

    private static func mask(_ change: Int32) {
        var set = sigset_t()
        unsafe sigemptyset(&set)
        unsafe sigaddset(&set, SIGTERM)
        unsafe sigaddset(&set, SIGINT)
        unsafe pthread_sigmask(change, &set, nil)
    }
}
