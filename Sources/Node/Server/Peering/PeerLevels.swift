internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform

/// The feature levels that nodes name in the nonces of their handshake.
enum PeerLevels {
    /// A fresh nonce that names this build's levels.
    static func nonce() -> [UInt8] {
        PeerHandshake.nonce(
            naming: FeatureLevel.lowest.rawValue...FeatureLevel.highest.rawValue,
            random: Cryptography.secureRandomBytes(count: PeerHandshake.nonceSize))
    }

    static func named(in nonce: [UInt8]) -> ClosedRange<FeatureLevel> {
        let levels = PeerHandshake.levels(inNonce: nonce)
        return FeatureLevel(rawValue: levels.lowerBound)...FeatureLevel(rawValue: levels.upperBound)
    }
}
