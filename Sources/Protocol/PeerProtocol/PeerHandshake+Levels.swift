// Each side names the feature levels that it supports in the first bytes of its nonce:
//
//     "MLVL" (4), lowest level (1), highest level (1), random bytes (10)
//
// On the wire. Release 0.1.0 rejects a handshake with additional fields, but accepts any nonce, and
// the MACs cover both nonces. Its own nonces are entirely random and stand for level 1.

extension PeerHandshake {
    private static let levelsMarker = Array("MLVL".utf8)

    /// A nonce that names the sender's feature levels.
    ///
    /// - Parameter random: `nonceSize` random bytes.
    public static func nonce(naming levels: ClosedRange<UInt8>, random: [UInt8]) -> [UInt8] {
        let head = levelsMarker + [levels.lowerBound, levels.upperBound]
        return head + random.dropFirst(head.count)
    }

    /// The feature levels that the sender of a nonce supports.
    public static func levels(inNonce nonce: [UInt8]) -> ClosedRange<UInt8> {
        guard nonce.count == nonceSize, nonce.starts(with: levelsMarker) else { return 1...1 }
        let (lowest, highest) = (nonce[levelsMarker.count], nonce[levelsMarker.count + 1])
        return lowest <= highest ? lowest...highest : 1...1
    }

    /// Why a node that speaks this version of the peer protocol is refused, and what to do.
    public static func refusal(ofVersion version: UInt8) -> String {
        let own = PeerFrameWriter.protocolVersion
        let remedy =
            version < own
            ? "Release d80b61c cannot run with later releases: stop all nodes, then start them all "
                + "with the new release"
            : "Upgrade one release at a time, and run 'martletctl upgrade finalize' after each"
        return "one node speaks version \(version) of the peer protocol and the other version "
            + "\(own). \(remedy)"
    }
}
