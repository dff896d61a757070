internal import MartletPlacement
internal import MartletRESP

/// Commands that move or copy a value to another key or database.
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
        CommandSpec(
            "move", arity: 3, group: .generic, since: "1.0.0",
            flags: [.write, .fast],
            categories: [.keyspace, .write, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(1)",
            summary: "Move a key to another database",
            run: .plan(KeyCopy.init(move:))),
    ]
}

/// Moves or copies a value and its TTL to another key.
///
/// The destination is written before the source is deleted, and the source is deleted only if it
/// has not changed. So a failure or a race may leave both keys, but never neither.
private struct KeyCopy: MultiKeyCommand {
    private enum Command: Sendable { case rename, renameIfAbsent, copy, move }

    private enum Stage: Sendable {
        case new, reading, deleting
        case writing(ValueTransfer.Snapshot)
    }

    private let command: Command
    private let source: [UInt8]
    private let destination: [UInt8]
    private var replaces: Bool
    private var database = Database.zero
    /// Nil for the source's.
    private var destinationDatabase: Database?
    private var stage = Stage.new

    private init(_ command: Command, _ arguments: any RequestArguments) {
        self.command = command
        source = arguments.argument(1)
        destination = command == .move ? source : arguments.argument(2)
        replaces = command == .rename
    }

    init(rename arguments: any RequestArguments) { self.init(.rename, arguments) }

    init(renameIfAbsent arguments: any RequestArguments) { self.init(.renameIfAbsent, arguments) }

    init(move arguments: any RequestArguments) throws(CommandFailure) {
        self.init(.move, arguments)
        destinationDatabase = try Database(argument: arguments.argument(2))
    }

    init(copy arguments: any RequestArguments) throws(CommandFailure) {
        self.init(.copy, arguments)
        var index = 3
        while index < arguments.argumentCount {
            switch arguments.keyword(index) {
            case .replace: replaces = true
            case .db where index + 1 < arguments.argumentCount:
                index += 1
                destinationDatabase = try Database(argument: arguments.argument(index))
            default: throw .syntax
            }
            index += 1
        }
    }

    var namedDatabase: Database? { destinationDatabase }

    mutating func select(_ database: Database) { self.database = database }

    private var isRename: Bool { command == .rename || command == .renameIfAbsent }

    private var isSameKey: Bool {
        source == destination && destinationDatabase ?? database == database
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        switch stage {
        case .new:
            guard isRename || !isSameKey else {
                return .finished(.error("ERR source and destination objects are the same"))
            }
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
            return .finished(isRename ? .error("ERR no such key") : .integer(0))
        }
        if isSameKey { return .finished(command == .rename ? .ok : .integer(0)) }
        stage = .writing(snapshot)
        let write = snapshot.write(replacing: replaces)
        return .requests([
            KeyRequest(key: destination, operation: write, database: destinationDatabase)
        ])
    }
}
