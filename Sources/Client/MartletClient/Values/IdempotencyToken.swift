/// Names one write, so that it takes effect at most once however often it is sent: see
/// ``Martlet/once(_:)``. It may be kept as text, and given to another process.
public struct IdempotencyToken: Sendable, Hashable, LosslessStringConvertible {
    private var name: String
    /// After that time nodes refuse it, and soon forget it; in milliseconds since 1970.
    public let untilUnixMs: UInt64

    /// A new one, of 128 random bits.
    ///
    /// - Parameter window: how long it can be used, by this machine's clock.
    public init(window: Duration = .seconds(300)) {
        name = String(UInt128.random(in: 0 ... .max), radix: 36)
        untilUnixMs = unixMs() + window.clampedNs / 1_000_000
    }

    /// Nil for text that is not the `description` of a token.
    public init?(_ description: String) {
        let parts = description.split(separator: ":", maxSplits: 1)
        guard parts.count == 2, let untilMs = UInt64(parts[0]) else { return nil }
        (name, untilUnixMs) = (String(parts[1]), untilMs)
    }

    public var description: String { "\(untilUnixMs):\(name)" }

    /// The token for a second command of the same call.
    func derived(_ suffix: String) -> IdempotencyToken {
        var token = self
        token.name += "/" + suffix
        return token
    }

    var words: [[UInt8]] { ["ONCE", name, "UNTIL", "\(untilUnixMs)"].map(\.storedBytes) }
}
