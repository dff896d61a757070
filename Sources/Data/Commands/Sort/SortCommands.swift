public import MartletRESP

/// `SORT` and `SORT_RO`.
enum SortCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "sort", arity: -2, group: .generic, since: "1.0.0",
            flags: [.write, .denyoom, .movableKeys],
            categories: [.write, .set, .sortedSet, .list, .slow, .dangerous],
            keys: [source, patterns, destination],
            complexity: "O(N*log(N)) for N elements, plus one read per element and pattern",
            summary: "List or store the elements of a list, set or sorted set in order",
            run: .plan { arguments throws(CommandFailure) in
                SortPlan(try SortOptions(arguments, mayStore: true))
            }),
        CommandSpec(
            "sort_ro", arity: -2, group: .generic, since: "7.0.0",
            flags: [.readonly, .movableKeys],
            categories: [.read, .set, .sortedSet, .list, .slow, .dangerous],
            keys: [source, patterns],
            complexity: "O(N*log(N)) for N elements, plus one read per element and pattern",
            summary: "List the elements of a list, set or sorted set in order",
            run: .plan { arguments throws(CommandFailure) in
                SortPlan(try SortOptions(arguments, mayStore: false))
            }),
    ]

    private static let source = KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])

    private static let patterns = KeySpec(
        after: nil, [.readOnly, .access], notes: "The keys of BY and GET depend on the elements"
    ) { _, _ in nil }

    private static let destination = KeySpec(
        after: nil, [.overwrite, .update], notes: "The key after the last STORE"
    ) { arguments, start in
        SortOptions.indices(in: arguments, at: start).last {
            arguments.keyword($0) == "store" && $0 + 1 < arguments.argumentCount
        }.map { $0 + 1 }
    }
}

extension CommandID {
    public static let sort = CommandID(named: "sort")
    static let sortReadOnly = CommandID(named: "sort_ro")
}

extension CommandUse {
    /// The index of the first `BY` or `GET` pattern with which the command reads keys that it does
    /// not name. Those can be any keys, in any slot.
    public func keyPatternIndex(in arguments: some RequestArguments) -> Int? {
        guard spec.id == .sort || spec.id == .sortReadOnly else { return nil }
        return SortOptions.indices(in: arguments, at: start).first { index in
            let option = arguments.keyword(index)
            return (option == "by" || option == .get) && index + 1 < arguments.argumentCount
                && SortPattern(arguments.argument(index + 1)).readsKeys
        }.map { $0 + 1 }
    }
}
