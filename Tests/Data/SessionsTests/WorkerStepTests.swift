import MartletCommands
import MartletEngineInterface
import MartletRESP
import Testing

@testable import MartletSessions

/// A plan that is no transaction, while a worker takes its step.
@Suite struct WorkerStepTests {
    private let members = (0..<5000).map { Reply.bulk("\($0)") }

    /// Answers the reads of a command's only source, which leads to its long step.
    private func answerSources(_ key: String, _ harness: SessionHarness) throws {
        try harness.answer(key, .integer(Int64(members.count)))
        try harness.answer(key, .set(members))
    }

    @Test func `other clients go on, and the connection's next command waits`() throws {
        try SessionHarness.run { harness in
            let (client, other) = (harness.connect(), harness.connect())
            harness.send(["SINTERSTORE to from", "GET to"], from: client)
            try answerSources("from", harness)
            harness.send(["PING"], from: other)
            #expect(other.stream.takeLines() == ["+PONG"])
            #expect(harness.requests.isEmpty)
            harness.runWorkers()
            #expect(harness.requests.map(\.operation.name) == ["martlet.store"])
            try harness.answer("to", .ok)
            try harness.answer("to", .null)
            #expect(client.stream.takeLines() == [":5000", "$-1"])
            #expect(client.session.pending.bytes == 0)
        }
    }

    @Test func `steps run one at a time, and not for a client that has gone`() throws {
        try SessionHarness.run { harness in
            let clients = (0..<4).map { _ in harness.connect() }
            for (index, client) in clients.enumerated() {
                harness.send(["SINTERSTORE to\(index) from"], from: client)
                try answerSources("from", harness)
            }
            #expect(harness.desk.longCommands.computedCount == 1)
            for client in clients[..<2] { client.session.abort() }
            harness.runWorkers()
            #expect(harness.requests.isEmpty)
            harness.runWorkers()
            #expect(harness.requestedKeys == ["to2"])
            harness.runWorkers()
            #expect(harness.requestedKeys == ["to2", "to3"])
            #expect(harness.desk.longCommands.computedCount == 3)
        }
    }
}
