internal import MartletEssentials
internal import MartletPlatform
internal import Synchronization

/// Slows the guessing of the password by where it comes from, over all connections. Any thread.
///
/// An address has some wrong passwords free, and gets another each quarter of a second; past that
/// nothing it says is looked at, so that nobody learns whether it was right. The same wrong one
/// again is no guess: a program that was set up wrongly, and tries for ever, keeps those beside it
/// from nothing. But it is refused no faster, over however many connections.
public final class LoginGuard: Sendable {
    /// A whole deployment may have the wrong passwords of its last few changes.
    static let guessesFree: UInt64 = 20
    static let guessNs: UInt64 = 250_000_000
    /// Clients wait for an answer about so long.
    static let refusalNsMax: UInt64 = 5_000_000_000
    /// The wrong passwords that an address is known for, the last ones.
    private static let knownMax = 8
    /// Past this many addresses the one that has guessed least lately is forgotten.
    private static let placesMax = 4096

    private struct Attempts {
        /// When all its guesses are paid for.
        var paidNs: UInt64 = 0
        /// When the last of its wrong passwords is refused.
        var refusedNs: UInt64 = 0
        /// Fingerprints, newest last.
        var known: [UInt64] = []
    }

    /// By `SocketAddress.neighbourhood`.
    private let places = Mutex<[String: Attempts]>([:])
    /// So that fingerprints tell nothing.
    private let key = Cryptography.secureRandomBytes(count: 32)

    public init() {}

    /// After how many seconds the address may try again; nil when it may now.
    public func pauseSeconds(for address: String, nowNs: UInt64) -> UInt64? {
        let name = Self.name(address)
        let paidNs = places.withLock { $0[name]?.paidNs ?? 0 }
        let freeNs = nowNs + Self.guessesFree * Self.guessNs
        guard paidNs >= freeNs else { return nil }
        return (paidNs - freeNs) / 1_000_000_000 + 1
    }

    /// Returns for how many milliseconds the refusal is to be held back.
    @discardableResult
    public func noteWrong(_ password: [UInt8], from address: String, nowNs: UInt64) -> UInt64 {
        let name = Self.name(address)
        let code = Cryptography.hmacSHA256(key: key, message: password)
        let fingerprint = code.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        return places.withLock { places in
            var place = places[name] ?? Attempts()
            place.refusedNs = min(
                max(place.refusedNs, nowNs) + Self.guessNs, nowNs + Self.refusalNsMax)
            if !place.known.contains(fingerprint) {
                place.known = place.known.suffix(Self.knownMax - 1) + [fingerprint]
                place.paidNs = max(place.paidNs, nowNs) + Self.guessNs
            }
            if places[name] == nil, places.count >= Self.placesMax,
                let least = places.min(by: { $0.value.paidNs < $1.value.paidNs })
            {
                places[least.key] = nil
            }
            places[name] = place
            return (place.refusedNs - nowNs) / 1_000_000
        }
    }

    private static func name(_ address: String) -> String {
        SocketAddress(address)?.neighbourhood ?? address
    }
}
