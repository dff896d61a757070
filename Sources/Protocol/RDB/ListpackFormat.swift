public import MartletObjects

/// The two encodings of the size that follows each entry of a listpack.
///
/// They differ for entries of exactly 2^14 - 1, 2^21 - 1 and 2^28 - 1 bytes. Nothing in a file says
/// which it has, and a server can crash on the other one.
public enum ListpackFormat: String, Sendable {
    case old
    /// As Valkey 9.1 and the first releases of Redis 8.8 and 8.10 have it. Later releases of Redis
    /// expect it in RDB versions 14 and 15 only.
    case new

    private static let differingSizes = [1 << 14 - 1, 1 << 21 - 1, 1 << 28 - 1]
    private static let longStringHeaderSize = 5

    /// Whether the formats encode the value differently. Only streams are written as listpacks.
    public static func matters(for value: Value) -> Bool {
        guard case .stream(let stream) = value else { return false }
        return stream.entries.contains { entry in
            entry.fields.contains { differingSizes.contains($0.count + longStringHeaderSize) }
        }
    }

    /// The number of seven-bit groups.
    func width(ofSize size: Int) -> Int {
        (size < 128 ? 1 : 2) + Self.differingSizes.count { self == .old ? size >= $0 : size > $0 }
    }
}
