internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Commands on strings that hold numbers. They write increments, so concurrent ones add up.
enum CounterCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "incr", arity: 2, group: .string, since: "1.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(1)",
            summary: "Increment the integer value of a key by one",
            run: .key { _ in increment(by: 1) }),
        CommandSpec(
            "incrby", arity: 3, group: .string, since: "1.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(1)",
            summary: "Increment the integer value of a key by the given amount",
            run: .key(incrementBy)),
        CommandSpec(
            "decr", arity: 2, group: .string, since: "1.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(1)",
            summary: "Decrement the integer value of a key by one",
            run: .key { _ in increment(by: -1) }),
        CommandSpec(
            "decrby", arity: 3, group: .string, since: "1.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(1)",
            summary: "Decrement the integer value of a key by the given number",
            run: .key(decrementBy)),
        CommandSpec(
            "incrbyfloat", arity: 3, group: .string, since: "2.6.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(1)",
            summary: "Increment the float value of a key by the given amount",
            run: .key(incrementByFloat)),
    ]

    private static func incrementBy(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        increment(by: try arguments.requiredInteger(2))
    }

    private static func decrementBy(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        let amount = try arguments.requiredInteger(2)
        guard amount != .min else { throw CommandFailure("ERR decrement would overflow") }
        return increment(by: -amount)
    }

    private static func increment(by amount: Int64) -> KeyOperation {
        KeyOperation(.readModifyWrite, workload: .constant) { input throws(CommandFailure) in
            var value: Int64 = 0
            if let current = try input.shortString() {
                guard let parsed = Int64(decimal: current) else { throw .notAnInteger }
                value = parsed
            }
            let (sum, overflow) = value.addingReportingOverflow(amount)
            guard !overflow else {
                throw CommandFailure("ERR increment or decrement would overflow")
            }
            return Outcome(
                .integer(sum), input.counting(.increment(amount), to: [UInt8](decimal: sum)))
        }
    }

    private static func incrementByFloat(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        let amount = try FixedDecimal.read(arguments.argument(2))
        return KeyOperation(.readModifyWrite, workload: .constant) { input throws(CommandFailure) in
            var value = FixedDecimal.zero
            if let current = try input.shortString() {
                guard let parsed = try FixedDecimal.read(current) else { throw .notFinite }
                value = parsed
            }
            guard let amount, let sum = value.adding(amount) else { throw .notFinite }
            return Outcome(.bulk(sum.text), input.counting(.incrementDecimal(amount), to: sum.text))
        }
    }
}

extension EvaluationInput {
    /// Increments do not count into a paged string, which a merge can leave as short as a number.
    fileprivate func counting(_ increment: Mutation, to result: @autoclosure () -> [UInt8])
        -> Mutation
    {
        collectionObject?.collectionType == .string && exists
            ? .assign(result(), deadline: .keep) : increment
    }
}

extension CommandFailure {
    static let notFinite = CommandFailure("ERR increment would produce NaN or Infinity")
}

extension FixedDecimal {
    /// Reads a number; nil for one that is infinite or cannot be held.
    static func read(_ text: [UInt8]) throws(CommandFailure) -> FixedDecimal? {
        do {
            return try FixedDecimal(parsing: text)
        } catch {
            switch error {
            case .notANumber: throw .notAFloat
            case .outOfRange: return nil
            }
        }
    }
}
