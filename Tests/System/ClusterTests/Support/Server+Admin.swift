import Foundation

/// `martletctl`, asking this node.
extension Server {
    private static let admin = URL(filePath: program).deletingLastPathComponent()
        .appending(path: "martletctl").path

    private func adminArguments(_ words: [String]) -> [String] {
        ["--admin", place.admin.text] + words
    }

    func martletctl(_ words: String...) throws -> Run { try martletctl(words)() }

    /// The same for any thread to run.
    func martletctl(_ words: [String]) -> @Sendable () throws -> Run {
        let line = place.launcher + [Self.admin] + adminArguments(words)
        return { try Run(line[0], Array(line.dropFirst())) }
    }

    func launchMartletctl(_ words: String...) throws -> ChildProcess {
        try ChildProcess(
            Self.admin, adminArguments(words), output: folder.path("admin.out"),
            errors: folder.path("admin.err"))
    }
}
