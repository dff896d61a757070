internal import MartletPlatform

/// A password. It says what it is only when asked by name, so that no log line, error message or
/// crash report can show it by accident.
public struct Secret: Sendable, Equatable, CustomStringConvertible, CustomReflectable {
    /// The password itself; empty when none is set.
    public let revealed: String

    public init(_ text: String) { revealed = text }

    /// Compares bytes: strings that differ only in their Unicode normalization are equal in Swift.
    public static func == (left: Secret, right: Secret) -> Bool {
        left.revealed.utf8.elementsEqual(right.revealed.utf8)
    }

    public var isSet: Bool { !revealed.isEmpty }

    /// What is shown of one that is set. None can be called so: tools write back what they read.
    static let shownWhenSet = "(set)"

    /// What may be shown: whether one is set.
    public var description: String { isSet ? Self.shownWhenSet : "" }

    public var customMirror: Mirror { Mirror(reflecting: description) }

    /// The SHA-256 digest; nil if no password is set.
    public var digest: [UInt8]? { isSet ? Cryptography.sha256(Array(revealed.utf8)) : nil }
}
