internal import MartletObjects
internal import MartletRESP

/// The arguments of `XREAD` or `XREADGROUP`.
struct StreamReadOptions: Sendable {
    struct Source: Sendable {
        let key: [UInt8]
        /// Nil for `$`, `+` and `>`.
        var after: StreamID?
        /// `+`
        let wantsLast: Bool
    }

    var sources: [Source] = []
    private(set) var member: (group: [UInt8], consumer: [UInt8])?
    private(set) var countMax = Int64.max
    /// Nil without `BLOCK`; 0 for no limit.
    private(set) var timeoutMs: UInt64?
    private(set) var awaitsAck = true
    /// `CLAIM`: pending entries that have been idle this long are delivered first.
    private(set) var claimMs: Int64?

    init(_ arguments: any RequestArguments, hasGroup: Bool) throws(CommandFailure) {
        let first = try readOptions(arguments, hasGroup: hasGroup)
        let count = (arguments.argumentCount - first) / 2
        guard first + 2 * count == arguments.argumentCount else {
            let (name, sign) = hasGroup ? ("xreadgroup", ">") : ("xread", "$")
            throw CommandFailure(
                "ERR Unbalanced '\(name)' list of streams: for each stream key an ID or "
                    + "'\(sign)' must be specified.")
        }
        guard member != nil || !hasGroup else {
            throw CommandFailure("ERR Missing GROUP option for XREADGROUP")
        }
        for index in first..<first + count {
            let after = try Self.position(arguments, at: index + count, hasGroup: hasGroup)
            sources.append(
                Source(
                    key: arguments.argument(index), after: after,
                    wantsLast: arguments.keyword(index + count) == "+"))
        }
    }

    /// Returns the index of the first key. `KeySpec(streamsFrom:)` must find the same.
    private mutating func readOptions(_ arguments: any RequestArguments, hasGroup: Bool)
        throws(CommandFailure) -> Int
    {
        func requireGroup(for option: String) throws(CommandFailure) {
            guard !hasGroup else { return }
            throw CommandFailure(
                "ERR The \(option) option is only supported by XREADGROUP. You called XREAD "
                    + "instead.")
        }
        var index = 1
        while index < arguments.argumentCount {
            let (keyword, left) = (arguments.keyword(index), arguments.argumentCount - index - 1)
            switch keyword {
            case "streams" where left > 0: return index + 1
            case "block" where left > 0:
                let ms = try arguments.requiredInteger(
                    index + 1, else: "ERR timeout is not an integer or out of range")
                guard ms >= 0 else { throw CommandFailure("ERR timeout is negative") }
                timeoutMs = UInt64(ms)
            case "count" where left > 0:
                let count = try arguments.requiredInteger(index + 1)
                countMax = count > 0 ? count : .max
            case "group" where left > 1:
                try requireGroup(for: "GROUP")
                member = (arguments.argument(index + 1), arguments.argument(index + 2))
            case "claim" where left > 0:
                try requireGroup(for: "CLAIM")
                claimMs = try arguments.requiredInteger(
                    index + 1, else: "ERR min-idle-time is not an integer or out of range")
                guard claimMs ?? 0 >= 0 else {
                    throw CommandFailure("ERR min-idle-time must be a positive integer")
                }
            case "noack":
                try requireGroup(for: "NOACK")
                awaitsAck = false
            default: throw .syntax
            }
            index += Self.width(of: keyword)
        }
        throw .syntax
    }

    /// The number of arguments that an option takes up.
    fileprivate static func width(of option: Keyword) -> Int {
        option == "group" ? 3 : ["block", "count", "claim"].contains(option) ? 2 : 1
    }

    private static func position(_ arguments: any RequestArguments, at index: Int, hasGroup: Bool)
        throws(CommandFailure) -> StreamID?
    {
        switch arguments.keyword(index) {
        case "$" where hasGroup, "+" where hasGroup:
            let sign = arguments.text(index)
            throw CommandFailure(
                "ERR The \(sign) ID is meaningless in the context of XREADGROUP: you want to "
                    + "read the history of this consumer by specifying a proper ID, or use the > "
                    + "ID to get new messages. The \(sign) ID would just return an empty result "
                    + "set.")
        case ">" where !hasGroup:
            throw CommandFailure(
                "ERR The > ID can be specified only when calling XREADGROUP using the GROUP "
                    + "<group> <consumer> option.")
        case "$", "+", ">": return nil
        default:
            let id = try arguments.streamID(index)
            // As in Redis, the greatest ID stands for `>`.
            return hasGroup && id == .max ? nil : id
        }
    }
}

extension KeySpec {
    /// The first half of the arguments after `STREAMS`.
    ///
    /// - Parameter first: where `COMMAND INFO` tells clients to start looking for that word.
    init(streamsFrom first: Int) {
        self.init(halfAfter: "STREAMS", from: first, [.readOnly, .access]) { arguments, start in
            var index = start + 1
            while index < arguments.argumentCount {
                let keyword = arguments.keyword(index)
                if keyword == "streams" { return index + 1 }
                index += StreamReadOptions.width(of: keyword)
            }
            return nil
        }
    }
}
