internal import Glibc

/// Large values in pages of 2 MiB instead of 4 KiB.
///
/// To get the memory of a value of 16 MiB from the system costs 4,096 page faults otherwise, which
/// take longer than to fill it: half of the CPU time that such values need. glibc asks for large
/// pages where it is told to, and looks for that once, when a process begins ("Memory Allocation
/// Tunables" in its manual).
public enum HugePages {
    private static let variable = "GLIBC_TUNABLES"
    private static let tunable = "glibc.malloc.hugetlb"
    /// Set with it, for glibc drops its variable where a program has more rights than who starts it
    /// (setuid, file capabilities): without this one it would begin again for ever.
    private static let mark = "MARTLET_LARGE_PAGES"

    /// Begins the program again with the tunable set; returns where it is, to whatever value, or
    /// where the system does not let us. To be called first: nothing else survives.
    public static func restartWithThem() {
        let given = unsafe getenv(variable).map { unsafe String(cString: $0) } ?? ""
        guard !given.contains(tunable), unsafe getenv(mark) == nil else { return }
        let all = given.isEmpty ? "\(tunable)=1" : "\(given):\(tunable)=1"
        // By its own path, which gives the process its name.
        guard let path = unsafe realpath("/proc/self/exe", nil),
            unsafe setenv(variable, all, 1) == 0, unsafe setenv(mark, "asked", 1) == 0
        else { return }
        let arguments = unsafe ProgramArguments.all.map { unsafe strdup($0) } + [nil]
        unsafe execv(path, arguments)
        unsafe arguments.forEach { unsafe free($0) }
        unsafe free(path)
    }
}
