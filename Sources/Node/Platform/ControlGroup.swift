/// The CPU and memory limits that cgroups (version 1 or 2) put on a process.
///
/// The directories are found once. The limits are read at every call, because a container can be
/// resized while it runs.
public struct ControlGroup: Sendable {
    /// The cgroups of this process; without limits where none are mounted.
    public static let own = ControlGroup(
        memberships: (try? FileSystem.readText("/proc/self/cgroup")) ?? "",
        mounts: (try? FileSystem.readText("/proc/self/mountinfo")) ?? "")

    /// The process's cgroup and its visible ancestors, whose limits apply too.
    private let processorDirectories: [String]
    private let memoryDirectories: [String]

    /// - Parameters:
    ///   - memberships: the contents of `/proc/PID/cgroup`.
    ///   - mounts: the contents of `/proc/PID/mountinfo`.
    public init(memberships: String, mounts: String) {
        let mounts = mounts.split(separator: "\n").compactMap(Mount.init)
        processorDirectories = Self.directories(of: "cpu", memberships, mounts)
        memoryDirectories = Self.directories(of: "memory", memberships, mounts)
    }

    /// The CPU quota as a number of CPUs, such as 0.5; nil without a quota.
    public var processorsMax: Double? {
        processorDirectories.compactMap { directory -> Double? in
            var words = FileSystem.line(directory + "/cpu.max").split(separator: " ")
            if words.isEmpty {
                words = ["quota", "period"].map {
                    FileSystem.line("\(directory)/cpu.cfs_\($0)_us")[...]
                }
            }
            guard words.count == 2, let quota = Int(words[0]), let period = Int(words[1]),
                quota > 0, period > 0
            else { return nil }
            return Double(quota) / Double(period)
        }.min()
    }

    /// The memory use at which the kernel throttles or kills the process; nil without a limit.
    public var memoryBytesMax: Int? {
        let files = ["memory.max", "memory.high", "memory.limit_in_bytes"]
        // Version 1 reports "unlimited" as a number close to Int.max.
        return memoryDirectories.flatMap { directory in
            files.compactMap { Int(FileSystem.line("\(directory)/\($0)")) }
                + Self.inheritedMemoryLimits(in: directory)
        }.filter { $0 < 1 << 62 }.min()
    }

    /// Version 1 also reports the limit of ancestors that a container cannot see.
    private static func inheritedMemoryLimits(in directory: String) -> [Int] {
        let statistics = (try? FileSystem.readText(directory + "/memory.stat")) ?? ""
        return statistics.split(separator: "\n").compactMap { line in
            let words = line.split(separator: " ")
            return words.count == 2 && words[0] == "hierarchical_memory_limit" ? Int(words[1]) : nil
        }
    }

    private static func directories(
        of controller: Substring, _ memberships: String, _ mounts: [Mount]
    ) -> [String] {
        memberships.split(separator: "\n").flatMap { line -> [String] in
            // "ID:CONTROLLERS:PATH"; version 2 lists no controllers.
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3 else { return [] }
            let isUnified = fields[1].isEmpty
            guard isUnified || fields[1].split(separator: ",").contains(controller) else {
                return []
            }
            return mounts.filter { isUnified ? $0.isUnified : $0.options.contains(controller) }
                .flatMap { $0.directories(downTo: fields[2]) }
        }
    }

    private struct Mount {
        /// The cgroup that is mounted: in a container often its own, not the hierarchy's root.
        let root: [Substring]
        let point: String
        let isUnified: Bool
        let options: [Substring]

        /// Parses "ID PARENT DEVICE ROOT POINT OPTIONS [TAG]... - TYPE SOURCE SUPER-OPTIONS".
        init?(_ line: Substring) {
            let fields = line.split(separator: " ")
            guard let dash = fields.firstIndex(of: "-"), dash > 4, fields.count > dash + 3,
                ["cgroup", "cgroup2"].contains(fields[dash + 1])
            else { return nil }
            root = Self.unescaped(fields[3]).split(separator: "/")
            point = Self.unescaped(fields[4])
            isUnified = fields[dash + 1] == "cgroup2"
            options = fields[dash + 3].split(separator: ",")
        }

        func directories(downTo path: Substring) -> [String] {
            let parts = path.split(separator: "/")
            guard parts.starts(with: root) else { return [] }
            let below = parts.dropFirst(root.count)
            guard !below.contains("..") else { return [] }
            return below.reduce(into: [point]) { $0.append("\($0[$0.count - 1])/\($1)") }
        }

        /// The kernel writes spaces and backslashes as a backslash and three octal digits.
        private static func unescaped(_ field: Substring) -> String {
            let pieces = field.split(separator: "\\", omittingEmptySubsequences: false)
            return pieces.dropFirst().reduce(String(pieces[0])) { text, piece in
                guard let byte = UInt8(piece.prefix(3), radix: 8) else { return text + piece }
                return text + String(Unicode.Scalar(byte)) + piece.dropFirst(3)
            }
        }
    }
}
