internal import MartletCommands
public import MartletRESP

/// One command as `MONITOR` shows it.
public struct MonitorEvent: Sendable {
    /// Bytes of a command that are shown. Escaping a value of many megabytes would stall the loop.
    static let shownSizeMax = 64 << 10

    /// `1700000000.000001 [0 127.0.0.1:50000] "set" "key" "value"`, in printable ASCII.
    public let line: String
    private let keys: [[UInt8]]
    /// Of a published message.
    private let channel: [UInt8]?
    private let userID: UInt64

    /// Nil for an administrative command, which Redis does not show either.
    public init?(
        _ arguments: some RequestArguments, by user: User, client: String, database: Int = 0,
        wallUs: UInt64
    ) {
        let uses = CommandUse.all(in: arguments)
        guard let use = uses.last, !use.spec.flags.contains(.admin) else { return nil }
        var line = [UInt8]("\(wallUs / 1_000_000).")
        line += "\(1_000_000 + wallUs % 1_000_000) [\(database) \(client)]".utf8.dropFirst()
        if Redaction.applies(to: use.spec.id) {
            let words = (use.start..<arguments.argumentCount).map { arguments.argument($0) }
            Self.append(ArgumentList(Redaction.redact(words, of: use.spec.id)), to: &line)
        } else {
            Self.append(arguments, to: &line)
        }
        self.line = line.text
        keys = use.keys(in: arguments).map { arguments.argument($0.index) }
        let publishes = use.spec.id.publishes && arguments.argumentCount > use.start + 1
        channel = publishes ? arguments.argument(use.start + 1) : nil
        userID = user.id
    }

    /// About the memory that it takes.
    public var size: Int {
        keys.reduce(line.utf8.count + (channel?.count ?? 0) + 64) { $0 + $1.count + 32 }
    }

    /// A reader who may not read all keys sees its own commands, and those on keys that it may
    /// read. Commands without keys are hidden from it, since their arguments may be key names.
    /// Others' messages are shown only on channels that it may use.
    ///
    /// - Parameter filter: the reader's for `MONITOR`.
    public func isShown(to reader: User, filter: KeyFilter?) -> Bool {
        guard reader.id != userID else { return true }
        if let channel { return reader.mayUse(channel: channel) }
        guard let filter else { return true }
        return !keys.isEmpty && keys.allSatisfy(filter.shows)
    }

    private static func append(_ arguments: some RequestArguments, to line: inout [UInt8]) {
        var room = shownSizeMax
        for index in 0..<arguments.argumentCount {
            guard room > 0 else {
                line += " \"... (\(arguments.argumentCount - index) more arguments)\"".utf8
                return
            }
            let argument = arguments.argument(index)
            line += " \"".utf8
            for byte in argument.prefix(room) { append(escaping: byte, to: &line) }
            if argument.count > room { line += "... (\(argument.count - room) more bytes)".utf8 }
            line += "\"".utf8
            room -= argument.count + 1
        }
    }

    private static func append(escaping byte: UInt8, to line: inout [UInt8]) {
        switch byte {
        case 0x22, 0x5C: line += [0x5C, byte]
        case 0x20..<0x7F: line.append(byte)
        case 0x07: line += "\\a".utf8
        case 0x08: line += "\\b".utf8
        case 0x09: line += "\\t".utf8
        case 0x0A: line += "\\n".utf8
        case 0x0D: line += "\\r".utf8
        default:
            line += "\\x".utf8
            line.appendHexadecimal(byte)
        }
    }
}
