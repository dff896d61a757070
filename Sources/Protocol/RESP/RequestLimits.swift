/// How much a client may ask of the request parser. Each bound can be changed between two commands.
public struct RequestLimits: Sendable, Equatable {
    /// Words of one command: what a loop can read without keeping others waiting. Redis' bound was
    /// four times as many until version 7.
    public var argumentCountMax = 1 << 18
    /// Bytes of one word. The default leaves room for a value of 16 MiB and a few bytes about it.
    public var argumentSizeMax = (16 << 20) + (64 << 10)
    /// Bytes of a whole command as it stands on the wire: four of the largest values.
    public var commandSizeMax = 64 << 20
    /// Bytes of the strings in the reply to one command.
    public var replySizeMax = Self.replySizeMaxFloor
    /// Bytes of an inline command and of a length line: Redis' `PROTO_INLINE_MAX_SIZE`.
    public var lineSizeMax = 64 << 10
    /// Whether only so much is accepted as `AUTH` and `HELLO` need: the client has yet to prove who
    /// it is, so it must not make the server keep much for it.
    public var isRestricted = false

    /// The default of `client-output-limit`. A lower setting does not lower `replySizeMax`, since
    /// a client that reads fast enough can take a larger reply.
    public static let replySizeMaxFloor = 64 << 20
    /// Words of one command before `AUTH`, as in Redis.
    public static let restrictedArgumentCountMax = 10
    /// Bytes of one word before `AUTH`, as in Redis.
    public static let restrictedArgumentSizeMax = 16 << 10
    /// Places in the parser's buffer are kept in 32 bits.
    public static let commandSizeLimit = 1 << 31

    public init() {}

    /// The error for a command that has not come through the parser, and is too large for it.
    public func refusal(of arguments: [[UInt8]]) -> Reply? {
        guard arguments.allSatisfy({ $0.count <= argumentSizeMax }) else {
            return .error("ERR string exceeds maximum allowed size (proto-max-bulk-len)")
        }
        guard arguments.reduce(0, { $0 + $1.count }) > commandSizeMax else { return nil }
        return .error("ERR command exceeds maximum allowed size (\(commandSizeMax) bytes)")
    }
}
