/// What the program was started with.
public enum ProgramArguments {
    /// Its name comes first.
    ///
    /// Swift finds them by way of the environment, and finds none where a preloaded library has
    /// set a variable: a server would go on by its defaults.
    public static var all: [String] {
        guard CommandLine.arguments.isEmpty,
            let text = try? FileSystem.readText("/proc/self/cmdline")
        else { return CommandLine.arguments }
        // Each ends with a zero.
        return text.utf8.split(separator: 0, omittingEmptySubsequences: false).dropLast().map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}
