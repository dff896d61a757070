internal import MartletRESP

/// An error reply: why a command was not carried out, in Redis' words.
public struct CommandFailure: Error, Sendable, Equatable {
    /// The code, a space and the text: `ERR syntax error`.
    public let text: String

    public init(_ text: String) { self.text = ErrorLine.defusing(text) }

    /// Whether an error says that there is no such command, or none of so many words.
    public static func saysNoCommand(_ text: String) -> Bool {
        text.hasPrefix("ERR unknown") || text.hasPrefix("ERR wrong number of arguments")
    }

    public static let syntax = CommandFailure("ERR syntax error")
    static let notAnInteger = CommandFailure("ERR value is not an integer or out of range")
    static let notAFloat = CommandFailure("ERR value is not a valid float")
    static let tooLarge = CommandFailure(
        "ERR string exceeds maximum allowed size (proto-max-bulk-len)")

    public static let wrongType = CommandFailure(
        "WRONGTYPE Operation against a key holding the wrong kind of value")

    static func collectionTooLarge(sizeMax: Int) -> CommandFailure {
        CommandFailure(
            "ERR collection exceeds maximum allowed size (collection-max is \(sizeMax) bytes, and "
                + "each element counts its length plus about 128): remove elements or use more keys"
        )
    }

    static let keyTooLarge = CommandFailure(
        "ERR key exceeds maximum allowed size (\(KeyRequest.keySizeMax) bytes)")

    static func invalidExpireTime(_ command: String) -> CommandFailure {
        CommandFailure("ERR invalid expire time in '\(command)' command")
    }
}
