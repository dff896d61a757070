import MartletCommands
import MartletPeerProtocol
import MartletRESP
import Testing

@testable import MartletServer
@testable import MartletSessions

/// Replies that pile up are dropped only if their requests are reads.
@Suite struct GatheredReplyTests {
    private let large = [UInt8](repeating: 0, count: 100_000)

    @Test func `a stage keeps no more reads than its limit, and every pop`() {
        let words = ["MGET", "a", "b"].map { Array($0.utf8) }
        guard case .plan(let plan) = MartletCommands.Invocation.interpret(arguments: words) else {
            preconditionFailure("MGET is a plan")
        }
        let progress = PendingReplies.PlanProgress(plan)
        let requests = ["GET", "GET", "LPOP"].map {
            KeyRequest(key: [], operation: MartletCommands.Operation($0))
        }
        progress.beginStage(requests, firstSequence: 0)
        for sequence: UInt32 in 0..<3 {
            progress.noteReply(.bulk(large), sequence, sizeMax: 150_000)
        }
        #expect(progress.endStage().map(\.isError) == [false, true, false])
    }

    @Test func `a connection rejects only the large replies of forwarded reads`() {
        var reads = ForwardedReads()
        var consistency = PeerConsistency(r: 1, w: 1, pr: 0, pw: 0, dw: 0, timeoutMs: 1)
        reads.note(.forward(id: 1, consistency: consistency, arguments: []))
        consistency.beginByNs = 5
        reads.note(.forward(id: 2, consistency: consistency, arguments: []))
        #expect(reads.rejection(replacing: .forwarded(id: 1, reply: large)) != nil)
        #expect(reads.rejection(replacing: .forwarded(id: 1, reply: [1])) == nil)
        #expect(reads.rejection(replacing: .forwarded(id: 2, reply: large)) == nil)
    }
}
