internal import MartletRESP

/// How a command runs. Parsers are called only with an argument count that the arity allows.
enum CommandImplementation: Sendable {
    typealias KeyParser = @Sendable (ArgumentList) throws(CommandFailure) -> KeyOperation
    typealias Parser<Parsed> = @Sendable (any RequestArguments) throws(CommandFailure) -> Parsed

    /// One operation on the spec's first key, evaluated by that key's coordinator.
    case key(KeyParser)
    /// A sequence of single-key operations.
    case plan(Parser<any MultiKeyCommand>)
    /// A plan, or a single-key operation if the plan's parser returns nil, as for `DEL key`.
    case keyOrPlan(KeyParser, Parser<(any MultiKeyCommand)?>)
    /// Runs another command that is among its arguments.
    case wrapper(Parser<Invocation>)
    /// By a handler in the server's session.
    case session
    /// The same, after the connection's earlier commands have finished and before later ones
    /// start: for commands that change the connection's state or see the whole keyspace.
    case sessionAlone
    /// Answered from the arguments and the command table.
    case reply(@Sendable ([[UInt8]]) -> Reply)

    /// The `HELP` subcommand of `container`.
    static func help(_ container: String, _ text: String) -> CommandImplementation {
        .reply { _ in
            let first = "\(container) <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"
            let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
            let all = [first] + lines.map(String.init) + ["HELP", "    Prints this help."]
            return .array(all.map { .simple($0) })
        }
    }
}
