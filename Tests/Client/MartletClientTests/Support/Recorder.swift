import MartletRESP
import Synchronization

@testable import MartletClient

/// Answers commands as the test says, and keeps them.
final class Recorder: Carrier {
    private struct State {
        var replies: [MartletRESP.Reply]
        var commands: [Command] = []
        var timeouts: [Duration] = []
        var released: [Lease.ID] = []
    }

    private let state: Mutex<State>
    let slots: SlotTable?

    init(_ replies: [MartletRESP.Reply], slots: SlotTable? = nil) {
        state = Mutex(State(replies: replies))
        self.slots = slots
    }

    var commands: [Command] { state.withLock { $0.commands } }

    var timeouts: [Duration] { state.withLock { $0.timeouts } }
    var released: [Lease.ID] { state.withLock { $0.released } }

    /// The same as `texts`, with every command of a pipeline.
    var allTexts: [String] {
        commands.flatMap { Command.read($0.bytes) }.map { $0.joined(separator: " ") }
    }

    /// The words of all commands, with spaces between them.
    var texts: [String] {
        commands.map { $0.words.joined(separator: " ") }
    }

    func carry(
        _ command: Command, within timeout: Duration
    ) async throws(ClientError) -> MartletRESP.Reply {
        let reply = state.withLock { state in
            state.commands.append(command)
            state.timeouts.append(timeout)
            return state.replies.isEmpty ? .null : state.replies.removeFirst()
        }
        if case .error(let text) = reply { throw ClientError(node: text, isRead: command.isRead) }
        return reply
    }

    func release(_ lease: Lease.ID) { state.withLock { $0.released.append(lease) } }
    func setHello(_ hello: [UInt8]) {}
    func close() async {}
}

extension Command {
    /// The words that a node reads; none of what is no command.
    var words: [String] { Self.read(bytes).first ?? [] }

    /// The words of each command in `bytes`.
    static func read(_ bytes: [UInt8]) -> [[String]] {
        var parser = ReplyParser()
        parser.append(bytes)
        var commands: [[String]] = []
        // A command has the form of a reply with bulk strings only.
        while case .reply(.array(let words)) = parser.next() {
            commands.append(
                words.map { word in
                    if case .bulk(let text) = word {
                        String(decoding: text, as: UTF8.self)
                    } else {
                        ""
                    }
                })
        }
        return commands
    }
}
