import MartletEssentials
import MartletPeerProtocol
import Testing

@testable import MartletServer

/// Under which numbers members run: who is the one, and who runs beside it.
@Suite struct PeerLivesTests {
    private let lives = PeerLives(life: 1, previousLife: 0)
    private let node = UniqueID(high: 1, low: 2)

    private func hello(_ life: UInt64, after previousLife: UInt64) -> PeerHandshake.Hello {
        PeerHandshake.Hello(
            purpose: .member, clusterID: UniqueID(high: 0, low: 9), nodeID: node,
            number: NodeNumber(rawValue: 2),
            nonce: [UInt8](repeating: 0, count: PeerHandshake.nonceSize), life: life,
            previousLife: previousLife, listedID: UniqueID(high: 0, low: 0))
    }

    @Test func `a run is followed by the next, and a restored one is told of the last`() {
        #expect(lives.admit(node, life: 10) == .known)
        #expect(lives.judge(hello(20, after: 10)) == .fine)
        #expect(lives.admit(node, life: 20) == .replacing)
        #expect(lives.judge(hello(30, after: 5)) == .forgotten(life: 20))
    }

    @Test func `a restored run is told so after this node has restarted, whoever connects first`() {
        let lives = PeerLives(
            life: 2, previousLife: 1, meetings: [node: .init(peerLife: 20, ownLife: 1)])
        #expect(lives.judge(hello(20, after: 10)) == .fine)
        #expect(lives.judge(hello(30, after: 10)) == .forgotten(life: 20))
        #expect(lives.admit(node, life: 30) == .replacing)
        #expect(lives.judge(hello(30, after: 10)) == .forgotten(life: 20))
        #expect(lives.judge(hello(30, after: 20)) == .fine)
    }

    /// The directory is that of run 10; run 20 was on another disk; runs 30 and 40 met nobody.
    @Test func `a rollback is noticed however often the node has restarted alone since`() {
        let lives = PeerLives(
            life: 40, previousLife: 30, pastLives: [10, 30],
            meetings: [node: .init(peerLife: 5, ownLife: 10)])
        #expect(lives.greeting(for: node) == (40, 10))
        // Had the member met run 30, this node would only have failed to store that.
        #expect(lives.forgot(30, by: node, wallMs: 100) == nil)
        #expect(lives.forgot(20, by: node, wallMs: 100) == 40)
        #expect(lives.forgot(20, by: node, wallMs: 100) == nil)
        #expect(lives.greeting(for: node) == (40, 20))
        #expect(lives.link(node, life: 5, at: "there") == .init(peerLife: 5, ownLife: 40))
        #expect(lives.link(node, life: 5, at: "there") == nil)
    }

    @Test func `a copy is refused while its original is connected`() {
        #expect(lives.admit(node, life: 10) == .known)
        lives.link(node, life: 10, at: "there")
        #expect(lives.judge(hello(20, after: 10)) == .copy(address: "there", life: 10))
        lives.unlink(node)
        #expect(lives.judge(hello(20, after: 10)) == .fine)
    }

    @Test func `an original whose copy was let in is refused when it goes on`() {
        #expect(lives.admit(node, life: 10) == .known)
        #expect(lives.admit(node, life: 20) == .replacing)
        #expect(lives.admit(node, life: 10) == .late)
        #expect(lives.judge(hello(10, after: 5)) == .copy(address: "another address", life: 20))
        #expect(lives.judge(hello(20, after: 10)) == .fine)
    }

    /// A member that never missed the original refuses the copy, and one that let the copy in
    /// refuses the original.
    @Test func `of two runs that are both refused, the later one stays`() {
        let original = PeerLives(life: 10, previousLife: 5)
        let copy = PeerLives(life: 20, previousLife: 10)
        for (run, member) in [(original, UInt64(1)), (copy, 2)] {
            run.link(UniqueID(high: 0, low: member), life: 1, at: "there")
        }
        var ended: [UInt64] = []
        for second in UInt64(1)...60 where ended.isEmpty {
            let nowNs = second * 1_000_000_000
            if copy.isCopy(of: 10, nowNs: nowNs) { ended.append(20) }
            // It goes on later than the copy has begun.
            if second > 5, original.isCopy(of: 20, nowNs: nowNs) { ended.append(10) }
        }
        #expect(ended == [10])
    }

    @Test func `what was said long ago makes no copy of a run`() {
        lives.link(node, life: 1, at: "there")
        #expect(!lives.isCopy(of: 0, nowNs: 1_000_000_000))
        #expect(!lives.isCopy(of: 0, nowNs: 100_000_000_000))
        #expect(!lives.isCopy(of: 0, nowNs: 101_000_000_000))
    }
}
