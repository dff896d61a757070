internal import MartletRESP

/// The form in which a read is forwarded if its session accepts a `ReplyHandle`.
public enum StreamedRead {
    private static let name = "martlet.stream"

    static let spec = CommandSpec(
        name, arity: -4, group: .martlet, since: "0.3.0", flags: [.readonly], categories: [.read],
        keys: [KeySpec(at: 1, [.readOnly, .access])],
        summary: "Read a collection, from a snapshot if the reply is large", isInternal: true,
        run: .key { arguments throws(CommandFailure) in
            guard
                case .key(let inner) = Invocation.interpret(
                    ofScript: ArgumentList(arguments.arguments(from: 2))),
                accepts(inner.operation), case .command(let command) = inner.operation
            else { throw .syntax }
            return command.body
        })

    /// Whether the operation's reply can be streamed.
    public static func accepts(_ operation: Operation) -> Bool {
        if case .command(let command) = operation { command.body.elements != nil } else { false }
    }

    public static func wrap(_ inner: Operation) -> Operation {
        guard case .command(let command) = inner else { return inner }
        let arguments = [Array(name.utf8), []] + command.arguments(key: [])
        return .command(ParsedCommand(name, arguments, keyIndex: 1, command.body))
    }

    public static func isWrapped(_ operation: Operation) -> Bool {
        accepts(operation) && operation.name == name
    }
}

extension KeyOperation {
    typealias Selector = @Sendable (EvaluationInput) throws -> ReplyElements?

    /// Lets a large reply be streamed. `elements` must select what `evaluate` replies with.
    func streaming(_ elements: @escaping Selector) -> KeyOperation {
        var operation = self
        operation.elements = elements
        return operation
    }
}
