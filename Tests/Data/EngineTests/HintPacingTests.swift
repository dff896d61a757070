import MartletCausality
import MartletEssentials
import MartletObjects
import MartletPeerProtocol
import MartletRecords
import Testing

@testable import MartletEngine

/// Node 3 acknowledges a chunk of hints while the holder has used up its budget.
@Suite struct HintPacingTests {
    private static let target = NodeNumber(rawValue: 3)
    private static let key = ObjectKey(Array("k".utf8))
    private var replica: Replica

    init() throws {
        replica = try Replica()
        keepHint(counter: 1)
        replica.openLinks()
        replica.wait(ms: 20)
        replica.scanHints()
        let id = try #require(replica.handoffs.first).id
        replica.spendBackground(bytes: 1 << 20)
        replica.answer(.handedOver(id: id, windowBytes: 1 << 20, refused: []), from: 3)
        replica.commit()
    }

    private mutating func keepHint(counter: UInt64) {
        var object = Object()
        object.write(
            .assign([7], deadline: .remove),
            dot: Dot(actor: Actor(node: NodeNumber(rawValue: 2), epochMs: 1), counter: counter),
            stamp: .zero, nowMs: 0)
        replica.receive(
            .hint(
                id: counter, target: Self.target, key: PeerKey(Self.key), wantsDurability: false,
                record: object.encoded()))
        replica.loadHints()
        replica.commit()
    }

    private var hasHint: Bool { replica.hints[HintRecord.key(Self.target, Self.key)] != nil }

    @Test mutating func `the deletion waits for the pacer`() {
        #expect(hasHint)
        replica.wait(ms: 3000)
        #expect(!hasHint)
    }

    @Test mutating func `a hint that changes meanwhile stays`() {
        keepHint(counter: 2)
        replica.wait(ms: 3000)
        #expect(hasHint)
    }
}
