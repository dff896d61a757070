internal import Glibc

/// What the program was started with.
public enum ProgramArguments {
    /// Its name comes first.
    ///
    /// Swift finds them by way of the environment, and finds none where a preloaded library has
    /// set a variable: a server would go on by its defaults. It also finds none without /proc, as
    /// in a bare chroot; then the process exits.
    public static var all: [String] {
        guard CommandLine.arguments.isEmpty else { return CommandLine.arguments }
        guard let text = try? FileSystem.readText("/proc/self/cmdline") else {
            CommandLineTool.write(
                "martlet: cannot read the command line, because /proc is not mounted\n", to: .error)
            exit(1)
        }
        // Each ends with a zero.
        return text.utf8.split(separator: 0, omittingEmptySubsequences: false).dropLast().map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}
