import MartletRESP
import Testing

@testable import MartletClient

/// A node announces that it is shutting down.
@Suite struct DrainTests {
    private func announce(_ node: Int, on stage: inout Stage) throws {
        let connection = try #require(stage.connection(to: node))
        stage.apply(.received(connection, Array(">1\r\n$8\r\ndraining\r\n".utf8)))
    }

    @Test func `unanswered writes move to other nodes at once, however many`() throws {
        var stage = Stage.ready([1, 2]) { $0.callsMax = 2000 }
        let calls = (0..<1000).map { _ in stage.call("INCR", "a") }
        #expect(stage.commands(at: 1).count == 500)
        stage.reply(from: 1, .integer(1))
        try announce(1, on: &stage)
        #expect(stage.commands(at: 2).count == 999)
        for _ in 0..<999 { stage.reply(from: 2, .integer(1)) }
        #expect(calls.allSatisfy { stage.answers[$0] == .success(.integer(1)) })
    }

    @Test(arguments: [false, true])
    func `of a pipeline that is cut short only reads are repeated`(isRead: Bool) throws {
        var stage = Stage.ready([1, 2])
        let one = Command.encode([isRead ? "GET" : "INCR", "a"].map { Array($0.utf8) })
        let call = stage.call(Command(pipeline: one + one, count: 2, node: nil, isRead: isRead))
        let node = stage.busy([1, 2])[0]
        stage.reply(from: node, .integer(1))
        try announce(node, on: &stage)
        #expect(stage.commands(at: 3 - node).count == (isRead ? 2 : 0))
        guard !isRead else { return }
        let replies = try #require(stage.answers[call]).get().items()
        #expect(replies.map(\.errorLine?.outcome) == [nil, .notDone])
    }
}
