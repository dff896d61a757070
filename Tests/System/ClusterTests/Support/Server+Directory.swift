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

    /// Restores a copy as a file system's snapshot would: files that are the same stay untouched.
    func rollBackDirectory(to copy: String) throws {
        let files = FileManager.default
        let names = try [dataDirectory, copy].flatMap(files.contentsOfDirectory(atPath:))
        for name in Set(names) {
            let (old, new) = (copy + "/" + name, dataDirectory + "/" + name)
            guard !files.contentsEqual(atPath: old, andPath: new) else { continue }
            if let contents = files.contents(atPath: old) {
                try contents.write(to: URL(filePath: new))
            } else {
                try files.removeItem(atPath: new)
            }
        }
    }

    static func copy(_ source: String, to target: String) throws {
        let run = try Run("/bin/cp", ["-a", source, target])
        if !run.isSuccess { throw Failure("cp: \(run.errors)") }
    }

    var isReady: Bool { (try? get("/ready").status) == 200 }
}
