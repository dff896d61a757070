import Foundation

/// Copying and replacing a stopped node's data directory.
extension Server {
    /// Copies the data directory with its times, as backup tools do.
    func copyDirectory() throws -> String {
        let copy = folder.path("backup")
        try? FileManager.default.removeItem(atPath: copy)
        try Self.copy(dataDirectory, to: copy)
        return copy
    }

    func replaceDirectory(with copy: String) throws {
        try FileManager.default.removeItem(atPath: dataDirectory)
        try Self.copy(copy, to: dataDirectory)
    }

    static func copy(_ source: String, to target: String) throws {
        let run = try Run("/bin/cp", ["-a", source, target])
        if !run.isSuccess { throw Failure("cp: \(run.errors)") }
    }

    var isReady: Bool { (try? get("/ready").status) == 200 }
}
