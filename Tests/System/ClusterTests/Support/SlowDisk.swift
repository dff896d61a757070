import Foundation

/// Makes each fsync of some nodes take 1.5 s, for a while.
final class SlowDisk {
    private static let source = URL(filePath: #filePath).deletingLastPathComponent()
        .appending(path: "../../../../tools/lib/workers/slow_disk.c")

    private let folder: TemporaryFolder

    init() throws {
        folder = try TemporaryFolder()
        let run = try Run(
            "cc", ["-shared", "-fPIC", "-o", folder.path("slow.so"), Self.source.path])
        guard run.isSuccess else { throw Failure("cc: \(run.errors)") }
    }

    /// Words to start a node with.
    var launcher: [String] {
        [
            "/usr/bin/env", "LD_PRELOAD=\(folder.path("slow.so"))",
            "SLOW_WHILE=\(folder.path("slow"))",
        ]
    }

    func setSlow(_ isSlow: Bool) throws {
        guard isSlow else { return try FileManager.default.removeItem(atPath: folder.path("slow")) }
        try "".write(toFile: folder.path("slow"), atomically: false, encoding: .utf8)
    }
}
