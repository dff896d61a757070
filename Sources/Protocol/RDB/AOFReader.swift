internal import MartletEssentials

/// One command of an append-only file (AOF).
public struct AOFCommand: Sendable, Equatable {
    public var database: UInt64
    /// Never empty. If the command `isTooLarge`, only those within the size limit.
    public var arguments: [[UInt8]]
    public var isTooLarge = false

    public init(database: UInt64, arguments: [[UInt8]], isTooLarge: Bool = false) {
        (self.database, self.arguments, self.isTooLarge) = (database, arguments, isTooLarge)
    }

    /// In lower case.
    public var name: String { keyword(at: 0) ?? "" }

    /// An argument in lower case; nil if it is missing, or too long for a name or an option.
    public func keyword(at index: Int) -> String? {
        guard index < arguments.count, arguments[index].count <= 64 else { return nil }
        return String(decoding: arguments[index], as: UTF8.self).lowercased()
    }

    public func integer(at index: Int) -> Int64? {
        index < arguments.count ? Int64(decimal: arguments[index]) : nil
    }
}

/// Reads the commands of an AOF: RESP arrays of bulk strings, between `#` comment lines.
///
/// `SELECT`, `MULTI` and `EXEC` are interpreted here. As in Redis, a transaction counts only once
/// its `EXEC` has been read.
public struct AOFReader: Sendable {
    /// Redis' default limit for a client's pending input, which includes a transaction.
    private static let transactionSizeMax = 1 << 30
    private static let lineSizeMax = 1024
    /// Counted for each argument besides its bytes, which bounds the number of short ones.
    private static let argumentOverhead = 8

    private let commandSizeMax: Int
    private var database: UInt64 = 0
    /// The rest of a complete transaction.
    private var queued: ArraySlice<AOFCommand> = []

    public static func startsFile(_ input: inout RDBInput) throws -> Bool {
        try [[UInt8(ascii: "*")], [UInt8(ascii: "#")]].contains(input.peek(1))
    }

    /// - Parameter commandSizeMax: for all arguments together plus 8 bytes each.
    public init(commandSizeMax: Int) { self.commandSizeMax = commandSizeMax }

    /// Nil at the end. Throws `RDBError.truncated` if that is inside a command or a transaction.
    public mutating func next(from input: inout RDBInput) throws -> AOFCommand? {
        if let command = queued.popFirst() { return command }
        var transaction: (start: Int, commands: [AOFCommand])?
        while let command = try readCommand(from: &input) {
            switch command.name {
            case "select":
                guard let number = command.integer(at: 1), number >= 0 else {
                    throw RDBError.corrupt("invalid SELECT")
                }
                database = UInt64(number)
            case "multi":
                guard transaction == nil else { throw RDBError.corrupt("nested MULTI") }
                transaction = (input.offset, [])
            case "exec":
                queued = transaction?.commands[...] ?? []
                transaction = nil
                if let command = queued.popFirst() { return command }
            case "discard": transaction = nil
            default:
                guard let start = transaction?.start else { return command }
                guard input.offset - start <= Self.transactionSizeMax else {
                    throw RDBError.unsupported("a transaction of more than 1 GiB")
                }
                transaction?.commands.append(command)
            }
        }
        guard transaction == nil else { throw RDBError.truncated }
        return nil
    }

    private func readCommand(from input: inout RDBInput) throws -> AOFCommand? {
        while try input.peek(1) == [UInt8(ascii: "#")] { _ = try Self.readToLineEnd(from: &input) }
        guard try !input.isAtEnd() else { return nil }
        let count = try Self.readNumber(after: "*", from: &input)
        guard count > 0 else { throw RDBError.corrupt("empty command") }
        var command = AOFCommand(database: database, arguments: [])
        var budget = commandSizeMax
        for _ in 0..<count {
            let size = try Self.readNumber(after: "$", from: &input)
            if command.isTooLarge || size > budget - Self.argumentOverhead {
                command.isTooLarge = true
                try input.skip(size)
            } else {
                command.arguments.append(try input.readBytes(size))
                budget -= Int(size) + Self.argumentOverhead
            }
            guard try input.readByte() == UInt8(ascii: "\r"),
                try input.readByte() == UInt8(ascii: "\n")
            else { throw RDBError.corrupt("an argument is longer than declared") }
        }
        guard !command.arguments.isEmpty else { throw RDBError.corrupt("invalid command name") }
        return command
    }

    private static func readNumber(
        after marker: Unicode.Scalar, from input: inout RDBInput
    ) throws -> UInt64 {
        guard try input.readByte() == UInt8(ascii: marker),
            let number = Int64(decimal: try readToLineEnd(from: &input)), number >= 0
        else { throw RDBError.corrupt("expected a command") }
        return UInt64(number)
    }

    private static func readToLineEnd(from input: inout RDBInput) throws -> [UInt8] {
        var line: [UInt8] = []
        while case let byte = try input.readByte(), byte != UInt8(ascii: "\n") {
            guard line.count < lineSizeMax else { throw RDBError.corrupt("a line is too long") }
            line.append(byte)
        }
        if line.last == UInt8(ascii: "\r") { line.removeLast() }
        return line
    }
}
