internal import MartletEssentials
internal import MartletRESP

/// A read that takes no lock, and replies `TransactionStep.busy` if its key is locked or has
/// changed since its command began. If no read of a command does, all values coexisted at that
/// time.
///
/// This is the form in which it is forwarded, with a time before its command began by the
/// receiver's monotonic clock.
public enum OptimisticRead {
    static let spec = CommandSpec(
        "martlet.stable", arity: -5, group: .martlet, since: "0.3.0", flags: [.readonly],
        categories: [.read], keys: [KeySpec(at: 1, [.readOnly, .access])],
        summary: "Read a key unless it has changed lately", isInternal: true,
        run: .key { arguments throws(CommandFailure) in
            let words = arguments.arguments(from: 3)
            guard let time = UInt64(exactly: try arguments.requiredInteger(2)),
                case .key(let inner) = Invocation.interpret(arguments: words),
                accepts(inner.operation)
            else { throw .syntax }
            return KeyOperation(engine: .optimisticRead(inner.operation, sinceNs: time), .read)
        })

    public static func accepts(_ operation: Operation) -> Bool {
        operation.kind == .read && operation.engineOperation == nil
    }

    public static func operation(_ inner: Operation, sinceNs: UInt64) -> Operation {
        let name = spec.name
        let arguments =
            [Array(name.utf8), [], [UInt8](decimal: Int64(clamping: sinceNs))]
            + inner.nestedArguments
        let body = KeyOperation(engine: .optimisticRead(inner, sinceNs: sinceNs), .read)
        return .command(ParsedCommand(name, arguments, keyIndex: 1, body))
    }
}
