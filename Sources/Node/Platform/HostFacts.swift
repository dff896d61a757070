internal import Glibc
internal import MartletCLinux
internal import MartletCUV

/// What the machine is: for INFO, and for benchmarks, whose figures mean nothing without it.
public enum HostFacts {
    /// Such as `Linux 6.1.0-18-amd64`.
    public static var kernel: String {
        let type = FileSystem.line("/proc/sys/kernel/ostype")
        return "\(type) \(FileSystem.line("/proc/sys/kernel/osrelease"))"
    }

    /// The CPUs that this process may use, given its affinity mask and its cgroup's quota. A quota
    /// can make it a fraction.
    public static var processors: Double {
        let allowed = Int(martlet_affinity_count(getpid()))
        let count = Double(allowed > 0 ? allowed : sysconf(Int32(_SC_NPROCESSORS_ONLN)))
        return min(count, ControlGroup.own.processorsMax ?? count)
    }

    /// `processors`, rounded up: for sizing thread pools.
    public static var processorCount: Int { Int(processors.rounded(.up)) }

    public static var memoryBytes: Int {
        sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE))
    }

    /// The numeric addresses of its interfaces that are up.
    public static var addresses: [String] {
        var list: UnsafeMutablePointer<uv_interface_address_t>?
        var count: Int32 = 0
        guard unsafe uv_interface_addresses(&list, &count) == 0, let first = unsafe list else {
            return []
        }
        defer { unsafe uv_free_interface_addresses(first, count) }
        return unsafe UnsafeBufferPointer(start: first, count: Int(count)).compactMap { interface in
            let native = unsafe NativeAddress { address, _ in
                unsafe withUnsafeBytes(of: interface.address) { source in
                    unsafe UnsafeMutableRawBufferPointer(start: address, count: source.count)
                        .copyMemory(from: source)
                }
                return true
            }
            return native?.address.host
        }
    }
}
