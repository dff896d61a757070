import MartletEssentials
import MartletPeerProtocol
import Testing

@testable import MartletEngine

/// What waits for a later topology.
@Suite struct EarlyMessagesTests {
    @Test func `a refusal that came twice is taken once`() {
        var early = EarlyMessages()
        let refusals: [(id: UInt64, node: UInt16)] = [(1, 2), (1, 2), (2, 2), (1, 3)]
        for (id, node) in refusals {
            early.append(
                EarlyMessages.Waiting(
                    message: .refused(id: id, .epoch), node: NodeNumber(rawValue: node),
                    link: LinkID(rawValue: 1), header: PeerFrameHeader(epoch: 2, fence: 2),
                    deadlineNs: EarlyMessages.timeoutNs))
        }
        let taken = early.take().map(\.node.rawValue)
        #expect(taken == [2, 2, 3])
        let left = early.take()
        #expect(left.isEmpty)
    }
}
