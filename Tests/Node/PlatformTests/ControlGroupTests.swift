import Foundation
import MartletPlatform
import Testing

@Suite struct ControlGroupTests {
    /// The limits in a directory tree that stands in for the cgroup file system, at `@`.
    private func limits(
        _ memberships: String, _ mounts: String, _ files: [String: String]
    ) throws -> (processors: Double?, memory: Int?) {
        let root = URL(filePath: NSTemporaryDirectory()).appending(path: "c g \(UUID())")
        defer { try? FileManager.default.removeItem(at: root) }
        for (name, text) in files {
            let file = root.appending(path: name)
            try FileManager.default.createDirectory(
                at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
            try (text + "\n").write(to: file, atomically: false, encoding: .utf8)
        }
        let point = root.path.replacing(" ", with: "\\040")
        let group = ControlGroup(
            memberships: memberships, mounts: mounts.replacing("@", with: point))
        return (group.processorsMax, group.memoryBytesMax)
    }

    private let unified = "30 20 0:26 / @ rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"

    @Test func `the tightest limit of a cgroup and its ancestors counts`() throws {
        let found = try limits(
            "0::/pod/box\n", unified,
            [
                "pod/cpu.max": "50000 100000", "pod/box/cpu.max": "200000 100000",
                "pod/memory.max": "max", "pod/box/memory.max": "4096", "other/memory.max": "1",
            ])
        #expect(found == (0.5, 4096))
    }

    @Test func `a container with a cgroup namespace has its limits at the root`() throws {
        let found = try limits("0::/\n", unified, ["cpu.max": "150000 100000", "memory.high": "7"])
        #expect(found == (1.5, 7))
    }

    @Test(arguments: [("250000", "8192"), ("-1", "9223372036854771712")])
    func `version 1 mounts the container's own cgroups`(quota: String, memory: String) throws {
        let found = try limits(
            "5:cpuset:/x\n4:cpu,cpuacct:/docker/a\n3:memory:/docker/a\n0::/\n",
            """
            31 20 0:27 /docker/a @/cpu ro - cgroup cgroup rw,cpu,cpuacct
            32 20 0:28 /docker/a @/memory ro - cgroup cgroup rw,memory
            """,
            [
                "cpu/cpu.cfs_quota_us": quota, "cpu/cpu.cfs_period_us": "100000",
                "memory/memory.limit_in_bytes": memory,
            ])
        #expect(found == (quota == "-1" ? (nil, nil) : (2.5, 8192)))
    }

    @Test func `version 1 reports the limit of an ancestor that is not mounted`() throws {
        let found = try limits(
            "3:memory:/pod/a\n", "32 20 0:28 /pod/a @ ro - cgroup cgroup rw,memory",
            [
                "memory.limit_in_bytes": "9223372036854771712",
                "memory.stat": "rss 1\nhierarchical_memory_limit 8192\nhierarchical_memsw_limit 2",
            ])
        #expect(found.memory == 8192)
    }

    @Test func `without cgroups or limits there are none`() throws {
        #expect(try limits("", "", [:]) == (nil, nil))
        #expect(try limits("0::/\n", unified, ["cpu.max": "max 100000"]) == (nil, nil))
        #expect(try limits("0::/../a\n", unified, ["cpu.max": "1 100000"]) == (nil, nil))
    }
}
