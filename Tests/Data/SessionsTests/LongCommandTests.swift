import MartletCommands
import MartletRESP
import Testing

@testable import MartletSessions

/// Commands on very many keys, which are begun part by part.
@Suite struct LongCommandTests {
    private func makeProgress(keys: Int) -> (PendingReplies.PlanProgress, requests: Int) {
        var words = [Array("DEL".utf8)]
        for key in 0..<keys { words.append(Array("\(key)".utf8)) }
        guard case .plan(var plan) = MartletCommands.Invocation.interpret(arguments: words),
            case .requests(let requests) = plan.advance(replies: [])
        else { preconditionFailure("DEL of several keys is a plan") }
        let progress = PendingReplies.PlanProgress(plan)
        progress.beginStage(requests, firstSequence: .max - 10)
        return (progress, requests.count)
    }

    @Test func `requests are begun in their order, and only so many at once`() {
        let (progress, count) = makeProgress(keys: 8000)
        var begun = 0
        var answered = 0
        while progress.hasUnbegun {
            while let next = progress.beginNext(underWayMax: 1000) {
                #expect(next.sequence == (.max - 10) &+ UInt32(begun))
                #expect(next.request.key == Array("\(begun)".utf8))
                begun += 1
            }
            #expect(begun - answered <= 1000)
            for _ in 0..<min(300, begun - answered) {
                progress.noteReply(.integer(1), (.max - 10) &+ UInt32(answered))
                answered += 1
            }
        }
        #expect(begun == count)
        #expect(progress.beginNext(underWayMax: 1000) == nil)
    }
}
