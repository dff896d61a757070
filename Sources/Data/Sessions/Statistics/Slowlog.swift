internal import MartletAccessControl
internal import MartletCommands
internal import MartletRESP

/// The commands that took longest, newest first, bounded: SLOWLOG. Any thread.
final class Slowlog: Sendable {
    struct SlowCommand: Sendable {
        /// Set by `add`.
        var id: Int64 = 0
        /// Seconds since 1970.
        let at: Int64
        let durationUs: Int64
        /// The command's words, cut as Redis cuts them; secrets are never among them.
        let arguments: [[UInt8]]
        let client: String
        let clientName: String
        let userID: UInt64
    }

    /// As in Redis: words shown of a command, and bytes shown of a word.
    static let argumentsMax = 32
    static let argumentSizeMax = 128

    private struct State {
        var entries: [SlowCommand] = []
        var nextID: Int64 = 0
    }

    private let state: any Protected<State>

    init(_ locks: any LockProvider) { state = locks.protect(State()) }

    func add(_ command: SlowCommand, countMax: Int) {
        state.withLock { state in
            var entry = command
            entry.id = state.nextID
            state.nextID += 1
            state.entries.append(entry)
            if state.entries.count > countMax {
                state.entries.removeFirst(state.entries.count - countMax)
            }
        }
    }

    /// The newest entries, newest first.
    ///
    /// - Parameter userID: only those of this user; nil for all.
    func newest(_ count: Int, of userID: UInt64?) -> [SlowCommand] {
        state.withLock { state in
            let shown = state.entries.reversed().lazy.filter { $0.userID == userID ?? $0.userID }
            return Array(shown.prefix(count))
        }
    }

    var count: Int { state.withLock { $0.entries.count } }

    func clear() { state.withLock { $0.entries.removeAll() } }
}

// What is shown of a command.
extension Slowlog {
    /// The words as the client has sent them, or as good as that; nil for what is never shown.
    static func words(_ words: PendingReplies.Words, of command: CommandID?) -> [[UInt8]]? {
        switch words {
        case .none, .block: nil
        case .request(let request):
            cut(request.arguments).map(shown)
        case .list(let list):
            // They may have a password.
            if command == .auth || command == .hello {
                nil
            } else if command == .configSet {
                [list[0], list[1], Redaction.placeholder]
            } else if let command, Redaction.applies(to: command) {
                cut(Redaction.redact(list, of: command)).map(shown)
            } else {
                cut(list).map(shown)
            }
        }
    }

    private static func cut(_ words: [[UInt8]]) -> [[UInt8]] {
        guard words.count > argumentsMax else { return words }
        return words.prefix(argumentsMax - 1) + [more(words.count - argumentsMax + 1)]
    }

    static func more(_ count: Int) -> [UInt8] { Array("... (\(count) more arguments)".utf8) }

    static func shown(_ word: [UInt8]) -> [UInt8] {
        guard word.count > argumentSizeMax else { return word }
        let more = "... (\(word.count - argumentSizeMax) more bytes)"
        return word.prefix(argumentSizeMax) + Array(more.utf8)
    }
}
