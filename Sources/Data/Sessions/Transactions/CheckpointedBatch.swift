internal import MartletCommands
internal import MartletPlacement
internal import MartletRESP

/// The body of `DAPPLY`: commands that run only if a checkpoint has an expected value, and that
/// commit together with its next one. So a batch takes effect once, however often it is sent.
///
/// Unlike in `MULTI`, a command that fails discards the whole batch. The reply is whether the
/// commands ran, and the checkpoint afterwards.
struct CheckpointedBatch: TransactionBody {
    private enum Stage { case start, comparing, running, storing }

    private let key: [UInt8]
    private let expected: [UInt8]
    private let next: [UInt8]
    private var commands: CommandList
    private var stage = Stage.start

    /// The checkpoint's key in the system database. On disk.
    static func key(of source: [UInt8]) -> [UInt8] { Array("checkpoint:".utf8) + source }

    /// - Parameter expected: empty for a source that has no checkpoint yet.
    init(source: [UInt8], from expected: [UInt8], to next: [UInt8], _ items: [CommandList.Item]) {
        (key, self.expected, self.next) = (Self.key(of: source), expected, next)
        commands = CommandList(items, watches: [], scripts: nil)
    }

    mutating func restart() {
        commands.restart()
        stage = .start
    }

    mutating func advance(_ replies: [Reply]) -> TransactionBodyStep {
        switch stage {
        case .start:
            stage = .comparing
            return request(.get)
        case .comparing:
            guard !replies[0].isError else { return .aborted(replies[0]) }
            let current = if case .bulk(let bytes) = replies[0] { bytes } else { [UInt8]() }
            guard current == expected else {
                return .aborted(.array([.integer(0), .bulk(current)]))
            }
            stage = .running
            return run([])
        case .running: return run(replies)
        case .storing: return replies[0].isError ? .aborted(replies[0]) : finished
        }
    }

    private mutating func run(_ replies: [Reply]) -> TransactionBodyStep {
        let step = commands.advance(replies)
        guard case .finished(.array(let results)) = step else { return step }
        // A command whose reply was dropped has still run.
        let index = results.firstIndex { $0.isError && $0 != TransactionStep.repliesTooLarge }
        if let index, let line = results[index].errorLine {
            return .aborted(.error(line.code, .notDone, line.message))
        }
        stage = .storing
        return next == expected ? finished : request(.set(next))
    }

    private var finished: TransactionBodyStep { .finished(.array([.integer(1), .bulk(next)])) }

    private func request(_ operation: Operation) -> TransactionBodyStep {
        .requests([KeyRequest(key: key, operation: operation, database: .system)], command: "set")
    }
}
