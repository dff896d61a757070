/// An error of a node, and what it says about its command.
///
/// The rules are those of the articles Guarantees and Operations; a test looks up the words below
/// in the nodes' source.
public struct ErrorLine: Sendable {
    /// The first word, such as `NOQUORUM`.
    public let code: String
    public let message: String

    public init(_ text: String) {
        let space = text.firstIndex(of: " ") ?? text.endIndex
        code = String(text[..<space])
        message = String(text[space...].drop { $0 == " " })
    }

    /// Whether the command has changed nothing, and will not.
    public var saysNothingWasDone: Bool {
        guard !message.hasPrefix(Self.partly), !message.hasSuffix(Self.late) else { return false }
        return Self.refusingCodes.contains(code) || Self.refusals.contains { message.contains($0) }
    }

    /// Of these every error means that nothing was begun, but for `partly` and `late`.
    private static let refusingCodes = [
        "ERR", "OVERLOADED", "CLOCK", "DISKFULL", "NOAUTH", "WRONGPASS", "BUSYKEY", "NOPROTO",
    ]

    package static let partly = "the command was carried out in part"
    package static let late = "the answer could not be stored in time"
    /// Of codes that leave open what was done, the words that do not.
    package static let refusals = [
        " can be reached", "no primary of the key answered",
        "members are changing; writes are held", "the cluster's topology is changing",
        "the token could not be claimed",
    ]
}
