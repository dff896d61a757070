import Synchronization
import Testing

/// A process runs one scenario at a time: all are about time, and a machine may have two cores.
@Suite(
    .serialized, .scenario,
    .compactMapIssues { issue in
        Scenario.noteIssue()
        return issue
    })
enum ClusterScenarios {}

/// What belongs to the scenario that runs: its processes end with it, and what they logged is shown
/// if it fails.
struct Scenario: SuiteTrait, TestTrait, TestScoping {
    private struct Belongings {
        var processes: [ChildProcess] = []
        var logs: [Log] = []
        var notes: [String] = []
        var errorReplies: [String] = []
        var hasIssue = false
    }

    private struct Log {
        let name: String
        let folder: TemporaryFolder
        let file: String
    }

    private static let belongings = Mutex(Belongings())

    /// What one scenario's log may take of the test's output: its end tells most.
    private static let logSizeMax = 8 << 10
    private static let notesMax = 12
    private static let errorRepliesMax = 8

    var isRecursive: Bool { true }

    func provideScope(
        for test: Test, testCase: Test.Case?,
        performing function: @concurrent @Sendable () async throws -> Void
    ) async throws {
        do {
            try await function()
        } catch {
            Self.end(hasFailed: true)
            throw error
        }
        Self.end(hasFailed: false)
    }

    static func noteIssue() { belongings.withLock { $0.hasIssue = true } }

    /// A failed `#expect` with `try` does not print its operands, so the last errors are kept.
    static func noteErrorReply(_ text: String) {
        belongings.withLock {
            $0.errorReplies = $0.errorReplies.suffix(errorRepliesMax - 1) + [text]
        }
    }

    /// Keeps the first of `lines`, to be printed if the test fails.
    static func note(_ lines: [String]) {
        belongings.withLock { $0.notes = Array(lines.prefix(notesMax)) }
    }

    static func own(_ process: ChildProcess) {
        belongings.withLock { $0.processes.append(process) }
    }

    static func keepLog(of name: String, _ folder: TemporaryFolder, _ file: String) {
        belongings.withLock { $0.logs.append(Log(name: name, folder: folder, file: file)) }
    }

    private static func end(hasFailed: Bool) {
        let ended = belongings.withLock { all in
            defer { all = Belongings() }
            return all
        }
        for process in ended.processes { process.end() }
        guard hasFailed || ended.hasIssue else { return }
        for line in ended.notes { print(line) }
        for text in ended.errorReplies { print("Recent error reply: \(text)") }
        for log in ended.logs {
            print("--- \(log.name), \(log.file)\n\(log.folder.text(log.file).suffix(logSizeMax))")
        }
    }
}

extension Trait where Self == Scenario {
    static var scenario: Scenario { Scenario() }
}
