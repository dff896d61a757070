import MartletRESP
import Testing

@testable import MartletSessions

@Suite struct OrphanedPlanTests {
    @Test func `LMOVE pushes what it has popped although its client has gone`() throws {
        try SessionHarness.run { harness in
            let client = harness.connect()
            harness.send(["LMOVE from to LEFT RIGHT"], from: client)
            try harness.answer("from", .bulk("job"))
            try harness.answer("to", .integer(0))
            client.session.abort()
            harness.settle()
            #expect(harness.connect().session.index != client.session.index)
            try harness.answer("from", .bulk("job"))
            #expect(harness.requestedKeys == ["to"])
            try harness.answer("to", .integer(1))
            #expect(harness.connect().session.index == client.session.index)
        }
    }
}
