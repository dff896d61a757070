public import MartletRESP

/// A command of the table as it occurs in a request: which keys it names, and what it does to them.
public struct CommandUse: Sendable {
    /// One key of a request.
    public struct Key: Sendable {
        /// Its index among the request's arguments.
        public let index: Int
        public let access: KeyAccess
    }

    public let spec: CommandSpec
    /// The index of the command's name among the request's arguments.
    public let start: Int

    /// Looks up the command, or its subcommand, whose name is at `start`; nil if there is none.
    public init?(in arguments: some RequestArguments, at start: Int = 0) {
        let count = arguments.argumentCount - start
        guard count > 0, var spec = CommandTable.find(arguments, at: start) else {
            return nil
        }
        if count > 1, !spec.subcommands.isEmpty {
            guard let subcommand = spec.subcommand(arguments.keyword(start + 1)) else { return nil }
            spec = subcommand
        }
        self.spec = spec
        self.start = start
    }

    /// The request's command, followed by the one that it runs if it is `DCALL` or `DGLOBAL`.
    /// Neither of the two runs the other, or itself.
    public static func all(in arguments: some RequestArguments) -> [CommandUse] {
        guard let outer = CommandUse(in: arguments) else { return [] }
        var start: Int?
        if outer.spec.id == .dynamoGlobal { start = 1 }
        if outer.spec.id == .dynamoCall {
            // Each option before `DO` has one value.
            start = stride(from: 1, to: arguments.argumentCount, by: 2)
                .first { arguments.keyword($0) == "do" }.map { $0 + 1 }
        }
        guard let start, let inner = CommandUse(in: arguments, at: start) else { return [outer] }
        return [outer, inner]
    }

    public func keys(in arguments: some RequestArguments) -> [Key] {
        spec.keys.flatMap { keys in
            let access = keys.access(in: arguments, at: start)
            return keys.indices(in: arguments, at: start).map { Key(index: $0, access: access) }
        }
    }
}
