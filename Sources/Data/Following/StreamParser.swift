internal import MartletEssentials
public import MartletRDB

/// A command of the replication stream, and its place there.
public struct StreamCommand: Sendable, Equatable {
    public let command: AOFCommand
    /// Where to continue in order to run it again, and in order to run the next one.
    public let start: Checkpoint.Position
    public let end: Checkpoint.Position
    /// Whether an `EXEC` is still to come.
    public let isInTransaction: Bool
}

/// Reads the commands of a replication stream from chunks of any size, and counts their offsets.
///
/// It can begin at any command, also inside a transaction. Memory is allocated as bytes arrive,
/// never by an announced size.
public struct StreamParser: Sendable {
    private enum State {
        case count, size
        case argument(remaining: Int)
        case lineEnd(isAtReturn: Bool)
    }

    /// Counted for each argument besides its bytes, which bounds the number of short ones.
    private static let argumentOverhead = 48
    /// A marker, 18 digits and a carriage return.
    private static let lineSizeMax = 20

    private let commandSizeMax: Int
    private var start: Checkpoint.Position
    private var offset: Int
    private var isInTransaction = false
    private var state = State.count
    private var line: [UInt8] = []
    private var arguments: [[UInt8]] = []
    private var missingCount = 0
    /// What the command may still take; negative once its arguments are being skipped.
    private var budget = 0

    /// - Parameter commandSizeMax: a larger command keeps only its first arguments.
    public init(at position: Checkpoint.Position, commandSizeMax: Int) {
        (start, offset, self.commandSizeMax) = (position, position.offset, commandSizeMax)
    }

    public mutating func parse(_ bytes: [UInt8]) throws(ReplicationError) -> [StreamCommand] {
        var (commands, index) = ([StreamCommand](), 0)
        while index < bytes.count {
            let byte = bytes[index]
            var count = 1
            switch state {
            case .count, .size: try takeLineByte(byte, at: offset + index)
            case .argument(let remaining):
                count = min(remaining, bytes.count - index)
                if budget >= 0 { arguments[arguments.count - 1] += bytes[index..<index + count] }
                state =
                    count < remaining
                    ? .argument(remaining: remaining - count) : .lineEnd(isAtReturn: true)
            case .lineEnd(let isAtReturn):
                guard byte == UInt8(ascii: isAtReturn ? "\r" : "\n") else {
                    throw .init("an argument is longer than declared, at offset \(offset + index)")
                }
                state = isAtReturn ? .lineEnd(isAtReturn: false) : missingCount > 0 ? .size : .count
                if case .count = state { commands.append(try finish(at: offset + index + 1)) }
            }
            index += count
        }
        offset += bytes.count
        return commands
    }

    private mutating func takeLineByte(_ byte: UInt8, at offset: Int) throws(ReplicationError) {
        guard byte == UInt8(ascii: "\n") else {
            guard line.count < Self.lineSizeMax else { throw Self.malformed(at: offset) }
            return line.append(byte)
        }
        defer { line.removeAll(keepingCapacity: true) }
        let isCount = if case .count = state { true } else { false }
        guard line.count > 2, line[0] == UInt8(ascii: isCount ? "*" : "$"),
            line.last == UInt8(ascii: "\r"),
            let number = Int64(decimal: line, in: 1..<line.count - 1).map(Int.init),
            number >= (isCount ? 1 : 0)
        else { throw Self.malformed(at: offset) }
        guard !isCount else {
            return (missingCount, budget, state) = (number, commandSizeMax, .size)
        }
        missingCount -= 1
        if budget >= 0 { budget -= number + Self.argumentOverhead }
        if budget >= 0 { arguments.append([]) }
        state = number > 0 ? .argument(remaining: number) : .lineEnd(isAtReturn: true)
    }

    private static func malformed(at offset: Int) -> ReplicationError {
        ReplicationError("expected a command, at offset \(offset)")
    }

    private mutating func finish(at offset: Int) throws(ReplicationError) -> StreamCommand {
        guard !arguments.isEmpty else { throw Self.malformed(at: offset) }
        let command = AOFCommand(
            database: start.database, arguments: arguments, isTooLarge: budget < 0)
        arguments = []
        var end = Checkpoint.Position(.stream, offset: offset, database: start.database)
        switch command.name {
        case "select":
            guard let number = command.integer(at: 1), number >= 0 else {
                throw .init("invalid SELECT, before offset \(offset)")
            }
            end.database = UInt64(number)
        case "multi": isInTransaction = true
        case "exec": isInTransaction = false
        default: break
        }
        defer { start = end }
        return StreamCommand(
            command: command, start: start, end: end, isInTransaction: isInTransaction)
    }
}
