internal import MartletEssentials
internal import MartletRESP

/// The arguments of `DCHANGES cursor [MATCH pattern] [COUNT n] [BLOCK ms]`, or of
/// `DCHANGES cursor SCOPES`.
public struct ChangesRequest: Sendable, Equatable {
    static let spec = CommandSpec(
        "dchanges", arity: -2, group: .martlet, since: "0.3.0",
        flags: [.readonly, .noscript, .noMulti, .blocking],
        categories: [.keyspace, .read, .slow, .blocking],
        complexity: "O(N + M) where N is the number of journal entries read and M that of members",
        summary: "Get the keys that have changed since a cursor", run: .sessionAlone)

    /// A page is merged on the event loop. A larger `COUNT` is lowered to this.
    private static let countMax = 5000

    /// Nil for `$`.
    public let cursor: [UInt8]?
    /// Nil matches everything.
    public private(set) var match: Glob?
    /// The most keys in the reply.
    public private(set) var count = 1000
    /// Nil if the command does not wait; 0 waits without a limit.
    public private(set) var blockMs: UInt64?
    public private(set) var wantsScopes = false

    /// Reads a whole command, its name included.
    public init(arguments: [[UInt8]]) throws(CommandFailure) {
        guard arguments.count >= 2 else { throw .syntax }
        cursor = arguments[1] == [UInt8(ascii: "$")] ? nil : arguments[1]
        if arguments.count == 3, Keyword(arguments[2]) == "scopes" {
            wantsScopes = true
            return
        }
        for index in stride(from: 2, to: arguments.count, by: 2) {
            guard index + 1 < arguments.count else { throw .syntax }
            let value = arguments[index + 1]
            switch Keyword(arguments[index]) {
            case "count": count = min(try ScanRequest.count(value), Self.countMax)
            case "match": match = try ScanRequest.match(value)
            case "block":
                guard let ms = Int64(decimal: value) else {
                    throw CommandFailure("ERR timeout is not an integer or out of range")
                }
                guard ms >= 0 else { throw CommandFailure("ERR timeout is negative") }
                blockMs = UInt64(ms)
            default: throw .syntax
            }
        }
    }
}

extension CommandID {
    public static let dynamoChanges = CommandID(named: "dchanges")
}
