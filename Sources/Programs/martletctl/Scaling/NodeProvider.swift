internal import Glibc
internal import MartletEssentials
internal import MartletPlatform

/// The program that an operator has given to start nodes, and to clean up after them.
///
/// What it says goes to the standard error, as the nodes do that it may start: a pipe of ours would
/// break under them.
struct NodeProvider {
    /// Between asking it to end, and ending it.
    private static let graceSeconds = 5.0
    private static let pauseMs: UInt32 = 20

    let program: String
    /// How long it may take.
    let patienceSeconds: Double

    /// Runs it to its end, and throws unless that is a good one.
    ///
    /// - Parameter zone: goes to it as `MARTLET_ZONE`.
    func run(_ arguments: [String], zone: String = "") throws(Failure) {
        let name = "'\(program) \(arguments[0])'"
        let process = try start(arguments, "MARTLET_ZONE=" + zone, name)
        guard let status = wait(for: process, seconds: patienceSeconds) else {
            kill(-process, SIGTERM)
            if wait(for: process, seconds: Self.graceSeconds) == nil {
                kill(-process, SIGKILL)
                _ = waitpid(process, nil, 0)
            }
            let limit = Figures.span(seconds: Int(patienceSeconds))
            throw .failed("\(name) was killed: it timed out after \(limit)")
        }
        // As wait(2) has it: the signal that has ended it, and what it has ended with.
        let (signal, code) = (status & 0x7F, (status >> 8) & 0xFF)
        guard signal == 0 else { throw .failed("\(name) was killed by signal \(signal)") }
        guard code == 0 else { throw .failed("\(name) failed with status \(code)") }
    }

    /// In a process group of its own: nodes that it starts live on when this is interrupted, and
    /// when it hangs it is ended with all that it has started.
    private func start(
        _ arguments: [String], _ variable: String, _ name: String
    ) throws(Failure) -> pid_t {
        var actions = unsafe posix_spawn_file_actions_t()
        unsafe posix_spawn_file_actions_init(&actions)
        defer { unsafe posix_spawn_file_actions_destroy(&actions) }
        unsafe posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0)
        unsafe posix_spawn_file_actions_adddup2(&actions, 2, 1)
        var attributes = posix_spawnattr_t()
        unsafe posix_spawnattr_init(&attributes)
        defer { unsafe posix_spawnattr_destroy(&attributes) }
        // Whoever has started us may have had signals blocked, which is inherited.
        var blocked = sigset_t()
        unsafe sigemptyset(&blocked)
        unsafe posix_spawnattr_setsigmask(&attributes, &blocked)
        unsafe posix_spawnattr_setflags(
            &attributes, Int16(POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK))

        var words = unsafe ([program] + arguments).map { unsafe strdup($0) } + [nil]
        defer { unsafe words.forEach { unsafe free($0) } }
        let added = unsafe strdup(variable)
        defer { unsafe free(added) }
        var variables = unsafe [added]
        var next = unsafe environ
        while let variable = unsafe next.pointee {
            unsafe variables.append(variable)
            unsafe next += 1
        }
        unsafe variables.append(nil)
        var process: pid_t = 0
        let status = unsafe posix_spawnp(
            &process, program, &actions, &attributes, &words, &variables)
        guard status == 0 else {
            let reason = unsafe String(cString: strerror(status))
            throw .failed("\(name) cannot be started: \(reason)")
        }
        return process
    }

    /// Nil when it has not ended in time.
    private func wait(for process: pid_t, seconds: Double) -> Int32? {
        let endNs = SystemClock.monotonicNs() + UInt64(seconds * 1e9)
        while true {
            var status: Int32 = 0
            if unsafe waitpid(process, &status, WNOHANG) == process { return status }
            guard SystemClock.monotonicNs() < endNs else { return nil }
            SystemClock.sleep(ms: Self.pauseMs)
        }
    }
}
