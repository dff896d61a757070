internal import MartletEssentials
internal import MartletRESP

/// A read that takes no lock, and replies `TransactionStep.busy` if its key is locked or has
/// changed since its command began. If no read of a command does, all values coexisted at that
/// time.
///
/// These are the forms in which it is forwarded.
public enum OptimisticRead {
    /// A time before the command began, by a clock of the receiver.
    public enum Start: Sendable, Equatable {
        /// Below feature level 4.
        case wall(ms: UInt64)
        case monotonic(ns: UInt64)
    }

    static let wallSpec = spec("martlet.peek", since: "0.2.0") { .wall(ms: $0) }
    static let monotonicSpec = spec("martlet.stable", since: "0.3.0") { .monotonic(ns: $0) }

    private static func spec(
        _ name: String, since: String, start: @escaping @Sendable (UInt64) -> Start
    ) -> CommandSpec {
        CommandSpec(
            name, arity: -5, group: .martlet, since: since, flags: [.readonly],
            categories: [.read], keys: [KeySpec(at: 1, [.readOnly, .access])],
            summary: "Read a key unless it has changed lately", isInternal: true,
            needsCollections: true,
            run: .key { arguments throws(CommandFailure) in
                let words = arguments.arguments(from: 3)
                guard let time = UInt64(exactly: try arguments.requiredInteger(2)),
                    case .key(let inner) = Invocation.interpret(arguments: words),
                    accepts(inner.operation)
                else { throw .syntax }
                return KeyOperation(engine: .optimisticRead(inner.operation, start(time)), .read)
            })
    }

    public static func accepts(_ operation: Operation) -> Bool {
        operation.kind == .read && operation.engineOperation == nil
    }

    public static func operation(_ inner: Operation, since start: Start) -> Operation {
        let (name, time) =
            switch start {
            case .wall(let ms): (wallSpec.name, ms)
            case .monotonic(let ns): (monotonicSpec.name, ns)
            }
        let arguments =
            [Array(name.utf8), [], [UInt8](decimal: Int64(clamping: time))] + inner.nestedArguments
        let body = KeyOperation(engine: .optimisticRead(inner, start), .read)
        return .command(ParsedCommand(name, arguments, keyIndex: 1, body))
    }
}
