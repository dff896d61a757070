internal import MartletObjects
internal import MartletRESP

/// Conditional deletes, and the digest that conditions compare with.
enum ComparisonCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "delex", arity: -2, group: .string, since: "8.4.0",
            flags: [.write, .fast], categories: [.write, .string, .fast],
            keys: [
                KeySpec(
                    from: 1, last: 0, step: 1, [.readWrite, .delete, .variable],
                    conditional: KeySpec.ConditionalAccess(
                        options: ValueCondition.options, from: 2,
                        present: [.readWrite, .access, .delete], absent: [.remove, .delete]))
            ],
            complexity: "O(N) for a value of N bytes",
            summary: "Delete a key, optionally depending on its value or digest",
            run: .key(deleteIf)),
        CommandSpec(
            "delifeq", arity: 3, group: .string, since: "9.0.0",
            flags: [.write, .fast], categories: [.write, .string, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .access, .delete])],
            complexity: "O(N) for a value of N bytes",
            summary: "Delete a key if it has this value",
            run: .key { arguments in
                deletion { input throws(CommandFailure) in
                    try input.string()?.bytes == arguments.argument(2)
                }
            }),
        CommandSpec(
            "digest", arity: 2, group: .string, since: "8.4.0",
            flags: [.readonly, .fast], categories: [.read, .string, .fast],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(N) for a value of N bytes",
            summary: "Get the XXH3 hash of a string",
            run: .key(digest)),
    ]

    private static func deletion(
        if holds: @escaping @Sendable (EvaluationInput) throws(CommandFailure) -> Bool
    ) -> KeyOperation {
        KeyOperation(.readModifyWrite, workload: .readsValue) {
            input throws(CommandFailure) in
            guard input.exists, try holds(input) else { return Outcome(.integer(0)) }
            return Outcome(.integer(1), .delete)
        }
    }

    private static func deleteIf(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        guard arguments.argumentCount > 2 else {
            return KeyOperation(.readModifyWrite, workload: .constant) {
                Operation("DEL").evaluate($0)
            }
        }
        guard arguments.argumentCount == 4 else {
            throw CommandFailure("ERR wrong number of arguments for 'delex' command")
        }
        let condition = ValueCondition(option: arguments.keyword(2), operand: arguments.argument(3))
        return deletion { input throws(CommandFailure) in
            guard input.typeName == "string" else {
                throw CommandFailure("ERR Key should be of string type if conditions are specified")
            }
            guard ValueCondition.options.contains(condition.option) else {
                throw CommandFailure("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
            }
            return try condition.holds(for: input.string()?.bytes)
        }
    }

    private static func digest(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read) { input throws(CommandFailure) in
            Outcome(try input.string().map { .bulk(ValueCondition.digest(of: $0.bytes)) } ?? .null)
        }
    }
}
