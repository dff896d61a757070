internal import MartletRESP

/// Commands that move or copy a value to another key.
enum RenameCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "rename", arity: 3, group: .generic, since: "1.0.0",
            flags: [.write],
            categories: [.keyspace, .write, .slow],
            keys: [
                KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .delete]),
                KeySpec(from: 2, last: 0, step: 1, [.overwrite, .update]),
            ],
            complexity: "O(1)",
            summary: "Rename a key",
            run: .plan(KeyCopy.init(rename:))),
        CommandSpec(
            "renamenx", arity: 3, group: .generic, since: "1.0.0",
            flags: [.write, .fast],
            categories: [.keyspace, .write, .fast],
            keys: [
                KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .delete]),
                KeySpec(from: 2, last: 0, step: 1, [.overwrite, .insert]),
            ],
            complexity: "O(1)",
            summary: "Rename a key, only if the new key does not exist",
            run: .plan(KeyCopy.init(renameIfAbsent:))),
        CommandSpec(
            "copy", arity: -3, group: .generic, since: "6.2.0",
            flags: [.write, .denyoom],
            categories: [.keyspace, .write, .slow],
            keys: [
                KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access]),
                KeySpec(from: 2, last: 0, step: 1, [.overwrite, .update]),
            ],
            complexity: """
                O(N) worst case for collections, where N is the number of nested items. O(1) for\
                 string values.
                """,
            summary: "Copy a key",
            run: .plan(KeyCopy.init(copy:))),
    ]
}

/// Moves or copies a value and its TTL to another key.
///
/// The destination is written before the source is deleted, and the source is deleted only if it
/// has not changed. So a failure or a race may leave both keys, but never neither.
private struct KeyCopy: MultiKeyCommand {
    private enum Command: Sendable { case rename, renameIfAbsent, copy }

    private enum Stage: Sendable {
        case new, reading, deleting
        case writing(ValueTransfer.Snapshot)
    }

    private let command: Command
    private let source: [UInt8]
    private let destination: [UInt8]
    private let replaces: Bool
    private var stage = Stage.new

    private init(_ command: Command, _ arguments: any RequestArguments, replaces: Bool) {
        self.command = command
        source = arguments.argument(1)
        destination = arguments.argument(2)
        self.replaces = replaces
    }

    init(rename arguments: any RequestArguments) { self.init(.rename, arguments, replaces: true) }

    init(renameIfAbsent arguments: any RequestArguments) {
        self.init(.renameIfAbsent, arguments, replaces: false)
    }

    init(copy arguments: any RequestArguments) throws(CommandFailure) {
        self.init(.copy, arguments, replaces: try Self.parseCopyOptions(arguments))
        if source == destination {
            throw CommandFailure("ERR source and destination objects are the same")
        }
    }

    /// Returns whether the destination may be overwritten.
    private static func parseCopyOptions(
        _ arguments: any RequestArguments
    ) throws(CommandFailure) -> Bool {
        var replaces = false
        var index = 3
        while index < arguments.argumentCount {
            switch arguments.keyword(index) {
            case .replace: replaces = true
            case .db where index + 1 < arguments.argumentCount:
                index += 1
                let database = try arguments.requiredInteger(index)
                guard database.magnitude <= Int32.max else { throw .notAnInteger }
                // There is one database, as in a Redis cluster.
                guard database == 0 else { throw CommandFailure("ERR DB index is out of range") }
            default: throw .syntax
            }
            index += 1
        }
        return replaces
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        switch stage {
        case .new:
            stage = .reading
            return .each([source], Operation("martlet.read"))
        case .reading: return writeDestination(replies[0])
        case .writing(let snapshot):
            guard replies[0] != .null else { return .finished(.integer(0)) }
            if command == .copy { return .finished(.integer(1)) }
            stage = .deleting
            return .each([source], snapshot.deleteIfUnchanged)
        case .deleting: return .finished(command == .rename ? .ok : .integer(1))
        }
    }

    private mutating func writeDestination(_ entry: Reply) -> MultiKeyPlan.Step {
        guard let snapshot = ValueTransfer.Snapshot(entry) else {
            return .finished(command == .copy ? .integer(0) : .error("ERR no such key"))
        }
        if source == destination {
            return .finished(command == .rename ? .ok : .integer(0))
        }
        stage = .writing(snapshot)
        return .each([destination], snapshot.write(replacing: replaces))
    }
}
