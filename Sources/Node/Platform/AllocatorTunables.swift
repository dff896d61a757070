internal import Glibc

/// Settings of glibc's allocator that it reads only at the start of a process ("Memory Allocation
/// Tunables" in its manual).
public enum AllocatorTunables {
    private static let variable = "GLIBC_TUNABLES"
    private static let wanted = [
        // With small pages, page faults are half of the CPU time of a 16 MiB value.
        (name: "glibc.malloc.hugetlb", value: 1),
        // A pass frees many objects of one size together, and the default cache keeps only seven.
        (name: "glibc.malloc.tcache_count", value: 127),
    ]
    /// Set with it, for glibc drops its variable where a program has more rights than who starts it
    /// (setuid, file capabilities): without this one it would begin again for ever.
    private static let mark = "MARTLET_LARGE_PAGES"

    /// Re-executes the program with them, so it must be called first. Returns if `hugetlb` is set
    /// already, to any value, or if the system refuses.
    public static func apply() {
        let given = unsafe getenv(variable).map { unsafe String(cString: $0) } ?? ""
        guard !given.contains(wanted[0].name), unsafe getenv(mark) == nil else { return }
        let added = wanted.filter { !given.contains($0.name) }.map { "\($0.name)=\($0.value)" }
        let all = ((given.isEmpty ? [] : [given]) + added).joined(separator: ":")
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
