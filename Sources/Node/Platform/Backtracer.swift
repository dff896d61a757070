internal import Glibc

/// The program that Swift's runtime runs after a crash, to print a backtrace.
///
/// A runtime that is linked statically looks for it beside the executable, where `tools/build` puts
/// it. An installation has it in its private folder instead.
public enum Backtracer {
    private static let variable = "SWIFT_BACKTRACE"
    private static let setting = "swift-backtrace="

    /// Names an installation's in the environment. The runtime reads that at the start of a
    /// process, so `AllocatorTunables.apply` must follow.
    public static func announce() {
        let given = unsafe getenv(variable).map { unsafe String(cString: $0) } ?? ""
        guard !given.contains(setting), let own = unsafe realpath("/proc/self/exe", nil) else {
            return
        }
        defer { unsafe free(own) }
        let prefix = unsafe String(cString: own).split(separator: "/").dropLast(2)
        let path = "/" + (prefix + ["lib/martlet/swift-backtrace"]).joined(separator: "/")
        // A comma would end the setting.
        guard !path.contains(","), unsafe access(path, X_OK) == 0 else { return }
        unsafe setenv(variable, (given.isEmpty ? "" : given + ",") + setting + path, 1)
    }
}
