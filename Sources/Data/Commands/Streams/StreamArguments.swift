internal import MartletObjects
internal import MartletRESP

// IDs as commands take them.

extension StreamID {
    /// Parses `ms-sequence` or `ms`.
    init?(argument: ArraySlice<UInt8>, missingSequence: UInt64 = 0) {
        let dash = argument.firstIndex(of: UInt8(ascii: "-"))
        guard argument.count < 128, let ms = Self.number(argument[..<(dash ?? argument.endIndex)]),
            let sequence = dash.map({ Self.number(argument[($0 + 1)...]) }) ?? missingSequence
        else { return nil }
        self.init(ms: ms, sequence: sequence)
    }

    /// Like Redis, it accepts leading spaces, zeros and a sign.
    private static func number(_ text: ArraySlice<UInt8>) -> UInt64? {
        UInt64(String(decoding: text.drop { $0 == UInt8(ascii: " ") }, as: UTF8.self))
    }

    var reply: Reply { .bulk(description) }
}

extension RequestArguments {
    func text(_ index: Int) -> String { String(decoding: argument(index), as: UTF8.self) }

    /// An explicit ID.
    func streamID(_ index: Int) throws(CommandFailure) -> StreamID {
        guard let id = StreamID(argument: argument(index)[...]) else { throw .invalidStreamID }
        return id
    }

    /// In ascending order.
    func distinctStreamIDs(from first: Int) throws(CommandFailure) -> [StreamID] {
        let all = try (first..<argumentCount).map { index throws(CommandFailure) in
            try streamID(index)
        }
        return Set(all).sorted()
    }

    /// An explicit ID, `-` or `+`.
    func streamPosition(_ index: Int, missingSequence: UInt64 = 0) throws(CommandFailure)
        -> StreamID
    {
        if keyword(index) == "-" { return .zero }
        if keyword(index) == "+" { return .max }
        guard let id = StreamID(argument: argument(index)[...], missingSequence: missingSequence)
        else { throw .invalidStreamID }
        return id
    }

    /// The inclusive bound of a range. The argument is a position, or an excluded ID after `(`.
    func streamBound(_ index: Int, isEnd: Bool) throws(CommandFailure) -> StreamID {
        let (text, missing) = (argument(index), isEnd ? UInt64.max : 0)
        guard text.first == UInt8(ascii: "(") else {
            return try streamPosition(index, missingSequence: missing)
        }
        guard let id = StreamID(argument: text.dropFirst(), missingSequence: missing) else {
            throw .invalidStreamID
        }
        guard let bound = isEnd ? id.predecessor : id.successor else {
            throw CommandFailure("ERR invalid \(isEnd ? "end" : "start") ID for the interval")
        }
        return bound
    }

    func requiredInteger(_ index: Int, else message: String) throws(CommandFailure) -> Int64 {
        guard let value = integer(index) else { throw CommandFailure(message) }
        return value
    }

    /// The error for options that a subcommand of `container` does not take.
    func subcommandFailure(of container: String) -> CommandFailure {
        CommandFailure(
            "ERR unknown subcommand or wrong number of arguments for '\(text(1))'. "
                + "Try \(container) HELP.")
    }
}

extension CommandFailure {
    static let invalidStreamID = CommandFailure(
        "ERR Invalid stream ID specified as stream command argument")
    static let noSuchStream = CommandFailure("ERR no such key")
}
