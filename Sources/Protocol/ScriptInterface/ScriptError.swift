public import MartletRESP

/// Why a script or a library was refused.
public struct ScriptError: Error, Equatable {
    /// The text for the client, with its error code.
    public let message: String

    public init(_ message: String) { self.message = message }

    public var reply: Reply { .error(message) }
}
