internal import Glibc
internal import MartletCLinux

/// What the system knows about this process: for INFO, metrics and benchmarks.
public enum ProcessFacts {
    public static var processID: Int32 { getpid() }

    /// Bytes of memory that are in RAM; 0 without a proc file system.
    public static var residentBytes: Int {
        guard let text = try? FileSystem.readText("/proc/self/statm") else { return 0 }
        let fields = text.split(separator: " ")
        guard fields.count > 1, let pages = Int(fields[1]) else { return 0 }
        return pages * sysconf(Int32(_SC_PAGESIZE))
    }

    /// The most bytes of memory that were in RAM at once so far; 0 without a proc file system.
    ///
    /// getrusage(2) would tell of whoever has started the process, too, if that was larger.
    public static var residentBytesPeak: Int {
        guard let text = try? FileSystem.readText("/proc/self/status"),
            let line = text.split(separator: "\n").first(where: { $0.hasPrefix("VmHWM:") }),
            let kibibytes = line.split(separator: " ").compactMap({ Int($0) }).first
        else { return 0 }
        return kibibytes * 1024
    }

    /// Seconds of processor time of all threads so far.
    public static var processorSeconds: (user: Double, system: Double) {
        var usage = rusage()
        unsafe getrusage(RUSAGE_SELF.rawValue, &usage)
        return (seconds(usage.ru_utime), seconds(usage.ru_stime))
    }

    /// Raises the limit of open files as far as the system lets us, at most to `wanted`, and
    /// returns what it is then: connections and storage files have to share it.
    public static func raiseOpenFilesLimit(to wanted: Int) -> Int {
        var limit = rlimit()
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        guard unsafe getrlimit(resource, &limit) == 0 else { return 0 }
        let target = min(rlim_t(wanted), limit.rlim_max)
        if target > limit.rlim_cur {
            limit.rlim_cur = target
            unsafe setrlimit(resource, &limit)
            unsafe getrlimit(resource, &limit)
        }
        return Int(clamping: limit.rlim_cur)
    }

    /// Bounds how much free memory of large values the allocator keeps; by itself it is more and
    /// more, the larger the blocks it has seen.
    ///
    /// The largest blocks come from the system and go back to it. That makes them a fifth slower,
    /// but among others they leave gaps that nothing fits in: half as much again as what is used.
    public static func boundFreeMemory() {
        mallopt(Int32(MARTLET_MMAP_THRESHOLD), 4 << 20)
        mallopt(Int32(MARTLET_TRIM_THRESHOLD), 64 << 20)
    }

    /// Gives all free memory back to the system. May take milliseconds: not for a loop.
    public static func returnFreeMemory() { malloc_trim(0) }

    private static func seconds(_ time: timeval) -> Double {
        Double(time.tv_sec) + Double(time.tv_usec) / 1_000_000
    }
}
