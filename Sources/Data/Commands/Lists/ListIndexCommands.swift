internal import MartletObjects
internal import MartletRESP

/// Commands that address the elements of a list by index.
enum ListIndexCommands {
    private static let type = ListCommands.type

    static let all: [CommandSpec] = [
        CommandSpec(
            "llen", arity: 2, type: type, since: "1.0.0", flags: [.readonly, .fast],
            keys: [KeySpec(at: 1, [.readOnly])],
            complexity: "O(1)",
            summary: "Count the elements of a list",
            run: .key(length)),
        CommandSpec(
            "lindex", arity: 3, type: type, since: "1.0.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N)",
            summary: "Get the list element at an index",
            run: .key(element)),
        CommandSpec(
            "lrange", arity: 4, type: type, since: "1.0.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N + M) for M elements returned",
            summary: "Get the list elements between two indices",
            run: .key(range)),
        CommandSpec(
            "lset", arity: 4, type: type, since: "1.0.0", flags: [.write, .denyoom],
            keys: [KeySpec(at: 1, [.readWrite, .update])],
            complexity: "O(log N)",
            summary: "Replace the list element at an index",
            run: .key(set)),
        CommandSpec(
            "ltrim", arity: 4, type: type, since: "1.0.0", flags: [.write],
            keys: [KeySpec(at: 1, [.readWrite, .delete])],
            complexity: "O(M) for M elements removed",
            summary: "Keep only the list elements between two indices",
            run: .key(trim)),
    ]

    private static func length(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            Outcome(.integer(Int64(try input.list()?.count ?? 0)))
        }
    }

    /// Nil if the index is outside the list. Redis parses it only once it has the list.
    private static func index(_ argument: Int64?, in list: ListView) throws(CommandFailure) -> Int?
    {
        guard let argument else { throw .notAnInteger }
        let index = Int(argument) + (argument < 0 ? list.count : 0)
        return 0..<list.count ~= index ? index : nil
    }

    private static func element(_ arguments: ArgumentList) -> KeyOperation {
        let argument = arguments.integer(2)
        return KeyOperation(.read, workload: .readsElements(1)) { input throws(CommandFailure) in
            guard let list = try input.list(), let index = try index(argument, in: list) else {
                return Outcome(.null)
            }
            return Outcome(.bulk(list.element(at: index)))
        }
    }

    private static func range(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let range = try IndexRange(arguments, at: 2)
        return KeyOperation(.read) { input throws(CommandFailure) in
            let list = try input.list() ?? .empty
            let indices = range.indices(count: list.count)
            try input.checkReply(elements: indices.count)
            try input.checkReply(bytes: list.size(of: indices))
            return Outcome(.array(list.elements(in: indices).map { .bulk($0) }))
        }.streaming { input in
            guard let list = try input.list() else { return nil }
            return ReplyElements(range.indices(count: list.count), size: list.size) {
                .array(list.elements(in: $0).map { .bulk($0) })
            }
        }
    }

    private static func set(_ arguments: ArgumentList) -> KeyOperation {
        let (argument, element) = (arguments.integer(2), arguments.argument(3))
        return KeyOperation(.readModifyWrite, payloadSize: element.count) {
            input throws(CommandFailure) in
            guard let list = try input.list() else { throw CommandFailure("ERR no such key") }
            guard let index = try index(argument, in: list) else {
                throw CommandFailure("ERR index out of range")
            }
            return Outcome(.ok, .edit(.list([.set(element, at: index)])))
        }
    }

    private static func trim(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let range = try IndexRange(arguments, at: 2)
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            let count = try input.list()?.count ?? 0
            let kept = range.indices(count: count)
            let removed = [kept.upperBound..<count, 0..<kept.lowerBound].filter { !$0.isEmpty }
            return Outcome(.ok, removed.isEmpty ? nil : .edit(.list(removed.map { .remove($0) })))
        }.processing { input in
            let count = try input.list()?.count ?? 0
            return count - range.indices(count: count).count
        }
    }
}
