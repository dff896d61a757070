import MartletPeerProtocol
import Testing

@Suite struct HandshakeLevelTests {
    private let random = Array(UInt8(100)..<116)

    @Test func `a nonce names its sender's levels and keeps ten random bytes`() {
        let nonce = PeerHandshake.nonce(naming: 2...3, random: random)
        #expect(nonce == Array("MLVL".utf8) + [2, 3] + random.suffix(10))
        #expect(PeerHandshake.levels(inNonce: nonce) == 2...3)
    }

    @Test func `any other nonce stands for level 1`() {
        let reversed = Array("MLVL".utf8) + [3, 2] + random.suffix(10)
        for nonce in [random, reversed, Array("MLVL".utf8)] {
            #expect(PeerHandshake.levels(inNonce: nonce) == 1...1)
        }
    }
}
